"""Strangers at the port of peers: each is refused with a reason, learns nothing, and changes nothing."""

import os
import re
import socket
import ssl
import struct
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from random import Random
from typing import Any

import pytest
import trustme

from tests.clusters import SUSPICIOUS, PatientCluster, whole_log
from tests.integration.certificates import certify, certify_client
from tests.integration.conftest import MakeCluster
from tests.integration.hostile import Bystander
from trio_dynomite.cluster.links.proof import MAGIC, NONCE_BYTES, Proof, ProofError, key_of
from trio_dynomite.cluster.links.refusals import ADDRESSES_MAX, REASONS_MAX
from trio_dynomite.cluster.links.strangers import STRANGERS_MAX
from trio_dynomite.membership.member import Member, encode_member
from trio_dynomite.membership.messages import Kind as Datagram
from trio_dynomite.membership.messages import cluster_head
from trio_dynomite.membership.messages import encode as datagram
from trio_dynomite.network.hub.tls import client_context
from trio_dynomite.network.sealing import Seal
from trio_dynomite.protocol.frames import BASELINE, PROTOCOL, FrameReader, Kind, encode
from trio_dynomite.protocol.messages import Claim, History
from trio_dynomite.testing.local import HOST, PATIENCE_S, LocalCluster, LocalNode, wait_until

pytestmark = pytest.mark.integration

SECRET, OTHER = b"a secret of these nodes", b"a secret of other nodes"
CLUSTER = "local", "slots/{}, primaries: spread"
"""Its name, and how it shares out keys."""
MANY = 300
"""Strangers at a time: far more than a node keeps."""
NO = bytes(32)
"""In the place of the node's proof: it does not believe ours."""


@pytest.fixture
def guarded() -> Iterator[LocalCluster]:
    """Two nodes with a secret. Each test has new ones, since a node logs only its first refusals."""
    with PatientCluster({"dc1": [1, 1]}, {"peers": {"secret": SECRET.decode()}}) as cluster:
        yield cluster


AUTHORITY = trustme.CA()


@pytest.fixture
def secure() -> Iterator[LocalCluster]:
    """Two nodes with certificates, too."""
    cluster = PatientCluster({"dc1": [1, 1]}, {"peers": {"secret": SECRET.decode(), "tls": "all"}})
    certify(cluster, AUTHORITY)
    with cluster:
        yield cluster


def view(node: LocalNode) -> dict[str, Any]:
    """What no stranger may change: the data, and who is there."""
    facts = node.info()
    peers = {
        name: re.findall("(?:liveness|state)=[A-Za-z]+", fact)
        for name, fact in facts.items()
        if "peer_" in name
    }
    names = (
        "members",
        "ring",
        "gossip_members",
        "gossip_alive",
        "gossip_dead",
        "gossip_malformed",
        "internal_errors",
    )
    return {
        "data": (node.command("DBSIZE"), node.command("GET", "kept")),
        **{name: words for name, words in peers.items() if words},
        **{name: facts[name] for name in names},
    }


@contextmanager
def unharmed(cluster: LocalCluster) -> Iterator[None]:
    """Meanwhile a client goes on without an error; afterwards all nodes hold and see what they did before."""
    node = cluster["node1"]
    node.command("SET", "kept", "as it was")
    node.command("SET", "bystander", "x")
    wait_until(lambda: all(each.command("DBSIZE") == 2 for each in cluster), "all have it")
    before = []

    def are_all_alive() -> bool:
        """A node that has started last may still be suspected."""
        before[:] = map(view, cluster)
        return all(one["gossip_alive"] == one["gossip_members"] for one in before)

    wait_until(are_all_alive, "no node is suspected")
    with Bystander(node).watching() as bystander:
        yield
        bystander.wait_more()
    # A busy machine may have had a node suspected meanwhile.
    wait_until(lambda: [view(each) for each in cluster] == before, f"all is again as before: {before}")


def refusals(node: LocalNode, seen: int) -> list[str]:
    """What the log has of strangers, but for its first `seen` characters."""
    lines = whole_log(node)[seen:].splitlines()
    return [line for line in lines if "peer.refused" in line or "_error" in line]


def call(node: LocalNode, source: str = HOST) -> socket.socket:
    return socket.create_connection((node.host, node.peer_port), PATIENCE_S, (source, 0))


def heard(wire: socket.socket) -> bytes:
    """All that the node says until it hangs up."""
    said = b""
    try:
        while data := wire.recv(1 << 16):
            said += data
    except ConnectionResetError:
        pass
    return said


def frames(said: bytes) -> list[tuple[int, list[Any]]]:
    return list(FrameReader().feed(said))


def prove(wire: socket.socket, secret: bytes) -> list[bytes]:
    """Prove to a node that we know the secret; all that we said. Raises ProofError."""
    proof = Proof(key_of(secret, b"connections"), os.urandom(NONCE_BYTES), is_caller=True)
    said = [proof.start()]
    wire.sendall(said[0])
    while not proof.is_done:
        data = wire.recv(1 << 16)
        assert data, "the node hung up without a word"
        if answer := proof.feed(data):
            said.append(answer)
            wire.sendall(answer)
    return said


def member(node: LocalNode, name: str = "") -> Member:
    """What a node says of itself, or somebody who claims to be it."""
    return Member(
        name=name or node.name,
        datacenter=node.datacenter,
        rack=node.rack,
        tokens=(),
        host=node.host,
        client_port=node.port,
        peer_port=node.peer_port,
        admin_port=node.admin_port,
        incarnation=1,
    )


def question(*who: Member) -> bytes:
    """Asks who the members are."""
    claim = Claim(history=History()).packed()
    return encode(Kind.MEMBERS, PROTOCOL, *CLUSTER, [encode_member(each) for each in who], claim)


def hello(node: LocalNode) -> bytes:
    """What a node says first, as far as a stranger knows it."""
    return encode(
        Kind.HELLO,
        PROTOCOL,
        *CLUSTER,
        node.name,
        node.datacenter,
        node.rack,
        0,
        0,
        0,
        0,
        False,
        encode_member(member(node)),
        BASELINE,
    )


def test_wrong_peer_secret_is_logged_once_for_many_attempts(guarded: LocalCluster) -> None:
    node = guarded["node1"]
    seen = len(node.log_text())
    with unharmed(guarded):
        for _ in range(MANY):
            with closing(call(node)) as wire:
                with pytest.raises(ProofError, match="a different peers"):
                    prove(wire, OTHER)
                assert heard(wire) == b""
    (line,) = refusals(node, seen)
    assert 'address=127.0.0.1 reason="it has a different peers.secret"' in line


def test_replayed_peer_authentication_is_refused(guarded: LocalCluster) -> None:
    node = guarded["node1"]
    with unharmed(guarded):
        with closing(call(node)) as wire:
            recorded = prove(wire, SECRET)
        for pieces in (recorded, [b"".join(recorded)], [b"".join([*recorded, question()])]):
            with closing(call(node)) as wire:
                for piece in pieces:
                    wire.sendall(piece)
                assert heard(wire).endswith(NO)


def test_peer_handshakes_that_break_off_at_any_byte_do_no_harm(guarded: LocalCluster) -> None:
    node = guarded["node1"]
    whole = MAGIC + os.urandom(NONCE_BYTES) + os.urandom(32)
    frame = question(member(guarded["node2"]))
    with unharmed(guarded):
        for at in range(0, len(whole), 5):
            with closing(call(node)) as wire:
                wire.sendall(whole[:at])
                if at % 2:
                    wire.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        for at in range(0, len(frame), 9):
            with closing(call(node)) as wire:
                prove(wire, SECRET)
                wire.sendall(frame[:at])
                wire.shutdown(socket.SHUT_WR)
                assert heard(wire) == b""


def test_unauthenticated_peer_is_refused_with_the_name_of_the_required_setting(
    guarded: LocalCluster, secure: LocalCluster
) -> None:
    for cluster, setting in ((guarded, "peers.secret"), (secure, "peers.tls")):
        node, other = cluster["node1"], cluster["node2"]
        with unharmed(cluster):
            for said in (hello(other), question(), question(member(other)), encode(Kind.PING, 1)):
                with closing(call(node)) as wire:
                    wire.sendall(said)
                    ((kind, (reason, _)),) = frames(heard(wire))
                assert kind == Kind.REFUSE, reason
                assert setting in reason
        assert setting in refusals(node, 0)[-1]


def test_garbage_at_the_peer_port_reveals_no_names_and_does_not_fill_the_log(
    guarded: LocalCluster, secure: LocalCluster
) -> None:
    rng = Random(1)
    for cluster in (guarded, secure):
        node = cluster["node1"]
        seen = len(node.log_text())
        with unharmed(cluster):
            for at in range(100):
                start = (
                    b"",
                    MAGIC,
                    MAGIC[:1],
                    b"\x16\x03\x01\x00\x40",
                    b"GET / HTTP/1.1\r\n",
                    b"\0\0\0\x09",
                )[at % 6]
                with closing(call(node, f"127.0.0.{1 + at}")) as wire:
                    wire.sendall(start + rng.randbytes(200))
                    wire.shutdown(socket.SHUT_WR)
                    answer = heard(wire)
                    assert not any(each.name.encode() in answer for each in cluster)
        assert 1 <= len(refusals(node, seen)) <= 2 * ADDRESSES_MAX * REASONS_MAX


def test_silent_connections_do_not_block_others(guarded: LocalCluster) -> None:
    node = guarded["node1"]
    closed = int(node.info("stats")["peer_connections_closed"])
    with unharmed(guarded), ExitStack() as stack:
        slow = stack.enter_context(closing(call(node)))
        wires = [stack.enter_context(closing(call(node, "127.0.0.2"))) for _ in range(MANY)]
        for wire in wires:
            wire.sendall(MAGIC[:2])
        room = STRANGERS_MAX + len(guarded.nodes)
        wait_until(
            lambda: int(node.info("stats")["peer_connections_closed"]) >= closed + MANY - room, "room is made"
        )
        prove(slow, SECRET)


def test_unfinished_peer_handshakes_time_out(make_cluster: MakeCluster) -> None:
    node = make_cluster({"dc1": [1]}, {"peers": {"secret": SECRET.decode()}, **SUSPICIOUS})["node1"]
    with ExitStack() as stack:
        wires = [stack.enter_context(closing(call(node))) for _ in range(STRANGERS_MAX)]
        for wire in wires:
            wire.sendall(MAGIC[:2])
        assert all(heard(wire) == b"" for wire in wires)


def datagrams(wire: socket.socket) -> int:
    """How many have come."""
    count = 0
    wire.setblocking(False)
    try:
        while wire.recv(1 << 16):
            count += 1
    except BlockingIOError:
        pass
    return count


def test_datagrams_of_strangers_are_not_answered(guarded: LocalCluster) -> None:
    node = guarded["node1"]
    there = node.host, node.peer_port
    seal, fields = Seal(SECRET, encrypts=False, strict=True), (1, node.name)
    sender = member(guarded["node2"])
    plain = datagram(cluster_head(*CLUSTER), Datagram.PING, sender, [], [], fields)
    (signed,) = seal.close(plain)
    (foreign,) = Seal(OTHER, encrypts=False, strict=True).close(plain)
    changed = [signed[:at] + bytes([signed[at] ^ 1]) + signed[at + 1 :] for at in range(0, len(signed), 3)]
    with unharmed(guarded), closing(socket.socket(type=socket.SOCK_DGRAM)) as good:
        good.settimeout(PATIENCE_S)
        good.sendto(signed, there)
        assert good.recv(1 << 16), "a member is answered"
        before = int(node.info("stats")["gossip_foreign"])
        with closing(socket.socket(type=socket.SOCK_DGRAM)) as stranger:
            bad: Sequence[bytes] = [
                plain,
                foreign,
                signed,
                signed,
                *changed,
                signed[:20],
                b"",
                os.urandom(500),
            ]
            for data in bad:
                stranger.sendto(data, there)
            wait_until(
                lambda: int(node.info("stats")["gossip_foreign"]) >= before + len(bad),
                "all of them have come",
            )
            assert datagrams(stranger) == 0


def refused_tls(node: LocalNode, context: ssl.SSLContext) -> str:
    """Why a node does not agree on TLS with us."""
    context.check_hostname = False
    with (
        pytest.raises(ssl.SSLError) as refused,
        closing(call(node)) as wire,
        context.wrap_socket(wire) as secure,
    ):
        secure.recv(100)
    return str(refused.value).lower().replace("_", " ")


def test_the_peer_port_accepts_only_certificates_of_its_authority(secure: LocalCluster) -> None:
    node, folder = secure["node1"], secure.directory
    trusted = str(folder / "certs" / "ca.pem")
    (folder / "others").mkdir()
    foreign = certify_client(folder / "others", trustme.CA(), "node2")
    with unharmed(secure):
        assert "unknown ca" in refused_tls(node, client_context(trusted, *foreign))
        assert "certificate required" in refused_tls(node, client_context(trusted, None, None))
    log = "\n".join(refusals(node, 0))
    assert "the certificate is not trusted" in log
    assert "peer did not return a certificate" in log


@pytest.mark.parametrize("shown", ["of a client", "of another node"])
def test_peer_certificate_of_a_client_or_another_node_is_refused(secure: LocalCluster, shown: str) -> None:
    node, claimed, folder = secure["node1"], secure["node2"], secure.directory / "certs"
    if shown == "of a client":
        files, told = certify_client(folder, AUTHORITY, claimed.name + "-client"), "no node's"
    else:  # one with the same host
        files, told = (str(folder / "node1.pem"), str(folder / "node1.key")), "for node1"
    context = client_context(str(folder / "ca.pem"), *files)
    context.check_hostname = False
    with unharmed(secure):
        for said in (question(member(claimed)), question(), hello(claimed)):
            with closing(call(node)) as wire, context.wrap_socket(wire) as agreed:
                prove(agreed, SECRET)
                agreed.sendall(said)
                ((kind, (reason, *_)),) = frames(heard(agreed))
            assert kind == Kind.REFUSE, reason
            assert told in reason
    assert told in refusals(node, 0)[-1]
