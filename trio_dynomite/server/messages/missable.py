"""Which messages a failed node may have had, and which subscribers would miss them (`arrivals.py`)."""

import re
from collections.abc import Collection
from typing import TYPE_CHECKING

from trio_dynomite.protocol.calls import Source
from trio_dynomite.server.sentinel.choice import CHANNEL

if TYPE_CHECKING:
    from trio_dynomite.commands.scripting.host import ScriptHost

UNASKED = (b"expired", b"hexpired", b"evicted", b"keymiss")
"""The events that no client's write causes."""
_NOT_OF_WRITES = frozenset("KExem")
_MAY_PUBLISH = re.compile(rb"""publish|redis\.p?call\s*\(\s*[^"'\s]""", re.IGNORECASE)
"""Finds the command, or a call whose command is computed."""
_EVENTS = b"__key"
"""The start of the channels of events."""
_WILDCARD = re.compile(rb"[*?[\\]")
_INVALIDATIONS = b"__redis__:invalidate"


def possible_sources(host: ScriptHost, letters: frozenset[str]) -> int:
    """Return the sources of messages that writes can have, with these scripts and classes of events."""
    code = [*host.scripts.sources.values(), *[one.code for one in host.libraries.by_name.values()]]
    events = Source.EVENT if letters - _NOT_OF_WRITES else 0
    return events | (Source.SCRIPT if any(map(_MAY_PUBLISH.search, code)) else 0)


def may_miss(
    channels: Collection[bytes], patterns: Collection[bytes], sources: int, letters: frozenset[str]
) -> bool:
    """Whether a subscriber may get messages of these sources.

    The events of Sentinel and invalidations are made on its node, and their clients need them just now."""
    if CHANNEL in channels:
        return False
    if sources != Source.EVENT:
        return bool(patterns) or any([name != _INVALIDATIONS for name in channels])

    def is_of_writes(name: bytes) -> bool:
        return not (name.endswith(UNASKED) and (name.startswith(b"__keyevent@") or "K" not in letters))

    starts = [_WILDCARD.split(name)[0] for name in filter(is_of_writes, patterns)]
    names = [*filter(is_of_writes, channels), *starts]
    return any([name.startswith(_EVENTS) for name in names]) or any(map(_EVENTS.startswith, starts))
