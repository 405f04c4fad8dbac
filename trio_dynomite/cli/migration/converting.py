"""Run `trio-dynomite convert`: from a configuration file to the text of a checked `cluster.toml`."""

import re
from pathlib import Path
from typing import Any

import tomli

from trio_dynomite.cli.migration import dynomite_yml, redis_conf
from trio_dynomite.cli.migration.draft import Draft
from trio_dynomite.cli.migration.plain_text import text_of
from trio_dynomite.cli.migration.redis_lines import Configuration
from trio_dynomite.cli.migration.yaml_pool import read_pool
from trio_dynomite.config.load import settings_of
from trio_dynomite.config.security import SECRET_LEAST
from trio_dynomite.config.servers import NO_FILE
from trio_dynomite.config.sources import Problem
from trio_dynomite.errors import MigrationError
from trio_dynomite.server.answers.config.safety import Setup, unkept

_COMMENT = re.compile(r"#.*")
_POOL = re.compile(r"(?:---\s+)?[\w.-]+:[ \t]*\n")
"""The start of a dynomite.yml."""
_NODE = {"name": "node1", "rack": "rack1", "client_port": 1, "peer_port": 2}


def converted(path: Path, host: str) -> Draft:
    """The `cluster.toml` for a `dynomite.yml` or `redis.conf`. Raises MigrationError."""
    try:
        text = text_of(path)
    except (OSError, UnicodeDecodeError) as error:
        raise MigrationError(f"{path} cannot be read: {getattr(error, 'strerror', None) or error}") from None
    return _checked(_draft(text, path, host))


def _draft(text: str, path: Path, host: str) -> Draft:
    try:
        if path.suffix.lower() in (".yml", ".yaml") or _POOL.match(_COMMENT.sub("", text).lstrip()):
            return dynomite_yml.convert(read_pool(text, path.name), path.name, host)
        return redis_conf.convert(Configuration.of(path, text), path.name, host)
    except ValueError:  # its message may quote a password
        raise MigrationError(f"{path} has a number that is invalid or too long") from None


def _checked(draft: Draft) -> Draft:
    """Add the problems that `trio-dynomite check` would report, which the user has to solve."""
    problems: list[Problem] = []
    tree = tomli.loads(draft.text())
    if "peers" in tree:
        tree["peers"]["secret"] = "x" * SECRET_LEAST  # its file does not exist yet; `draft.todo` says so
    settings_of(tree, problems)
    draft.open = [f"{'.'.join(map(str, place))}: {message}" for place, message in problems]
    draft.todo += _unkept(tree, draft)
    return draft


def _unkept(tree: dict[str, Any], draft: Draft) -> list[str]:
    """Describe what Redis has promised and the node does not. Problems in other sections do not hide it."""
    part: dict[str, Any] = {
        name: tree[name] for name in ("consistency", "storage", "timeouts") if name in tree
    }
    part["redis"] = {"append_only": tree.get("redis", {}).get("append_only", NO_FILE)}
    part["peers"] = {"secret": "x" * SECRET_LEAST} if "peers" in tree else {}
    settings = settings_of({**part, "nodes": [_NODE]}, []) if draft.promises else None
    if settings is None:
        return []
    return unkept(draft.promises, Setup(settings, settings.consistency.read, settings.consistency.write, 1))
