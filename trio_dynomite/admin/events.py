"""Merge the events of all nodes. An event that several nodes logged is listed once."""

from collections.abc import Mapping, Sequence
from operator import itemgetter
from typing import Any

from msgspec.structs import asdict

from trio_dynomite.server.report.events import Event

_NEWEST = 30
_SAME_S = 5.0


def merged(reported: Mapping[str, Sequence[Event]]) -> list[dict[str, Any]]:
    """Merge events, given by the name of the reporting node; the newest first."""
    found: list[dict[str, Any]] = []
    reporters: list[set[str]] = []
    last: dict[tuple[str, str, str], int] = {}
    by_time = sorted(
        [(event.time, name, event) for name, events in reported.items() for event in events],
        key=itemgetter(0, 1),
    )
    for time, name, event in by_time:
        same = (event.event, event.node, event.text)
        at = last.get(same)
        if at is not None and time - found[at]["time"] <= _SAME_S and name not in reporters[at]:
            reporters[at].add(name)
            found[at]["seen_by"] += 1
            continue
        last[same] = len(found)
        reporters.append({name})
        found.append({**asdict(event), "seen_by": 1})
    return found[-_NEWEST:][::-1]
