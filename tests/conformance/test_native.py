"""Two ways, one behaviour: a node with the native core and one without are sent the same bytes, cut
anywhere."""

import os
import re
from collections import Counter
from io import BytesIO
from itertools import accumulate, chain, pairwise
from operator import itemgetter
from random import Random

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.conformance.conversations import GENERIC, KEYS, SET_OPTIONS, STRINGS, request, some
from tests.conformance.families import FAMILIES
from tests.conformance.native_subject import NativeSubject, asked, encoded, heard, replies, together
from tests.conformance.usual_forms import UNDONE, conversation
from tests.engines import MakeStore, rocks_store
from tests.search import settings_for
from trio_dynomite.cluster.links.joint_frames import has_gaps
from trio_dynomite.config.settings import Limits
from trio_dynomite.protocol.frames import encode_body
from trio_dynomite.storage import snapshot
from trio_dynomite.storage.memory import NativeStore
from trio_dynomite.testing.sim_cluster import SimCluster

BY_CHANCE = (b"OBJECT", b"RANDOMKEY", b"HRANDFIELD", b"SRANDMEMBER", b"ZRANDMEMBER", b"SPOP")
"""Their replies may differ between two stores."""

FEW_VALUES = st.sampled_from([b"", b"0", b"7", b"-12", b"9223372036854775807", b"hello", b"x" * 300])
USUAL = [
    *[
        request(name, KEYS)
        for name in (b"GET", b"INCR", b"DECR", b"DEL", b"exists", b"GetDel", b"STRLEN", b"TYPE")
    ],
    *[request(name, KEYS) for name in (b"PERSIST", b"UNLINK", b"GETEX", b"EXPIRETIME", b"TTL", b"PTTL")],
    *[
        request(name, KEYS, FEW_VALUES)
        for name in (b"SET", b"SETNX", b"APPEND", b"GETSET", b"INCRBY", b"DECRBY")
    ],
    *[request(name, KEYS, st.just(b"4102444800")) for name in (b"EXPIREAT", b"EXPIRE")],
    request(b"PSETEX", KEYS, st.just(b"1000"), FEW_VALUES),
    request(b"SETEX", KEYS, st.just(b"100000"), FEW_VALUES),
    request(b"SET", KEYS, FEW_VALUES, SET_OPTIONS),
    *[request(name, some(KEYS, 1)) for name in (b"MGET", b"DEL", b"EXISTS", b"WATCH")],
    request(b"MSET", KEYS, FEW_VALUES, KEYS, FEW_VALUES),
    request(b"UNWATCH"),
]
"""What has a native function, or a shortcut."""
OF_STRINGS = st.lists(
    st.sampled_from([*USUAL * 12, *STRINGS, *GENERIC]).flatmap(lambda drawn: drawn), min_size=1, max_size=20
)
CALL = b"return redis.pcall(unpack(ARGV))"


@st.composite
def conversations(draw: st.DrawFn) -> list[tuple[bytes, ...]]:
    """Requests of one family, some of them in transactions or scripts."""
    drawn = draw(st.one_of(OF_STRINGS, st.sampled_from(FAMILIES).flatmap(lambda one: one.conversations)))
    requests = [request for request in drawn if request[0].upper() not in BY_CHANCE]
    for far, length in draw(st.lists(st.tuples(st.floats(0, 1), st.integers(0, 3)), max_size=3)):
        at = int(far * len(requests))
        if length:
            requests[at : at + length] = [(b"MULTI",), *requests[at : at + length], (b"exec",)]
        elif at < len(requests) and len(requests[at]) > 1:
            requests[at] = (b"EVAL", CALL, b"1", requests[at][1], *requests[at])
    return requests


CUTS = st.lists(st.tuples(st.floats(0, 1), st.booleans()), max_size=4)
"""How far through the bytes; and between two requests, or anywhere."""


FEATURES = {
    "nothing": ([], []),
    "all events": (["CONFIG SET notify-keyspace-events KEAn", "PSUBSCRIBE *"], []),
    "some events": (["CONFIG SET notify-keyspace-events Eg", "PSUBSCRIBE *"], []),
    "tracking": (["HELLO 3", "CLIENT TRACKING on", "MGET a b"], []),
    "tracking of a prefix": (["HELLO 3", "CLIENT TRACKING on BCAST PREFIX a"], []),
    "a monitor": (["MONITOR"], []),
    "a blocked client": (["BLPOP b 0"], []),
    "a user with prefixes": (["ACL SETUSER u on >pw +@all -getdel ~a* %R~b*"], ["AUTH u pw"]),
    "a user with selectors": (["ACL SETUSER u on >pw +@all ~a* (~b* +@all db=7)"], ["AUTH u pw"]),
    "a user with globs": (["ACL SETUSER u on >pw +@all ~[ac]* %W~b db=0"], ["AUTH u pw"]),
}
"""What another client sends first, and what the client itself does."""
MODES = {
    "its own tracking": ([], ["HELLO 3", "CLIENT TRACKING on", "MGET a b"]),
    "its own tracking of a prefix": ([], ["HELLO 3", "CLIENT TRACKING on BCAST PREFIX a"]),
    "its own WATCH": ([], ["WATCH a b"]),
}
"""The same, for modes in which the core leaves more to Python."""
EXPIRING = st.sampled_from([[], ["SET a 1 PX 10500", "SET b 2 PX 1"], ["SET a 1", "SET b 2 PX 8000"]])
"""The conversation begins after 10 s. So keys are about to expire, or have expired long ago or just now."""


def outcome(
    subject: NativeSubject, feature: str, database: int, first: list[str], pieces: list[bytes]
) -> list[object]:
    """Everything that a conversation changes or makes clients hear."""
    try:
        other, wire = subject.connect(), subject.connect()
        for client in (other, wire):
            asked(subject, client, f"SELECT {database}")
        asked(subject, wire, *first)
        subject.passed_ms = 10_000
        for client, commands in zip((other, wire), (FEATURES | MODES)[feature], strict=True):
            asked(subject, client, *commands)
        said = []
        for piece in pieces:
            said.append(replies(subject, wire, [piece]))
            subject.passed_ms += 300
        found = subject.records(), subject.numbers(), subject.joint_digest(), subject.effects
        return [said, re.sub(rb"\+\d+\.\d{6} \[", b"+[", heard(other)), *found, subject.counts()]
    finally:
        subject.close()


@pytest.mark.usefixtures("few_slots")
@settings_for(250)
@given(
    requests=conversations(),
    cuts=CUTS,
    resp=st.sampled_from([2, 3]),
    database=st.sampled_from([0, 0, 7]),
    feature=st.sampled_from([*FEATURES, *MODES]),
    first=EXPIRING,
    partitioner=st.sampled_from(["slots", "murmur", "md5"]),
    limits=st.sampled_from([Limits(), Limits(), Limits(bulk=302), Limits(bulk=100, multibulk=10)]),
)
def test_node_behaves_the_same_with_and_without_the_native_core(
    requests, cuts, resp, database, feature, first, partitioner, limits
) -> None:
    data = b"".join(map(encoded, requests))
    ends = [0, *accumulate(len(encoded(request)) for request in requests)]
    places = {
        ends[int(far * (len(ends) - 1))] if is_between else int(far * len(data)) for far, is_between in cuts
    }
    pieces = [encoded((b"HELLO", b"%d" % resp))]
    pieces += [data[start:end] for start, end in pairwise(sorted(places | {0, len(data)}))]
    with_core, without = [
        outcome(NativeSubject(is_native, partitioner, limits), feature, database, first, pieces)
        for is_native in (True, False)
    ]
    assert with_core == without


@pytest.mark.usefixtures("few_slots")
@pytest.mark.parametrize("is_native", [False, True])
def test_a_transaction_announces_the_expiry_of_a_key_that_it_only_reads(is_native):
    transaction = b"".join(map(encoded, [(b"MULTI",), (b"GET", b"a"), (b"EXEC",)]))
    pieces = [encoded((b"PING",)), transaction]

    _, events, *_ = outcome(NativeSubject(is_native), "all events", 0, ["SET a 1 PX 10100"], pieces)

    assert b"__keyevent@0__:expired" in events


@pytest.mark.usefixtures("few_slots")
@pytest.mark.parametrize("is_native", [False, True])
def test_looking_for_the_keys_of_patterns_counts_as_no_read(is_native):
    pieces = [encoded((b"SORT", b"a", b"GET", b"w_*"))]

    *_, counts = outcome(NativeSubject(is_native), "nothing", 0, ["RPUSH a 1", "GET none"], pieces)

    assert counts[:2] == (0, 1)


@pytest.mark.usefixtures("few_slots")
@settings_for(100)
@given(
    requests=st.lists(
        st.one_of(*USUAL) | st.sampled_from([(b"MULTI",), (b"EXEC",), (b"WATCH", b"a")]), max_size=20
    ),
    database=st.sampled_from([0, 7]),
    mode=st.sampled_from(["nothing", "a user with prefixes", *MODES]),
    first=EXPIRING,
)
def test_requests_that_come_singly_behave_the_same_with_and_without_the_core(requests, database, mode, first):
    with_core, without = [
        outcome(NativeSubject(is_native), mode, database, first, [*map(encoded, requests)])
        for is_native in (True, False)
    ]
    assert with_core == without


@pytest.mark.sampled
@pytest.mark.usefixtures("few_slots")
@pytest.mark.parametrize("seed", range(int(os.environ.get("USUAL_SEEDS", "8"))))
def test_native_functions_on_collections_do_what_the_python_functions_do(seed: int) -> None:
    compare_usual_forms(seed, conversation(seed, 600), is_queue=False)


@pytest.mark.sampled
@pytest.mark.usefixtures("few_slots")
@pytest.mark.parametrize("seed", range(int(os.environ.get("USUAL_SEEDS", "8"))))
def test_scripts_with_undeclared_keys_on_rocksdb_do_the_same_with_and_without_the_core(seed: int) -> None:
    compare_usual_forms(seed, conversation(seed, 600, declared=["h1"]), is_queue=True)


def compare_usual_forms(seed: int, drawn: list[list[str]], *, is_queue: bool) -> None:
    requests = [["HELLO", str(2 + seed % 2)], *drawn]
    data = [encoded(tuple(map(str.encode, request))) for request in requests]
    pieces = [b"".join(data[at : at + 3]) for at in range(0, len(data), 3)]

    subjects = [NativeSubject(is_native, is_queue=is_queue) for is_native in (True, False)]
    for subject in subjects:
        subject.server.scripts.memory_max = 2 << 20

    with_core, without = [outcome(one, "nothing", 7 * (seed % 4 == 3), [], pieces) for one in subjects]

    for piece, ours, reference in zip(pieces, with_core[0], without[0], strict=True):
        assert ours == reference, piece
    assert with_core == without


@pytest.mark.usefixtures("few_slots")
@pytest.mark.parametrize(("seed", "is_loaded_natively"), [(0, True), (1, False), (2, True), (5, True)])
def test_snapshot_that_the_core_has_encoded_has_every_record(seed: int, is_loaded_natively: bool) -> None:
    subject, copy = NativeSubject(True), NativeSubject(is_loaded_natively)
    wire, requests = subject.connect(), [one for one in conversation(seed, 150) if UNDONE not in one]
    replies(subject, wire, [encoded(tuple(map(str.encode, request))) for request in requests])
    asked(subject, wire, "SET dated 1 EX 9", "SET renewed 1", "EXPIRE renewed 9", "SET gone 1", "DEL gone")

    data = b"".join(snapshot.pieces(subject.server.coordinator.store, {"partitioner": "slots"}))
    snapshot.load(BytesIO(data).read, copy.server.coordinator.store, "slots")

    assert (copy.records(), copy.numbers()) == (subject.records(), subject.numbers())
    assert copy.counts()[2] == subject.counts()[2]
    subject.close()
    copy.close()


@pytest.mark.usefixtures("few_slots")
@pytest.mark.parametrize("storage", ["memory", "rocksdb"])
@pytest.mark.parametrize("seed", range(3))
def test_replicas_with_and_without_the_core_merge_its_effects_on_collections(seed, storage) -> None:
    cluster = SimCluster("a1 b1", storage=storage, settings={"cluster.primaries": "one rack"})
    cluster.add("c1", uses_core=False)
    cluster.edit("a1 b1 c1")
    cluster.start()
    cluster.wait_settled()
    client, requests = (
        cluster.connect("a1", "DC_QUORUM"),
        [one for one in conversation(seed, 400) if UNDONE not in one],
    )
    reads = [
        *["HGETALL h1", "SMEMBERS s1", "ZRANGE z1 0 -1 WITHSCORES", "LRANGE l1 0 -1", "LRANGE l2 0 -1"],
        "XINFO STREAM x1 FULL COUNT 0",
    ]

    for at in range(0, len(requests), 40):
        client.pipeline(*requests[at : at + 40])
        cluster.wait(0.6)

        # Keys may expire while a slow disk is read, so the primary is asked before and after the others.
        nodes = ("a1", "b1", "c1", "a1")
        copies = [cluster.connect(node, "DC_ONE").pipeline(*reads) for node in nodes]
        ordered = [[sorted(one[0]), sorted(one[1]), *one[2:]] for one in copies]
        for before, second, third, after in zip(*ordered, strict=True):
            assert second in (before, after)
            assert third in (before, after)


@pytest.mark.usefixtures("few_slots")
def test_script_with_undeclared_keys_stays_in_the_core_on_rocksdb() -> None:
    subject = NativeSubject(True, is_queue=True)
    wire = subject.connect()
    asked(subject, wire, "XADD events * a 1", "LPUSH wait " + " ".join(map(str, range(200))))
    script = b"""local job = 'job:' .. redis.call('INCR', KEYS[1])
        redis.call('HSET', job, 'a', 1); redis.call('LPUSH', 'wait', job)
        redis.call('XADD', 'events', 'MAXLEN', '~', 1000, '*', 'added', job)
        redis.call('DEL', job, job .. ':logs')
        return redis.call('RPOPLPUSH', 'wait', 'active')"""

    said = replies(subject, wire, [encoded((b"EVAL", script, b"1", b"id"))] * 2)

    assert said == b"$1\r\n0\r\n$1\r\n1\r\n"
    assert not subject.server.scripts.calls.has_run
    subject.close()


@pytest.mark.usefixtures("few_slots")
@pytest.mark.parametrize("make_store", [NativeStore, rocks_store])
@pytest.mark.parametrize("seed", range(4))
def test_quick_look_of_the_core_overlooks_no_gap_in_a_frame(seed: int, make_store: MakeStore) -> None:
    subject, rng = NativeSubject(True, is_queue=True), Random(seed)
    counting = [["HINCRBY", rng.choice(["h1", "h2"]), rng.choice("ab"), "1"] for _ in range(100)]
    requests = [one for one in conversation(seed, 500) if UNDONE not in one]
    for count in counting:
        requests.insert(rng.randrange(2, len(requests)), count)
    replies(subject, subject.connect(), [encoded(tuple(map(str.encode, request))) for request in requests])
    coordinator, effects = subject.server.coordinator, sorted(subject.effects, key=itemgetter(3))
    store, outcomes = make_store(coordinator.store.slot_of), Counter()

    for at in range(0, len(effects), 3):
        body = encode_body([coordinator.node.id, [*chain(*effects[at : at + 3])]])
        origin, frame = store.read_effects(memoryview(body))
        outcomes[store.may_have_gaps(origin, frame), has_gaps(store, origin, frame)] += 1
        if rng.random() < 0.9:
            store.apply(origin, frame)
            store.commit()

    assert not outcomes[False, True]
    assert min(outcomes[True, True], outcomes[False, False]) > 0
    subject.close()


def in_core(subject: NativeSubject) -> int:
    info = asked(subject, subject.connect(), "INFO stats").decode()
    return int(info.partition("native_commands_processed:")[2].split()[0])


@pytest.mark.usefixtures("few_slots")
@pytest.mark.parametrize("partitioner", ["slots", "murmur", "jenkins"])
@pytest.mark.parametrize("feature", FEATURES)
def test_native_core_still_runs_commands_on_keys_that_a_feature_does_not_concern(
    feature: str, partitioner: str
) -> None:
    subject = NativeSubject(True, partitioner)
    other, wire = subject.connect(), subject.connect()
    asked(subject, other, *FEATURES[feature][0])
    asked(subject, wire, *FEATURES[feature][1])
    before = in_core(subject)

    said = asked(subject, wire, "SET app:1 5", "INCR app:1", "GET app:1", "DEL app:1 app:2", "HSET app:1 f 1")
    said += together(subject, wire, "MULTI", "HINCRBY app:1 f 2", "EXPIRE app:1 9", "EXEC")

    assert said == b"+OK\r\n:6\r\n$1\r\n6\r\n:1\r\n:1\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:3\r\n:1\r\n"
    assert in_core(subject) == before + 9
    subject.close()


@pytest.mark.usefixtures("few_slots")
@pytest.mark.parametrize(("other_writes", "result"), [("SET b 5", b"*1\r\n:2\r\n"), ("SET a 5", b"*-1\r\n")])
def test_native_core_runs_a_watch_cycle(other_writes: str, result: bytes) -> None:
    subject = NativeSubject(True)
    other, wire = subject.connect(), subject.connect()
    asked(subject, other, "SET a 1")
    before = in_core(subject)

    said = asked(subject, wire, "WATCH a", "GET a", "MULTI", "INCR a")
    asked(subject, other, other_writes)

    assert (said, in_core(subject)) == (b"+OK\r\n$1\r\n1\r\n+OK\r\n+QUEUED\r\n", before + 5)
    assert asked(subject, wire, "EXEC") == result
    subject.close()


@pytest.mark.usefixtures("few_slots")
def test_native_core_tracks_reads() -> None:
    subject = NativeSubject(True)
    other, wire = subject.connect(), subject.connect()
    asked(subject, wire, "HELLO 3", "CLIENT TRACKING on", "GET a")
    before = in_core(subject)

    assert asked(subject, wire, "GET b") == b"_\r\n"
    assert asked(subject, other, "SET b 1") == b"+OK\r\n"

    assert heard(wire) == b">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nb\r\n"
    assert in_core(subject) == before + 2
    subject.close()


@pytest.mark.usefixtures("few_slots")
def test_native_core_applies_changed_permissions_to_the_next_request() -> None:
    subject = NativeSubject(True)
    admin, wire = subject.connect(), subject.connect()
    asked(subject, admin, "ACL SETUSER u on >pw +@all ~a*")
    assert asked(subject, wire, "AUTH u pw", "SET a 1") == b"+OK\r\n+OK\r\n"

    asked(subject, admin, "ACL SETUSER u resetkeys ~b*")

    assert asked(subject, wire, "GET a").startswith(b"-NOPERM")
    assert asked(subject, wire, "SET b 1") == b"+OK\r\n"
    subject.close()


@pytest.mark.usefixtures("few_slots")
def test_native_core_answers_noauth_before_the_login() -> None:
    subject = NativeSubject(True)
    asked(subject, subject.connect(), "SET a 1", "CONFIG SET requirepass secret")

    assert asked(subject, subject.connect(), "GET a", "GET a").count(b"-NOAUTH") == 2
    subject.close()


@pytest.mark.usefixtures("few_slots")
def test_slow_request_is_logged_without_the_bytes_behind_it() -> None:
    subject = NativeSubject(True)
    wire = subject.connect()
    asked(subject, wire, "CONFIG SET slowlog-log-slower-than 0")

    said = replies(subject, wire, [encoded((b"APPEND", b"k", b"x")) + b"*x\r\n"])

    assert said.startswith(b":1\r\n-ERR Protocol error")
    assert b"APPEND" in asked(subject, subject.connect(), "SLOWLOG GET")
    subject.close()


@pytest.mark.usefixtures("few_slots")
def test_native_core_serves_reads_during_client_pause_write() -> None:
    subject = NativeSubject(True)
    admin, wire = subject.connect(), subject.connect()
    asked(subject, admin, "SET a 1", "CLIENT PAUSE 100000 WRITE")
    before = in_core(subject)

    assert asked(subject, wire, "GET a", "INCR a", "GET a") == b"$1\r\n1\r\n"
    assert in_core(subject) == before + 1
    asked(subject, admin, "CLIENT UNPAUSE")
    assert heard(wire) == b":2\r\n$1\r\n2\r\n"
    subject.close()


@pytest.mark.usefixtures("few_slots")
@pytest.mark.parametrize("is_native", [True, False])
@pytest.mark.parametrize("write", ["SET lock 2 NX", "MSET lock 2", "MSET a 1 lock 2", "RENAME {lock}b lock"])
def test_expired_event_is_published_for_a_key_that_is_overwritten_just_after_its_expiry(
    write: str, is_native: bool
) -> None:
    subject = NativeSubject(is_native)
    other, wire = subject.connect(), subject.connect()
    asked(subject, other, "CONFIG SET notify-keyspace-events Ex", "SUBSCRIBE __keyevent@0__:expired")
    asked(subject, wire, "SET {lock}b 1", "SET lock 1 PX 2")
    subject.passed_ms += 5

    assert asked(subject, wire, write) == b"+OK\r\n"
    assert heard(other).count(b"lock") == 1
    subject.close()


@pytest.mark.usefixtures("few_slots")
@pytest.mark.parametrize("command", ["GET b", "INCR b", "MGET a b", "MSET a 1 b 2", "DEL a b"])
def test_native_core_leaves_keys_locked_by_a_transaction_to_python(command: str) -> None:
    subject = NativeSubject(True)
    wire = subject.connect()
    subject.server.coordinator.store.watched.locked[b"b"] = 1
    before = in_core(subject)

    asked(subject, wire, "SET a 1", command)

    assert in_core(subject) == before + 1
    subject.close()


@pytest.mark.usefixtures("few_slots")
def test_slowlog_with_threshold_0_has_each_request_of_the_native_core_in_order() -> None:
    subject = NativeSubject(True)
    wire = subject.connect()
    asked(subject, wire, "CONFIG SET slowlog-log-slower-than 0")
    before = in_core(subject)
    subject.server.statistics.slowlog.entries.clear()

    together(subject, wire, "SET a 1", "GET a", "MULTI", "SADD b 1", "EXEC", "XGROUP DESTROY c g", "PING")

    logged = [entry.args[0] for entry in reversed(subject.server.statistics.slowlog.entries)]
    assert logged == [b"SET", b"GET", b"MULTI", b"SADD", b"XGROUP", b"PING"]
    assert in_core(subject) == before + 7
    assert subject.server.statistics.tallies.of("xgroup|destroy").failed == 1
    subject.close()


@pytest.mark.usefixtures("few_slots")
@pytest.mark.parametrize("push", [["RPUSH jobs 1"], ["MULTI", "RPUSH jobs 1", "EXEC"], ["EVAL {} 1 jobs"]])
def test_blocked_client_is_served_before_the_next_request_of_the_core(push: list[str]) -> None:
    subject = NativeSubject(True)
    worker, wire = subject.connect(), subject.connect()
    script = "redis.call('RPUSH',KEYS[1],1)"
    asked(subject, worker, f"EVAL {script} 1 other", "BLPOP jobs 0")  # Python shares a new script
    before = in_core(subject)

    said = together(subject, wire, *[one.format(script) for one in push], "LLEN jobs")

    assert said.endswith(b":0\r\n")
    assert heard(worker) == b"*2\r\n$4\r\njobs\r\n$1\r\n1\r\n"
    assert in_core(subject) == before + len(push) + 1
    subject.close()


@pytest.mark.usefixtures("few_slots")
@pytest.mark.parametrize("name", [b"\0as", b"\0in", b"\0transaction", b"xgroup|destroy"])
def test_internal_peer_commands_are_unknown_to_clients(name: bytes) -> None:
    subject = NativeSubject(True)

    said = replies(subject, subject.connect(), [encoded((name, b"0", b"SET", b"k", b"v"))])

    assert said.startswith(b"-ERR unknown command")
    subject.close()


@pytest.mark.usefixtures("few_slots")
def test_native_core_runs_a_long_set_that_arrives_in_pieces() -> None:
    subject, value = NativeSubject(True), bytes(range(256)) * 500
    wire = subject.connect()
    asked(subject, wire, "PING")
    before = in_core(subject)
    data = encoded((b"SET", b"k", value)) + encoded((b"APPEND", b"k", value[:9000])) + encoded((b"GET", b"k"))

    said = replies(subject, wire, [data[a:b] for a, b in pairwise([0, 6, 22, 70_000, 128_035, len(data)])])

    assert said == b"+OK\r\n:137000\r\n$137000\r\n" + value + value[:9000] + b"\r\n"
    assert in_core(subject) == before + 3
    subject.close()


@pytest.mark.usefixtures("few_slots")
def test_native_core_runs_a_request_with_many_long_arguments() -> None:
    subject, values = NativeSubject(True), [bytes([number]) * 3000 * number for number in range(1, 21)]
    wire, data = subject.connect(), encoded((b"RPUSH", b"l", *values))
    asked(subject, wire, "PING")
    before = in_core(subject)

    assert replies(subject, wire, [data[at : at + 9001] for at in range(0, len(data), 9001)]) == b":20\r\n"
    assert asked(subject, wire, "LINDEX l 12") == b"$39000\r\n" + values[12] + b"\r\n"
    assert in_core(subject) == before + 2
    subject.close()


@pytest.mark.usefixtures("few_slots")
def test_pipeline_of_medium_values_is_answered_in_one_loop_iteration() -> None:
    subject = NativeSubject(True)
    wire, data = subject.connect(), encoded((b"SET", b"k", b"x" * 3000)) * 2
    asked(subject, wire, "PING")
    replies(subject, wire, [data[:100]])
    wire.sendall(data[100:])

    subject.hub.turn(lambda: None)

    assert heard(wire) == b"+OK\r\n" * 2
    subject.close()


@pytest.mark.usefixtures("few_slots")
def test_client_pause_holds_a_request_that_the_native_core_has_begun_to_read() -> None:
    subject = NativeSubject(True)
    admin, wire, data = subject.connect(), subject.connect(), encoded((b"SET", b"k", b"value"))
    replies(subject, wire, [data[:-4]])
    asked(subject, admin, "CLIENT PAUSE 100000 ALL")

    assert replies(subject, wire, [data[-4:]]) == b""
    subject.hub.turn(subject.server.pause.end)
    assert asked(subject, wire, "GET k") == b"+OK\r\n$5\r\nvalue\r\n"
    subject.close()


@pytest.mark.usefixtures("few_slots")
def test_native_core_obeys_a_changed_client_query_buffer_limit() -> None:
    subject = NativeSubject(True)
    wire, data = subject.connect(), encoded((b"SET", b"k", b"x" * 2_000_000))
    assert asked(subject, wire, f"CONFIG SET client-query-buffer-limit {'9' * 20}") == b"+OK\r\n"
    asked(subject, wire, "CONFIG SET client-query-buffer-limit 1mb")

    said = replies(subject, wire, [data[at : at + 100_000] for at in range(0, len(data), 100_000)])

    assert b"limits.client_input" in said
    subject.close()


@pytest.mark.usefixtures("few_slots")
@pytest.mark.parametrize("uses_core", [True, False])
def test_transaction_that_fills_the_memory_runs_its_script(uses_core: bool) -> None:
    subject = NativeSubject(True)
    subject.server.connections.native.declines_all = not uses_core
    wire, fill = subject.connect(), "SETRANGE big 200000 x"
    assert b"-OOM" in asked(subject, wire, "CONFIG SET maxmemory 100000", fill, "SET k 1", "DEL big")

    said = together(subject, wire, "MULTI", fill, "EVAL return(redis.call('INCR',KEYS[1])) 1 k", "EXEC")

    assert said.endswith(b"*2\r\n:200001\r\n:1\r\n")
    subject.close()


@pytest.mark.usefixtures("few_slots")
def test_memcached_requests_of_the_core_are_counted_logged_and_checked() -> None:
    subject = NativeSubject(True)
    admin, wire = subject.connect(), subject.connect(of_memcached=True)
    asked(subject, admin, "CONFIG SET slowlog-log-slower-than 0")

    said = replies(subject, wire, [b"set k 0 0 1\r\nv\r\nget k n\r\n", b"ms n 1 q\r\nw\r\nmg n v\r\n"])

    assert said == b"STORED\r\nVALUE k 0 1\r\nv\r\nEND\r\nVA 1\r\nw\r\n"
    assert not subject.memcached.counts  # Python has run none
    assert all([one.client is not None and one.client.is_free for one in subject.memcached.sessions])
    assert b"STAT cmd_set 1\r\n" in replies(subject, wire, [b"stats\r\n"])
    assert b"memcached|mg" in asked(subject, admin, "SLOWLOG GET")
    asked(subject, admin, "ACL SETUSER default -get")
    assert replies(subject, wire, [b"get k\r\n"]).startswith(b"CLIENT_ERROR NOPERM")
    subject.close()


@pytest.mark.usefixtures("few_slots")
def test_client_list_shows_memcached_commands_of_the_native_core_as_activity() -> None:
    subject = NativeSubject(True)
    admin, wire = subject.connect(), subject.connect(of_memcached=True)
    subject.passed_ms += 5000

    assert replies(subject, wire, [b"set k 0 0 1\r\nv\r\nget k\r\n"]).endswith(b"END\r\n")

    assert not subject.memcached.counts  # Python has run none
    line = asked(subject, admin, "CLIENT LIST SKIPME yes")
    assert {b"age=5", b"idle=0", b"cmd=memcached|get", b"tot-cmds=2"} <= set(line.split())
    subject.close()


@pytest.mark.usefixtures("few_slots")
def test_client_list_shows_a_command_of_python_that_follows_one_of_the_core() -> None:
    subject = NativeSubject(True)
    admin, wire = subject.connect(), subject.connect()

    asked(subject, wire, "SET k v")
    asked(subject, wire, "SORT list BY weight_*")

    assert b"cmd=sort" in asked(subject, admin, "CLIENT LIST SKIPME yes").split()
    subject.close()


@pytest.mark.usefixtures("few_slots")
def test_exception_in_the_native_core_disconnects_only_its_client(monkeypatch: pytest.MonkeyPatch) -> None:
    subject = NativeSubject(True)
    assert subject.server.connections.native is not None
    errors: list[Exception] = []
    subject.server.connections.on_error = errors.append
    other, wire = subject.connect(), subject.connect()
    asked(subject, wire, "PING")
    monkeypatch.setattr("trio_dynomite.server.native.lookup", lambda args: 1 / 0)

    assert asked(subject, wire, "XINFO STREAM s") == b""
    assert [type(error) for error in errors] == [ZeroDivisionError]
    assert len(subject.server.connections.of_redis) == 1
    assert asked(subject, other, "SET k v") == b"+OK\r\n"
    subject.close()
