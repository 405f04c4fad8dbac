"""Key-space notifications against a real Valkey 9: the same events of the same keys in the same order.

SPOP is left out, for its lot would make the keys differ; so is MSETEX, which in Valkey first sets keys whose
time has passed, and finds out about them later.
"""

import socket
from collections.abc import Iterator

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from tests.conformance.bits_requests import BIT_REQUESTS
from tests.conformance.conversations import GENERIC, STRINGS
from tests.conformance.dump_requests import DUMPS
from tests.conformance.geo_requests import GEO, GEOADDS
from tests.conformance.hash_requests import HASHES, HSETS
from tests.conformance.hyperloglog_requests import HYPERLOGLOG_REQUESTS
from tests.conformance.oracle import ONE_PROTOCOL, Connection
from tests.conformance.set_requests import SADDS, SETS
from tests.conformance.shape import trees
from tests.conformance.sorted_set_requests import ADDS, LEX_ADDS, LEXICAL, SORTED_SETS
from tests.conformance.subjects import MakeSubject
from tests.keyspace import Events, listen
from tests.search import settings_for

ordinary = settings_for(150)
CHANNEL = b"__keyevent@0__:"
FAMILIES = [
    (STRINGS[0], STRINGS),
    (HSETS[0], HASHES),
    (SADDS[0], SETS),
    (ADDS[0], SORTED_SETS),
    (LEX_ADDS[0], LEXICAL),
    (GEOADDS[0], GEO),
    (BIT_REQUESTS[0], BIT_REQUESTS),
    (HYPERLOGLOG_REQUESTS[0], HYPERLOGLOG_REQUESTS),
    (DUMPS[0], DUMPS),
]
"""Of each family what makes its keys, and everything."""
CONVERSATIONS = st.sampled_from(FAMILIES).flatmap(
    lambda family: st.lists(st.sampled_from([*family[1], *GENERIC]), min_size=2, max_size=6).flatmap(
        lambda chosen: st.lists(st.one_of(family[0], *chosen), min_size=20, max_size=40)
    )
)


@pytest.fixture
def listener(server_path: str) -> Iterator[Connection]:
    with socket.socket(socket.AF_UNIX) as wire:
        wire.connect(server_path)
        connection = Connection(wire)
        connection(b"HELLO", b"3")
        connection(b"CONFIG", b"SET", b"notify-keyspace-events", b"EAn")
        connection(b"PSUBSCRIBE", CHANNEL + b"*")
        yield connection
        connection(b"CONFIG", b"SET", b"notify-keyspace-events", b"")


def heard(listener: Connection) -> Events:
    """What the server told since the last time: it stands before the answer to a PING."""
    pushed = trees(listener(b"PING"))[:-1]
    texts = [[text for _, text in children] for _, children in pushed]
    return [(channel.removeprefix(CHANNEL).decode(), key) for _, _, channel, key in texts]


def new_first(events: Events) -> Events:
    """Valkey announces SMOVE's new destination later, and a key that one command makes and deletes."""
    lasting = [(name, key) for name, key in events if name != "new" or ("del", key) not in events]
    return sorted(lasting, key=lambda event: event[0] != "new")


def lines(text: str) -> list[tuple[bytes, ...]]:
    return [tuple(line.encode().split()) for line in text.split(", ")]


@ONE_PROTOCOL
@ordinary
@given(conversation=CONVERSATIONS)
@example(lines("SET a x EX 1000, PERSIST a, PERSIST a, GETEX a EX 10, GETEX a PERSIST, GETEX a EXAT 1"))
@example(lines("SET a x, SET b y, COPY a b REPLACE, RENAME a b, SADD a x, COPY a b REPLACE, RENAME a b"))
@example(lines("SET a x EXAT 1, SET a x, SET a x EXAT 1"))
@example(lines("HSETEX a EX 1000 FIELDS 1 f x, HPERSIST a FIELDS 1 f, HGETEX a PX 9000 FIELDS 1 f"))
@example(
    lines(
        "HSET a f x, HSETEX a EX 0 FIELDS 1 g x, HSETEX a EX 0 FIELDS 2 f x f y, HSETEX a EX 0 FIELDS 1 f x"
    )
)
@example(lines("SADD a x, SMOVE a b x, SADD a x y, SMOVE a b x, SMOVE a b y, SMOVE b b x, SINTERSTORE b a a"))
def test_keyspace_events_equal_valkeys(
    make_subject: MakeSubject,
    valkey: Connection,
    listener: Connection,
    conversation: list[tuple[bytes, ...]],
) -> None:
    valkey(b"FLUSHALL")
    subject = make_subject(2)
    told = listen(subject.ks)
    subject.ks.store.on_new = lambda key: told.append(("new", key))
    for request in conversation:
        if request[0].upper() not in (b"PLANT", b"SPOP", b"MSETEX"):
            told.clear()
            heard(listener)
            subject(*request)
            valkey(*request)
            assert new_first(told) == new_first(heard(listener)), request
