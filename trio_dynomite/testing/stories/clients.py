"""The clients of a story: they write strings, fields, counters and pairs, and judge every reply."""

import random
from collections.abc import Callable, Collection, Mapping, Sequence
from functools import partial
from itertools import count
from typing import Any

from attrs import define, field

from trio_dynomite.testing.machine import Stored
from trio_dynomite.testing.replies import Result, result_of
from trio_dynomite.testing.sim_client import DISCONNECTED, NOT_CONNECTED, Command, ErrorReply
from trio_dynomite.testing.sim_cluster import QUORUM, SimCluster, datacenter_of
from trio_dynomite.testing.stories.history import History, Register, Write
from trio_dynomite.testing.stories.story import BrokenPromiseError

TAGS = tuple([f"{{{number}}}" for number in (701, 695, 325, 1459, 1676, 481, 0, 1, 2, 3)])
DIVIDING_TOKENS = (1375429731, 1383429731, 1387429731)
"""With murmur and 64 slots, the first six tags share a slot, which these tokens divide."""
KEY_LEGEND = (
    "The checker's clients have made the keys. In {695}dc1:s, the hash tag {695} chooses the slot, dc1 is the"
    " datacenter that uses the key, and the letter is its kind: c is a constant that is written once, s a"
    " string, h a hash (with the field), n a counter (with the increment), and l and r a pair that"
    " transactions write together. Each write stores a new number, and None means absent."
)
_LISTING = "return redis.call('KEYS', ARGV[1])"
_CANNOT_LIST = "list keys"
"""Scripts say so with a storage server, and with four racks or more."""
_INCREMENTS_MAX = 60
"""Each increment sets a bit of its own."""
_DELETES = 0.25
OnEnd = Callable[[str], None]
"""Called with the error of a request, or with ""."""


@define(eq=False)
class Item:
    """What one request writes or reads."""

    kind: str
    """`constant` (written once), `string`, `field`, `counter` or `pair` (written in a transaction)."""
    places: list[str]
    """Keys, or a key and a field."""
    datacenter: str
    registers: list[Register] = field(factory=list)
    may_be_torn: bool = False
    """A write of it was lost, and the cluster has not settled with equal halves since."""

    def keep_only(self, disks: Sequence[Mapping[str, Stored]]) -> None:
        """Excuse the loss of the writes that none of these disks has."""
        for at, register in enumerate(self.registers):
            place = self.places[0 if self.kind == "counter" else at]
            found = [disk[place] for disk in disks if place in disk]
            if self.kind == "counter":
                found = [Stored(0, "1") for one in found if int(one.value or 0) >> at & 1]
            self.may_be_torn |= register.keep_only(found)

    def commands(self, name: str, *rest: object) -> list[Command]:
        """The requests that run a command on all its places."""
        each = [" ".join(["H" * (self.kind == "field") + name, at, *map(str, rest)]) for at in self.places]
        return ["MULTI", *each, "EXEC"] if self.kind == "pair" else [*each]


@define(eq=False, repr=False)
class Clients:
    """Each request has a connection of its own. A wrong reply raises `BrokenPromiseError`."""

    cluster: SimCluster
    history: History
    rng: random.Random
    may_be_evicted: bool
    is_promised: Callable[[], bool]
    """Whether a write that is acknowledged now must stay."""
    on_reply: Callable[[str, float, str], None]
    """Called with the node, the time of the request, and its error."""
    items: list[Item] = field(factory=list)
    is_settled: bool = False
    """Whether all nodes are back, and have equal data."""
    stray_keys: Collection[str] = ()
    """The keys that other nodes than their replicas had then, if the documented limits apply."""
    judged: int = 0
    """The reads that could have been wrong."""
    _values: count[int] = field(factory=lambda: count(2))

    def add_items(self, datacenter: str) -> None:
        """Make the items that the clients of a datacenter use."""
        keys = [f"{tag}{datacenter}:" for tag in TAGS]
        kinds = {
            "constant": [[key + "c"] for key in (*keys, *[f"{datacenter}:{at}:" for at in range(6)])],
            "string": [[key + "s"] for key in keys],
            "field": [[f"{key}h {name}"] for key in keys[1::3] for name in "ab"],
            "counter": [[key + "n"] for key in keys[::3]],
            "pair": [[keys[at] + "l", f"{keys[at + at % 2]}r{at}"] for at in (0, 3, 6, 7)],
        }
        for kind, all_places in kinds.items():
            for places in all_places:
                made = [self._register(place) for place in places if kind != "counter"]
                self.items.append(Item(kind, places, datacenter, made))

    def _register(self, name: str) -> Register:
        register = self.history.add(name)
        self._allow_eviction(register)
        return register

    def _allow_eviction(self, register: Register) -> None:
        if self.may_be_evicted:
            self.history.begin(register, None)

    def allow_torn(self, writes: set[Write]) -> None:
        """Excuse that only a half of these lost writes may return."""
        for item in self.items:
            item.may_be_torn |= any([not writes.isdisjoint(one.writes) for one in item.registers])

    def items_at(self, node: str, *kinds: str) -> list[Item]:
        """The items of a node's datacenter, of these kinds or of all."""
        own = [item for item in self.items if item.datacenter == datacenter_of(node)]
        return [item for item in own if not kinds or item.kind in kinds]

    def write(
        self, node: str, item: Item, on_end: OnEnd, level: str = QUORUM, *, deletes: bool = False
    ) -> None:
        """Send a write of an item."""
        deletes = deletes or (item.kind != "constant" and self.rng.random() < _DELETES)
        value = None if deletes else str(next(self._values))
        registers, commands = item.registers, item.commands("SET", value) if value else item.commands("DEL")
        if item.kind == "counter":
            if len(registers) == _INCREMENTS_MAX:
                self.read(node, item, on_end)
                return
            value, commands = "1", item.commands("INCRBY", 1 << len(registers))
            registers.append(self._register(f"{item.places[0]} +{1 << len(registers)}"))
            registers = registers[-1:]
        was_promised = self.is_promised()
        writes = [self.history.begin(register, value) for register in registers]

        def replied(reply: Any, error: str) -> None:
            result = _result_of(error)
            answers = reply if isinstance(reply, list) else [reply] * len(writes)
            for write, answer in zip(writes, answers, strict=True):
                write.is_gone, write.is_stored = result is Result.UNDONE, answer != 0
                if result is Result.DONE and was_promised and self.is_promised():
                    self.history.confirm(write)
                elif error.startswith("UNKNOWN") and was_promised:
                    write.ended = min(write.ended, self.history.tick())

        self._send(node, commands, level, replied, on_end)

    def read(self, node: str, item: Item, on_end: OnEnd, level: str = QUORUM) -> None:
        """Send a read of an item. At `DC_ONE`, only constant ones have a certain value."""
        sent = self.history.tick()

        def replied(reply: Any, error: str) -> None:
            if error:
                return
            values = reply if item.kind == "pair" else [reply]
            if item.kind == "counter":
                values = _bits(item, int(reply or 0))
            for register, value in zip(item.registers, values, strict=True):
                found = self._judge(node, item, register, sent, partial(_has_value, value), repr(value))
                if self.is_settled:
                    self.history.settle(register, found, has_stray_copy=register.key in self.stray_keys)
                    self._allow_eviction(register)
            is_evicted = self.may_be_evicted and None in values
            is_torn = item.kind == "pair" and values[0] != values[1]
            if is_torn and not (item.may_be_torn or is_evicted):
                raise BrokenPromiseError("torn", f"{node} reads the pair {item.places} as {values}")
            item.may_be_torn &= is_torn or not self.is_settled

        self._send(node, item.commands("GET"), level, replied, on_end)

    def list_keys(self, node: str, on_end: OnEnd, level: str = QUORUM) -> None:
        """Send a request for all keys, or a script that lists those of one hash tag."""
        tag = self.rng.choice(TAGS) if self.rng.random() < 0.5 else ""
        script = [self.rng.choice(["EVAL", "EVAL_RO"]), _LISTING, *self.rng.choice([["0"], ["1", tag]])]
        sent, kinds = self.history.tick(), ("constant", "string") if level == QUORUM else ("constant",)

        def replied(keys: Any, error: str) -> None:
            if error:
                return
            if foreign := [key for key in keys if key.startswith("other:")]:
                raise BrokenPromiseError("merged", f"{node} has the keys {foreign} of another cluster")
            for item in [one for one in self.items_at(node, *kinds) if one.places[0].startswith(tag)]:
                is_listed = item.places[0] in keys
                shown = "listed" if is_listed else "not listed"
                self._judge(node, item, item.registers[0], sent, partial(_exists, is_listed), shown)

        self._send(node, [[*script, f"{tag}*"] if tag else "KEYS *"], level, replied, on_end)

    def touch(self, node: str, item: Item, on_end: OnEnd, level: str) -> None:
        """Send a write that must find a constant item, and so changes nothing."""
        sent, (register,) = self.history.tick(), item.registers

        def replied(reply: Any, error: str) -> None:
            if not error:
                self._judge(node, item, register, sent, partial(_exists, reply is not None), repr(reply))

        self._send(node, [f"GETEX {item.places[0]} PERSIST"], level, replied, on_end)

    def _judge(
        self,
        node: str,
        item: Item,
        register: Register,
        sent: float,
        fits: Callable[[Write], bool],
        shown: str,
    ) -> Write:
        """Return the earliest write that explains a reply."""
        allowed = register.allowed(sent)
        found = list(filter(fits, allowed))
        self.judged += len(allowed) < len(register.writes)
        if not found:
            values = [write.value for write in allowed]
            kind = "undeleted" if not any(values) else "absent" if fits(Write(None, 0)) else "stale"
            seen = f"{node} reads the {item.kind} {register.name} as {shown}"
            raise BrokenPromiseError(kind, f"{seen}, but the acknowledged writes allow only {values}")
        if len(found) == 1 and found[0].value and item.kind != "constant" and self.is_promised():
            self.history.confirm(found[0])  # reads never go back
        return found[0]

    def _send(
        self,
        node: str,
        commands: Sequence[Command],
        level: str,
        replied: Callable[[Any, str], None],
        on_end: OnEnd,
    ) -> None:
        client, sent_s = self.cluster.connect(node, level), self.cluster.now_s

        def then(replies: list[Any]) -> None:
            last = replies[-1]
            parts = last if isinstance(last, list) else [last]
            error = next((part for part in parts if isinstance(part, ErrorReply)), "")
            self.cluster.after(0, client.close)
            if _CANNOT_LIST in error:
                on_end("")
            elif _result_of(error) is Result.WRONG:
                raise BrokenPromiseError("error", f"{node} answers {commands} with {error}")
            else:
                replied(last, error)
                self.on_reply(node, sent_s, error)
                on_end(error)

        client.send(*commands, then=then)


def _result_of(error: str) -> Result:
    if error in (DISCONNECTED, NOT_CONNECTED):
        return Result.UNKNOWN if error == DISCONNECTED else Result.UNDONE
    return result_of(f"-{error}".encode()) if error else Result.DONE


def _bits(counter: Item, value: int) -> list[str | None]:
    if not 0 <= value < 1 << len(counter.registers):
        raise BrokenPromiseError(
            "repeated", f"the counter {counter.places[0]} is {value}, above all increments"
        )
    return ["1" if value >> at & 1 else None for at in range(len(counter.registers))]


def _has_value(value: object, write: Write) -> bool:
    return write.value == value


def _exists(exists: bool, write: Write) -> bool:
    return exists == (write.value is not None)
