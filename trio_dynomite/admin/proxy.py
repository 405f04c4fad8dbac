"""The admin port of a proxy: its health and its metrics. The nodes tell of the cluster."""

from collections.abc import Iterator
from typing import TYPE_CHECKING

from prometheus_client import generate_latest
from prometheus_client.core import Metric
from prometheus_client.registry import Collector
from starlette.responses import Response

from trio_dynomite import __version__
from trio_dynomite.admin import health
from trio_dynomite.admin.cluster import METRICS
from trio_dynomite.admin.endpoint import Endpoint
from trio_dynomite.admin.metrics import counter, gauge, problems_of, requests_of
from trio_dynomite.admin.problems import problems_of_proxies
from trio_dynomite.server.statistics.memory import resident_bytes

if TYPE_CHECKING:
    from starlette.requests import Request

    from trio_dynomite.admin.site import Site
    from trio_dynomite.server.server import Server


class ProxyCollector(Collector):
    """One proxy's metrics. They have a prefix of their own, so that no sum over the nodes counts them."""

    def __init__(self, server: Server) -> None:
        self.server = server

    def collect(self) -> Iterator[Metric]:
        """Yield all metrics."""
        server, coordinator = self.server, self.server.coordinator
        node, is_ready = coordinator.node, not health.why_not_ready(coordinator)
        labels = {
            "cluster": server.settings.cluster.name,
            "datacenter": node.datacenter,
            "version": __version__,
        }
        yield gauge("proxy_info", "This proxy and its version", [(labels | {"name": node.name}, 1)])
        yield gauge("proxy_ready", "Whether /readyz succeeds", [({}, is_ready)])
        ups = [({"node": name}, peer.is_open) for name, peer in coordinator.roster.peers.items()]
        yield gauge("proxy_node_up", "Whether a node is connected", ups)
        yield gauge("proxy_clients", "Connected clients", [({}, len(server.connections.by_id))])
        yield gauge("proxy_memory_bytes", "Memory of this process", [({}, resident_bytes())])
        yield counter("proxy_cpu_seconds", "CPU time of this process", [({}, server.cpu_s())])
        yield from requests_of(server, "proxy_")
        found = [(node.name, one) for one in server.troubles.look()]
        yield from problems_of(problems_of_proxies(found, coordinator.turn.present_ms / 1000), "proxy_")


async def metrics(site: Site, request: Request) -> Response:
    """The numbers of this proxy."""
    return Response(generate_latest(ProxyCollector(site.observer.server)), media_type=METRICS)


ENDPOINTS = (*health.ENDPOINTS, Endpoint(path="/metrics", answer=metrics, summary="For Prometheus"))
