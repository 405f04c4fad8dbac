"""Events: what has happened, by the logs of all nodes. What several saw at once is told once."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from trio_dynomite.server.report.events import Event

_NEWEST = 30
_SAME_S = 5.0


def merged(told: Mapping[str, Sequence[Event]]) -> list[dict[str, Any]]:
    """The newest events of all nodes, by the name of who told them; the newest first."""
    found: list[dict[str, Any]] = []
    witnesses: list[set[str]] = []
    last: dict[tuple[str, str, str], int] = {}
    by_time = sorted(
        [(event.time, name, event) for name, events in told.items() for event in events], key=_when
    )
    for time, name, event in by_time:
        same = (event.event, event.node, event.text)
        at = last.get(same)
        if at is not None and time - found[at]["time"] <= _SAME_S and name not in witnesses[at]:
            witnesses[at].add(name)
            found[at]["seen_by"] += 1
            continue
        last[same] = len(found)
        witnesses.append({name})
        found.append({**_facts(event), "seen_by": 1})
    return found[-_NEWEST:][::-1]


def _when(told: tuple[float, str, Event]) -> tuple[float, str]:
    return told[0], told[1]


def _facts(event: Event) -> dict[str, Any]:
    return {
        "time": event.time,
        "level": event.level,
        "event": event.event,
        "node": event.node,
        "text": event.text,
    }
