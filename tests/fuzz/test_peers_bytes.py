"""Invalid input from a peer ends at most its connection, and the node's data stays consistent."""

from random import Random
from unittest.mock import Mock

import msgspec
import pytest

from tests.engines import passes_check
from tests.fuzz.spoiling import RUNS, spoil, spoil_packed, spoilt, watched
from tests.unit.cluster.peer_subject import A, B, Pair, Pipe, acquainted
from trio_dynomite.cluster.connections.incoming import Incoming
from trio_dynomite.cluster.links.frame_queue import FrameQueue
from trio_dynomite.cluster.links.link import Link
from trio_dynomite.membership.member import encode_member
from trio_dynomite.model import Level
from trio_dynomite.native.frames import framed
from trio_dynomite.native.packed import read_entries
from trio_dynomite.protocol.frames import PROTOCOL, FrameReader, Kind, encode
from trio_dynomite.protocol.messages import (
    Ack,
    Answers,
    Digest,
    Digests,
    Effects,
    Groups,
    ReplyRecords,
    read_answer,
    read_request,
)
from trio_dynomite.storage.contract import SLOTS

HEAD, VIEW_NUMBER_BYTES = 4, 4
GREETINGS = {Kind.HELLO, Kind.WELCOME, Kind.MEMBERS, Kind.GOODBYE, Kind.REFUSE}


def bodies(said: bytes) -> list[bytes]:
    """The frames of a conversation, without their lengths."""
    found, at = [], 0
    while at < len(said):
        size = int.from_bytes(said[at : at + HEAD], "big")
        found.append(said[at + HEAD : at + HEAD + size])
        at += HEAD + size
    return found


def talk(pair: Pair) -> None:
    """Every kind of frame that requests lead to."""
    for name in (A, B):
        key = pair.key_led_by(name)
        for asked in (A, B):
            for level in (Level.DC_ONE, Level.DC_QUORUM):
                for request in (
                    [b"SET", key, b"value", b"EX", b"1000"],
                    [b"APPEND", key, b"more"],
                    [b"SET", key, b"1"],
                    [b"INCR", key],
                    [b"GET", key],
                    [b"DEL", key],
                    [b"HSET", key, b"field", b"value"],
                    [b"DEL", key],
                ):
                    pair.call(asked, level, *request)
                    pair.settle()


def spoil_frame(rng: Random, frame: bytes) -> bytes:
    """Damage a frame; in most cases, change values and keep the encoding valid."""
    if rng.randrange(10) == 0:
        return spoil(rng, frame) or b"\x00"
    head = 1 + VIEW_NUMBER_BYTES if frame[0] in (Kind.EFFECTS, Kind.RELAY) else 1
    return frame[:head] + spoil_packed(rng, frame[head:])


def hear(pair: Pair, name: str, hearer: Incoming | Link, frame: bytes) -> None:
    """Run a turn in which a node receives a frame."""
    pair.turn(name, lambda: hearer.received(len(frame).to_bytes(HEAD, "big") + frame))


def go_on(pair: Pair) -> None:
    """Check that both nodes still run, and can send all their records."""
    for name, coordinator in pair.coordinators.items():
        pair.turn(name, coordinator.tick)
        keys = [key for records in coordinator.store.records if len(records) for key in records]
        encode(Kind.RECORDS, 0, coordinator.replica.records_of(keys))
    pair.settle()


@pytest.mark.parametrize("opener", [True, False], ids=["of who asks", "of who answers"])
def test_nonsense_from_a_peer_ends_its_connection_at_most(opener: bool) -> None:
    pair, there, _ = acquainted()
    talk(pair)
    frames = bodies((there.near if opener else there.far).said)
    frames = [frame for frame in frames if frame[0] not in GREETINGS]
    assert len({frame[0] for frame in frames}) > 3
    name = B if opener else A

    for seed in range(RUNS):
        rng = Random(seed)
        wire = pair.connect(A, B)
        said = [spoil_frame(rng, frame) for frame in rng.choices(frames, k=rng.randrange(1, 4))]
        with watched(f"seed {seed}: {said!r}"):
            for frame in said:
                hear(pair, name, wire.incoming if opener else wire.link, frame)
            pair.wires.remove(wire)
            go_on(pair)

    coordinator = pair.coordinators[name]
    assert all([passes_check(coordinator.store, slot) for slot in range(SLOTS)])


@pytest.mark.parametrize("opener", [True, False], ids=["of who asks", "of who answers"])
def test_the_core_decodes_frames_as_python_does_or_leaves_them(opener: bool) -> None:
    pair, there, _ = acquainted()
    talk(pair)
    frames, store = bodies((there.near if opener else there.far).said), pair.coordinators[A].store
    forms = [Effects, ReplyRecords, Digest, Groups] if opener else [Ack, Answers, Digests]
    read, kinds = read_request if opener else read_answer, set[type]()

    for seed in range(10 * RUNS):
        rng = Random(seed)
        said = [spoil_frame(rng, one) if rng.randrange(2) else one for one in rng.choices(frames, k=3)]
        data = b"".join([len(one).to_bytes(HEAD, "big") + one for one in said])
        data = data[: rng.choice([len(data), rng.randrange(len(data))])]

        messages, rest = read_usual(store, forms, data)

        reader = FrameReader(read_effects=store.read_effects, read_entries=read_entries)
        expected = [read(*frame) for frame in reader.feed(data.removesuffix(rest))]
        assert data.endswith(rest), seed
        assert not reader.rest, seed
        assert [*map(comparable, messages)] == [*map(comparable, expected)], seed
        kinds.update(map(type, messages))
        for message in messages:
            if isinstance(message, Ack | Answers | Digests | Groups):
                [again] = reader.feed(framed(message))
                assert comparable(read(*again)) == comparable(message), seed
    assert len(kinds) >= 3


def read_usual(store, forms, data: bytes) -> tuple[list[object], bytes]:
    """Return the messages that the core gives to their handlers, and the bytes that it leaves to Python."""
    messages, reader = [], Keeping()
    line = FrameQueue(store, Mock(), Mock(), Mock(), Mock(), Mock(), reader=reader)
    line.let_core_read(dict.fromkeys(forms, messages.append))
    line.feed(data)
    return messages, bytes(reader.rest)


class Keeping(FrameReader):
    def feed(self, data):
        self.rest += data
        return []


def comparable(message: object) -> bytes:
    """Its encoding. Spoiled values may not be equal to themselves, or not be decodable."""
    return msgspec.msgpack.encode([type(message).__name__, message], enc_hook=lambda packed: packed.packed())


def test_nonsense_from_a_stranger_ends_its_connection_at_most() -> None:
    pair, there, back = acquainted()
    coordinator, known = pair.coordinators[B], there.incoming.acceptor
    members = [encode_member(coordinator.cluster.members.table.own)]
    question = encode(
        Kind.MEMBERS, PROTOCOL, "demo", "slots/{}", members, coordinator.cluster.handshake.claim()
    )
    frames = [bodies(there.near.said)[0], bodies(back.near.said)[0], question[HEAD:]]

    for what, frame in spoilt(frames, spoil_frame):
        near, far = Pipe(), Pipe()
        near.far, far.far = far, near
        near.handler = there.link
        with watched(what):
            far.handler = coordinator.cluster.callers.accept(far)
            hear(pair, B, far.handler, frame)
            go_on(pair)
        assert known.peer is not None
        assert known.peer.name == A
