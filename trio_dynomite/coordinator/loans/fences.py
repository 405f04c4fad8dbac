"""Order a flush with the requests on several keys: they wait behind a **fence** while it runs.

A flush goes over the ring in many steps. A request in between could move data to a slot that is flushed
already, or be flushed in part. So the flush first puts up a fence on the nodes of its datacenter, and begins
when the primaries and the borrower have it. What the borrower has run before is on lent keys, which the flush
recalls.

A fence is a lease, so that it ends with its node. A flush never fails for lack of one. During a long flush,
the nodes say that they are busy, so that the waiting requests get more time.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from functools import partial
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.commands.row import Row, Spread
from trio_dynomite.coordinator.requests.internal_commands import DROP, OWNED, TRY, scripts_of
from trio_dynomite.data.databases import split
from trio_dynomite.protocol.calls import Fence
from trio_dynomite.protocol.frames import Ability

if TYPE_CHECKING:
    from trio_dynomite.cluster.peers.broadcast import Reply
    from trio_dynomite.cluster.peers.peer import Peer
    from trio_dynomite.coordinator.loans.messages import Post

_LEASE, _RENEWAL = 0.5, 0.1
"""How long a fence lasts, and how often it is renewed, as shares of the request timeout."""


@define(eq=False)
class Raising:
    """A flush that waits for its fence."""

    then: Callable[[], None] | None
    awaited: set[str]
    """The nodes that have not answered."""

    def answered(self, name: str, answer: object) -> None:
        """Take a node's answer, or its lack."""
        self.awaited.discard(name)
        if not self.awaited:
            self.expire()

    def expire(self) -> None:
        """Begin the flush."""
        then, self.then = self.then, None
        if then is not None:
            then()


@define(eq=False)
class Fences:
    """The fences that one node has put up, and those that hold its requests."""

    post: Post
    on_lifted: Callable[[], None]
    standing: dict[tuple[str, int], tuple[int | None, float]] = field(factory=dict)
    """By node and number, the database of each fence here, and when it was renewed."""
    _own: dict[int, Fence] = field(factory=dict)
    _numbers: int = 0
    _renewed_s: float = 0.0

    def __attrs_post_init__(self) -> None:
        self.post.listen(Fence, self._heard)

    # Flushes

    def put_up(self, database: int | None, then: Callable[[], None]) -> int:
        """Fence a database, or all, and call `then` in a later turn. Return the fence's number."""
        post, self._numbers = self.post, self._numbers + 1
        if not self._own:
            self._renewed_s = post.roster.turn.mono_s
        fence = self._own[self._numbers] = Fence(post.roster.node.name, self._numbers, database)
        peers, primaries = self._peers(), {route.primary for route in post.table.routes}
        raising = Raising(then, {peer.name for peer in peers if peer in primaries})
        self._note(fence)
        for peer in peers:
            post.roster.broadcasts.send(peer, fence, partial(raising.answered, peer.name))
        if raising.awaited:
            post.deadlines.watch(raising, post.roster.turn.mono_s)
        else:
            post.roster.turn.soon(raising.expire)
        return fence.number

    def lift(self, number: int) -> None:
        """End a fence of this node."""
        fence = self._own.pop(number)
        self._tell(Fence(fence.node, number, fence.database, is_up=False))

    def _peers(self) -> list[Peer]:
        """Return the peers that need a fence. Any of them may become a primary during the flush."""
        roster = self.post.roster
        near = [peer for peer in roster.peers.values() if peer.node.datacenter == roster.node.datacenter]
        return [peer for peer in near if peer.is_presumed or (peer.is_up and peer.abilities & Ability.LOANS)]

    def _tell(self, fence: Fence) -> None:
        for peer in self._peers():
            self.post.roster.broadcasts.send(peer, fence)
        self._note(fence)

    def _heard(self, fence: Fence, answer: Reply) -> None:
        self._note(fence)
        answer(True)

    def _note(self, fence: Fence) -> None:
        turn, before = self.post.roster.turn, self.standing.pop((fence.node, fence.number), None)
        if fence.is_up:
            self.standing[fence.node, fence.number] = fence.database, turn.mono_s
            if before:
                self.post.note_progress(before[1])
        elif before:
            turn.soon(self.on_lifted)

    def tick(self) -> None:
        """Renew the fences of this node, and end those of nodes that have gone silent."""
        roster, deadlines = self.post.roster, self.post.deadlines
        now_s = roster.turn.mono_s
        if self._own and now_s >= self._renewed_s + _RENEWAL * deadlines.request_timeout_s:
            self._renewed_s = now_s
            for fence in self._own.values():
                self._tell(fence)
        for (node, number), (database, renewed_s) in list(self.standing.items()):
            peer = roster.peers.get(node)
            heard_s = max(renewed_s, peer.busy_s if peer else 0.0)  # it renews nothing during a long script
            if now_s > heard_s + _LEASE * deadlines.patience_s:
                self._note(Fence(node, number, database, is_up=False))

    # Requests

    def _around(self, keys: Collection[bytes]) -> set[int | None]:
        """Return the fenced databases that have one of these keys. Without keys, a script may use any."""
        fenced = {database for database, _ in self.standing.values()}
        return fenced & {None, *[split(key)[0] for key in keys]} if fenced and keys else fenced

    def hold_at_borrower(self, keys: Collection[bytes]) -> bool:
        """Whether a request on these keys must wait at the borrower."""
        return bool(self._around(keys))

    def hold(self, row: Row, args: list[bytes]) -> bool:
        """Whether a write on one route must wait, at its primary or at the node of its client."""
        if not (self.standing and row.write) or row.has_one_key or row.spread is not Spread.KEY:
            return False
        is_pop = row.blocking is not None and "denyoom" not in row.flags  # it changes one of its keys
        if row is DROP or row is OWNED or is_pop:
            return False
        keyspace, keys = self.post.roster.keyspace, set(row.keys(args))
        if not (fenced := self._around(keys)):
            return False
        finds_keys = row is TRY or bool(scripts_of(keyspace, row, args))
        if fenced - {None, 0} or (0 in fenced and keyspace.store.is_numbered):  # deleted key by key
            return finds_keys or len(keys) > 1
        # A slot is flushed in one step. With several routes, a script that leaves it goes to the borrower.
        is_anywhere = finds_keys and (row is not TRY or len(self.post.table.routes) == 1)
        return is_anywhere or len(set(map(keyspace.store.slot_of, keys))) > 1
