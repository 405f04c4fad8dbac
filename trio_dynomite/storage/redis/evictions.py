"""Ask a server which keys to evict, and remove what is left of those that it has evicted by itself."""

from collections.abc import Callable

from attrs import define, frozen

from trio_dynomite.data.opaque import OPAQUE
from trio_dynomite.data.record import COUNTS
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.redis.driver import value_in
from trio_dynomite.storage.redis.heads import BodyHead, decode_head, listed_head
from trio_dynomite.storage.redis.layout import cells_at, groups_at, heads_at
from trio_dynomite.storage.redis.library import GARBAGE, LACKING, SAMPLE
from trio_dynomite.storage.redis.room import Room
from trio_dynomite.storage.remote.listed import SKEW_MS, ListedStore
from trio_dynomite.storage.servers.handshake import failed, packed

_SLOTS_A_CALL = 32


@frozen
class Candidate:
    """A key that the policy allows to evict."""

    key: bytes
    worth: int
    """The lowest goes first."""
    size: int
    """Its bytes on the server; 0 if only cells are left of it."""


@frozen
class Sample:
    """Some candidates, in the order of the server's table."""

    cursor: bytes
    """Where the next ones are."""
    candidates: list[Candidate]
    refusal: str = ""
    """The server's error, if it does not permit the script."""


def sample(cursor: bytes, count: int, policy: str) -> bytes:
    """Return the request for about so many candidates."""
    return packed("EVAL_RO", SAMPLE, 0, cursor, count, policy)


def sample_in(reply: bytes) -> Sample:
    """Return the candidates in a reply."""
    if error := failed(reply):
        return Sample(b"0", [], error)
    cursor, found = value_in(reply, "choose keys")
    return Sample(cursor, list(map(Candidate, found[::3], found[1::3], found[2::3], strict=True)))


def garbage(slots: dict[int, float]) -> bytes:
    """Return the request that weighs the tombstones of slots, each of which stands for so many."""
    return packed("EVAL_RO", GARBAGE, len(slots), *map(heads_at, slots), *map(str, slots.values()))


def garbage_in(reply: bytes) -> tuple[int, int]:
    """Return the mean length of deleted keys' names, and the bytes of deleted elements."""
    deleted, names, elements = (0, 0, 0) if failed(reply) else value_in(reply, "weigh tombstones")
    return names // max(1, deleted), elements


def touch(keys: list[bytes]) -> bytes:
    """Return the request that counts a use of these keys."""
    return packed("TOUCH", *keys)


@define(eq=False)
class Clearing:
    """Removes half evicted keys before a session counts the others. The sync then copies them, if it can."""

    store: ListedStore
    room: Room
    then: Callable[[], None]

    def begin(self) -> None:
        """Check all slots, unless the policy is not to evict and nothing was evicted."""
        room = self.room

        def measured(_: None) -> None:
            self._check(0 if room.evicts or room.evicted else SLOTS)

        self.store.ask(room.request_now(), room.received, measured)

    def _check(self, first: int) -> None:
        if first >= SLOTS:
            self.then()
            return

        def checked(lacking: list[tuple[bytes, bytes, int]]) -> None:
            for key, head, has_beside in lacking:
                if self._is_lost(head, has_beside=bool(has_beside)):
                    self._remove(key)
            self._check(first + _SLOTS_A_CALL)

        slots = map(heads_at, range(first, first + _SLOTS_A_CALL))
        request = packed("EVAL_RO", LACKING, _SLOTS_A_CALL, *slots)
        self.store.ask(request, lambda reply: [] if failed(reply) else value_in(reply, "check keys"), checked)

    def _is_lost(self, data: bytes, *, has_beside: bool) -> bool:
        head, body = listed_head(data), decode_head(data)[COUNTS]
        if has_beside and isinstance(body, BodyHead) and body.kind == OPAQUE:
            return False
        return head.kind is not None and not 0 < head.expires_ms <= self.store.now_ms() + SKEW_MS

    def _remove(self, key: bytes) -> None:
        """The head goes last, so that an interrupted removal is found again. A full server takes both."""
        store = self.store
        store.start = store.start.behind_if(True)
        value = packed("UNLINK", key, cells_at(key), groups_at(key))
        head = packed("HDEL", heads_at(store.slot_of(key)), key)
        for request in (value, head):
            store.connection.send(request, lambda reply: None)
