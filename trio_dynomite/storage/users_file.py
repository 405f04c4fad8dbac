"""The users in a file of a node's directory. Unlike its keys, even a cache must not forget them."""

import os
from contextlib import suppress
from pathlib import Path

from trio_dynomite.errors import ConfigError, ConfigProblem
from trio_dynomite.storage.files import read_checked, write_checked

USERS = "users"
_ADVICE = "Without it, revoked passwords may work again: delete it, and start this node while the others run"


def read_users(folder: Path) -> bytes:
    """Return what `write_users` has stored; b"" if nothing. Raises ConfigError if it cannot be read."""
    try:
        return read_checked(folder / USERS) if os.path.lexists(folder / USERS) else b""
    except OSError as why:
        raise ConfigError(str(folder), (ConfigProblem("storage.path", f"{why}. {_ADVICE}"),)) from None


def write_users(folder: Path, users: bytes) -> None:
    """Write the file, and sync it. Raises OSError."""
    write_checked(folder / USERS, users)


def copy_users(folder: Path, backup: Path) -> None:
    """Give a backup the users of a node, if it has stored any. Raises OSError."""
    with suppress(FileNotFoundError):
        write_users(backup, read_checked(folder / USERS))
