"""Copy a share of the writes to a second cluster, to prepare a migration."""

from __future__ import annotations

from binascii import crc_hqx
from collections.abc import Iterator, Sequence
from typing import Any

from trio_dynomite.client.calls import TRANSACTION, Exchange, first_error
from trio_dynomite.client.commands import Command
from trio_dynomite.client.wire import as_key, pack, packed

Write = tuple[Command, Sequence[Any]]


class Shadow:
    """Copies writes to a second cluster. Only the first one answers reads."""

    def __init__(self, client: Any, share: float) -> None:
        self.client = client
        self.share = share
        """The share of keys that are copied, from 0 to 1. It may be changed at any time."""
        self.written = self.failed = 0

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

    def _send(self, pool: Any, writes: Sequence[Write], now: float, is_atomic: bool) -> None:
        (command, words), topology = writes[0], pool.core.topology
        key = as_key(command.key_of(words) or b"")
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

        place = 0 if topology is None else topology.place_of(key)
        pool.core.submit(Exchange(pool, command, place, requests, (now, now + self.client._timeout), count))


def _by_key(command: Command, words: Sequence[Any]) -> Iterator[Sequence[Any]]:
    """One request for each key of MSET, DEL and UNLINK, since only some may be in the share."""
    if command.spread not in ("scatter", "sum"):
        yield words
        return
    step = 2 if command.spread == "scatter" else 1
    for at in range(1, len(words), step):
        yield (words[0], *words[at : at + step])
