"""Hostile clients at a port with TLS: each ends soon, others notice nothing, and the node keeps its size."""

import os
import select
import socket
import ssl
import struct
import subprocess
from collections.abc import Iterator
from contextlib import AbstractContextManager, ExitStack, closing, contextmanager
from typing import Any

import pytest
import redis
import trustme
from attrs import define, field, frozen
from redis.backoff import NoBackoff
from redis.retry import Retry

from tests.clusters import PatientCluster, wait_logged
from tests.integration.certificates import certify, certify_client
from tests.integration.cluster import key_led_by
from tests.integration.hostile import Bystander, command, resident
from trio_dynomite.network.hub.handshakes import WAITING_MAX
from trio_dynomite.network.hub.tls import client_context
from trio_dynomite.testing.local import HOST, PATIENCE_S, LocalCluster, LocalNode, wait_until

pytestmark = pytest.mark.integration

UNFINISHED = 2000
"""Connections that never agree: far more than a node keeps."""
BESIDE = 150
"""Other files that a node may open meanwhile, last words among them."""
GROWTH_MAX = 60 << 20
PING, PONG = b"*1\r\n$4\r\nPING\r\n", b"+PONG\r\n"
ALERT = 21
PROTOCOL_VERSION, CERTIFICATE_REQUIRED, UNKNOWN_CA = 70, 116, 48


@frozen
class Subject:
    """Two racks whose clients must show a certificate, and what a good one shows."""

    cluster: LocalCluster
    ca: str
    cert: str
    key: str

    @property
    def node(self) -> LocalNode:
        return self.cluster["node1"]

    @property
    def context(self) -> ssl.SSLContext:
        return client_context(self.ca, self.cert, self.key)

    @contextmanager
    def unharmed(self) -> Iterator[Bystander]:
        """Another client of that port goes on meanwhile without an error, and nothing breaks in the node."""
        with Bystander(self.node, connect=self.connect).watching() as bystander:
            yield bystander
            bystander.wait_more()
        assert int(self.node.info("stats")["internal_errors"]) == 0

    def connect(self, node: LocalNode) -> AbstractContextManager[Any]:
        """A good client."""
        options: dict[str, Any] = {
            "ssl_certfile": self.cert,
            "ssl_keyfile": self.key,
            "ssl_ca_certs": self.ca,
        }
        made = redis.Redis(
            node.host,
            node.tls_port,
            single_connection_client=True,
            retry=Retry(NoBackoff(), 0),
            socket_timeout=PATIENCE_S,
            ssl=True,
            **options,
        )
        return closing(made)

    def fact(self, name: str) -> int:
        return int(self.node.info("stats")[f"tls_handshakes_{name}"])


@pytest.fixture
def subject() -> Iterator[Subject]:
    authority = trustme.CA()
    cluster = PatientCluster({"dc1": [1, 1]}, {"tls": {"client_certificates": "required"}})
    trusted = certify(cluster, authority)
    with cluster:
        yield Subject(cluster, trusted, *certify_client(cluster.directory, authority))


def call(node: LocalNode, source: str = HOST) -> socket.socket:
    """A connection to the port with TLS on which nothing has been said."""
    return socket.create_connection((node.host, node.tls_port), PATIENCE_S, (source, 0))


@define(eq=False)
class Wire:
    """A client that sees the records it sends."""

    sock: socket.socket
    context: ssl.SSLContext
    tls: ssl.SSLObject = field(init=False)
    incoming: ssl.MemoryBIO = field(factory=ssl.MemoryBIO)
    outgoing: ssl.MemoryBIO = field(factory=ssl.MemoryBIO)

    def __attrs_post_init__(self) -> None:
        self.tls = self.context.wrap_bio(self.incoming, self.outgoing, server_hostname=HOST)

    def hello(self) -> bytes:
        """The first record of the handshake."""
        with pytest.raises(ssl.SSLWantReadError):
            self.tls.do_handshake()
        return self.outgoing.read()

    def agree(self) -> Wire:
        """Finish the handshake, and see that it holds."""
        self.shake_hands()
        self.sock.sendall(self.outgoing.read())
        for _ in range(2):  # the second is served by the native core, if there is one
            self.sock.sendall(self.sealed(PING))
            assert self.read() == PONG
        return self

    def shake_hands(self) -> None:
        """Do the handshake, but do not send its last records yet."""
        while True:
            try:
                return self.tls.do_handshake()
            except ssl.SSLWantReadError:
                self.sock.sendall(self.outgoing.read())
                self.receive()

    def sealed(self, data: bytes) -> bytes:
        """The records that say `data`."""
        self.tls.write(data)
        return self.outgoing.read()

    def read(self) -> bytes:
        """What the node says next. Raises SSLError, or ConnectionError at the end."""
        while True:
            try:
                return self.tls.read(1 << 16)
            except ssl.SSLWantReadError:
                self.receive()

    def receive(self) -> None:
        data = self.sock.recv(1 << 16)
        if not data:
            raise ConnectionError("the node has closed the connection")
        self.incoming.write(data)

    def close(self) -> None:
        """Hang up without a word."""
        self.sock.close()


def heard(sock: socket.socket) -> bytes:
    """All that the node says until it hangs up."""
    said = b""
    while data := sock.recv(1 << 16):
        said += data
    return said


def broken(record: bytes) -> bytes:
    """The record with its last byte changed."""
    return record[:-1] + bytes([record[-1] ^ 1])


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1, ssl.TLSVersion.TLSv1_1])
def test_old_tls_versions_get_a_protocol_version_alert(subject: Subject, version: ssl.TLSVersion) -> None:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.set_ciphers("ALL:@SECLEVEL=0")
    with pytest.warns(DeprecationWarning, match="TLSv1"):
        context.minimum_version = context.maximum_version = version
    with subject.unharmed(), closing(call(subject.node)) as sock:
        sock.sendall(Wire(sock, context).hello())
        said = heard(sock)
    assert (said[0], said[-1]) == (ALERT, PROTOCOL_VERSION)
    wait_logged(subject.node, "unsupported protocol")


def test_missing_or_untrusted_client_certificate_is_refused_and_logged(subject: Subject) -> None:
    none = client_context(subject.ca, None, None)
    stranger = subject.cluster.directory / "stranger"
    stranger.mkdir()
    foreign = client_context(subject.ca, *certify_client(stranger, trustme.CA()))
    with subject.unharmed():
        for context, reason in ((none, "certificate required"), (foreign, "unknown ca")):
            with closing(Wire(call(subject.node), context)) as wire, pytest.raises(ssl.SSLError) as refused:
                wire.agree()
            assert reason in str(refused.value).lower().replace("_", " ")
    wait_logged(subject.node, "peer did not return a certificate")
    wait_logged(subject.node, "the certificate is not trusted")


def test_garbage_in_a_tls_handshake_closes_the_connection(subject: Subject) -> None:
    with subject.unharmed():
        for at in range(40):
            with closing(Wire(call(subject.node), subject.context)) as wire:
                hello = wire.hello()
                junk = os.urandom(200)
                wire.sock.sendall(
                    [
                        hello[:5] + junk[: len(hello) - 5].ljust(len(hello) - 5),
                        hello + junk,
                        hello + b"\x17\x03\x03\x00\xc8" + junk,
                        b"\x16\x03\x01\x00\x00" * 40 + b"\x16\x03\x01\x00\x01\x00",
                    ][at % 4]
                )
                wire.sock.shutdown(socket.SHUT_WR)
                heard(wire.sock)
    wait_until(lambda: subject.fact("waiting") == 0, "nobody is waited for")


def test_request_between_the_handshake_and_the_end_of_the_input_is_answered(subject: Subject) -> None:
    for _ in range(10):
        with closing(Wire(call(subject.node), subject.context)) as wire:
            wire.shake_hands()
            wire.sock.sendall(wire.sealed(PING))
            wire.sock.shutdown(socket.SHUT_WR)
            assert wire.read() == PONG


def test_large_request_right_behind_the_handshake_is_answered(subject: Subject) -> None:
    for _ in range(10):
        with closing(Wire(call(subject.node), subject.context)) as wire:
            wire.shake_hands()
            wire.sock.sendall(wire.sealed(command(b"SET", b"k", bytes(500_000))))
            assert wire.read() == b"+OK\r\n"


def test_handshake_goes_on_if_a_read_ends_within_its_second_record(subject: Subject) -> None:
    with closing(Wire(call(subject.node), subject.context)) as wire:
        wire.shake_hands()
        last = wire.sealed(PING)
        cut = 5 + int.from_bytes(last[3:5]) + 10
        wire.sock.sendall(last[:cut])
        with closing(Wire(call(subject.node), subject.context)) as other:
            other.agree()  # so the node has read the first part
        wire.sock.sendall(last[cut:])
        assert wire.read() == PONG


def test_plain_text_at_the_tls_port_gets_an_error(subject: Subject) -> None:
    with subject.unharmed():
        for said in (PING, b"GET / HTTP/1.1\r\n\r\n", b"\0"):
            with closing(call(subject.node)) as sock:
                sock.sendall(said)
                assert heard(sock) == b"-ERR this port speaks TLS only\r\n"


def files_of(node: LocalNode) -> int:
    return len(os.listdir(f"/proc/{node.pid}/fd"))


@pytest.mark.thorough
def test_unfinished_handshakes_cost_little_and_block_no_client(subject: Subject) -> None:
    node = subject.node
    files, size, dropped = files_of(node), resident(node), subject.fact("dropped")
    with subject.unharmed(), ExitStack() as stack:
        slow = Wire(call(node), subject.context)
        stack.callback(slow.close)
        first = slow.hello()
        slow.sock.sendall(first[:100])

        def come(count: int) -> None:
            for at in range(count):
                sock = stack.enter_context(closing(call(node, "127.0.0.2")))
                sock.sendall([b"", first[:1], first[:200], first][at % 4])

        come(WAITING_MAX + 50)
        # Whoever comes from another address keeps its place, a byte at a time.
        for byte in first[100:]:
            slow.sock.sendall(bytes([byte]))
        slow.agree()
        come(UNFINISHED)
        wait_until(lambda: subject.fact("dropped") >= dropped + UNFINISHED, "room is made")
        assert subject.fact("waiting") <= WAITING_MAX
        assert files_of(node) < files + WAITING_MAX + BESIDE
        assert resident(node) < size + GROWTH_MAX
        # None of them has hung up.
        wait_until(lambda: subject.fact("waiting") == 0, "their time is over")
    wait_until(lambda: files_of(node) <= files + 5, "nothing stays open")


def test_truncated_or_changed_record_closes_only_its_connection(subject: Subject) -> None:
    node, cluster = subject.node, subject.cluster
    led = [command(b"SET", key_led_by(cluster, each).encode(), b"x") for each in cluster]
    with subject.unharmed():
        for request in (*led, command(b"HSET", b"hash", b"field", b"x"), b"".join(led)):
            for reset in (False, True):
                with closing(Wire(call(node), subject.context).agree()) as cut:
                    cut.sock.sendall(cut.sealed(request) + cut.sealed(request)[:-7])
                    if reset:
                        linger = struct.pack("ii", 1, 0)
                        cut.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, linger)
            with closing(Wire(call(node), subject.context).agree()) as changed:
                changed.sock.sendall(changed.sealed(request) + broken(changed.sealed(request)))
                heard(changed.sock)


def test_changed_record_does_not_fail_the_next_client(subject: Subject) -> None:
    node = subject.node
    with closing(Wire(call(node), subject.context).agree()) as good:
        for _ in range(3):
            with closing(Wire(call(node), subject.context).agree()) as bad:
                node.freeze()  # so that both are read in one turn
                good.sock.sendall(good.sealed(b"HSET both field x\r\n"))
                bad.sock.sendall(broken(bad.sealed(PING)))
                node.thaw()
                assert good.read().startswith(b":")
                heard(bad.sock)


@pytest.mark.needs("openssl")
@pytest.mark.parametrize(("version", "wish"), [("-tls1_2", b"R\n"), ("-tls1_3", b"K\n")])
def test_a_key_update_is_accepted_and_a_renegotiation_refused(
    subject: Subject, version: str, wish: bytes
) -> None:
    """A key update is part of TLS 1.3. Another handshake on an old connection, as in TLS 1.2, is refused."""
    node = subject.node
    shown = ["-cert", subject.cert, "-key", subject.key, "-CAfile", subject.ca]
    command = ["openssl", "s_client", "-connect", f"{node.host}:{node.tls_port}", "-quiet", version, *shown]
    with (
        subject.unharmed(),
        subprocess.Popen(
            [*command, "-no_ign_eof"],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            bufsize=0,
        ) as client,
    ):
        assert client.stdin is not None
        assert client.stdout is not None

        def wait_for(mark: bytes) -> None:
            said = b""
            while mark not in said:
                assert select.select([client.stdout], [], [], PATIENCE_S)[0], f"no {mark!r} in {said!r}"
                data = os.read(client.stdout.fileno(), 1 << 16)  # type: ignore[union-attr]
                assert data, f"no {mark!r} in {said!r}"
                said += data

        client.stdin.write(b"ECHO before\n")
        wait_for(b"before\r\n")
        client.stdin.write(wish)
        if version == "-tls1_3":
            wait_for(b"KEYUPDATE\n")
            client.stdin.write(b"ECHO after\n")
            wait_for(b"after\r\n")
        else:
            wait_for(b"no renegotiation")
        client.kill()


def test_a_client_cannot_choose_an_expensive_curve(subject: Subject) -> None:
    context = subject.context
    context.set_ecdh_curve("secp521r1")
    with (
        subject.unharmed(),
        closing(Wire(call(subject.node), context)) as wire,
        pytest.raises(ssl.SSLError, match=r"(?i)handshake.failure"),
    ):
        wire.agree()
