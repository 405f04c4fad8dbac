"""Keep a blocking XREAD on several replica sets atomic at the quorum levels.

Its parts wait at their primaries, but only to say when to read. All streams are then read at one moment, and
so is the meaning of each `$`. Otherwise, it could return the entries of half a transaction.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING

from trio_dynomite.commands.streams.read_options import parse
from trio_dynomite.coordinator.blocking.split import joined
from trio_dynomite.coordinator.requests.double_read import DoubleRead
from trio_dynomite.protocol.arrays import elements
from trio_dynomite.protocol.replies import is_error

if TYPE_CHECKING:
    from trio_dynomite.coordinator.requests.request import Request
    from trio_dynomite.coordinator.requests.router import Router
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet

Then = Callable[[bytes | None], None]


def fix_ids(router: Router, xread: Request, parts: list[list[bytes]], then: Then) -> None:
    """Replace each `$` in the parts by the id of its stream's last entry. `then` gets an error, or None."""
    places = [
        (part, at - len(reading.ids), key)
        for part, reading in zip(parts, map(parse, parts), strict=True)
        for at, key in enumerate(reading.keys)
        if reading.ids[at] == b"$"
    ]
    keys = {key: None for _, _, key in places}

    def found(replies: list[bytes]) -> None:
        last_ids = {}
        for key, reply in zip(keys, replies, strict=True):
            if is_error(reply):
                then(reply)
                return
            entries = elements(reply)
            last_ids[key] = elements(entries[0])[0].split()[1] if entries else b"0-0"
        for part, at, key in places:
            part[at] = last_ids[key]
        then(None)

    of_key = router.table.of_key
    reads = [(of_key(key), [b"XREVRANGE", key, b"+", b"-", b"COUNT", b"1"]) for key in keys]
    DoubleRead(router, reads, xread.read_level, xread.resp, found).start()


def read_all(router: Router, xread: Request, parts: list[tuple[ReplicaSet, list[bytes]]], then: Then) -> None:
    """Run all parts without blocking. `then` gets the reply, or None if there are no entries any more."""

    def read(replies: list[bytes]) -> None:
        error = next(filter(is_error, replies), None)
        then(error or joined(xread.spec.keys(xread.args), replies, xread.resp))

    DoubleRead(router, parts, xread.read_level, xread.resp, read).start()
