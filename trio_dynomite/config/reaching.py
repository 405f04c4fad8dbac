"""How programs of an operator reach the ports of a cluster: which ones, and with which certificates."""

from collections.abc import Callable
from typing import Any

from attrs import frozen

from trio_dynomite.config.security import NONE
from trio_dynomite.config.settings import Settings


@frozen
class Ports:
    """A port of each node, and whether they speak TLS."""

    addresses: tuple[tuple[str, int], ...]
    has_tls: bool


def client_ports(settings: Settings) -> Ports:
    """Where Redis clients are served: with TLS if all nodes have a port for it."""
    members = settings.members
    if all(member.client_tls_port for member in members):
        return Ports(tuple([(member.host, member.client_tls_port) for member in members]), has_tls=True)
    return Ports(tuple([(member.host, member.client_port) for member in members]), has_tls=False)


def admin_ports(settings: Settings) -> Ports:
    """Where HTTP is served, a port of each node, 0 for none: with TLS if all nodes have a port for it."""
    nodes, has_tls = settings.nodes, "admin_port" in settings.tls.ports
    if all(node.admin_tls_port for node in nodes):
        return Ports(tuple([(node.announced, node.admin_tls_port) for node in nodes]), has_tls=True)
    return Ports(tuple([(node.announced, node.admin_port) for node in nodes]), has_tls=has_tls)


def shown_certificate(settings: Settings, can_read: Callable[[str], bool]) -> tuple[str, str]:
    """The certificate of a node and its key, if clients need one and this user may read it; else "", ""."""
    if settings.tls.client_certificates == NONE:
        return "", ""
    own = [settings.tls.of_node(node.name) for node in settings.nodes]
    return next(((tls.cert, tls.key) for tls in own if can_read(tls.cert) and can_read(tls.key)), ("", ""))


def client_tls(settings: Settings, can_read: Callable[[str], bool]) -> dict[str, Any]:
    """The TLS settings of a client (`client.options`) for these ports."""
    cert, key = shown_certificate(settings, can_read)
    return {"tls": True, "tls_ca": settings.tls.ca, "tls_cert": cert, "tls_key": key}
