"""Clients that change documents, and others that search them at any node of the same datacenter.

Each key has one writer, which gives it up after a write with an unknown outcome. So the versions of a key
have one order. A search must find a key as it was at some moment between the request and the reply.
"""

from collections.abc import Iterator
from math import inf
from typing import Any

import hiredis
from attrs import define, field

from trio_dynomite.testing.connection import LOST, Connection
from trio_dynomite.testing.replies import PATIENCE_S, Result, result_of
from trio_dynomite.testing.storms.programs import Program

HASHES, TREES = "hashes", "trees"
"""The names of the indexes, and the prefixes of their keys."""
DEFINITIONS = (
    f"FT.CREATE {HASHES} PREFIX 1 {HASHES} SCHEMA color TAG size NUMERIC SORTABLE",
    f"FT.CREATE {TREES} ON JSON PREFIX 1 {TREES} SCHEMA $.color AS color TAG $.size AS size NUMERIC",
)
_COLORS = ("red", "blue")
_KEYS_A_WRITER = 5
type State = tuple[str, int] | None
"""The color of a document, which may be "", and its size. None: the key has no document."""
type _Change = tuple[list[str], dict[str, State]]
"""Requests, and what they make of some keys."""


@define(eq=False)
class Version:
    """What a write makes of a key."""

    state: State
    acknowledged_s: float = inf


@define(eq=False)
class Shelf:
    """The keys of one index, with the versions that were sent and not refused."""

    index: str
    versions: dict[str, list[Version]] = field(factory=dict)

    def new_key(self) -> str:
        """Return a key that was never written."""
        key = f"{self.index}:{len(self.versions)}"
        self.versions[key] = [Version(None, -inf)]
        return key

    def since(self, began_s: float) -> Iterator[tuple[str, list[State]]]:
        """Iterate over the keys, each with the states that it may have had from that time until now."""
        for key, versions in self.versions.items():
            first = max([at for at, one in enumerate(versions) if one.acknowledged_s < began_s])
            yield key, [one.state for one in versions[first:]]


@define(eq=False)
class Writer(Program):
    """Changes its own keys of a shelf, one request at a time."""

    shelf: Shelf
    _keys: list[str] = field(factory=list)

    def act(self, connection: Connection) -> None:
        """Send a change."""
        workload, versions = self.workload, self.shelf.versions
        self._keys += [self.shelf.new_key() for _ in range(_KEYS_A_WRITER - len(self._keys))]
        workload.requests += 1
        requests, states = workload.rng.choice(self._changes(*workload.rng.sample(self._keys, 2)))
        for key, state in states.items():
            versions[key].append(Version(state))

        def replied(reply: Any) -> None:
            result = _result_of(reply)
            if result is Result.WRONG:
                workload.fault(f"{requests} was answered with {str(reply)!r}")
            for key in states:
                if result is Result.DONE:
                    versions[key][-1].acknowledged_s = workload.simulation.timeline.now_s
                elif result is Result.UNDONE:
                    versions[key].pop()
                else:
                    self._keys.remove(key)
            self.go_on()

        self.leave_after(connection, PATIENCE_S)
        callbacks = [*[lambda reply: None] * (len(requests) - 1), replied]
        connection.send([request.encode().split() for request in requests], callbacks)

    def _changes(self, key: str, other: str) -> list[_Change]:
        """Return the changes that fit the state of `key`."""
        color, size = self.workload.rng.choice(_COLORS), self.workload.requests
        old, new, is_hash = self.shelf.versions[key][-1].state, (color, size), self.shelf.index == HASHES
        put = f"HSET {key} color {color} size {size}"
        if not is_hash:
            put = f'JSON.SET {key} $ {{"color":"{color}","size":{size}}}'
        changes: list[_Change] = [
            ([put], {key: new}),
            (["MULTI", put, f"DEL {other}", "EXEC"], {key: new, other: None}),
            (["MULTI", put, put.replace(key, other), "EXEC"], {key: new, other: new}),
        ]
        if old is None:
            return changes
        paint = f"HSET {key} color {color}" if is_hash else f'JSON.SET {key} $.color "{color}"'
        grow = f"HINCRBY {key} size 1" if is_hash else f"JSON.NUMINCRBY {key} $.size 1"
        return [
            *changes,
            ([paint], {key: (color, old[1])}),
            ([grow], {key: (old[0], old[1] + 1)}),
            ([f"HDEL {key} color" if is_hash else f"JSON.DEL {key} $.color"], {key: ("", old[1])}),
            ([f"DEL {key}"], {key: None}),
            ([f"RENAME {key} {other}"], {key: None, other: old}),
            ([f"COPY {key} {other} REPLACE"], {other: old}),
        ]


@define(eq=False)
class Searcher(Program):
    """Searches a shelf at the present nodes of a datacenter, and checks each answer."""

    shelf: Shelf
    datacenter: str
    answers: int = 0
    """The searches that have not failed."""

    def connected(self) -> Connection | None:
        """As in `Program`. It often changes its node."""
        nodes = self.workload.simulation.nodes
        self.nodes = [name for name in nodes if nodes[name].coordinator.node.datacenter == self.datacenter]
        if self.connection is not None and self.connection.is_open and self.workload.rng.random() < 0.3:
            self.connection.leave()
        return Program.connected(self)

    def act(self, connection: Connection) -> None:
        """Search for a color, or for all documents."""
        workload, began_s = self.workload, self.workload.simulation.timeline.now_s
        color = workload.rng.choice((*_COLORS, None))
        options = workload.rng.choice(
            ("RETURN 2 color size LIMIT 0 999", "NOCONTENT LIMIT 0 999", "LIMIT 0 0")
        )
        request = f"FT.SEARCH {self.shelf.index} {f'@color:{{{color}}}' if color else '*'} {options}"

        def replied(reply: Any) -> None:
            result = _result_of(reply)
            wrongs = [f"was answered with {str(reply)!r}"] if result is Result.WRONG else []
            if result is Result.DONE:
                self.answers += 1
                wrongs += self._wrongs(reply, options, color, began_s)
            for wrong in wrongs:
                workload.fault(f"{request} at {connection.node.name}, sent at {began_s:.4f} s, {wrong}")
            self.go_on()

        workload.requests += 1
        self.leave_after(connection, PATIENCE_S)
        connection.send([request.encode().split()], [replied])

    def _wrongs(self, reply: list[Any], options: str, color: str | None, began_s: float) -> Iterator[str]:
        total, *rest = reply
        keys = [one.decode() for one in rest if isinstance(one, bytes)]
        contents = dict(zip(keys, [_state_of(one) for one in rest if isinstance(one, list)], strict=False))
        is_listed, least, most = not options.endswith(" 0"), 0, 0
        for key, states in self.shelf.since(began_s):
            matching = [state for state in states if state is not None and color in (None, state[0])]
            least, most = least + (matching == states), most + bool(matching)
            if is_listed and key not in keys and matching == states:
                yield f"lacks {key}, which was {states}"
            elif key in keys and (not matching or (contents and contents[key] not in matching)):
                yield f"has {key} as {contents.get(key, 'a match')}, which was {states}"
        if len(self.shelf.versions.keys() & keys) != len(keys):
            yield f"has a key twice, or one of another index: {keys}"
        if not least <= total <= most or (is_listed and total != len(keys)):
            yield f"counts {total} and lists {len(keys)}, of {least} to {most}"


def _state_of(fields: list[bytes]) -> State:
    content = dict(zip(fields[::2], fields[1::2], strict=True))
    return content.get(b"color", b"").decode(), int(content.get(b"size", -1))


def _result_of(reply: Any) -> Result:
    if isinstance(reply, hiredis.ReplyError):
        return result_of(b"-%b\r\n" % str(reply).encode())
    return Result.UNKNOWN if reply is LOST else Result.DONE
