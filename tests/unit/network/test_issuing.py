"""Certificates that nodes issue to themselves, and what clients may trust after the secret has changed."""

import hashlib
import ssl
from contextlib import suppress
from pathlib import Path
from unittest.mock import Mock

import pytest
from cryptography import x509

from trio_dynomite.cluster.links.security import why_not
from trio_dynomite.config import NodeSettings, Settings
from trio_dynomite.config.security import Peers, Tls
from trio_dynomite.config.settings import Storage
from trio_dynomite.errors import ConfigError
from trio_dynomite.network import authority, issuing
from trio_dynomite.network.authority import seed_of
from trio_dynomite.network.certificates import Certificates
from trio_dynomite.network.hub.tls import reason_of
from trio_dynomite.network.issuing import certificates_of, proxy_certificates


@pytest.fixture(autouse=True)
def _quickly(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(authority, "seed_of", lambda secret: hashlib.sha256(secret).digest())


def settings(secret: bytes | None, *, strict: bool = True, path: str = "data") -> Settings:
    nodes = [
        NodeSettings(name=name, rack=name, host="0.0.0.0", announce_host=host, client_port=1, peer_port=2)
        for name, host in (("a", "10.0.0.1"), ("b", "db2"))
    ]
    tls, peers = Tls(names=("*.db.example", "fd00::1")), Peers(secret=secret, strict=strict)
    return Settings(nodes=tuple(nodes), peers=peers, tls=tls, storage=Storage(path=path))


def shake(server: ssl.SSLContext, client: ssl.SSLContext, host: str | None = None) -> bytes | None:
    """Return the certificate that the client has shown. Raises SSLError."""
    there, back = ssl.MemoryBIO(), ssl.MemoryBIO()
    ends = client.wrap_bio(back, there, server_hostname=host), server.wrap_bio(there, back, server_side=True)
    for end in ends * 4:
        with suppress(ssl.SSLWantReadError):
            end.do_handshake()
    return ends[1].getpeercert(binary_form=True)


def is_trusted(node: Certificates, ca: str, host: str = "localhost") -> bool:
    client = ssl.create_default_context(cadata=ca)
    client.verify_flags |= ssl.VERIFY_X509_STRICT
    try:
        shake(node.now.clients, client, host)
    except ssl.SSLCertVerificationError:
        return False
    return True


def tell(sender: Certificates, receiver: Certificates) -> None:
    """As when two nodes connect."""
    commons = Mock(topics={}), Mock(topics={})
    sender.share(commons[0])
    receiver.share(commons[1])
    commons[1].topics[issuing.CROSSED].merge(commons[0].topics[issuing.CROSSED].everything())


def test_ca_of_a_secret_never_changes() -> None:
    certificate = authority.derived(seed_of(b"sixteen letters!")).certificate
    assert hashlib.sha256(authority.pem([certificate])).hexdigest()[:16] == "b1e366f785720480"


def test_certificate_has_all_names_and_never_expires() -> None:
    node, ca = certificates_of(settings(b"one"), "a"), issuing.of_secret(b"one")
    for host in ("a", "10.0.0.1", "localhost", "127.0.0.1", "::1", "x.db.example", "fd00::1"):
        assert is_trusted(node, ca, host)
    assert not is_trusted(node, ca, "db2")
    assert not is_trusted(node, issuing.of_secret(b"two"))
    for certificate in (
        x509.load_der_x509_certificate(node.now.own),
        x509.load_pem_x509_certificate(ca.encode()),
    ):
        assert certificate.not_valid_after_utc.year == 9999


def test_node_that_listens_everywhere_is_trusted_at_the_addresses_of_its_machine(monkeypatch) -> None:
    adapter = Mock(ips=[Mock(ip="192.0.2.7"), Mock(ip=("2001:db8::7", 0, 0))])
    monkeypatch.setattr(issuing.ifaddr, "get_adapters", lambda: [adapter])
    node, ca = certificates_of(settings(b"a secret"), "b"), issuing.of_secret(b"a secret")

    assert is_trusted(node, ca, "192.0.2.7")
    assert is_trusted(node, ca, "2001:db8::7")
    assert not is_trusted(node, ca, "192.0.2.8")


def test_peers_need_a_certificate_of_the_present_secret() -> None:
    former = certificates_of(settings(b"one"), "b")
    certificates_of(settings(b"one"), "a")
    a, b = [certificates_of(settings(b"two"), name) for name in "ab"]
    assert why_not(shake(a.now.peers, b.now.calls), ["b"], ["a"]) is None
    assert why_not(shake(a.now.peers, proxy_certificates(settings(b"two")).now.calls), ["proxy"]) is None
    for caller in (former.now.calls, former.now.unverified):
        with pytest.raises(ssl.SSLError):
            shake(a.now.peers, caller)
    lenient = certificates_of(settings(b"two", strict=False), "a")
    assert shake(lenient.now.peers, former.now.unverified) is None


def test_clients_may_trust_any_former_ca_also_at_a_node_that_never_had_it() -> None:
    secrets = b"one", b"two", b"three", b"four"
    for secret in secrets:
        a = certificates_of(settings(secret), "a")
    wiped, proxy = certificates_of(settings(b"four"), "b"), proxy_certificates(settings(b"four"))
    assert not is_trusted(wiped, issuing.of_secret(b"one"))
    tell(a, wiped)
    tell(wiped, proxy)
    for node in (a, wiped, proxy, certificates_of(settings(b"four"), "a")):
        assert all([is_trusted(node, issuing.of_secret(secret)) for secret in secrets])


def test_node_that_has_missed_a_secret_shortens_no_chain() -> None:
    for secret in (b"one", b"two", b"three"):
        a = certificates_of(settings(secret), "a")
    for secret in (b"one", b"three"):
        b = certificates_of(settings(secret), "b")
    tell(b, a)
    tell(a, b)
    assert all([is_trusted(node, issuing.of_secret(old)) for node in (a, b) for old in (b"one", b"two")])


def test_secret_that_is_put_back_has_its_former_chain() -> None:
    for secret in (b"one", b"two", b"three", b"two"):
        a = certificates_of(settings(secret), "a")
    assert all([is_trusted(a, issuing.of_secret(old)) for old in (b"one", b"two")])


def test_holder_of_a_former_secret_is_not_trusted_by_clients_with_the_new_ca() -> None:
    thief = certificates_of(settings(b"one"), "a")
    tell(certificates_of(settings(b"two"), "a"), thief)
    assert not is_trusted(thief, issuing.of_secret(b"two"))


def test_node_without_a_secret_keeps_its_ca_or_does_not_start() -> None:
    assert issuing.current(settings(None)) == ""
    certificates_of(settings(None), "a")
    ca = issuing.current(settings(None))
    assert is_trusted(certificates_of(settings(None), "a"), ca)
    Path("data/a.authority").write_bytes(b"\xc1")
    with pytest.raises(ConfigError, match="is damaged"):
        certificates_of(settings(None), "a")
    Path("file").touch()
    with pytest.raises(ConfigError, match="cannot be written"):
        certificates_of(settings(None, path="file"), "a")
    assert is_trusted(certificates_of(settings(b"one", path="file"), "a"), issuing.of_secret(b"one"))


def test_failure_of_trust_names_the_secret() -> None:
    own, other = (certificates_of(settings(bytes([n]) * 32, path=f"data{n}"), "a") for n in (1, 2))
    with pytest.raises(ssl.SSLError) as failure:
        shake(other.now.peers, own.now.calls)

    assert "peers.secret" in own.explained(reason_of(failure.value))
    assert own.explained("wrong version number") == "wrong version number"
