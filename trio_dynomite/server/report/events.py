"""Describe the events in a node's log that concern the cluster, as sentences for people.

Events without a sentence here are not shown. Neither is anything that clients wrote, because more people see
a page than a log.
"""

from collections.abc import Callable, Iterable, Mapping
from typing import Any

import msgspec

from trio_dynomite.logs import Record
from trio_dynomite.wording import clean, counted

INFO, WARNING = "info", "warning"
_NEWEST = 30
_STATES = {
    "JOINING": "has started",
    "WRITES_ONLY": "is syncing",
    "RESUMING": "has loaded its data, and is syncing",
    "NORMAL": "is serving",
    "STANDBY": "is drained",
}

Facts = Mapping[str, Any]


class Event(msgspec.Struct, array_like=True, frozen=True):
    """One event."""

    time: float
    """Unix time."""
    level: str
    event: str
    """Its name in the log."""
    node: str
    """The node that it concerns."""
    text: str


def events_of(own: str, records: Iterable[Record]) -> list[Event]:
    """Return the newest events in the log of node `own`, the oldest first."""
    events = [event for record in records if (event := _event_of(own, record)) is not None]
    return events[-_NEWEST:]


def _event_of(own: str, record: Record) -> Event | None:
    found = _SENTENCES.get(record.event)
    if found is None:
        return None
    level, sentence = found
    facts = {"own": own, "node": record.facts.get("peer", own), **record.facts}
    try:
        text = sentence(facts) if callable(sentence) else sentence.format_map(facts)
    except LookupError:
        return None
    if not text:
        return None
    if record.level not in (INFO, WARNING):
        level = record.level
    return Event(round(record.time_s, 1), level, record.event, facts["node"], clean(text))


def _down(facts: Facts) -> str:
    reason = str(facts["reason"])
    return f"{facts['peer']} is down{': ' + reason[0].lower() + reason[1:] if reason else ''}"


def _state(facts: Facts) -> str:
    return f"{facts['own']} {_STATES[facts['state']]}"


def _repaired(facts: Facts) -> str:
    slots, records = counted(facts["slots"], "slot"), counted(facts["records"], "record")
    return f"{facts['own']} and {facts['peer']} differed in {slots}, and have merged {records}"


def _adopted(facts: Facts) -> str:
    return f"{facts['own']} has a new ring, of {counted(facts['members'], 'node')}"


def _handed_over(facts: Facts) -> str:
    return f"{facts['own']} has handed over {counted(facts['records'], 'record')} to new owners"


_SENTENCES: Mapping[str, tuple[str, str | Callable[[Facts], str]]] = {
    "peer.up": (INFO, "{peer} is connected"),
    "peer.limbo": (INFO, "the connection to {peer} broke"),
    "peer.down": (WARNING, _down),
    "peer.moved": (INFO, "{peer} has another address: {host}:{port}"),
    "peer.refuses": (WARNING, "{peer} refuses {own}: {reason}"),
    "node.state": (INFO, _state),
    "clock.off": (WARNING, "the clock of {own} is off by {ahead_ms} ms"),
    "clock.right_again": (INFO, "the clock of {own} is right again"),
    "disk.full": (WARNING, "{own} cannot write to its storage: {reason}"),
    "disk.healed": (INFO, "{own} can write to its storage again"),
    "memory.full": (WARNING, "{own} is out of memory: {reason}"),
    "memory.healed": (INFO, "{own} has memory again"),
    "hints.expired": (WARNING, "{own} has dropped its hints for {peer}, which was down for too long"),
    "repair.done": (INFO, _repaired),
    "digest.drifted": (WARNING, "{own} has corrected the digest of slot {slot}: its memory may be faulty"),
    "ring.adopted": (INFO, _adopted),
    "ring.shed": (INFO, _handed_over),
    "home.taken_over": (WARNING, "{own} has changed the homes of keys without their former home"),
    "home.given_way": (WARNING, "{own} has rolled back {keys} of its keys, whose home was taken over"),
    "snapshot.made": (INFO, "{own} has made a snapshot"),
    "snapshot.failed": (WARNING, "{own} could not make a snapshot: {reason}"),
    "backup.made": (INFO, "{own} has made a backup"),
    "backup.failed": (WARNING, "{own} could not make a backup: {reason}"),
    "storage server connected": (INFO, "{own} is connected to its storage server"),
    "storage server not connected": (WARNING, "{own} cannot reach its storage server: {reason}"),
    "setting changed": (INFO, "{setting} was changed on {own}"),
}
"""By event: its severity and its meaning. Names in braces are fields of the log's line."""
