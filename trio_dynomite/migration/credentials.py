"""Credentials from `cluster.toml`, for commands that log in to the cluster."""

import os
from pathlib import Path

from trio_dynomite.config import secrets, sources
from trio_dynomite.errors import ConfigError


def secret_in(path: str | Path, section: str, key: str) -> str | None:
    """Read a secret in clear text; `Settings` has only its hash. None if it is hashed or unavailable."""
    try:
        tree = sources.read_file(Path(path))
    except ConfigError:  # a command that is given an address needs no file
        return None
    sources.apply(tree, os.environ, ())
    if (section, key) in dict(secrets.resolve(tree, os.environ, Path(path).parent)):
        return None
    found = tree.get(section, {}).get(key)
    return found if isinstance(found, str) and not found.startswith("sha256:") else None
