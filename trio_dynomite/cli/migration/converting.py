"""Run `trio-dynomite convert`: from a configuration file to the text of a checked `cluster.toml`."""

import os
import re
import secrets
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
from trio_dynomite.config.sources import Problem
from trio_dynomite.errors import MigrationError
from trio_dynomite.server.answers.config.safety import Setup, unkept
from trio_dynomite.storage.files import hand_over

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


def write_secrets(draft: Draft, folder: Path) -> None:
    """Write the files that the draft names, for their owner only. Raises MigrationError.

    It replaces none, since a cluster may use it. Where a random secret is wanted, the existing one serves."""
    paths = {folder / name: secret for name, secret in draft.files.items()}
    try:
        new = [path for path in paths if not path.exists()]
        for path, secret in paths.items():
            if secret and path not in new and path.read_bytes().removesuffix(b"\n") != secret.encode():
                raise MigrationError(f"{path} has another password. Move it away, or use another directory.")
        for path in new:
            with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as file:
                file.write(f"{paths[path] or secrets.token_hex(32)}\n".encode())
        hand_over(new, folder)
    except OSError as error:
        raise MigrationError(
            f"{error.filename or folder}: {error.strerror}. Run the command in the directory of cluster.toml,"
            " where it writes the secrets."
        ) from None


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
    tree = _with_secrets(tomli.loads(draft.text()))
    settings_of(tree, problems)
    draft.open = [f"{'.'.join(map(str, place))}: {message}" for place, message in problems]
    draft.todo += _unkept(tree, draft)
    if draft.files:
        draft.todo.append(
            f"Keep these secrets beside cluster.toml on every machine: {', '.join(draft.files)}"
        )
    return draft


def _with_secrets(part: Any) -> Any:
    """Put a secret in the place of each file of one, since these are not written yet."""
    if isinstance(part, list):
        return [_with_secrets(one) for one in part]
    if not isinstance(part, dict):
        return part
    return "x" * SECRET_LEAST if "file" in part else {key: _with_secrets(one) for key, one in part.items()}


def _unkept(tree: dict[str, Any], draft: Draft) -> list[str]:
    """Describe what Redis has promised and the node does not. Problems in other sections do not hide it."""
    names = ("consistency", "storage", "rocksdb", "timeouts", "peers")
    part: dict[str, Any] = {name: tree[name] for name in names if name in tree}
    part["redis"] = {key: value for key, value in tree.get("redis", {}).items() if key == "append_only"}
    settings = settings_of({**part, "nodes": [_NODE]}, []) if draft.promises else None
    if settings is None:
        return []
    return unkept(draft.promises, Setup(settings, settings.consistency.read, settings.consistency.write, 1))
