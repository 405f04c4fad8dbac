"""The commands that add to the cluster's collection what the source has added to its own. No I/O."""

from __future__ import annotations

from trio_dynomite.cli.migration.entries import Entry
from trio_dynomite.cli.migration.recorded import Words
from trio_dynomite.cli.migration.removals import in_parts
from trio_dynomite.commands.dump.dump import decode


def additions(last: Entry, new: Entry) -> list[Words] | None:
    """The commands that turn a list or a set into its new value; None unless it has only grown.

    Numbers are not merged, since a counter cannot be told from a time or an id. Raises CommandError."""
    (kind, before), (new_kind, now) = decode(last.payload), decode(new.payload)
    if kind != new_kind or last.expires_ms or new.expires_ms:
        return None
    if kind == "set" and set(before) <= set(now):
        return in_parts(b"SADD", new.key, sorted(set(now) - set(before)))
    if kind == "list":
        before, now = list(before), list(now)
        if now[: len(before)] == before:
            return in_parts(b"RPUSH", new.key, now[len(before) :])
        if now[-len(before) :] == before:
            return in_parts(b"LPUSH", new.key, now[: -len(before)][::-1])
    return None
