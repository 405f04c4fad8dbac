"""Everything that a node counts and times about its clients."""

from collections.abc import Callable, Mapping
from math import inf

from attrs import define, field

from trio_dynomite.commands.table import named
from trio_dynomite.coordinator.counters import Counters
from trio_dynomite.network.hub.channel import Traffic
from trio_dynomite.server.redaction import redacted
from trio_dynomite.server.statistics.durations import Durations
from trio_dynomite.server.statistics.history import History, Note
from trio_dynomite.server.statistics.latency import LatencyMonitor
from trio_dynomite.server.statistics.rates import Rates
from trio_dynomite.server.statistics.slowlog import SlowLog
from trio_dynomite.server.statistics.tallies import Client, Tallies
from trio_dynomite.turn import Turn


@define(eq=False)
class Statistics:
    """The statistics of one server."""

    turn: Turn
    startup_bytes: int
    """The memory of the process when the node was made."""
    counters: Counters = field(factory=Counters)
    """The coordinator's."""
    connections: int = 0
    """Accepted so far."""
    rejected: int = 0
    """Refused because there were too many."""
    too_much_input: int = 0
    """Clients that were disconnected for more unfinished input than `limits.client_input`."""
    cut_off: int = 0
    """Clients that were disconnected because they left too much unread."""
    failed_accepts: int = 0
    """Attempts to accept a connection for which the system had no room."""
    failed_flushes: int = 0
    """Delayed flushes of memcached's clients, who were told OK."""
    protocol_errors: int = 0
    commands: int = 0
    native_commands: int = 0
    """Those that the native core has run or forwarded."""
    traffic: Traffic = field(factory=Traffic)
    """Of Redis's and memcached's clients."""
    peer_traffic: Traffic = field(factory=Traffic)
    """Of the other nodes."""
    durations: Durations = field(factory=Durations)
    """How long clients waited for their replies."""
    slowlog: SlowLog = field(factory=SlowLog)
    latency: LatencyMonitor = field(factory=LatencyMonitor)
    tracks_latency: bool = True
    """Whether INFO latencystats and LATENCY HISTOGRAM report the durations of commands."""
    percentiles: tuple[float, ...] = (50.0, 99.0, 99.9)
    """The percentiles in INFO latencystats."""
    more: Mapping[str, object] = field(factory=dict)
    """More numbers for INFO stats, by name; read when asked."""
    more_totals: Callable[[], Mapping[str, int]] = dict
    """More counters for `rates`."""
    tallies: Tallies = field(init=False)
    rates: Rates = field(init=False)
    history: History = field(init=False)

    def __attrs_post_init__(self) -> None:
        self.tallies = Tallies(self._was_slow)
        self.rates, self.history = Rates(self._totals), History(self._note)

    def set_slow(
        self,
        threshold_usec: int | None = None,
        max_entries: int | None = None,
        threshold_ms: int | None = None,
    ) -> None:
        """Change when a command is slow: for the slow log, for the latency monitor; and how many are kept."""
        if threshold_usec is not None:
            self.slowlog.threshold_usec = threshold_usec
        if max_entries is not None:
            self.slowlog.max_entries = max_entries
            self.slowlog.trim()
        if threshold_ms is not None:
            self.latency.threshold_ms = threshold_ms
        log_s = self.slowlog.threshold_usec / 1e6 if self.slowlog.threshold_usec >= 0 else inf
        self.tallies.slow_s = min(log_s, self.latency.threshold_ms / 1e3 or inf)

    def reset(self) -> None:
        """Reset the counters, except that of connections, which gives clients their ids."""
        self.commands = self.native_commands = self.rejected = self.protocol_errors = self.cut_off = 0
        self.tallies.reset()
        self.traffic.received = self.traffic.sent = 0
        self.peer_traffic.received = self.peer_traffic.sent = 0

    def _was_slow(self, session: Client, name: str, args: list[bytes], seconds: float) -> None:
        now_s, usec = self.turn.present_ms // 1000, int(seconds * 1e6)
        spec = named(name.encode())
        is_fast = spec is not None and "fast" in spec.flags
        if spec is not None and "skip_commandlog" in spec.flags:
            return
        self.latency.add("fast-command" if is_fast else "command", now_s, usec // 1000)
        self.slowlog.add(now_s, usec, redacted(name, args), session.address, session.name)

    def _note(self) -> Note:
        counts, longest_s = tuple(self.durations.counts), self.durations.longest_s
        proxied = self.counters.proxied
        requests, received = self.commands + proxied, self.counters.received - proxied
        return Note(self.turn.mono_s, requests, self.tallies.failures, counts, longest_s, received)

    def _totals(self) -> dict[str, int]:
        return {
            **self.more_totals(),
            "commands": self.commands,
            "received": self.counters.received,
            "proxied": self.counters.proxied,
            "failed": self.tallies.failures,
            "spanning": self.counters.spanning,
            "spanning_usec": round(self.counters.spanning_s * 1e6),
            "input": self.traffic.received,
            "output": self.traffic.sent,
            "peer_input": self.peer_traffic.received,
            "peer_output": self.peer_traffic.sent,
        }
