"""The history of users, as nodes send it to each other.

Nodes of 0.5.0 know only the last change of each user, with its **base**: a digest of the user in the file
that it overrides. They skip entries whose timestamp is 0, so the history travels in one of those.
"""

from collections.abc import Mapping
from typing import Any

from msgspec import msgpack

from trio_dynomite.access.history import NEVER, Change, History, digest_of
from trio_dynomite.access.user import Definition

_HISTORY, _BASES = b" history", b" bases"
"""The names of two entries. No user has them."""
_IN_FILE = b"file"
"""The base of an edit."""


def entries_of(history: History, in_files: Mapping[bytes, Definition]) -> list[Any]:
    """Pack a history. `in_files` are the users as the newest file defines them."""
    entries, bases = [], []
    for name in history.changed:
        change = history.last(name)
        assert change is not None
        entries.append((name, change.since, change.definition))
        is_edit = change is history.edits.get(name)
        bases.append((name, _IN_FILE if is_edit else digest_of(in_files.get(name))))
    return [*entries, (_BASES, NEVER, bases), (_HISTORY, NEVER, msgpack.encode(history))]


def history_of(
    entries: list[Any], own: History, in_files: Mapping[bytes, Definition], started: bytes
) -> History:
    """Unpack what a peer has sent to a node that has run since `started`.

    A command of 0.5.0 is left out if it is older than that, and overrides a version that no file is known to
    have had: the file was edited for the upgrade."""
    found = {name: value for name, since, value in entries if since == NEVER}
    if _HISTORY in found:
        return msgpack.decode(found[_HISTORY], type=History)
    history, bases = History(), dict(found.get(_BASES, ()))
    for name, since, definition in entries:
        if since == NEVER:
            continue
        base = bases.get(name)
        if base == _IN_FILE:
            history.note_edit(name, Change(since, definition))
        elif since > started or base in (digest_of(in_files.get(name)), *own.versions.get(name, ())):
            history.commands[name] = Change(since, definition)
    return history
