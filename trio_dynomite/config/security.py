"""`[peers]` and `[tls]`: who may join the cluster, and which connections are encrypted."""

import enum
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Annotated

from attrs import evolve, field, frozen

from trio_dynomite.config import kinds
from trio_dynomite.config.addresses import is_loopback, is_wildcard

if TYPE_CHECKING:
    from trio_dynomite.config.gossip import Gossip
    from trio_dynomite.config.nodes import NodeSettings
    from trio_dynomite.config.sources import Problem

NONE, DATACENTERS, RACKS, ALL = "none", "datacenters", "racks", "all"
SCOPES = (NONE, DATACENTERS, RACKS, ALL)
"""Which connections between nodes use TLS; Dynomite's `secure_server_option`."""
SECRET_LEAST = 16
"""The minimum length of a peer secret. A shorter one could be guessed from a recorded handshake."""
MAKE_SECRET = "head -c 32 /dev/urandom | base64"
OPTIONAL, REQUIRED = "optional", "required"
CLIENT_CERTIFICATES = (NONE, OPTIONAL, REQUIRED)
CERTIFICATE_DAYS = 30
"""Nodes warn this many days before a certificate expires."""
PORTS = ("client_port", "memcached_port", "admin_port", "sentinel_port")
"""Ports that can speak TLS instead of plain text."""
FILES = {"ca": "certs/ca.pem", "cert": "certs/{node}.pem", "key": "certs/{node}.key"}
"""Where the operator's own certificates are, unless the file says otherwise."""
TLS_ONLY = "this port speaks TLS only"
"""What a client is told that sends plain text."""
CA_FOR_CLIENTS = "ca.pem"
"""Where `init` writes the CA of the secret, beside the configuration."""
HERE = ("localhost", "127.0.0.1", "::1")
PLAIN_PEERS, PLAIN_CLIENTS, NO_SECRET = 'peers.tls = "none"', "tls.ports = []", "peers.strict = false"
"""The lines that allow plain text between nodes, plain text for clients, and nodes without the secret."""


class Use(enum.Enum):
    """Which connections to a port need TLS."""

    NEVER = enum.auto()
    BEYOND_LOOPBACK = enum.auto()
    """Those from loopback may use it, too."""
    ALWAYS = enum.auto()

    def is_needed_at(self, host: str) -> bool:
        """Whether a client that connects to `host` needs TLS."""
        return self is Use.ALWAYS or (self is Use.BEYOND_LOOPBACK and not is_loopback(host))


def tls_ports(value: object) -> tuple[str, ...]:
    """Names of port settings."""
    if isinstance(value, kinds.Text):
        value = [part for part in value.parts() if part]
    if not isinstance(value, list):
        raise ValueError(f"must be a list with any of {', '.join(PORTS)}")
    return tuple([kinds.one_of(kinds.text(part), PORTS) for part in value])


Scope = Annotated[str, kinds.choice(SCOPES)]
ClientCertificates = Annotated[str, kinds.choice(CLIENT_CERTIFICATES)]
TlsPorts = Annotated[tuple[str, ...], tls_ports]


@frozen(kw_only=True)
class Peers:
    """`[peers]`: what nodes must prove to each other."""

    secret: kinds.Secret | None = field(default=None, repr=False)
    """Shared by all nodes. A caller without it cannot join, write or list the members."""
    tls: Scope | None = None
    """Which connections between nodes use TLS, with certificates on both ends; None: `Settings.peer_tls`."""
    strict: kinds.Flag = True
    """Refuse nodes that lack the secret or TLS; False while a running cluster changes to them."""


@frozen(kw_only=True)
class Tls:
    """`[tls]`: certificates, and the ports that use them. `{node}` in a path stands for the node's name."""

    ca: kinds.Folder = ""
    """The authorities that signed the certificates of the nodes, and of clients. `load` fills in the three
    paths if the operator has certificates; otherwise, nodes issue their own."""
    cert: kinds.Folder = ""
    key: kinds.Folder = ""
    names: tuple[kinds.Host, ...] = ()
    """Further names and addresses by which clients reach the nodes, for their certificates."""
    ports: TlsPorts | None = None
    """Ports that speak TLS instead of plain text; None: all, for other machines."""
    client_certificates: ClientCertificates = NONE
    """Whether clients are asked for a certificate of `ca`."""

    @property
    def has_files(self) -> bool:
        """Whether the operator has made the certificates."""
        return bool(self.ca)

    def use(self, port: str, *, by_default: bool) -> Use:
        """Return who needs TLS at one of `PORTS`, given whether that has TLS unless `ports` is set."""
        if self.ports is None:
            return Use.BEYOND_LOOPBACK if by_default else Use.NEVER
        return Use.ALWAYS if port in self.ports else Use.NEVER

    def hosts_with(self, *hosts: str) -> list[str]:
        """Return the names and addresses for the certificate of a process with these hosts."""
        return [*[host for host in hosts if not is_wildcard(host)], *self.names, *HERE]

    def of_node(self, name: str) -> Tls:
        """With the paths of node `name`."""
        return evolve(self, cert=self.cert.replace("{node}", name), key=self.key.replace("{node}", name))


def check_peers(peers: Peers, gossip: Gossip) -> Iterator[Problem]:
    """Check that the secret is long enough, and is there if other settings need it."""
    if peers.secret is not None and len(peers.secret) < SECRET_LEAST:
        yield (
            ("peers", "secret"),
            f"must have {SECRET_LEAST} characters or more, so that it cannot be guessed",
        )
    if peers.tls not in (None, NONE) and peers.secret is None:
        yield (
            ("peers", "secret"),
            f'missing, while peers.tls is "{peers.tls}": only the secret protects gossip, and connections'
            f" without TLS. To make one: {MAKE_SECRET}",
        )
    if gossip.encrypt and peers.secret is None:
        yield ("gossip", "encrypt"), "needs peers.secret, from which the key is made"


def check_tls_ports(tls: Tls, nodes: Sequence[tuple[int, NodeSettings]]) -> Iterator[Problem]:
    """A port that speaks TLS has no second one beside it."""
    for index, node in nodes:
        for name in tls.ports or ():
            own = name.replace("_port", "_tls_port")
            if getattr(node, own, 0):  # sentinel_port has no second one
                yield (
                    ("nodes", index, own),
                    f"means nothing: {name} speaks TLS itself (tls.ports)",
                )
