"""A request at the transaction coordinator: the locks that it needs, and how long it may wait for them."""

from collections.abc import Container, Iterable, Set
from functools import partial
from math import inf
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.links.acceptor import Answer
from trio_dynomite.cluster.links.clocks import PROMPT_S
from trio_dynomite.cluster.replication.batch import nothing_done
from trio_dynomite.coordinator.locks.copies import SAMPLE, Draw
from trio_dynomite.coordinator.locks.groups import Purpose, names_of_groups
from trio_dynomite.coordinator.locks.ledger import Ledger
from trio_dynomite.coordinator.locks.messages import WINDOW
from trio_dynomite.coordinator.locks.search import Search, StandIns
from trio_dynomite.coordinator.requests.internal_commands import KEYS_MAX
from trio_dynomite.coordinator.requests.request import Request

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.coordinator.locks.messages import Post
    from trio_dynomite.data.excerpts import Extent
    from trio_dynomite.topology.ring import Ring

NOT_LOCKED = nothing_done("the keys could not be borrowed from their primaries in time")
_ADVICE = "pass the keys in KEYS, give them one hash tag, or divide the work"
_TOO_LONG = nothing_done(f"borrowing the keys takes too long; {_ADVICE}")
_KEEPS_FINDING = nothing_done(f"the script uses other undeclared keys each time that it runs; {_ADVICE}")
_TRIALS_MANY = 10
"""A request that ends after this many trials has not just waited for a participant."""
_ROUNDS_MAX = 20
"""A request has at most so many times the timeouts of a request and a script: it may find keys forever."""
_SLOW_SHARE = 1 / 8
"""A request is slow after this share of the request timeout. A failover may have taken half of it before."""


@define(eq=False)
class Groups:
    """The keys of a request that locks them in groups."""

    keys: Set[bytes]
    purpose: Purpose
    ring: Ring | None = None
    """The ring for which they were grouped."""
    in_the_way: list[bytes] | None = None
    """The other locks that have some of them. None: it has not looked yet."""

    def may_serve(self, later: Groups) -> bool:
        """Whether a later request can share these. Not once they are asked for: others would starve."""
        return self.ring is None and self.purpose is later.purpose and self.keys == later.keys

    def make_way(self, ledger: Ledger, own: Container[bytes]) -> bool:
        """Give back the locks in the way of the groups with the names `own`. Return whether all are back.

        Participants would recall them, too, but that takes several calls, and only a few at a time."""
        if self.in_the_way is None:
            singles = [key for key, lock in ledger.locks.items() if lock.serves and key in self.keys]
            others = [name for name in ledger.groups_with(self.keys) if name not in own]
            self.in_the_way = others + singles[:WINDOW]
        self.in_the_way = [name for name in self.in_the_way if name in ledger.locks]
        if self.in_the_way:
            ledger.give_back(self.in_the_way, lambda answer: None)
        return not self.in_the_way


@define(eq=False)
class Job(Request):
    """A request that waits at the transaction coordinator."""

    number: int = field(kw_only=True)
    keys: dict[bytes, None] = field(kw_only=True)
    """The keys that it has declared, and those that its trials have found; or the names of their groups."""
    groups: Groups | None = None
    post: Post = field(kw_only=True)
    extents: dict[bytes, Extent] = field(factory=dict)
    """For the keys of which excerpts are enough, how much it needs."""
    name: bytes = b""
    after: bytes = b""
    """The name of its client's request that must run first."""
    is_offered: bool = False
    """Whether it is a read that could also wait for a recall (`hot_keys.py`)."""
    origin: int = 0
    """The id of its client's node."""
    origin_until_ms: float = inf
    """The deadline that its client has set, by that node's clock."""
    draw: Draw | None = None
    search: Search | None = None
    """Like `draw`, from its second trial on."""
    trials: int = 0
    foreseen: int = 0
    """Its trials behind those of earlier requests."""
    since_s: float = 0.0
    is_extended: bool = False
    """Whether it has outlasted its first deadline."""
    asked: list[bytes] = field(factory=list)
    """While it collects keys, those of the window that it still lacks."""
    missing: list[bytes] = field(factory=list)
    """Those for later windows."""
    collections: int = 0

    @property
    def is_unheard(self) -> bool:
        """Whether the connection to its client's node has ended."""
        return isinstance(self.waiter, Answer) and self.waiter.acceptor.is_closed

    @property
    def _sender(self) -> Peer | None:
        return self.waiter.acceptor.peer if isinstance(self.waiter, Answer) else None

    @property
    def _last_ms(self) -> float:
        """The time by this node's clock beyond which its first deadline is not extended.

        If another node has passed it on, its client's node may not hear that this one is busy."""
        sender, turn = self._sender, self.post.roster.turn
        if sender is None:
            return self.until_ms
        if sender.node.id != self.origin:
            return -inf
        latest_ms = sender.clock.at(turn.mono_s + PROMPT_S)  # a reading may have been under way so long
        return turn.steady_ms + self.origin_until_ms - latest_ms

    @property
    def is_awaited(self) -> bool:
        """Whether its client cannot have got `UNKNOWN` or given up, so that it may run.

        The client's node waits beyond the first deadline only while it hears that this node is busy."""
        roster, sender = self.post.roster, self._sender
        now_s = max(roster.turn.mono_s, roster.busy.busy_s)  # this turn may have been long
        if sender is None or (not self.is_extended and now_s < self.deadline_s):
            return True
        is_in_time = roster.turn.steady_ms + 1000 * (now_s - roster.turn.mono_s) < self._last_ms
        return is_in_time and now_s < sender.presence.heard_busy_s + self.post.deadlines.request_timeout_s

    @property
    def may_move(self) -> bool:
        """Whether it may go to a new transaction coordinator, which would take its deadline for the first."""
        return not self.is_extended or self._sender is None

    def look_at_sender(self) -> None:
        """Keep the link to its client's node. End the request if that is silent and may have given up."""
        if (sender := self._sender) is None:
            return
        sender.use()
        heard_s = sender.presence.since_s if sender.link is None else sender.link.heard_s
        is_silent = self.post.roster.turn.mono_s - heard_s > self.post.deadlines.patience_s / 2
        if (is_silent or not sender.is_up) and not self.is_awaited:
            self.done(NOT_LOCKED)

    @property
    def real_keys(self) -> Set[bytes]:
        """Its keys, whether they are in groups or not."""
        return self.keys.keys() if self.groups is None else self.groups.keys

    def group(self) -> None:
        """If it has groups, make those that the present ring does not divide."""
        groups, ring = self.groups, self.post.table.ring
        if groups is not None and groups.ring is not ring:
            groups.ring, groups.in_the_way = ring, None
            self.keys = dict.fromkeys(names_of_groups(groups.keys, groups.purpose, ring))
            self.asked, self.missing = [], []

    def must_leave_to(self, earlier: Job) -> bool:
        """Whether it may not even ask for locks while that request with groups waits.

        Each would have the other's locks recalled, again and again."""
        return self.groups is not None or not earlier.real_keys.isdisjoint(self.keys)

    @property
    def is_collecting(self) -> bool:
        """Whether it locks very many keys."""
        return bool(self.asked or self.missing)

    def advanced(self) -> None:
        """Have deadlines extended if it is slow: it needs more time, or the requests behind it do."""
        if self.post.roster.turn.mono_s - self.since_s > _SLOW_SHARE * self.post.deadlines.patience_s:
            self.post.note_progress(self.since_s)

    def holds_on(self, keys: Iterable[bytes], since_s: float) -> bool:
        """Whether it was set back, has had a trial since that time, and would lose one of these keys."""
        search = self.search
        is_finding = search is not None and search.is_set_back and search.tried_s > since_s
        return is_finding and not self.keys.keys().isdisjoint(keys)

    def stand_ins(self, ledger: Ledger) -> StandIns | None:
        """Return those for its next run. Wrong guesses must not use up the keys that it may lock."""
        if self.search is None:
            return None
        return self.search.stand_ins(
            partial(ledger.lacking, number=self.number), (KEYS_MAX - len(self.keys)) // 2
        )

    def add_keys(self, keys: Iterable[bytes], known: int) -> bool:
        """Add the keys of a run, before which it had `known` keys. Return whether it has all of them now.

        A trial that finds too many proves nothing, since a search may end at a key that counted as absent.
        So only the first of them are added, until it has all that it may lock. They double its keys at
        most, and leave room for those that it needs after the search."""
        new = [key for key in keys if key not in self.keys]
        is_cut = known < KEYS_MAX < len(self.keys) + len(new)
        if is_cut:
            more = max(SAMPLE.start, min(known, (KEYS_MAX - known) // 2))
            del new[max(0, min(KEYS_MAX, known + more) - len(self.keys)) :]
        self.keys |= dict.fromkeys(new)
        return not is_cut

    def _lacking(self, ledger: Ledger, keys: Iterable[bytes]) -> list[bytes]:
        return ledger.lacking(keys, self.number, self.extents)

    def acquire(self, ledger: Ledger) -> list[bytes]:
        """Lock the keys that it lacks, or begin to collect them. Return the first ones."""
        lacking = self._lacking(ledger, self.keys)
        if lacking and self.groups is not None and not self.groups.make_way(ledger, self.keys):
            return lacking
        if len(lacking) > WINDOW:
            self.collections += not self.is_collecting
            self.asked, self.missing = [], self.post.in_order_of_slots(lacking)
            return self.missing[:WINDOW]
        ledger.want(lacking, self.extents)
        return lacking

    def collect(self, ledger: Ledger, window: int) -> None:
        """Ask for more keys when half of the window has come, so that calls stay large."""
        asked = self._lacking(ledger, self.asked)
        if len(asked) < len(self.asked) or not self.asked:
            self.post.note_progress(self.since_s)
        while self.missing and len(asked) <= window // 2:
            room = window - len(asked)
            asked += self._lacking(ledger, self.missing[:room])
            del self.missing[:room]
        self.asked = asked
        ledger.want(asked, self.extents)

    def expire(self) -> None:
        """Answer with an error: it has not run.

        After long work here, such as its own trial, its client's node waits longer."""
        deadlines, turn = self.post.deadlines, self.post.roster.turn
        round_s = deadlines.request_timeout_s + self.post.roster.keyspace.scripts.time_max_s
        if turn.mono_s > self.since_s + _ROUNDS_MAX * round_s:
            self.done(_TOO_LONG)
        elif not self.is_unheard and (later_s := deadlines.extend_for_self(self, self._last_ms, turn)):
            self.deadline_s, self.is_extended = later_s, True
        elif self.trials >= _TRIALS_MANY and self.search and self.search.is_set_back:
            self.done(_KEEPS_FINDING)
        else:
            self.done(NOT_LOCKED)
