"""After any commands, an undo leaves every engine as it was, and later commands work as if none had run."""

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.conformance.compare import Request
from tests.conformance.families import FAMILIES, Family
from tests.conformance.redis_subject import OnRedis, redis_subject
from tests.conformance.subjects import MakeSubject, Subject, memory_subject, rocks_subject
from tests.engines import litter
from tests.search import settings_for
from trio_dynomite.commands.table import find
from trio_dynomite.data.effect import pack_record, unpack_record
from trio_dynomite.data.record import DIGEST_MASK, is_live
from trio_dynomite.storage.rocksdb.store import RocksStore
from trio_dynomite.storage.undo import Undo
from trio_dynomite.testing.storms.soundness import plain

pytestmark = [
    pytest.mark.filterwarnings("ignore:Generating overly large repr"),
    pytest.mark.usefixtures("few_slots"),  # as for all tests that share the store on disk
]
_CHANGED_IN_PLACE = [
    one for one in FAMILIES if one.name in ("strings", "hashes", "sorted sets", "lists", "streams")
]


def held(subject: Subject, keys: list[bytes]) -> list[Any]:
    """The records as storage has them, and the digests of their slots."""
    store = subject.ks.store
    if isinstance(subject, OnRedis):
        subject.engine.lapse(subject.store)
        subject.engine.at_hand(subject.store, keys)
    elif isinstance(store, RocksStore):
        store._book.forget()
    records = [store.get(store.slot_of(key), key) for key in keys]
    # A server lets keys expire by its own clock.
    copies = [unpack_record(pack_record(one)) for one in records if is_live(one, subject.ks.now_ms + 5000)]
    return [*map(plain, copies), *[store.sums[store.slot_of(key)] & DIGEST_MASK for key in keys]]


def keys_of(request: Request) -> list[bytes]:
    spec = find(list(request))
    return [] if spec is None or not spec.takes(len(request)) else spec.keys(list(request))


def check(subject: Subject, before: list[Request], undone: list[Request]) -> None:
    ks = subject.ks
    subject.tell_time = lambda now_ms: None  # a script runs in one turn
    keys = sorted({key for request in (*before, *undone) for key in keys_of(request)})
    for request in before:
        subject(*request)
    expected, effects = held(subject, keys), list(ks.effects or ())

    undo = Undo(ks)
    for request in undone:
        if keys_of(request):
            undo.keep(keys_of(request))
            Subject.__call__(subject, *request)
    undo.roll_back()

    assert held(subject, keys) == expected
    assert ks.effects == effects


@pytest.mark.parametrize("make", [memory_subject, rocks_subject, redis_subject])
@pytest.mark.parametrize("family", _CHANGED_IN_PLACE, ids=lambda family: family.name)
@given(data=st.data())
@settings_for(16)
def test_an_undo_restores_every_record(make: MakeSubject, family: Family, data: st.DataObject) -> None:
    conversation = data.draw(family.conversations)
    at = len(family.prepared) + (len(conversation) - len(family.prepared)) // 3
    check(make(2), conversation[:at], conversation[at:])


_MADE = [
    "RPUSH l a b a c a d", "HSET h f 1 g 2", "HPEXPIRE h 900000 FIELDS 1 g", "ZADD z 1 a 2 b", "SADD s a b",
    "XADD x 1 f v", "XADD x 2 f v", "XADD x 3 f v", "XGROUP CREATE x g 0",
    "XREADGROUP GROUP g c COUNT 2 STREAMS x >", "XGROUP CREATECONSUMER x g idle",
]  # fmt: skip
_CHANGES = [
    "LREM l 0 a", "LREM l 1 d", "LTRIM l 1 -2", "RPOP l 2", "LPOP l 2", "LINSERT l AFTER b n", "LSET l 1 n",
    "HPERSIST h FIELDS 1 g", "HINCRBY h f 1", "HDEL h f g", "ZINCRBY z 5 a", "SADD s c", "XTRIM x MAXLEN 1",
    "XADD x MAXLEN 0 4 f v", "XDEL x 2", "XSETID x 9", "XREADGROUP GROUP g idle STREAMS x >", "XACK x g 1",
    "XCLAIM x g new 0 1 2", "XGROUP DELCONSUMER x g c", "XGROUP DESTROY x g", "XGROUP CREATE x other 0",
    "XGROUP SETID x g 0",
]  # fmt: skip


@pytest.mark.parametrize("make", [memory_subject, rocks_subject, redis_subject])
@pytest.mark.parametrize("then", [[], ["DEL l h z s", "RENAME x l", "SADD h n"]], ids=["kept", "replaced"])
def test_undo_reverts_every_command_that_changes_a_value_in_place(make: MakeSubject, then: list[str]) -> None:
    subject = make(2)
    for number, change in enumerate(_CHANGES):
        before, undone = ([tuple(one.encode().split()) for one in some] for some in (_MADE, [change, *then]))
        check(subject, [] if number else before, undone)
    assert not litter(subject.ks.store)
