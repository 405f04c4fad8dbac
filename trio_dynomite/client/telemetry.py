"""Spans for OpenTelemetry and metrics for Prometheus.

Spans need a package: `pip install "trio-dynomite[telemetry]"`.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any

from trio_dynomite.client.errors import ResponseError
from trio_dynomite.client.statistics import EVENTS
from trio_dynomite.client.topology import Address

__all__ = ["Metrics"]


class Tracer:
    """Creates a span for each command and pipeline, with OpenTelemetry's names for databases."""

    def __init__(self, database: int, provider: Any = None) -> None:
        from opentelemetry import trace

        self._database = database
        self._tracer = trace.get_tracer("trio_dynomite.client", tracer_provider=provider)
        self._kind = trace.SpanKind.CLIENT
        self._failed = trace.StatusCode.ERROR

    @contextmanager
    def span(
        self, name: str, nodes: Sequence[Address], size: int = 1
    ) -> Iterator[Callable[[Exception], None]]:
        """A span around `size` commands. An exception or the yielded function marks it as failed."""
        facts: dict[str, str | int] = {"db.system.name": "redis", "db.operation.name": name}
        facts["db.namespace"] = str(self._database)
        if size > 1:
            facts["db.operation.batch.size"] = size
        if nodes:
            facts["server.address"], facts["server.port"] = nodes[0]
        with self._tracer.start_as_current_span(name, kind=self._kind, attributes=facts) as span:

            def failed(error: Exception) -> None:
                code = str(error).partition(" ")[0] if isinstance(error, ResponseError) else ""
                span.set_attribute("error.type", code or type(error).__name__)
                if code:
                    span.set_attribute("db.response.status_code", code)
                span.set_status(self._failed, str(error))

            try:
                yield failed
            except Exception as error:
                failed(error)
                raise


class Metrics:
    """A collector for a Prometheus registry: latencies by command, events, and which nodes are up.

    It reads the client's statistics when it is scraped, and costs nothing otherwise.

    Args:
        client: A `Dynomite` for Trio, asyncio or threads.
        name: The prefix of the metrics. Each client in one registry needs its own.

    Example:
        >>> from prometheus_client import CollectorRegistry
        >>> from trio_dynomite.client.telemetry import Metrics
        >>> registry = CollectorRegistry()
        >>> registry.register(Metrics(db))
        >>> db.incr("visits")
        1
        >>> registry.get_sample_value("dynomite_client_command_seconds_count", {"command": "incrby"}) == 1
        True
    """

    def __init__(self, client: Any, name: str = "dynomite_client") -> None:
        self._client = client
        self._name = name

    def collect(self) -> Iterable[Any]:
        """The current metrics."""
        from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, HistogramMetricFamily

        core = self._client._core
        latencies = HistogramMetricFamily(
            f"{self._name}_command_seconds", "How long commands took.", labels=["command"]
        )
        for command, buckets in list(core.counts.items()):
            seen, rows = 0, []
            for at, count in enumerate(buckets):
                seen += count
                if 5 <= at <= 25:
                    rows.append((str(2**at / 1e6), seen))
            middle = sum(count * 2**at * 0.75 / 1e6 for at, count in enumerate(buckets))
            latencies.add_metric([command.name], [*rows, ("+Inf", seen)], middle)
        yield latencies
        events = CounterMetricFamily(
            f"{self._name}_events", "What happened to connections.", labels=["event"]
        )
        for event in EVENTS:
            events.add_metric([event], core.events.get(event, 0))
        yield events
        up = GaugeMetricFamily(f"{self._name}_node_up", "Whether a node can be used.", labels=["node"])
        for name, node in self._client.stats()["nodes"].items():
            up.add_metric([name], int(node["is_up"]))
        yield up
