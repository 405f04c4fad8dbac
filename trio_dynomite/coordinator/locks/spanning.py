"""Decide which of a client's requests go to the transaction coordinator, and keep them in the client's order.

Such a request may use any key. So it waits for the earlier requests of its connection, and the later ones
wait for it.

A script may use keys that it has not declared. It is first tried at the primary of its declared keys. If it
**strays** to another slot or to a locked key, it is undone there and sent to the transaction coordinator.
This node remembers which scripts do: they go there directly. The transaction coordinator sends back one that
lists a hash tag.

A **divisible** command, such as MSET or MGET, could run in parts. At the quorum levels, such a write goes to
the transaction coordinator all the same, unless it has too many keys. A read goes there only if it meets a
writer (`requests/double_read.py`).

Only scripts and divisible writes are pipelined: behind one that goes to the same primary, or to the
transaction coordinator as they do. Each names the attempt before it, and runs only if that one has succeeded
there. Otherwise it is repeated in turn, as after a failover, and those behind it follow again.

After a change of the ring, a client's waiting requests run one by one, up to the last one that may need the
transaction coordinator now. A node returns such a request undone if a peer has routed it by another ring.
"""

from collections.abc import Callable
from functools import partial
from itertools import pairwise
from math import inf
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.replication.batch import is_unknown, nothing_done
from trio_dynomite.commands.spec import CommandSpec, Gather, Routing
from trio_dynomite.coordinator.forwarding.forward import Forward
from trio_dynomite.coordinator.locks.hot_keys import OFFERED
from trio_dynomite.coordinator.locks.job import NOT_LOCKED
from trio_dynomite.coordinator.multi_key import atomic, scatter
from trio_dynomite.coordinator.multi_key.gather import compare_found
from trio_dynomite.coordinator.replication.tail import RACKS
from trio_dynomite.coordinator.requests import primary_reads
from trio_dynomite.coordinator.requests.announcements import of_script, refusal_after
from trio_dynomite.coordinator.requests.internal_commands import (
    BEHIND,
    BLOCKED_BY_LOCK,
    KEYS_MAX,
    LISTS,
    ON_TXN_COORDINATOR,
    SPAN,
    STRAYED,
    TOO_EARLY,
    TRY,
    TRY_READING,
    WITH_DIGEST,
    leads_to_lock,
    near,
    only_reads,
    scripts_of,
)
from trio_dynomite.coordinator.requests.lanes import NO_LANES, Lanes
from trio_dynomite.coordinator.requests.request import NOBODY, Request, over_limit
from trio_dynomite.coordinator.requests.request_id import UNDONE
from trio_dynomite.data.databases import key_of
from trio_dynomite.protocol.frames import Ability
from trio_dynomite.protocol.replies import error, is_failure

if TYPE_CHECKING:
    from trio_dynomite.cluster.replication.batch import Waiter
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.coordinator.forwarding.parking import Parking
    from trio_dynomite.coordinator.limits.load import Load
    from trio_dynomite.coordinator.requests.request import Caller
    from trio_dynomite.coordinator.requests.router import Router
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet

_STRAYING_S = 10.0
"""After a script has strayed, it goes directly to the transaction coordinator for this long."""
_SCRIPTS_MAX = 10_000
_PIPELINED_MAX = 64
"""The most that a client has at the transaction coordinator. The rounds of each use up the others' time."""
_CANNOT_LIST = error(ON_TXN_COORDINATOR)
_LOST_READ = error("TIMEOUT the node that reads these keys did not answer")
_DIVISIBLE = (Routing.SUM, Routing.GATHER, Routing.SCATTER)


def _are_too_many(keys: list[bytes]) -> bool:
    """Whether the transaction coordinator would refuse to lock these keys."""
    return len(keys) > KEYS_MAX and len(set(keys)) > KEYS_MAX


@define(eq=False)
class Joint(Request):
    """A request that is, or may become, one for the transaction coordinator; the caller of its attempts."""

    spanning: Spanning = field(kw_only=True)
    client: Lanes = field(kw_only=True)
    """Has it among its `joints` until the reply."""
    script: int = 0
    """Identifies its scripts while it is tried at a primary; 0: it is not."""
    name: int = 0
    """The same, also while it is with the transaction coordinator; 0 if its declared keys belong there."""
    is_sent_back: bool = False
    """Whether it has listed a hash tag at the transaction coordinator, so that only a primary can run it."""
    attempt: bytes = b""
    """The name of its attempt, while that is under way."""
    reply: bytes | None = None
    """Its reply, if that came before it had a waiter."""
    since_s: float = 0.0
    """When it was sent to the transaction coordinator."""
    lists_until_s: float = inf
    """Attempts that came too early to list keys are repeated until then."""
    repeats_until_s: float = inf
    """Attempts that a long script has cost it are repeated until then."""
    is_held: bool = False
    """Whether it starts when the earlier requests of its client are answered."""
    is_blocking: bool = False
    """Whether its attempt lets no other request of its client follow."""
    reading: ReplicaSet | None = None
    tag: bytes = b""
    """A key with the hash tag that it uses, if it has declared no key."""
    refusal: str = ""
    """Its error instead of another attempt, if it may announce an earlier write that has failed."""
    is_plain: bool = False
    """Whether it is a divisible write that only waits for its turn, and needs no transaction coordinator."""

    def wait(self, reading: ReplicaSet | None = None) -> Waiter:
        """Take the reply of the attempt."""
        self.reading = reading
        return self

    def block(self) -> Waiter:
        """Like `wait`; its client's next commands must wait, too."""
        self.is_blocking = True
        return self

    def start(self, after: bytes = b"") -> None:
        """Try it at the primary of its keys, or the transaction coordinator, behind the attempt `after`."""
        if self.refusal:
            self._finish(error(self.refusal))
            return
        spanning, self.attempt = self.spanning, self.spanning.next_attempt()
        names = b"%b %b" % (self.attempt, after)
        if self.is_plain:
            reply = scatter.submit(spanning.router, self.spec, self.args, self)
        elif self.script:
            spec = TRY if self.spec.write else TRY_READING
            args = near(self.tag, self.args) if self.tag else self.args
            reply = atomic.submit(spanning.router, spec, [spec.name.encode(), names, *args], self)
        else:
            self.since_s, self.lanes = spanning.router.turn.mono_s, NO_LANES
            reply = spanning.send(self, names)
        if reply is not None:
            self.done(reply)

    def follows(self, other: Joint) -> bool:
        """Whether it goes where the attempt of `other` is."""
        is_alike = (self.spanning, bool(self.script)) == (other.spanning, bool(other.script)) and (
            not self.script or self.replica_set is other.replica_set
        )
        return is_alike and bool(other.attempt) and not self.is_plain

    def start_in_turn(self) -> None:
        """Start when the earlier requests of its client are answered."""
        client = self.client
        if client.joints[0] is not self:
            self.is_held = True
        elif client.are_busy:
            client.when_idle += (self._lead,)
        else:
            self._lead()

    def _lead(self) -> None:
        """Start, and with it the held scripts that may follow. Else each would take a round of its own."""
        joints = self.client.joints[:_PIPELINED_MAX]
        self.start()
        for before, joint in pairwise(joints):
            if not (joint.is_held and joint.follows(before)) or before.is_blocking or before.reading:
                break
            joint.is_held = False
            joint.start(before.attempt)

    def done(self, reply: bytes) -> None:
        """Pass on the reply, unless it says that the request must be repeated."""
        spanning, self.attempt = self.spanning, b""
        now_s, deadlines = spanning.router.turn.mono_s, spanning.router.deadlines
        if self.is_sent_back:
            reply = {STRAYED: _CANNOT_LIST, BLOCKED_BY_LOCK: TOO_EARLY}.get(reply, reply)
        elif reply.startswith(LISTS) and not self.script:
            self.is_sent_back, self.script = True, self.name
            reply = reply if self.name else _CANNOT_LIST
        if reply.startswith((LISTS, BEHIND, STRAYED, BLOCKED_BY_LOCK)):
            if reply.startswith(LISTS):
                self.tag = b"" if self.spec.keys(self.args) else reply.removeprefix(LISTS)
            elif reply != BEHIND:
                if reply == STRAYED:
                    spanning.note_straying(self.script)
                self.script = 0
            self.start_in_turn()
            return
        if reply == TOO_EARLY:
            self.lists_until_s = min(self.lists_until_s, now_s + deadlines.patience_s)
            if now_s < self.lists_until_s:
                spanning.parking.call(self.start_in_turn)
                return
            reply = nothing_done("keys that the script lists were on loan or without a majority all the time")
        elif not (self.script or self.is_plain):
            counters = spanning.load.counters
            counters.spanning_s += now_s - self.since_s
            if reply == NOT_LOCKED and self._repeats():
                spanning.parking.call(self.start_in_turn)
                return
            counters.spanning += 1
        if is_unknown(reply) and only_reads(self.spec, self.args):
            reply = _LOST_READ
        self._finish(reply)

    def _finish(self, reply: bytes) -> None:
        self.reply, spanning, joints = reply, self.spanning, self.client.joints
        if self.spec.write and is_failure(reply):
            for later in list(joints)[joints.index(self) + 1 :]:
                is_script = later.spec.routing is Routing.KEY
                if is_script and later.spec.write and of_script(spanning.router, later.args):
                    later.refusal = refusal_after(reply)
        joints.remove(self)
        if joints and joints[0].is_held:
            joints[0].is_held = False
            spanning.router.turn.soon(joints[0].start_in_turn)
        self.waiter.done(reply)

    def _repeats(self) -> bool:
        """Whether it gets another attempt, because a peer's long script has used up this one.

        It outlasts one script of a participant. After one of the transaction coordinator, which may be its
        own trial, only one attempt follows."""
        router, roster, turn = self.spanning.router, self.spanning.roster, self.spanning.router.turn
        may_repeat = turn.mono_s < self.repeats_until_s
        if not (may_repeat and router.deadlines.may_repeat(self.since_s, self.until_ms, turn)):
            return False
        txn_coordinator = router.table.of_key(self.spanning.commit_log).primary
        busy_s = roster.busy.busy_s if txn_coordinator is None else txn_coordinator.presence.busy_s
        script_s = 0.0 if busy_s > self.since_s else roster.keyspace.scripts.time_max_s
        self.repeats_until_s = min(self.repeats_until_s, turn.mono_s + script_s)
        return True


@define(eq=False)
class Spanning:
    """Routes the requests on several keys, and the scripts, of one node."""

    router: Router
    roster: Roster
    load: Load
    commit_log: bytes
    """That of the router's datacenter."""
    queue_here: Callable[[CommandSpec, list[bytes], Caller], bytes | None]
    """As `TxnCoordinator.submit`."""
    parking: Parking
    _scripts: dict[int, float] = field(factory=dict)
    """For each script that has strayed, until when it goes to the transaction coordinator."""
    _attempts: int = 0

    @property
    def is_wide(self) -> bool:
        """Whether quorum writes of several keys need the transaction coordinator even on one replica set."""
        return len(self.router.table.replica_sets[0].order) > RACKS

    def is_for_txn_coordinator(
        self, spec: CommandSpec, args: list[bytes], caller: Caller, script: bytes = b""
    ) -> bool:
        """Whether the declared keys of a request call for the transaction coordinator."""
        keys, level = spec.keys(args), caller.write_level if spec.write else caller.read_level
        replica_sets = atomic.replica_sets_of(self.router, keys)
        if (
            len(replica_sets) > 1
            or script == atomic.ANY_KEYS
            or atomic.reads_more_keys(self.router, spec, args)
        ):
            # Gathering needs no majority, and has no limit.
            is_gathered = not level or _are_too_many(keys)
            is_wanted = spec.gather is Gather.NO or not is_gathered
        else:
            is_joint = spec.write and bool(script or (spec.gather is Gather.NO and len(set(keys)) > 1))
            is_wanted = is_joint and bool(level) and self.is_wide
        return is_wanted and not spec.is_module

    def has_excerpts(self, keys: list[bytes]) -> bool:
        """As in `Router`."""
        for replica_set in self.router.table.of_keys([self.commit_log, *keys]):
            flags = 0 if replica_set.primary is None else replica_set.primary.reported.flags
            if flags and not flags & Ability.EXCERPTS:
                replica_set.use()  # a sleeping peer would never report its upgrade
                return False
        return True

    def _finds_keys_everywhere(self, spec: CommandSpec, args: list[bytes], caller: Caller) -> bool:
        """Whether SORT must read the keys of its patterns in all datacenters."""
        has_patterns = spec.patterns is not None and bool(spec.patterns(args))
        return has_patterns and primary_reads.reads_everywhere(self.router, caller.read_level)

    def submit_divisible(self, spec: CommandSpec, args: list[bytes], caller: Caller) -> bytes | None:
        """Route a command that could run in parts."""
        client = None if isinstance(caller, Request) else caller.lanes
        is_whole = self._stays_whole(spec, args, caller)
        if not is_whole and (client is None or not client.joints):
            return scatter.submit(self.router, spec, args, caller)
        if caller.request_id is not None:
            return UNDONE  # the ring has changed
        if spec.write:
            lanes = Lanes() if client is None else client
            joint = Joint.of(caller, spec, args, NOBODY, spanning=self, client=lanes, is_plain=not is_whole)
            return self._start(joint, caller, may_be_followed=is_whole)
        if client is not None and client.is_watching:  # it must read the primaries, as its EXEC will
            return self.submit(spec, args, caller, b"")
        if (full := over_limit(self.load, caller)) is None:
            scatter.read_atomically(self.router, spec, args, caller)
        return full

    def _stays_whole(self, spec: CommandSpec, args: list[bytes], caller: Caller) -> bool:
        """Whether a divisible command must be atomic, and needs more than a primary for that."""
        level, table = caller.write_level if spec.write else caller.read_level, self.router.table
        if not level or spec.is_internal or (len(args) - spec.first) % spec.step:
            return False
        if _are_too_many(keys := spec.keys(args)):
            return False
        first = table.of_key(keys[0])
        if len(table.replica_sets) > 1 and any(table.of_key(key) is not first for key in keys):
            return True
        if not spec.write or isinstance(caller, Request):  # its client's node has decided
            return False
        # Behind others, it is quicker to follow them than to wait.
        return len(set(keys)) > 1 and (self.is_wide or bool(caller.lanes is not None and caller.lanes.joints))

    def submit(self, spec: CommandSpec, args: list[bytes], caller: Caller, script: bytes) -> bytes | None:
        """As `Router.submit_joint`."""
        if spec is SPAN:
            return self._submit_span(args, caller)
        if spec is TRY or spec is TRY_READING or spec is WITH_DIGEST:
            return atomic.submit(self.router, spec, args, caller)
        client = None if isinstance(caller, Request) else caller.lanes
        if primary_reads.compares_first(self.router, spec, args, caller, script):
            run = partial(self._submit, spec, args, script=script, client=client)
            has_more = self._finds_keys_everywhere(spec, args, caller)
            then = partial(compare_found, self.router, run) if has_more else run
            primary_reads.submit(self.router, spec, args, caller, then)
            return None
        return self._submit(spec, args, caller, script, client)

    def offer(self, request: Request) -> bytes | None:
        """As in `Router`."""
        return self.send(request, b"%b %b" % (self.next_attempt(), OFFERED))

    def send(self, request: Request, names: bytes) -> bytes | None:
        """Give a request to the transaction coordinator. `names`: its attempt and the one that it follows."""
        header = b"%b %d %.0f" % (names, self.roster.node.id, request.until_ms)
        return self._submit_span([SPAN.name.encode(), header, *request.args], request)

    def _submit_span(self, args: list[bytes], caller: Caller) -> bytes | None:
        if (replica_set := self.router.table.of_key(self.commit_log)).is_primary:
            return self.queue_here(SPAN, args, caller)
        return self.router.elsewhere(replica_set, SPAN, args, caller)

    def may_span(self, request: Request) -> bool:
        """As in `Router`."""
        spec, args = request.spec, request.args
        if spec.routing in _DIVISIBLE:
            return self._stays_whole(spec, args, request)
        if spec.has_one_key or spec.routing is not Routing.KEY or spec.blocking is not None:
            return False
        if spec is SPAN or spec is TRY or spec is TRY_READING or spec is WITH_DIGEST:
            return False
        script = scripts_of(self.router.keyspace, spec, args)
        return self.is_for_txn_coordinator(spec, args, request, script) or (bool(script) and self.may_stray())

    def submit_alone(self, request: Request) -> bytes | None:
        """As in `Router`."""
        spec, args = request.spec, request.args
        if spec.routing in _DIVISIBLE or not self.may_span(request):
            return self.router.submit(spec, args, request)
        request.lanes = Lanes()
        return self._submit(spec, args, request, scripts_of(self.router.keyspace, spec, args), request.lanes)

    def _submit(
        self, spec: CommandSpec, args: list[bytes], caller: Caller, script: bytes, client: Lanes | None
    ) -> bytes | None:
        if self.is_for_txn_coordinator(spec, args, caller, script) or self._chases_locks(spec, args, caller):
            if caller.request_id is not None:
                return UNDONE  # it is not valid for the replica set of the commit log
            lanes = Lanes() if client is None else client
            joint = Joint.of(caller, spec, args, NOBODY, spanning=self, client=lanes)
            return self._start(joint, caller, may_be_followed=bool(script))
        if client is None or not (client.joints or (script and self.may_stray())):
            return atomic.submit(self.router, spec, args, caller)
        joint, keys = Joint.of(caller, spec, args, NOBODY, spanning=self, client=client), spec.keys(args)
        # With and without hash tags, one script can behave differently.
        name = joint.name = hash((script, b"{" in key_of(next(iter(keys), b"")))) or 1
        joint.replica_set = self.router.table.of_key(keys[0]) if keys else None
        if self._scripts.get(name, 0) <= self.router.turn.mono_s:
            joint.script = name
        return self._start(joint, caller, may_be_followed=True)

    def _chases_locks(self, spec: CommandSpec, args: list[bytes], caller: Caller) -> bool:
        """Whether a SORT has waited, and finds locked keys. Each recall of its source could bring more."""
        if not isinstance(caller, Forward) or self._finds_keys_everywhere(spec, args, caller):
            return False
        return leads_to_lock(self.router.keyspace, spec, args)

    def may_follow(self, client: Lanes, spec: CommandSpec | None) -> bool:
        """Whether a client may submit a command while it has `joints`."""
        last = client.joints[-1]
        if spec is None or not (len(client.joints) < _PIPELINED_MAX or last.script):
            return False
        if spec.routing in _DIVISIBLE:
            return spec.write and last.spec.routing in _DIVISIBLE
        return spec.script is not None

    def are_at_txn_coordinator(self, client: Lanes, unanswered: int) -> bool:
        """Whether all of a client's `unanswered` requests are with the transaction coordinator. A script that
        follows them announces nothing too early: it is committed behind them, or waits for their replies."""
        return 0 < unanswered == len(client.joints) and not client.joints[-1].script

    def may_stray(self) -> bool:
        """Whether a script may need keys that the primary of its declared keys cannot give it."""
        replica_sets, store = self.router.table.replica_sets, self.roster.store
        is_simple = len(replica_sets) == 1 and not self.is_wide and not self.router.backend.holds_any
        # The only replica set can be divided before the script runs, and key locks can be left from a larger
        # ring.
        is_stable = is_simple and replica_sets[0].is_stable and not store.hidden.records
        return not is_stable

    def note_straying(self, script: int) -> None:
        """Send a script directly to the transaction coordinator for a while."""
        if len(self._scripts) >= _SCRIPTS_MAX:
            self._scripts.clear()
        self._scripts[script] = self.router.turn.mono_s + _STRAYING_S

    def next_attempt(self) -> bytes:
        """Return a name that no other attempt in the cluster has, even of an earlier run of this node."""
        self._attempts += 1
        return b"%x.%x.%x" % (self.roster.node.id, self.router.turn.now_ms, self._attempts)

    def _start(self, joint: Joint, caller: Caller, *, may_be_followed: bool) -> bytes | None:
        """Start a request, if necessary when the caller's earlier ones are answered."""
        if (full := over_limit(self.load, caller)) is not None:
            return full
        joints = joint.client.joints
        last = joints[-1] if joints else None
        joints.append(joint)
        if joint.script if last is None else joint.follows(last):
            joint.start(b"" if last is None else last.attempt)
        else:
            joint.start_in_turn()
        if joint.reply is None:
            is_followed = may_be_followed and joint.attempt and not joint.is_blocking
            joint.waiter = caller.wait(joint.reading) if is_followed else caller.stall()
        return joint.reply
