"""Copy a share of the writes to a second cluster, to prepare a migration."""

from __future__ import annotations

from binascii import crc_hqx
from collections import deque
from collections.abc import Iterator, Sequence
from typing import Any

from trio_dynomite.client.calls import TRANSACTION, Exchange, first_error
from trio_dynomite.client.commands import Command
from trio_dynomite.client.pool import Pool
from trio_dynomite.client.wire import as_key, pack, packed
from trio_dynomite.topology.partitioner import redis_slot

Write = tuple[Command, Sequence[Any]]


class _Line:
    """The copies for one slot, in their order. No caller waits for one before it makes the next.

    Only a connection keeps the order. So if a key's route changes, as it does while the client connects,
    new copies are held until those on the old route have ended."""

    def __init__(self) -> None:
        self._sent: deque[Exchange] = deque()
        self.held: deque[tuple[bytes, Exchange]] = deque()

    def advance(self, pool: Pool) -> bool:
        """Send the copies that cannot overtake others. Returns whether any copy has not ended."""
        sent, held, core = self._sent, self.held, pool.core
        while sent and sent[0].is_over:
            sent.popleft()
        while held and not core.is_ended:
            key, call = held[0]
            call.place = 0 if core.topology is None else core.topology.place_of(key)
            if sent and sent[-1].link is not pool.writes[call.place if call.place < len(pool.writes) else 0]:
                break
            held.popleft()
            if not call.is_over:
                sent.append(call)
                core.submit(call)
        return not core.is_ended and bool(sent)


class Shadow:
    """Copies writes to a second cluster. Only the first one answers reads."""

    def __init__(self, client: Any, share: float) -> None:
        self.client = client
        self.share = share
        """The share of keys that are copied, from 0 to 1. It may be changed at any time."""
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
                io.change(self._send, self.client._pool(io), group, now, is_atomic)

    def _send(self, pool: Pool, writes: Sequence[Write], now: float, is_atomic: bool) -> None:
        command, words = writes[0]
        key = as_key(command.key_of(words) or b"")
        slot = redis_slot(key)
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
            self._advance(pool, slot)

        call = Exchange(pool, command, 0, requests, (now, now + self.client._timeout), count)
        self._lines.setdefault((pool, slot), _Line()).held.append((key, call))
        self._advance(pool, slot)

    def _advance(self, pool: Pool, slot: int) -> None:
        line = self._lines.get((pool, slot))
        if line is not None and not line.advance(pool):
            self._lines.pop((pool, slot), None)


def _by_key(command: Command, words: Sequence[Any]) -> Iterator[Sequence[Any]]:
    """One request for each key of MSET, DEL and UNLINK, since only some may be in the share."""
    if command.spread not in ("scatter", "sum"):
        yield words
        return
    step = 2 if command.spread == "scatter" else 1
    for at in range(1, len(words), step):
        yield (words[0], *words[at : at + step])
