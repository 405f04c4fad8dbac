"""Links: acknowledgements, gaps, and what becomes of everything when the connection ends."""

from functools import partial

import pytest

from tests.unit.cluster.peer_subject import A, B, acquainted
from trio_dynomite.cluster.links.link import LOST
from trio_dynomite.cluster.links.packed import encode_effects
from trio_dynomite.cluster.liveness.presence import Liveness
from trio_dynomite.cluster.replication.batch import Batch
from trio_dynomite.data.effect import PUT
from trio_dynomite.model import Level, NodeState
from trio_dynomite.protocol.frames import Kind, encode, frame

pytestmark = pytest.mark.usefixtures("few_slots")


def test_a_quorum_write_is_answered_when_the_replica_has_it() -> None:
    pair, _, _ = acquainted()
    key = pair.key_led_by(A)
    reply = pair.call(A, Level.DC_QUORUM, b"SET", key, b"v")
    assert reply == []
    pair.settle()

    assert reply == [b"+OK\r\n"]
    assert pair.record(A, key) == pair.record(B, key)
    assert pair.record(B, key)[1] == b"v"


def test_a_write_is_forwarded_to_its_primary() -> None:
    pair, _, _ = acquainted()
    key = pair.key_led_by(B)
    replies = [pair.call(A, Level.DC_QUORUM, b"INCR", key) for _ in range(3)]
    pair.settle()

    assert replies == [[b":1\r\n"], [b":2\r\n"], [b":3\r\n"]]
    assert pair.record(A, key) == pair.record(B, key)


def test_link_frees_batches_once_they_are_acknowledged() -> None:
    pair, there, _ = acquainted()
    for _ in range(5):
        pair.call(A, Level.DC_ONE, b"SET", pair.key_led_by(A), b"v")
    assert there.link.unacked_bytes > 0
    pair.settle()

    assert there.link.unacked_bytes == 0
    assert not there.link.has_unacknowledged


def test_a_gap_is_filled_with_the_record_before_anything_is_acknowledged() -> None:
    pair, there, _ = acquainted()
    key = pair.key_led_by(A)
    pair.call(A, Level.DC_QUORUM, b"SET", key, b"a")
    pair.settle()
    store = pair.coordinators[B].keyspace.store
    store.records[store.slot_of(key)].clear()
    reply = pair.call(A, Level.DC_QUORUM, b"APPEND", key, b"b")
    there.near.deliver()
    pair.turn(B)
    there.far.deliver()
    assert reply == [], "the replica has not got it yet"
    pair.settle()

    assert reply == [b":2\r\n"]
    assert pair.record(B, key) == pair.record(A, key)
    assert pair.coordinators[A].replica.gaps_filled == 1


def test_closed_link_immediately_fails_requests_that_cannot_succeed() -> None:
    pair, there, back = acquainted()
    ours, theirs = pair.key_led_by(A), pair.key_led_by(B)
    answers: list[object] = []
    digests: list[object] = []
    written = pair.call(A, Level.DC_QUORUM, b"SET", ours, b"v")
    passed_on = pair.call(A, Level.DC_QUORUM, b"SET", theirs, b"v")
    read = pair.call(A, Level.DC_QUORUM, b"GET", b"other" + ours)
    there.link.fetch([ours], answers.append)
    there.link.sync([1], [0], answers.append)
    there.link.ask_digests([ours], lambda theirs_, ours_: digests.extend(theirs_))
    pair.turn(A, lambda: there.near.close("the cable was cut"))

    assert [reply[:8] for reply in written] == [b"-UNKNOWN"]
    assert not read, "it is routed again, since the link may be back by then"
    assert answers == [LOST, LOST]
    assert digests == [None]
    assert not passed_on, "the peer may have it, and run it yet"
    roster = pair.coordinators[A].roster
    pair.turn(A, lambda: back.far.close("its process has ended"))
    pair.turn(
        A,
        lambda: pair.coordinators[A].cluster.detector.connect_failed(
            roster.peers[B], "nobody listens there", refused=True
        ),
    )
    assert [reply[:8] for reply in passed_on] == [b"-UNKNOWN"]
    pair.turn(A, pair.coordinators[A].tick)
    assert pair.coordinators[A].load.in_flight == 0


def test_request_on_a_closed_link_fails_in_the_next_loop_iteration() -> None:
    pair, there, _ = acquainted()
    answers: list[object] = []
    pair.turn(A, lambda: there.near.close("the cable was cut"))
    there.link.fetch([b"k"], answers.append)
    there.link.sync([1], [0], answers.append)
    there.link.ask_digests([b"k"], lambda theirs, ours: answers.extend(theirs))
    assert not answers

    pair.turn(A)

    assert answers == [LOST, LOST, None]


def test_a_sync_whose_link_ends_between_two_pages_begins_again() -> None:
    pair, there, _ = acquainted()
    roster = pair.coordinators[A].roster
    peer = roster.peers[B]
    peer.sync.unsync()
    pair.turn(A, pair.coordinators[A].cluster.syncs.tick)
    there.near.deliver()
    pair.turn(B)
    there.far.deliver()
    assert (len(pair.coordinators[A].cluster.syncs), pair.coordinators[A].turn.has_more) == (1, True), (
        "the next page would follow"
    )
    there.near.close("the cable was cut")

    pair.connect(A, B)
    pair.turn(A, pair.coordinators[A].cluster.syncs.tick)
    pair.settle()

    assert peer.sync.synced
    assert not len(pair.coordinators[A].cluster.syncs)


def test_write_on_ended_link_is_unknown_once_it_cannot_run() -> None:
    pair, there, _ = acquainted()
    passed_on = pair.call(A, Level.DC_QUORUM, b"SET", pair.key_led_by(B), b"v")
    pair.turn(A, lambda: there.near.close("the cable was cut"))
    pair.now_s += pair.coordinators[A].deadlines.request_timeout_s - 0.1
    pair.turn(A, pair.coordinators[A].tick)
    assert not passed_on
    pair.now_s += 0.2
    pair.turn(A, pair.coordinators[A].tick)
    assert [reply[:8] for reply in passed_on] == [b"-UNKNOWN"]


def test_link_that_is_closed_twice_notifies_once() -> None:
    pair, there, _ = acquainted()
    told: list[str] = []
    there.link.on_closed = lambda: told.append("closed")
    pair.turn(A, lambda: there.link.closed("one"))
    pair.turn(A, lambda: there.link.closed("two"))

    assert told == ["closed"]


def test_unacknowledged_effects_are_delivered_as_hints() -> None:
    pair, there, _ = acquainted()
    key = pair.key_led_by(A)
    pair.call(A, Level.DC_ONE, b"SET", key, b"sent")
    pair.turn(A, lambda: there.near.close("reset"))
    pair.call(A, Level.DC_ONE, b"SET", b"{%b}2" % key, b"not even sent")
    peer = pair.coordinators[A].roster.peers[B]

    assert (peer.presence.liveness, len(peer.hints)) == (Liveness.LIMBO, 2)
    assert pair.record(B, key)[1] is None
    pair.connect(A, B)
    assert len(peer.hints) == 0
    assert pair.record(B, key) == pair.record(A, key)
    assert pair.record(B, b"{%b}2" % key) == pair.record(A, b"{%b}2" % key)


def test_missed_flush_is_delivered_as_a_hint() -> None:
    pair, there, _ = acquainted()
    key = pair.key_led_by(A)
    pair.call(A, Level.DC_QUORUM, b"SET", key, b"old")
    pair.settle()
    pair.turn(A, lambda: there.near.close("reset"))
    keyspace = pair.coordinators[A].keyspace
    replica_set = pair.coordinators[A].table.of_key(key)

    def flush() -> None:
        if not replica_set.batch.effects:
            pair.coordinators[A].sender.dirty.append(replica_set)
        keyspace.effects = replica_set.batch.effects
        slot = keyspace.store.slot_of(key)
        keyspace.flush(slot, slot)

    pair.turn(A, flush)
    pair.connect(A, B)

    assert pair.record(B, key) == pair.record(A, key)
    assert pair.record(B, key)[1] is None


def test_a_newer_connection_takes_the_place_of_the_old_one() -> None:
    pair, there, _ = acquainted()
    again = pair.connect(A, B)

    assert there.near.closed_for == "replaced by a newer connection"
    assert pair.coordinators[A].roster.peers[B].link is again.link
    assert again.link.is_open
    assert there.incoming.acceptor not in pair.coordinators[B].roster.acceptors


@pytest.mark.parametrize(
    "data",
    [
        encode(Kind.ACK, 1_000_000, []),
        encode(Kind.ACK),
        encode(Kind.ACK, "x", []),
        encode(Kind.DIGESTS, [1]),
        encode(Kind.RESULTS, [1]),
        encode(Kind.RESULTS, 7),
        encode(Kind.PONG, 99, 0, 0, 0, True),
        encode(Kind.PONG),
        encode(Kind.GAP, 5),
        encode(Kind.WELCOME),
        encode(Kind.RECORDS),
        frame(Kind.ACK, b"\xc1"),
    ],
    ids=lambda data: repr(data[4:12]),
)
def test_invalid_answer_ends_the_link_and_fails_its_requests(data: bytes) -> None:
    pair, there, _ = acquainted()
    answers: list[object] = []
    there.link.fetch([b"k"], answers.append)
    pair.turn(A, lambda: there.link.received(data))

    assert there.near.closed_for is not None
    assert "broke the peer protocol" in there.near.closed_for
    assert answers == [LOST]
    assert not pair.coordinators[A].roster.peers[B].is_open


@pytest.mark.parametrize(
    "data",
    [
        encode(Kind.RUN, [[1]]),
        encode(Kind.RUN, [[1, 9, 9, 2, 1, [b"GET", b"k"]]]),
        encode(Kind.DIGEST, 7),
        encode(Kind.FETCH, 1),
        encode(Kind.SYNC, 1, [1, 2], [0]),
        encode(Kind.SYNC, 1, [99_999], [1]),
        encode(Kind.PING, 99, 0, 0, 0, True),
        frame(Kind.EFFECTS, b"\0\0\0\0" + b"\x91\x01"),
        frame(Kind.EFFECTS, b"\0\0\0\0" + encode(0, 1, [PUT, 1, b"k"])[5:]),
        frame(Kind.EFFECTS, b"\0\0\0\0" + encode(0, 1, [PUT, 99_999, b"k", 1, b"v", 0])[5:]),
        frame(Kind.EFFECTS, b"\0\0\0\0" + encode(0, 1, [99, 1, b"k", 1, b"v", 0])[5:]),
    ],
    ids=lambda data: repr(data[4:16]),
)
def test_invalid_request_ends_the_connection_with_a_reason(data: bytes) -> None:
    pair, _, back = acquainted()
    pair.turn(A, lambda: back.incoming.received(data))
    pair.settle()

    assert back.far.closed_for is not None
    assert back.near.closed_for is not None
    assert "you broke the peer protocol" in back.near.closed_for


def test_an_unknown_kind_of_frame_is_ignored() -> None:
    """A newer node may say more."""
    pair, there, back = acquainted()
    pair.turn(A, lambda: there.link.received(encode(99, 1)))
    pair.turn(A, lambda: back.incoming.received(encode(99, 1)))

    assert there.link.is_open
    assert not back.incoming.is_closed


def test_batches_are_acknowledged_in_the_order_in_which_they_were_sent() -> None:
    pair, there, _ = acquainted()
    done: list[int] = []
    for number in range(3):
        effects = [PUT, 1, b"k%d" % number, 1 + number, b"v", 0]
        batch = Batch(effects, on_done=lambda ok, number=number: done.append(number))  # type: ignore[misc]
        there.link.send_effects(batch, encode_effects(1, effects))
    first = there.link._acked
    pair.turn(A, lambda: there.link.received(encode(Kind.ACK, first + 2, [])))
    assert done == [0, 1]
    pair.turn(A, lambda: there.link.received(encode(Kind.ACK, first + 2, [])))
    assert done == [0, 1]
    pair.turn(A, lambda: there.link.received(encode(Kind.ACK, first + 3, [])))

    assert done == [0, 1, 2]


def test_drained_peer_stays_connected_but_is_no_longer_primary() -> None:
    pair, _, _ = acquainted()
    pair.turn(B, lambda: pair.coordinators[B].failover.set_state(NodeState.STANDBY))
    pair.settle()

    peer = pair.coordinators[A].roster.peers[B]
    assert peer.is_open
    assert not peer.is_serving
    assert all(replica_set.is_primary for replica_set in pair.coordinators[A].table.replica_sets)


@pytest.mark.parametrize("step_bytes", [1000, 0])
def test_link_stays_while_a_long_frame_trickles_through_buffers(step_bytes: int) -> None:
    pair, there, back = acquainted()
    key, value = pair.key_led_by(A), b"v" * 30_000
    pair.call(A, Level.DC_ONE, b"SET", key, value)
    pair.turn(A, pair.coordinators[A].sender.send_all)
    for _ in range(40):
        pair.now_s += pair.coordinators[A].roster.settings.down_after_s / 10
        data, there.near.out = there.near.out[:step_bytes], there.near.out[step_bytes:]
        pair.turn(A, pair.coordinators[A].tick)
        pair.turn(B, partial(there.incoming.received, data) if data else lambda: None)
        for end in (there.far, back.near, back.far):
            end.deliver()

    assert there.link.is_open is bool(step_bytes)
    assert (pair.record(B, key)[1] == value) is bool(step_bytes)


def test_link_ends_while_its_pings_wait_for_storage(monkeypatch: pytest.MonkeyPatch) -> None:
    pair, there, back = acquainted()
    monkeypatch.setattr(there.incoming._line, "_fetches", True)
    monkeypatch.setattr(type(pair.coordinators[B].store), "when_here", lambda *_: False)
    for _ in range(40):
        pair.now_s += pair.coordinators[A].roster.settings.down_after_s / 10
        pair.turn(A, pair.coordinators[A].tick)
        pair.turn(B)
        for end in (there.near, there.far, back.near, back.far):
            end.deliver()

    assert not there.link.is_open
