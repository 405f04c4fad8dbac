"""Two ways, one behaviour: a node with the native core and one without are sent the same bytes, cut
anywhere."""

import re
from itertools import accumulate, pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.conformance.conversations import GENERIC, KEYS, SET_OPTIONS, STRINGS, request, some
from tests.conformance.native_subject import NativeSubject, asked, encoded, heard, replies
from tests.search import settings_for
from trio_dynomite.config.settings import Limits
from trio_dynomite.native import why_missing

pytestmark = pytest.mark.skipif(why_missing() is not None, reason=f"no native core: {why_missing()}")

BY_CHANCE = (b"OBJECT", b"RANDOMKEY")
"""Their replies may differ between two stores."""

FEW_VALUES = st.sampled_from([b"", b"7", b"-12", b"9223372036854775807", b"hello", b"x" * 300])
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
    *[request(name, some(KEYS, 1)) for name in (b"MGET", b"DEL", b"EXISTS")],
    request(b"MSET", KEYS, FEW_VALUES, KEYS, FEW_VALUES),
]
"""What the core runs itself, as long as nothing stands in the way."""
REQUESTS = st.lists(
    st.sampled_from([*USUAL * 12, *STRINGS, *GENERIC]).flatmap(lambda drawn: drawn),
    min_size=1,
    max_size=20,
).map(lambda drawn: [request for request in drawn if request[0].upper() not in BY_CHANCE])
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
        asked(subject, other, *FEATURES[feature][0])
        asked(subject, wire, *FEATURES[feature][1])
        said = []
        for piece in pieces:
            said.append(replies(subject, wire, [piece]))
            subject.passed_ms += 300
        found = subject.records(), subject.numbers(), subject.joint_digest(), subject.effects
        return [said, re.sub(rb"\+\d+\.\d{6} \[", b"+[", heard(other)), *found, subject.counts()]
    finally:
        subject.close()


@pytest.mark.usefixtures("few_slots")
@settings_for(300)
@given(
    requests=REQUESTS,
    cuts=CUTS,
    resp=st.sampled_from([2, 3]),
    database=st.sampled_from([0, 0, 7]),
    feature=st.sampled_from(list(FEATURES)),
    first=EXPIRING,
    partitioner=st.sampled_from(["slots", "murmur", "md5"]),
    limits=st.sampled_from([Limits(), Limits(), Limits(bulk=302), Limits(bulk=100, multibulk=10)]),
)
def test_the_core_does_what_python_does(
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


def in_core(subject: NativeSubject) -> int:
    info = asked(subject, subject.connect(), "INFO stats").decode()
    return int(info.partition("native_commands_processed:")[2].split()[0])


@pytest.mark.usefixtures("few_slots")
@pytest.mark.parametrize("partitioner", ["slots", "murmur", "jenkins"])
@pytest.mark.parametrize("feature", FEATURES)
def test_features_leave_other_keys_to_the_core(feature: str, partitioner: str) -> None:
    subject = NativeSubject(True, partitioner)
    other, wire = subject.connect(), subject.connect()
    asked(subject, other, *FEATURES[feature][0])
    asked(subject, wire, *FEATURES[feature][1])
    before = in_core(subject)

    said = asked(subject, wire, "SET app:1 5", "INCR app:1", "GET app:1", "DEL app:1 app:2")

    assert said == b"+OK\r\n:6\r\n$1\r\n6\r\n:1\r\n"
    assert in_core(subject) == before + 4
    subject.close()


@pytest.mark.usefixtures("few_slots")
def test_changed_rights_apply_to_the_next_request() -> None:
    subject = NativeSubject(True)
    admin, wire = subject.connect(), subject.connect()
    asked(subject, admin, "ACL SETUSER u on >pw +@all ~a*")
    assert asked(subject, wire, "AUTH u pw", "SET a 1") == b"+OK\r\n+OK\r\n"

    asked(subject, admin, "ACL SETUSER u resetkeys ~b*")

    assert asked(subject, wire, "GET a").startswith(b"-NOPERM")
    assert asked(subject, wire, "SET b 1") == b"+OK\r\n"
    subject.close()


@pytest.mark.usefixtures("few_slots")
def test_client_without_login_gets_nothing_from_the_core() -> None:
    subject = NativeSubject(True)
    asked(subject, subject.connect(), "SET a 1", "CONFIG SET requirepass secret")

    assert asked(subject, subject.connect(), "GET a", "GET a").count(b"-NOAUTH") == 2
    subject.close()


@pytest.mark.usefixtures("few_slots")
def test_slow_request_is_logged_without_the_bytes_behind_it() -> None:
    subject = NativeSubject(True)
    wire = subject.connect()
    asked(subject, wire, "PING")
    subject.server.statistics.tallies.slow_s, subject.server.statistics.slowlog.threshold_usec = 1e-9, 0
    subject.server.catch_up()

    said = replies(subject, wire, [encoded((b"APPEND", b"k", b"x")) + b"*x\r\n"])

    assert said.startswith(b":1\r\n-ERR Protocol error")
    assert b"APPEND" in asked(subject, subject.connect(), "SLOWLOG GET")
    subject.close()


@pytest.mark.usefixtures("few_slots")
def test_pause_of_writes_leaves_reads_to_the_core() -> None:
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
def test_key_that_is_written_just_after_its_expiry_has_its_event(write: str, is_native: bool) -> None:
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
def test_core_leaves_lent_keys_to_python(command: str) -> None:
    subject = NativeSubject(True)
    wire = subject.connect()
    subject.server.engine.store.watched.lent[b"b"] = 1
    before = in_core(subject)

    asked(subject, wire, "SET a 1", command)

    assert in_core(subject) == before + 1
    subject.close()
