"""Copy a share of the writes to a second cluster, to prepare a migration."""

from binascii import crc_hqx
from collections import deque
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

from trio_dynomite.client.calls import TRANSACTION, Exchange, first_error
from trio_dynomite.client.commands import Command
from trio_dynomite.client.pool import Pool
from trio_dynomite.client.wire import as_key, pack, packed
from trio_dynomite.topology.partitioner import redis_slot

Write = tuple[Command, Sequence[Any]]
_TWO_KEYS = frozenset(["rename", "renamenx", "copy", "smove", "lmove", "blmove", "rpoplpush", "brpoplpush"])


class _Copy(NamedTuple):
    call: Exchange
    key: bytes
    """The key that decides its route."""
    slots: frozenset[int]


class _Line:
    """The copies for one slot, in their order. No caller waits for one before it makes the next.

    Only a connection keeps the order. So if a key's route changes, as it does while the client connects,
    new copies are held until those on the old route have ended. A copy with several keys takes the route of
    the first, and is in the lines of all."""

    def __init__(self) -> None:
        self.sent: deque[Exchange] = deque()
        self.held: deque[_Copy] = deque()

    def is_busy(self) -> bool:
        """Whether a copy was sent and has not ended."""
        while self.sent and self.sent[0].is_over:
            self.sent.popleft()
        return bool(self.sent)

    def allows(self, copy: _Copy, route: object) -> bool:
        """Whether a copy cannot overtake others on this route."""
        return self.held[0] is copy and (not self.is_busy() or self.sent[-1].link is route)


class Shadow:
    """Copies writes to a second cluster. `db.write_also_to(other, share)` makes one.

    Only the first cluster answers reads. No caller waits for the second, and its errors are never raised.

    Attributes:
        share: The share of keys that are copied, from 0 to 1. It may be changed at any time.
        written, failed: How many copies have succeeded, and how many have not.

    Example:
        >>> from trio_dynomite.client.sync import Dynomite
        >>> with Dynomite.from_url("dyno://new1,new2") as other:
        ...     shadow = db.write_also_to(other, share=0.1)
        ...     shadow.share = 1.0
        ...     db.rpush("jobs", "a"), other.blpop("jobs", timeout=5)
        (1, (b'jobs', b'a'))
    """

    def __init__(self, client: Any, share: float) -> None:
        self.client = client
        self.share = share
        self.written = self.failed = 0
        self._lines: dict[tuple[Pool, int], _Line] = {}

    def copy(self, writes: Sequence[Write], now: float, *, is_atomic: bool) -> None:
        """Copy the writes whose keys are in the share. No caller waits for them, or gets their errors."""
        shared = [
            (command, part)
            for command, words in writes
            for part in _by_key(command, words)
            if (key := command.key_of(part)) is not None and crc_hqx(as_key(key), 0) < self.share * 65536
        ]
        for group in [shared] if is_atomic and shared else [[write] for write in shared]:
            try:
                io = self.client._io.begin()
            except RuntimeError:  # the other client is closed
                self.failed += len(group)
            else:
                level = self.client._level
                pool = io.core.pools.get(level) or io.change(io.core.pool, level)
                io.change(self._send, pool, group, now, is_atomic)

    def _send(self, pool: Pool, writes: Sequence[Write], now: float, is_atomic: bool) -> None:
        command, words = writes[0]
        key = as_key(command.key_of(words) or b"")
        slots = frozenset([redis_slot(as_key(word)) for write in writes for word in _possible_keys(*write)])
        requests = [packed(self.client._extras.outgoing(*write)) for write in writes]
        if is_atomic or command.blocks:  # in a transaction, no command blocks
            command, requests = TRANSACTION, [pack("MULTI"), *requests, pack("EXEC")]

        def count(outcome: Any) -> None:
            replies = outcome if isinstance(outcome, list) else [outcome]
            if command is TRANSACTION and isinstance(replies[-1], list):
                replies = replies[-1]
            if first_error(replies) is None:
                self.written += len(writes)
            else:
                self.failed += len(writes)
            self._advance(pool, slots)

        call = Exchange(
            pool.owner, pool.level, command, 0, requests, (now, now + self.client._timeout), count
        )
        copy = _Copy(call, key, slots)
        for slot in slots:
            self._lines.setdefault((pool, slot), _Line()).held.append(copy)
        self._advance(pool, slots)

    def _advance(self, pool: Pool, slots: frozenset[int]) -> None:
        """Send the copies that may go now, in these slots and in those that have waited for them."""
        due = set(slots)
        while due:
            slot = due.pop()
            line = self._lines.get((pool, slot))
            if line is None:
                continue
            if pool.owner.is_ended or not (line.held or line.is_busy()):
                del self._lines[pool, slot]
            elif line.held and self._release(pool, copy := line.held[0]):
                due |= copy.slots

    def _release(self, pool: Pool, copy: _Copy) -> bool:
        """Send a copy if all its lines allow it. Returns whether they do."""
        call, topology = copy.call, pool.directory.topology
        call.place = 0 if topology is None else topology.place_of(copy.key)
        route = pool.writes[call.place if call.place < len(pool.writes) else 0]
        lines = [self._lines[pool, slot] for slot in copy.slots]
        if not all(line.allows(copy, route) for line in lines):
            return False
        for line in lines:
            line.held.popleft()
            if not call.is_over:
                line.sent.append(call)
        pool.owner.submit(call)
        return True


def _possible_keys(command: Command, words: Sequence[Any]) -> Sequence[Any]:
    """The keys of a request. For rare commands, also other words, which can only delay a copy."""
    if command.has_one_key(words):
        return [command.key_of(words)]
    if command.counted:
        return words[command.counted + 1 :][: int(words[command.counted])]
    return words[1:3] if command.name in _TWO_KEYS else words[1:]


def _by_key(command: Command, words: Sequence[Any]) -> Iterator[Sequence[Any]]:
    """One request for each key of MSET, DEL and UNLINK, since only some may be in the share."""
    if command.spread not in ("scatter", "sum"):
        yield words
        return
    step = 2 if command.spread == "scatter" else 1
    for at in range(1, len(words), step):
        yield (words[0], *words[at : at + step])
