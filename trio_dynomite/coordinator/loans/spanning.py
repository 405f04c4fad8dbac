"""Decide which of a client's requests go to the borrower, and keep them in the client's order.

Such a request may use any key. So it waits for the earlier requests of its connection, and the later ones
wait for it.

A script may use keys that it has not declared. It is first tried at the primary of its declared keys. If it
**strays** to another slot or to a lent key, it is undone there and sent to the borrower. This node remembers
which scripts do: they go there directly, and only those that never did are pipelined.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.peers.batch import nothing_done
from trio_dynomite.commands.row import Gather, Row
from trio_dynomite.coordinator.loans.borrower import NOT_BORROWED
from trio_dynomite.coordinator.multi_key import atomic
from trio_dynomite.coordinator.requests.internal_commands import (
    BLOCKED_BY_LOAN,
    LISTS,
    SPAN,
    STRAYED,
    TOO_EARLY,
    TRY,
    TRY_READING,
    near,
)
from trio_dynomite.coordinator.requests.lanes import NO_LANES
from trio_dynomite.coordinator.requests.request import NOBODY, Request, over_limit
from trio_dynomite.data.databases import key_of
from trio_dynomite.model import Level
from trio_dynomite.protocol.frames import Ability
from trio_dynomite.protocol.replies import error

if TYPE_CHECKING:
    from trio_dynomite.cluster.peers.batch import Waiter
    from trio_dynomite.cluster.peers.roster import Roster
    from trio_dynomite.coordinator.forwarding.parking import Parking
    from trio_dynomite.coordinator.limits.load import Load
    from trio_dynomite.coordinator.loans.borrower import Borrower
    from trio_dynomite.coordinator.requests.request import Caller
    from trio_dynomite.coordinator.requests.router import Router
    from trio_dynomite.coordinator.routing.routes import Route

_LOANS = int(Ability.LOANS)
_GUARDED_RACKS = 3
"""With more racks, the guard of quorum writes does not keep a write of several keys whole."""
_STRAYING_S = 10.0
"""After a script has strayed, it goes directly to the borrower for this long."""
_SCRIPTS_MAX = 10_000
_LOST_READ = error("TIMEOUT the node that reads keys of several primaries did not answer")


@define(eq=False)
class Joint(Request):
    """A request that is, or may become, one for the borrower. It is the caller of its attempts."""

    spanning: Spanning = field(kw_only=True)
    script: int = 0
    """Identifies its scripts while it is tried at a primary; 0: it is not."""
    reply: bytes | None = None
    """Its reply, if that came before it had a waiter."""
    since_s: float = 0.0
    """When it was sent to the borrower, or began to wait for loans to end."""
    is_apart: bool = True
    """Whether no other request of its client may be under way meanwhile."""
    reading: Route | None = None
    tag: bytes = b""
    """The hash tag that it lists, if it has declared no key."""

    def wait(self, reading: Route | None = None) -> Waiter:
        """Take the reply of the attempt."""
        self.reading = reading
        return self

    def block(self) -> Waiter:
        """Like `wait`; its client's next commands must wait, too."""
        self.is_apart = True
        return self

    def start(self) -> None:
        """Try it at the primary of its keys, or send it to the borrower."""
        spanning = self.spanning
        if self.script:
            row = TRY if self.row.write else TRY_READING
            args = near(self.tag, self.args) if self.tag else self.args
            reply = atomic.submit(spanning.router, row, [row.name.encode(), *args], self)
        else:
            self.since_s, self.lanes = spanning.router.turn.mono_s, NO_LANES
            reply = spanning.borrower.submit(SPAN, [SPAN.name.encode(), *self.args], self)
        if reply is not None:
            self.done(reply)

    def done(self, reply: bytes) -> None:
        """Pass on the reply, unless it says that the borrower must run the request."""
        spanning = self.spanning
        if reply.startswith(LISTS):
            self.tag = reply.removeprefix(LISTS)
            self.start()
            return
        if reply == TOO_EARLY:
            self.since_s = self.since_s or spanning.router.turn.mono_s
            if spanning.router.turn.mono_s < self.since_s + spanning.borrower.post.deadlines.patience_s:
                spanning.parking.call(self.start)
                return
            reply = nothing_done("keys that the script lists are on loan for transactions all the time")
        elif self.script:
            spanning.learn(self.script, has_strayed=reply == STRAYED)
            if reply in (STRAYED, BLOCKED_BY_LOAN):
                self.script = 0
                self.start()
                return
        else:
            counters = spanning.load.counters
            counters.spanning_s += spanning.router.turn.mono_s - self.since_s
            if reply == NOT_BORROWED and self._may_wait_on():
                spanning.parking.call(self.start)
                return
            counters.spanning += 1
            if not self.row.write and reply.startswith(b"-UNKNOWN"):
                reply = _LOST_READ
        self.reply = reply
        self.waiter.done(reply)

    def _may_wait_on(self) -> bool:
        """Whether a long script, perhaps on a lender, has used up the attempt, and the client has time."""
        roster = self.spanning.roster
        return roster.peers_busy_s() > self.since_s and roster.turn.steady_ms < self.until_ms


@define(eq=False)
class Spanning:
    """Routes the requests on several keys, and the scripts, of one node."""

    router: Router
    roster: Roster
    load: Load
    borrower: Borrower
    parking: Parking
    _scripts: dict[int, float] = field(factory=dict)
    """For each script that has run, until when it goes to the borrower; 0: it has never strayed."""

    def __attrs_post_init__(self) -> None:
        able = self.roster.store.capabilities
        if able.can_list and able.has_stamps and able.has_types:
            self.roster.own.abilities |= _LOANS

    @property
    def is_possible(self) -> bool:
        """Whether all members know loans."""
        return self.roster.loan_gate.are_all_able

    @property
    def is_wide(self) -> bool:
        """Whether quorum writes of several keys need the borrower even on one route."""
        return len(self.router.table.routes[0].order) > _GUARDED_RACKS

    def is_for_borrower(self, row: Row, args: list[bytes], caller: Caller, script: bytes = b"") -> bool:
        """Whether the declared keys of a request call for the borrower."""
        keys, level = row.keys(args), caller.write_level if row.write else caller.read_level
        routes = atomic.routes_of(self.router, keys)
        if len(routes) > 1 or script == atomic.ANY_KEYS or atomic.reads_more_keys(self.router, row, args):
            # Gathering needs no majority, and is the only way to read what other datacenters have.
            is_gathered = not level or caller.read_level is Level.DC_EACH_SAFE_QUORUM
            is_wanted = row.gather is Gather.NO or not is_gathered
        else:
            is_joint = row.write and bool(script or (row.gather is Gather.NO and len(set(keys)) > 1))
            is_wanted = is_joint and bool(level) and self.is_wide
        return is_wanted and not row.is_module and self.is_possible

    def submit(self, row: Row, args: list[bytes], caller: Caller, script: bytes) -> bytes | None:
        """As `Router.submit_joint`."""
        if row is SPAN:
            return self.borrower.submit(row, args, caller) if self.is_possible else atomic.CROSS_SLOT
        if row is TRY or row is TRY_READING:
            return atomic.submit(self.router, row, args, caller)
        if self.is_for_borrower(row, args, caller, script):
            return self._start(Joint.of(caller, row, args, NOBODY, spanning=self), caller)
        if not script or isinstance(caller, Request) or not self.may_stray():
            return atomic.submit(self.router, row, args, caller)
        # With and without hash tags, one script can behave differently.
        name = hash((script, b"{" in key_of(next(iter(row.keys(args)), b"")))) or 1
        until_s = self._scripts.get(name)
        joint = Joint.of(caller, row, args, NOBODY, spanning=self)
        joint.script = name if (until_s or 0) <= self.router.turn.mono_s else 0
        joint.is_apart = until_s != 0
        return self._start(joint, caller)

    def may_stray(self) -> bool:
        """Whether a script may need keys that the primary of its declared keys cannot give it."""
        is_simple = len(self.router.table.routes) == 1 and not self.is_wide
        return (not is_simple or self.roster.store.capabilities.is_remote) and self.is_possible

    def learn(self, script: int, *, has_strayed: bool) -> None:
        """Note how an attempt at a primary has ended."""
        if len(self._scripts) >= _SCRIPTS_MAX:
            self._scripts.clear()
        if has_strayed:
            self._scripts[script] = self.router.turn.mono_s + _STRAYING_S
        else:
            self._scripts.setdefault(script, 0)

    def _start(self, joint: Joint, caller: Caller) -> bytes | None:
        """Start a request, if necessary when the caller's earlier ones are answered."""
        if (full := over_limit(self.load, caller)) is not None:
            return full
        lanes = None if isinstance(caller, Request) else caller.lanes
        if joint.is_apart and lanes is not None and lanes.are_busy:
            joint.waiter = caller.stall()
            lanes.when_idle += (joint.start,)
            return None
        joint.start()
        if joint.reply is None:
            joint.waiter = (
                caller.stall() if joint.is_apart or not joint.script else caller.wait(joint.reading)
            )
        return joint.reply
