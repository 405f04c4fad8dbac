"""The native core and clients with TLS, or clients who read late: each byte arrives once, in its place."""

import socket
import ssl
from collections.abc import Callable, Iterator
from random import Random

import pytest
import trustme
from attrs import define, field

from tests.conformance.native_subject import NativeSubject
from trio_dynomite.native.tls import Tls
from trio_dynomite.network.hub.channel import Channel
from trio_dynomite.network.hub.tls import TlsPipe
from trio_dynomite.node.sockets import open_client

PLAIN, DIRECT, BY_PYTHON = "plain text", "OpenSSL itself", "Python's ssl"


@define(eq=False)
class Client:
    """One end of a connection to a node in this process."""

    wire: socket.socket
    tls: ssl.SSLObject | None = None
    incoming: ssl.MemoryBIO = field(factory=ssl.MemoryBIO)
    outgoing: ssl.MemoryBIO = field(factory=ssl.MemoryBIO)

    def send(self, data: bytes) -> None:
        if self.tls is not None:
            self.tls.write(data)
            data = self.outgoing.read()
        self.wire.sendall(data)

    def receive(self) -> bytes:
        """What is there now."""
        try:
            data = self.wire.recv(1 << 20)
        except BlockingIOError:
            return b""
        if self.tls is None:
            return data
        self.incoming.write(data)
        told = b""
        try:
            while True:
                told += self.tls.read(1 << 20)
        except ssl.SSLWantReadError:
            return told


@pytest.fixture(scope="module")
def authority() -> trustme.CA:
    return trustme.CA()


@pytest.fixture(params=[PLAIN, DIRECT, BY_PYTHON])
def connected(
    request: pytest.FixtureRequest, authority: trustme.CA
) -> Iterator[tuple[NativeSubject, Client]]:
    subject = NativeSubject(True)
    wire = subject.connect() if request.param == PLAIN else None
    client = Client(wire) if wire else secure(subject, authority, is_direct=request.param == DIRECT)
    client.wire.setblocking(False)
    yield subject, client
    subject.close()


def secure(subject: NativeSubject, authority: trustme.CA, *, is_direct: bool) -> Client:
    """A client whose handshake is done."""
    ours, theirs = socket.socketpair()
    theirs.setblocking(False)
    subject.wires.append(theirs)
    there, here = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    authority.issue_cert("node1").configure_cert(there)
    authority.configure_trust(here)
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
    channel = Channel(subject.hub, ours)
    tls = there.wrap_bio(incoming, outgoing, server_side=True)
    pipe = TlsPipe(subject.hub, channel, tls, incoming, outgoing)
    session = subject.server.open_session(pipe, "test:1", "test:2")
    pipe.open(session)
    client = Client(theirs)
    client.tls = here.wrap_bio(client.incoming, client.outgoing, server_hostname="node1")
    for _ in range(4):
        try:
            client.tls.do_handshake()
        except ssl.SSLWantReadError:
            pass
        if client.outgoing.pending:
            theirs.sendall(client.outgoing.read())
        subject.turns()
        try:
            client.incoming.write(theirs.recv(1 << 16))
        except BlockingIOError:
            pass
    open_client(subject.hub, session, pipe, channel)
    native = Tls(tls, incoming, outgoing, is_direct)
    assert native.is_direct is is_direct
    subject.hub.quick.add(channel.fd, session.client, native, channel.write, channel.spool)
    return client


def request(*args: bytes) -> bytes:
    return b"*%d\r\n" % len(args) + b"".join([b"$%d\r\n%b\r\n" % (len(arg), arg) for arg in args])


def said(subject: NativeSubject, client: Client, until: Callable[[bytes], bool]) -> bytes:
    data = b""
    for _ in range(100_000):
        subject.turns()
        data += client.receive()
        if until(data):
            return data
    raise AssertionError(f"only {len(data)} bytes came")


def test_client_that_reads_late_gets_each_reply_byte_once(connected: tuple[NativeSubject, Client]) -> None:
    subject, client = connected
    values = [bytes([65 + at]) * 60_000 for at in range(20)]
    for at, value in enumerate(values):
        client.send(request(b"SET", b"k%d" % at, value))
        said(subject, client, lambda data: data == b"+OK\r\n")
    order = [at * 7 % 20 for at in range(100)]
    wanted = b"".join([b"$60000\r\n%b\r\n" % values[at] for at in order])
    for at in order:
        client.send(request(b"GET", b"k%d" % at))
        subject.turns()
    assert said(subject, client, lambda data: len(data) >= len(wanted)) == wanted
    subject.turns()
    assert client.receive() == b""


def test_requests_in_any_pieces_are_served_in_order(connected: tuple[NativeSubject, Client]) -> None:
    subject, client = connected
    rng = Random(7)
    asked, wanted = b"", b""
    for at in range(500):
        value = rng.randbytes(rng.choice([0, 5, 400, 20_000]))
        # What the core does not know goes to Python, and back.
        asked += request(b"SET", b"k", value) + request(b"GET", b"k") + request(b"RPUSH", b"l", b"x")
        wanted += b"+OK\r\n$%d\r\n%b\r\n:%d\r\n" % (len(value), value, at + 1)
    got = b""
    while asked:
        size = rng.choice([1, 30, 3000, 100_000])
        client.send(asked[:size])
        asked = asked[size:]
        subject.turns()
        got += client.receive()
    assert got + said(subject, client, lambda data: len(got + data) >= len(wanted)) == wanted
