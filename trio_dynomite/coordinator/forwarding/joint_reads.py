"""Joint reads: the native core's quorum reads on several replica sets, such as MGET, and those behind them.

They follow `requests/double_read.py`, but for all clients of a turn together. If anything differs or fails,
the reads of that client start again there.

The second round reads all of this node's own copies in one step. A copy that has only committed writes needs
no first round: its records are not newer than that moment, and the comparison shows that they are not older.
So a node that has all keys usually needs only one round.
"""

from collections.abc import Callable, Container, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.coordinator.forwarding.compared import Compared
from trio_dynomite.coordinator.forwarding.group import Failure, final_reply
from trio_dynomite.coordinator.requests.double_read import DoubleRead
from trio_dynomite.coordinator.requests.internal_commands import DIGEST
from trio_dynomite.model import Level

if TYPE_CHECKING:
    from trio_dynomite.coordinator.forwarding.forward import Forwarder
    from trio_dynomite.coordinator.replication.leased import LeasedReads
    from trio_dynomite.native.clients import Bundle, Client
    from trio_dynomite.native.core import Core
    from trio_dynomite.native.packed import PackedList

Send = Callable[["Bundle", Callable[[Any], None], Callable[[Failure], None]], object]
"""Sends a bundle to another replica, with what takes its replies or its failure."""
_DIGEST = [DIGEST.name.encode()]


@define(eq=False)
class JointReads:
    """Those of one turn."""

    core: Core
    forwarder: Forwarder
    leased: LeasedReads
    send: Send
    bundles: list[Bundle]
    """Those that have no error."""
    _seen: dict[Bundle, tuple[Any, list[int]]] = field(factory=dict)
    """The replies to each bundle and their digests. Another node's digest is the last of its replies."""
    _asks_for_digest: set[Bundle] = field(factory=set)
    _repeating: set[Client] = field(factory=set)
    _may_be_large: bool = False
    """Whether a bundle has got no replies, whose size is therefore unknown."""
    _missing: int = 0
    _next: Callable[[], None] = field(init=False)

    def start(self) -> None:
        """Run the first round, if any bundle needs it."""
        unsure = [bundle for bundle in self.bundles if not bundle.replica_set.has_only_committed]
        if all(map(self._is_leased, unsure)):
            self._round(self.bundles, self._answer)
        else:
            self._round(unsure, self._second_round)

    def _second_round(self) -> None:
        for bundle in self.bundles:
            if bundle not in self._seen and not bundle.replica_set.has_only_committed:
                self.repeat(bundle)
        self._round(self.bundles, self._answer)

    def _is_leased(self, bundle: Bundle) -> bool:
        return bundle.options[0] is Level.DC_QUORUM and self.leased.may_answer(bundle.replica_set)

    def _round(self, bundles: list[Bundle], then: Callable[[], None]) -> None:
        self._missing, self._next = len(bundles) + 1, then
        for bundle in bundles[:]:
            if bundle.replica_set.serves:
                self._read_here(bundle)
            else:
                self._read_elsewhere(bundle)
        self._one_less()

    def _one_less(self) -> None:
        self._missing -= 1
        if not self._missing:
            then = self._next
            del self._next  # it refers to this object, and such a cycle would keep the replies
            then()

    def _read_here(self, bundle: Bundle) -> None:
        replica_set, options = bundle.replica_set, bundle.options
        reads = _Compared(
            self.forwarder, self.core, replica_set, options, bundle.requests, bundle, joint=self
        )
        if replica_set.compared_again(options[0]) and not self._is_leased(bundle):
            if not reads.ask():
                self._give_up(bundle)
        elif reads.read() is None:
            self._give_up(bundle)
        else:
            self.take(bundle, reads.replies, reads.digests)

    def _read_elsewhere(self, bundle: Bundle) -> None:
        if bundle not in self._asks_for_digest:
            self._asks_for_digest.add(bundle)
            bundle.requests.append(_DIGEST)
        self.send(bundle, partial(self._replied, bundle), partial(self._failed, bundle))

    def _replied(self, bundle: Bundle, replies: Sequence[bytes]) -> None:
        if replies[-1].startswith(b":"):
            self.take(bundle, replies, [])
        else:
            self._give_up(bundle)

    def _failed(self, bundle: Bundle, failure: Failure) -> None:
        if (error := final_reply(failure, is_write=False)) is None:
            self._give_up(bundle)
        else:
            self.fail(bundle, error)

    def _give_up(self, bundle: Bundle) -> None:
        self._may_be_large = True
        self.repeat(bundle)
        self._one_less()

    def take(self, bundle: Bundle, replies: Any, digests: list[int]) -> None:
        """Take the result of a bundle in this round."""
        seen = replies, digests
        if self._seen.setdefault(bundle, seen) != seen:
            self.repeat(bundle)
        self._one_less()

    def repeat(self, bundle: Bundle, places: Container[int] | None = None) -> None:
        """Have the clients at these places of a bundle start again. None: all."""
        for at, (client, _, _) in enumerate(bundle.each()):
            if places is None or at in places:
                self._repeating.add(client)

    def fail(self, bundle: Bundle, error: bytes) -> None:
        """Answer a bundle with an error, which also ends the commands that it has parts of."""
        self.bundles.remove(bundle)
        self.core.answer(bundle, error)
        self._one_less()

    def _answer(self) -> None:
        if not self._repeating:
            for bundle in self.bundles:
                self.core.answer(bundle, self._seen[bundle][0])
            return
        again: dict[Client, list[tuple[Bundle, int, list[list[bytes]]]]] = {}
        for bundle in self.bundles:
            start = 0
            for client, part, requests in bundle.each():
                if client in self._repeating:
                    again.setdefault(client, []).append((bundle, part, requests))
                else:
                    self.core.have(client, part, self._seen[bundle][0][start : start + len(requests)])
                start += len(requests)
        for client, parts in again.items():
            self._start_again(client, parts)

    def _start_again(self, client: Client, parts: list[tuple[Bundle, int, list[list[bytes]]]]) -> None:
        def answer(replies: list[bytes]) -> None:
            start = 0
            for _, part, requests in parts:
                self.core.have(client, part, replies[start : start + len(requests)])
                start += len(requests)

        if self._may_be_large and self.core.leave_to_python(client):  # which runs one command at a time
            answer([])
            return
        reads = [(bundle.replica_set, args) for bundle, _, requests in parts for args in requests]
        level, _, resp = parts[0][0].options
        DoubleRead(self.forwarder.router, reads, level, resp, answer).start()


class _Compared(Compared, eq=False, kw_only=True):
    """Gives its result to the joint reads, and repeats nothing by itself."""

    joint: JointReads

    def _answer(self, replies: PackedList | bytes) -> None:
        assert self.bundle is not None
        if isinstance(replies, bytes):
            self.joint.fail(self.bundle, replies)
        else:
            self.joint.take(self.bundle, replies, self.digests)

    def _answer_each(self, unconfirmed: Container[int]) -> None:
        assert self.bundle is not None
        self.joint.repeat(self.bundle, unconfirmed)
        self._answer(self.replies)
