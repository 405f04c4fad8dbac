"""LATENCY: spikes by event, and the duration of each command (https://valkey.io/commands/latency-latest)."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from trio_dynomite.commands.help import documented_help
from trio_dynomite.commands.refusals import quoted
from trio_dynomite.commands.table import named
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import array, bulk, integer, mapping, verbatim
from trio_dynomite.server.answers.answer import Answer

if TYPE_CHECKING:
    from trio_dynomite.server.session import Session
    from trio_dynomite.server.statistics.latency import Event
    from trio_dynomite.server.statistics.tallies import Tally

_OFF = "This node records no spikes. To start, send CONFIG SET latency-monitor-threshold MILLISECONDS.\n"
_COLUMNS = 80
_LEVELS = "_-`"
"""Three heights a line, as in Redis's graphs."""
_LINES = 4


def latency_history(session: Session, args: list[bytes]) -> bytes:
    """LATENCY HISTORY event: [time, milliseconds] of each second that had a spike."""
    event = session.server.statistics.latency.events.get(quoted(args[2]))
    samples = [] if event is None else event.samples
    return array([array([integer(time_s), integer(ms)]) for time_s, ms in samples])


def latency_latest(session: Session, args: list[bytes]) -> bytes:
    """LATENCY LATEST: of each event when the last spike was, how long, the longest, the sum, the count."""
    return array([_latest(name, event) for name, event in session.server.statistics.latency.events.items()])


def _latest(name: str, event: Event) -> bytes:
    numbers = (*event.samples[-1], event.max_ms, event.sum_ms, event.count)
    return array([bulk(name.encode()), *map(integer, numbers)])


def latency_reset(session: Session, args: list[bytes]) -> bytes:
    """LATENCY RESET [event…]: delete events, and reply with their number."""
    return integer(session.server.statistics.latency.reset([quoted(name) for name in args[2:]]))


def latency_graph(session: Session, args: list[bytes]) -> bytes:
    """LATENCY GRAPH event."""
    name = quoted(args[2])
    event = session.server.statistics.latency.events.get(name)
    if event is None:
        raise CommandError(f"ERR No samples available for event '{name}'")
    now_s = session.server.coordinator.turn.present_ms // 1000
    return verbatim(draw(name, event, now_s).encode(), session.connection.resp)


def draw(name: str, event: Event, now_s: int) -> str:
    """Draw a column for each spike, with its age below."""
    samples = list(event.samples)[-_COLUMNS:]
    high, low = max(ms for _, ms in samples), min(ms for _, ms in samples)
    head = f"{name} - high {high} ms, low {low} ms (all time high {event.max_ms} ms)"
    steps = _LINES * len(_LEVELS) - 1
    heights = [0 if high == low else round((ms - low) * steps / (high - low)) for _, ms in samples]
    lines = ["".join([_mark(height, line) for height in heights]) for line in reversed(range(_LINES))]
    ages = [_age(now_s - time_s) for time_s, _ in samples]
    below = ["".join([age[at : at + 1] or " " for age in ages]) for at in range(max(map(len, ages)))]
    return "\n".join([head, "-" * _COLUMNS, *lines, "", *below, ""])


def _mark(height: int, line: int) -> str:
    """Return the character of a column in `line` (0 is the lowest)."""
    above = height - line * len(_LEVELS)
    if above < 0:
        return " "
    return _LEVELS[above] if above < len(_LEVELS) else "|"


def _age(seconds: int) -> str:
    for size, unit in ((86400, "d"), (3600, "h"), (60, "m")):
        if seconds >= size:
            return f"{seconds // size}{unit}"
    return f"{seconds}s"


def latency_doctor(session: Session, args: list[bytes]) -> bytes:
    """LATENCY DOCTOR: the spikes in words."""
    connection = session.connection
    monitor = session.server.statistics.latency
    if not monitor.threshold_ms:
        return verbatim(_OFF.encode(), connection.resp)
    if not monitor.events:
        return verbatim(b"No spike of %d ms or more is on record.\n" % monitor.threshold_ms, connection.resp)
    lines = [
        "Commands have kept this node busy:",
        "",
        *(
            f"{name}: spikes {event.count}, mean {event.sum_ms // event.count} ms, longest {event.max_ms} ms"
            for name, event in monitor.events.items()
        ),
        "",
        "SLOWLOG GET names slow commands. If they look cheap, see gc_pause_ms_max in INFO stats.",
        "",
    ]
    return verbatim("\n".join(lines).encode(), connection.resp)


def latency_histogram(session: Session, args: list[bytes]) -> bytes:
    """LATENCY HISTOGRAM [command…]: calls by power of two of microseconds, each with those below it."""
    connection = session.connection
    tallies = session.server.statistics.tallies.all() if session.server.statistics.tracks_latency else {}
    names = _named(args[2:]) if len(args) > 2 else list(tallies)
    found = {name: tallies[name] for name in names if name in tallies and tallies[name].spans}
    pairs = [(bulk(name.encode()), _histogram(tally, connection.resp)) for name, tally in found.items()]
    return mapping(pairs, connection.resp)


def _named(words: list[bytes]) -> list[str]:
    """Return the requested commands; a container includes all of its subcommands."""
    specs = [spec for word in dict.fromkeys(map(bytes.lower, words)) if (spec := named(word)) is not None]
    names = [
        name
        for spec in specs
        for name in ([child.name for child in spec.subcommands.values()] or [spec.name])
    ]
    return list(dict.fromkeys(names))


def _histogram(tally: Tally, resp: int) -> bytes:
    buckets, total = [], 0
    for span in sorted(tally.spans):
        total += tally.spans[span]
        buckets.append((integer(2 ** max(0, span)), integer(total)))
    merged = {usec: count for usec, count in buckets}
    fields = [
        (bulk(b"calls"), integer(tally.calls)),
        (bulk(b"histogram_usec"), mapping(list(merged.items()), resp)),
    ]
    return mapping(fields, resp)


ANSWERS: Mapping[str, Answer] = {
    "latency|doctor": latency_doctor,
    "latency|graph": latency_graph,
    "latency|help": documented_help,
    "latency|histogram": latency_histogram,
    "latency|history": latency_history,
    "latency|latest": latency_latest,
    "latency|reset": latency_reset,
}
