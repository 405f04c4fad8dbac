"""A cluster's identity: how it is stored, checked against a peer's, and merged."""

import msgspec
import pytest

from tests.unit.cluster.peer_subject import EPOCH_MS, A, B, Pair, make_pair
from trio_dynomite.cluster.identity import Identity
from trio_dynomite.membership.member import encode_member
from trio_dynomite.model import NodeState
from trio_dynomite.protocol.frames import BASELINE, PROTOCOL, FrameReader, Kind, encode
from trio_dynomite.protocol.messages import TAKEN, Claim

RUNS = {A: 10, B: 20}


def identified(kept: dict[str, object] | None = None) -> Pair:
    """Two nodes that have not met and tell who they are; B may have data of an earlier run."""
    pair = make_pair()
    for coordinator in pair.coordinators.values():
        coordinator.store.metadata.identity = b""
    if kept is not None:
        pair.coordinators[B].store.metadata.identity = msgspec.msgpack.encode(kept)
    for name, run in RUNS.items():
        identity_of(pair, name).run = run
        pair.coordinators[name].cluster.stored.read()
    return pair


def identity_of(pair: Pair, name: str) -> Identity:
    return pair.coordinators[name].cluster.identity


def kept_by(pair: Pair, name: str) -> dict[str, object]:
    kept: dict[str, object] = msgspec.msgpack.decode(pair.coordinators[name].store.metadata.identity)
    return kept


def data_of(**changes: object) -> dict[str, object]:
    return {"cluster": "trio-dynomite", "node": B, "data": 5, "founders": [3, 4]} | changes


@pytest.mark.parametrize(
    ("kept", "data", "founders"),
    [
        (None, 20, set()),
        (data_of(), 5, {3, 4}),
        (data_of(cluster="the original of a copy"), 5, set()),
        (data_of(node="whose directory was copied"), 20, {3, 4}),
    ],
    ids=["new", "ours", "of another cluster", "of another node"],
)
def test_identity_is_stored_with_the_data(
    kept: dict[str, object] | None, data: int, founders: set[int]
) -> None:
    pair = identified(kept)
    identity = identity_of(pair, B)
    assert (identity.data, identity.founders) == (data, founders)
    assert kept_by(pair, B)["node"] == B
    assert kept_by(pair, B)["data"] == data


def test_two_new_nodes_agree_on_a_cluster_id_and_store_it() -> None:
    pair = identified()
    for opener, other in ((A, B), (B, A)):
        pair.connect(opener, other)
    for _ in range(10):
        pair.now_s += 0.2
        for name, coordinator in pair.coordinators.items():
            pair.turn(name, coordinator.tick)
        pair.settle()

    for name in (A, B):
        assert identity_of(pair, name).cluster == 10
        assert kept_by(pair, name)["founders"] == [10, 20]


def test_the_lower_set_of_founders_wins() -> None:
    cluster = identified(data_of(founders=[3, 7])).coordinators[B].cluster
    for told, expected in (([7, 9], [3, 7]), ([2, 7], [2, 7]), ([], [2, 7])):
        theirs = Claim(1, 1, frozenset(told))
        assert cluster.recognition.why_foreign(theirs, is_familiar=False) is None
        cluster.creation.join(theirs.founders)
        assert cluster.identity.founders == set(expected)


@pytest.mark.parametrize(
    ("is_familiar", "durable_nodes", "is_foreign"), [(True, (), False), (True, (A,), True)]
)
def test_diskless_nodes_accept_other_founders_only_from_known_addresses(
    is_familiar: bool, durable_nodes: tuple[str, ...], is_foreign: bool
) -> None:
    cluster = identified(data_of()).coordinators[B].cluster
    cluster.identity.durable_nodes = durable_nodes
    others = Claim(1, 1, frozenset([8, 9]))
    assert (cluster.recognition.why_foreign(others, is_familiar=is_familiar) is not None) is is_foreign
    assert cluster.recognition.why_foreign(others, is_familiar=False) is not None


def hello(pair: Pair, *identity: object) -> list[tuple[int, list[object]]]:
    """What B answers to somebody with A's name who says this of itself."""
    settings, members = pair.coordinators[B].roster.settings, pair.coordinators[A].cluster.members
    wire = pair.connect(A, B, settle=False)
    before = len(wire.far.said)
    report = int(NodeState.JOINING), EPOCH_MS, 1, 0, False
    who = PROTOCOL, settings.cluster, settings.fingerprint, A, "dc1", "rack1"
    member = encode_member(members.table.own)
    wire.incoming.received(encode(Kind.HELLO, *who, *report, member, BASELINE, 0, *identity))
    return FrameReader().feed(wire.far.said[before:])


def test_second_process_with_a_nodes_name_is_asked_to_exit_once_the_first_has_answered() -> None:
    pair = identified()
    pair.connect(B, A)
    pair.now_s += 1
    pair.turn(B)
    ((kind, fields),) = hello(pair, [11, 11, []])
    assert (kind, len(fields)) == (Kind.REFUSE, 1), "it may call again"
    pair.settle()

    ((kind, fields),) = hello(pair, [11, 11, []])
    assert kind == Kind.REFUSE
    assert fields[1] == TAKEN
    assert hello(pair, [RUNS[A], RUNS[A], []])[0][0] == Kind.WELCOME, "the first run is itself"


@pytest.mark.parametrize("told", [7, "more", [], [1, 2]])
def test_invalid_identity_is_ignored(told: object) -> None:
    assert Claim.read(told) == Claim()
    assert Claim.read(None) == Claim()


def test_malformed_identity_in_hello_closes_the_connection() -> None:
    ((kind, _),) = hello(identified(), ["x", 1, []])
    assert kind == Kind.GOODBYE
