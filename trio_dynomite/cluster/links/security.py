"""The rules for authenticating peers: the secret, TLS, and a certificate for the name that they claim."""

import ipaddress
from collections.abc import Collection, Sequence

from attrs import field, frozen

from trio_dynomite.cluster.links.proof import key_of
from trio_dynomite.config.security import ALL, DATACENTERS, NONE, RACKS, Peers


@frozen(kw_only=True)
class Security:
    """The rules of one node."""

    settings: Peers
    place: tuple[str, str]
    """Datacenter and rack of the node."""
    key: bytes | None = field(init=False, repr=False)
    """The key for proofs of the secret; None without a secret."""

    @key.default
    def _made_of_secret(self) -> bytes | None:
        return None if self.settings.secret is None else key_of(self.settings.secret, b"connections")

    @property
    def scope(self) -> str:
        """Which connections use TLS."""
        return self.settings.tls or NONE

    @property
    def uses_tls(self) -> bool:
        """Whether there are connections with TLS."""
        return self.scope != NONE

    def needs_tls(self, place: tuple[str, str] | None) -> bool:
        """Whether connections with nodes there use TLS; None: wherever that may be."""
        scope = self.scope
        if scope in (NONE, ALL) or place is None:
            return scope != NONE
        return place[0] != self.place[0] if scope == DATACENTERS else place != self.place

    def why_plain_is_refused(self, place: tuple[str, str]) -> str | None:
        """Why a node there may not do without TLS; None when it may."""
        if not self.settings.strict or not self.needs_tls(place):
            return None
        between = {DATACENTERS: "between datacenters ", RACKS: "between racks "}.get(self.scope, "")
        return f"connections {between}need TLS here (peers.tls)"


def why_not(certificate: bytes | None, names: Sequence[str], others: Collection[str] = ()) -> str | None:
    """Why a certificate (DER) is not that of a node with these names; None when it is.

    First comes the name of the node, then its hosts, of which one will do, unless the certificate names one
    of the `others`: nodes of one machine have the same host."""
    found = _names_in(certificate) if certificate else ()
    shown, wanted = {_plain(name) for name in found}, {_plain(name) for name in names}
    if names and _plain(names[0]) in shown:
        return None
    if shown.isdisjoint([_plain(name) for name in others]):
        domains = {name.partition(".")[2] for name in wanted}
        if wanted & shown or any(name.startswith("*.") and name[2:] in domains for name in shown):
            return None
    owner = f"for {', '.join(found)}" if found else "no node's"
    return f"the certificate is {owner}, not for {' or '.join(names)}"


def _names_in(certificate: bytes) -> tuple[str, ...]:
    """The names and addresses in a certificate; none where it is a client's, which may not act as a node."""
    from cryptography import x509  # nodes without TLS do not need it
    from cryptography.x509.oid import ExtendedKeyUsageOID

    try:
        extensions = x509.load_der_x509_certificate(certificate).extensions
    except ValueError, x509.DuplicateExtension, x509.UnsupportedGeneralNameType:
        return ()  # OpenSSL accepted it, but its names cannot be read
    try:
        uses = extensions.get_extension_for_class(x509.ExtendedKeyUsage).value
        if ExtendedKeyUsageOID.SERVER_AUTH not in uses:
            return ()
    except x509.ExtensionNotFound:
        pass
    try:
        names = extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    except x509.ExtensionNotFound:
        return ()
    addresses = [str(address) for address in names.get_values_for_type(x509.IPAddress)]
    return (*names.get_values_for_type(x509.DNSName), *addresses)


def _plain(name: str) -> str:
    """A name in the one way in which two that are equal are written."""
    try:
        return str(ipaddress.ip_address(name))
    except ValueError:
        return name.lower()
