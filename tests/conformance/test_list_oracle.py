"""The commands on lists against a real Valkey 9: the same replies, and the same lists left behind."""

from hypothesis import example, given
from hypothesis import strategies as st

from tests.conformance.compare import ask_both
from tests.conformance.list_requests import AROUND_LISTS, BLOCKING_LISTS, LISTS, PUSHES, SEARCHES
from tests.conformance.oracle import Connection, assert_equal
from tests.conformance.subjects import MakeSubject
from tests.search import settings_for

ordinary = settings_for(250)
CONVERSATIONS = st.lists(
    st.sampled_from([*LISTS, *BLOCKING_LISTS, *AROUND_LISTS]), min_size=1, max_size=8
).flatmap(lambda chosen: st.lists(st.one_of(*PUSHES[:2], *chosen), min_size=5, max_size=30))


LOOKS = [
    look for key in (b"a", b"b") for look in ((b"LRANGE", key, b"0", b"-1"), (b"TYPE", key), (b"TTL", key))
]


@ordinary
@given(conversation=CONVERSATIONS)
@example([(b"RPUSH", b"a", b"x"), (b"EXPIRE", b"a", b"1000"), (b"LMOVE", b"a", b"a", b"LEFT", b"RIGHT")])
@example([(b"RPUSH", b"a", b"x", b"y"), (b"EXPIRE", b"a", b"1000"), (b"RPOPLPUSH", b"a", b"a")])
@example([(b"SET", b"a", b"x"), (b"RPUSH", b"b", b"x"), (b"RPOPLPUSH", b"b", b"a"), (b"LPOP", b"b")])
@example([(b"RPUSH", b"a", b"x"), (b"EXPIRE", b"a", b"1000"), (b"LPOP", b"a"), (b"RPUSH", b"a", b"x")])
def test_lists_get_the_same_replies(
    make_subject: MakeSubject,
    valkey: Connection,
    resp: int,
    conversation: list[tuple[bytes, ...]],
) -> None:
    valkey(b"FLUSHALL")
    subject = make_subject(resp)
    for request in conversation:
        ask_both(subject, valkey, request, *LOOKS)


@ordinary
@given(
    elements=st.lists(st.sampled_from([b"a", b"b", b""]), min_size=1, max_size=12),
    requests=st.lists(st.one_of(SEARCHES), min_size=3, max_size=8),
)
def test_list_searches_get_valkeys_replies(
    make_subject: MakeSubject,
    valkey: Connection,
    resp: int,
    elements: list[bytes],
    requests: list[tuple[bytes, ...]],
) -> None:
    valkey(b"FLUSHALL")
    subject = make_subject(resp)
    pushes = [(b"RPUSH", key, *elements) for key in (b"a", b"b")]
    ask_both(subject, valkey, *pushes, *requests, *LOOKS)


@ordinary
@given(
    pushes=st.lists(PUSHES[0], max_size=2),
    requests=st.lists(st.one_of(BLOCKING_LISTS), min_size=1, max_size=5),
)
def test_blocking_commands_do_not_wait_in_a_transaction(
    make_subject: MakeSubject,
    valkey: Connection,
    resp: int,
    pushes: list[tuple[bytes, ...]],
    requests: list[tuple[bytes, ...]],
) -> None:
    valkey(b"FLUSHALL")
    subject = make_subject(resp)
    subject.ks.may_block = False
    ask_both(subject, valkey, *pushes)
    for request in requests:
        assert_equal(request, subject(*request), valkey.executed(*request))
    ask_both(subject, valkey, *LOOKS)
