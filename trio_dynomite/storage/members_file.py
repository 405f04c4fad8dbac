"""The members in a file of a node's directory. Snapshots are older, and other storage can lose them."""

import os
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path

from trio_dynomite.errors import ConfigError, ConfigProblem
from trio_dynomite.membership.stored import is_beside_disks
from trio_dynomite.storage.files import delete_file, read_checked, write_checked
from trio_dynomite.storage.folder import has_any_data
from trio_dynomite.storage.store import Store

MEMBERS = "members"


def keep_members_in(folder: Path, store: Store, log: Callable[..., None]) -> None:
    """Give a store with snapshots the members of the file, and write them there whenever they change."""
    failed = partial(_report, store, log)

    def keep(members: bytes) -> None:
        store.health.members_failure = ""
        _keep_members(folder / MEMBERS, failed, members)

    store.metadata.members = _read_members(folder / MEMBERS, failed) or store.metadata.members
    store.metadata.on_members = keep


def remember_members(folder: Path, store: Store, log: Callable[..., None]) -> None:
    """Keep the members of a store without files in `folder`, while other nodes keep data.

    Otherwise, this node would begin another cluster if it is the first to start after a full stop. Raises
    ConfigError if the file cannot be read."""

    def refuse(reason: str) -> None:
        advice = "Delete the file, and start this node while the others run"
        raise ConfigError(str(folder), (ConfigProblem("storage.path", f"{reason}. {advice}"),))

    def keep(members: bytes) -> None:
        store.health.members_failure = ""
        if not is_beside_disks(members):
            _drop_remembered(folder)
            drop_stray_members(folder)
            return
        try:
            write_members(folder / MEMBERS, members)
        except OSError as why:  # the former file stays, since nothing has newer members
            _report(store, log, str(why))

    if os.path.lexists(folder / MEMBERS):
        _read_members(folder / MEMBERS, refuse)
    store.metadata.on_members = keep


def _drop_remembered(folder: Path) -> None:
    """Delete what `remember_members` has kept."""
    if is_beside_disks(last_members(folder)):
        with suppress(OSError):
            delete_file(folder / MEMBERS)


def _report(store: Store, log: Callable[..., None], reason: str) -> None:
    store.health.members_failure = reason
    log("members.file_failed", reason=reason)


def copy_members(folder: Path, store: Store) -> None:
    """Keep a copy of the members of a RocksDB or a Redis in `folder`.

    Failures are not reported, since the store has the members, too."""
    store.metadata.on_members = lambda members: _keep_members(folder / MEMBERS, lambda reason: None, members)


def last_members(folder: Path) -> bytes:
    """Return the members in `folder`, whichever engine has kept them; b"" if they cannot be read."""
    return _read_members(folder / MEMBERS, lambda reason: None)


def _read_members(path: Path, failed: Callable[[str], None]) -> bytes:
    try:
        return read_checked(path)
    except FileNotFoundError:
        return b""
    except OSError as why:
        failed(str(why))
        return b""


def write_members(path: Path, members: bytes) -> None:
    """Write the file of the members. Raises OSError."""
    write_checked(path, members)


def _keep_members(path: Path, failed: Callable[[str], None], members: bytes) -> None:
    try:
        write_members(path, members)
    except OSError as why:
        failed(str(why))
        with suppress(OSError):  # the next snapshot has newer members than this file
            delete_file(path)


def drop_stray_members(folder: Path) -> None:
    """Delete the file, unless the directory has data that it may belong to."""
    with suppress(OSError):
        if not has_any_data(folder):
            delete_file(folder / MEMBERS)
