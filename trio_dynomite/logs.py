"""Logs: one line an event on standard error, for people first.

    2026-11-23T12:00:00.123Z node1 info  peer is down peer=node2 silent_s=2.1

The lines of all nodes of a machine share one stream, so each names its node and leaves in one write. Nothing
here is called per request. Lines that nobody reads are dropped, and the next one that finds room says how
many (`streams.py`).

The last events are kept for the admin port, whatever level is written.
"""

import json
import logging
import re
import sys
import time
from collections import deque
from collections.abc import Mapping, Sequence
from typing import Any, TextIO

import structlog
from attrs import frozen
from structlog.typing import EventDict, FilteringBoundLogger, Processor, WrappedLogger

from trio_dynomite.streams import Background
from trio_dynomite.wording import clean, hide_logins, shortened

_PLAIN = re.compile(r"[^\s\"=\\]+")
_KEPT = 200


@frozen
class Record:
    """An event of the log."""

    time_s: float
    """Unix time."""
    level: str
    event: str
    facts: Mapping[str, Any]


_recent: deque[Record] = deque(maxlen=_KEPT)


def configure(node: str, level: str = "info", stream: TextIO | None = None) -> None:
    """Log as `node`, from `level` up, to `stream` or else standard error.

    It may be called again at any time, for instance to change the level of a node that runs.
    """
    written = logging.getLevelNamesMapping()[level.upper()]
    structlog.configure(
        processors=[
            structlog.processors.add_log_level,
            _shortened,
            _without_logins,
            _keep(written),
            structlog.processors.TimeStamper(fmt="iso", utc=True),
            structlog.processors.format_exc_info,
            _line(node),
        ],
        wrapper_class=_logger_class(written),
        logger_factory=lambda *_: LineLogger(stream or sys.stderr),
        cache_logger_on_first_use=False,
    )


def get_logger() -> FilteringBoundLogger:
    """A logger: `log.info("peer is down", peer="node2")`; `log.bind(peer="node2")` keeps the pair."""
    logger: FilteringBoundLogger = structlog.get_logger()
    return logger


def recent() -> Sequence[Record]:
    """The last events of this process at `info` and above, the oldest first."""
    return tuple(_recent)


def dropped() -> int:
    """How many lines of this process were not written."""
    return sys.stderr.dropped if isinstance(sys.stderr, Background) else 0


@frozen
class LineLogger:
    """Writes finished lines. A stream that went away costs the line, not the node."""

    stream: TextIO

    def msg(self, line: str) -> None:
        """Write one event."""
        if isinstance(self.stream, Background) and (lost := self.stream.newly_dropped()):
            get_logger().warning("log lines were dropped: nobody read them, or the disk is full", lines=lost)
        try:
            self.stream.write(line + "\n")
            self.stream.flush()
        except OSError, ValueError:
            pass

    debug = info = warning = error = critical = msg


def _logger_class(written: int) -> type[FilteringBoundLogger]:
    """A logger that passes on what is kept, too, and says that it is enabled for what is written."""
    passing = structlog.make_filtering_bound_logger(min(written, logging.INFO))
    methods = {
        "is_enabled_for": lambda _, level: level >= written,
        "get_effective_level": lambda _: written,
    }
    return type("Logger", (passing,), methods)


def _shortened(_logger: WrappedLogger, _method: str, event: EventDict) -> EventDict:
    """Cut long texts, such as those of scripts. They would be kept, and leave other lines no room."""
    return {key: shortened(value) if isinstance(value, str) else value for key, value in event.items()}


def _without_logins(_logger: WrappedLogger, _method: str, event: EventDict) -> EventDict:
    """Hide the passwords in URLs, such as that of the seeds."""
    return {key: hide_logins(str(value)) if "://" in str(value) else value for key, value in event.items()}


def _keep(written: int) -> Processor:
    """Keep events, and let those go on that are written."""

    def keep(_logger: WrappedLogger, _method: str, event: EventDict) -> EventDict:
        level = logging.getLevelNamesMapping()[event["level"].upper()]
        if level >= logging.INFO:
            facts = {key: value for key, value in event.items() if key not in ("event", "level", "exc_info")}
            _recent.append(Record(time.time(), event["level"], str(event["event"]), facts))
        if level < written:
            raise structlog.DropEvent
        return event

    return keep


def _line(node: str) -> Processor:
    def render(_logger: WrappedLogger, _method: str, event: EventDict) -> str:
        when = _milliseconds(event.pop("timestamp"))
        level, what = event.pop("level"), str(event.pop("event"))
        trace = event.pop("exception", None)
        pairs = "".join(f" {key}={_value(value)}" for key, value in event.items())
        line = f"{when} {node} {level:<5} {clean(what)}{pairs}"
        return line if trace is None else f"{line}\n{_indented(trace)}"

    return render


def _milliseconds(timestamp: str) -> str:
    """`2026-11-23T12:00:00.123456Z` cut to milliseconds."""
    return timestamp[:23] + "Z"


def _value(value: Any) -> str:
    """A value as one word: in quotes when it would not be one. Commas separate the items of a list."""
    text = ",".join(map(str, value)) if isinstance(value, list | tuple) else str(value)
    if text.isprintable():
        return text if _PLAIN.fullmatch(text) else json.dumps(text, ensure_ascii=False)
    # JSON escapes only some of the characters that a terminal obeys, or that end a line.
    escaped = [json.dumps(one, ensure_ascii=not one.isprintable())[1:-1] for one in text]
    return f'"{"".join(escaped)}"'


def _indented(trace: str) -> str:
    return "\n".join(f"    {clean(shortened(line))}" for line in trace.splitlines())
