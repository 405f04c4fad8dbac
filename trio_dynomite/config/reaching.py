"""How programs of an operator reach the ports of a cluster: which ones, and with which certificates."""

from collections.abc import Callable

from attrs import frozen

from trio_dynomite.config.addresses import is_loopback
from trio_dynomite.config.security import NONE, Use
from trio_dynomite.config.settings import Settings


@frozen
class Ports:
    """A port of each node, and whether they speak TLS."""

    addresses: tuple[tuple[str, int], ...]
    has_tls: bool


def client_ports(settings: Settings) -> Ports:
    """Where Redis clients are served: with TLS if all nodes have a port for it, and it is of use."""
    members = settings.members
    is_here = all([is_loopback(node.announced) and not node.client_tls_port for node in settings.nodes])
    if all(member.client_tls_port for member in members) and not (is_here and settings.tls.ports is None):
        return Ports(tuple([(member.host, member.client_tls_port) for member in members]), has_tls=True)
    return Ports(tuple([(member.host, member.client_port) for member in members]), has_tls=False)


def has_tls_at(settings: Settings, host: str, port: int) -> bool:
    """Whether a Redis client needs TLS at an address that an operator has typed."""
    ports = client_ports(settings)
    if ports.has_tls and port in [number for _, number in ports.addresses]:
        return True
    # Also the other ports of a node, and the nodes that have joined, which the file does not list.
    has_remote_nodes = any([settings.is_reachable(node.name) for node in settings.nodes])
    return settings.tls.ports is None and has_remote_nodes and not is_loopback(host)


def admin_ports(settings: Settings) -> tuple[list[int], Use]:
    """Where HTTP is served, a port of each node, 0 for none: with TLS if all nodes have a port for it."""
    nodes = settings.nodes
    if all(node.admin_tls_port for node in nodes):
        return [node.admin_tls_port for node in nodes], Use.ALWAYS
    return [node.admin_port for node in nodes], settings.tls_at(nodes[0], "admin_port")


def shown_certificate(settings: Settings, can_read: Callable[[str], bool]) -> tuple[str, str]:
    """The certificate of a node and its key, if clients need one and this user may read it; else "", ""."""
    if settings.tls.client_certificates == NONE:
        return "", ""
    own = [settings.tls.of_node(node.name) for node in settings.nodes]
    return next(((tls.cert, tls.key) for tls in own if can_read(tls.cert) and can_read(tls.key)), ("", ""))
