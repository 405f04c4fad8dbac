"""Run `trio-dynomite convert`: from a configuration file to the text of a checked `cluster.toml`."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import tomli

from trio_dynomite.cli.migration import dynomite_yml, redis_conf
from trio_dynomite.cli.migration.draft import Draft
from trio_dynomite.cli.migration.redis_lines import Configuration, text_of
from trio_dynomite.config.load import settings_of
from trio_dynomite.config.security import SECRET_LEAST
from trio_dynomite.config.sources import Problem
from trio_dynomite.errors import MigrationError
from trio_dynomite.protocol.replies import bytes_of


def converted(path: Path, host: str) -> Draft:
    """The `cluster.toml` for a `dynomite.yml` or `redis.conf`. Raises MigrationError."""
    try:
        text = text_of(path)
    except (OSError, UnicodeDecodeError) as error:
        raise MigrationError(f"{path} cannot be read: {getattr(error, 'strerror', None) or error}") from None
    return _checked(_draft(text, path, host))


def _draft(text: str, path: Path, host: str) -> Draft:
    is_yaml = path.suffix in (".yml", ".yaml") or (
        path.suffix != ".conf" and text.lstrip().startswith("dyn_o_mite:")
    )
    try:
        if is_yaml:
            return dynomite_yml.convert(_yaml(text, path), path.name, host)
        return redis_conf.convert(Configuration.of(path, text), path.name, host)
    except ValueError as error:  # a number that is none, or has thousands of digits
        raise MigrationError(f"{path}: {error}") from None


def _yaml(text: str, path: Path) -> Any:
    try:
        import yaml  # type: ignore[import-untyped,unused-ignore]
    except ImportError:
        raise MigrationError('dynomite.yml needs PyYAML: pip install "pyyaml>=6"') from None
    load: Callable[..., Any] = yaml.load
    try:
        return load(bytes_of(text).decode(errors="replace"), Loader=yaml.BaseLoader)
    except (yaml.YAMLError, RecursionError) as error:
        raise MigrationError(f"{path}: {error}") from None


def _checked(draft: Draft) -> Draft:
    """Add the problems that `trio-dynomite check` would report, which the user has to solve."""
    problems: list[Problem] = []
    tree = tomli.loads(draft.text())
    if "peers" in tree:
        tree["peers"]["secret"] = "x" * SECRET_LEAST  # its file does not exist yet; `draft.todo` says so
    settings_of(tree, problems)
    draft.open = [f"{'.'.join(map(str, place))}: {message}" for place, message in problems]
    return draft
