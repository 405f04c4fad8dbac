"""Periodic work: deadlines, silent nodes, new attempts."""

from collections.abc import Sequence
from math import inf

from trio_dynomite.client.batches import Part
from trio_dynomite.client.connections import Connections
from trio_dynomite.client.hedging import Hedging
from trio_dynomite.client.link import Call, Link, State, Way
from trio_dynomite.client.pool import Pool
from trio_dynomite.client.router import Router

TICK_S = 0.05
_ASLEEP_S = 1.0
"""Seconds without calls after which ticks become rare, and the interval between them."""
_IDLE_S = 30.0
"""Seconds after which an unused private connection is closed."""
_GONE_S = 5.0
"""Seconds after which a silent connection is closed and opened again."""
_LISTENER_PING_S = 1.0
"""Interval of pings on the connection of a subscription."""


class Maintenance:
    """Checks all connections and calls, several times a second."""

    def __init__(self, router: Router, connections: Connections, hedging: Hedging) -> None:
        self.router = router
        self.connections, self.discovery, self.hedging = connections, connections.discovery, hedging
        self.is_asleep = False
        self._busy_s = 0.0
        self._ticked_s = -inf

    def tick(self, now: float) -> float:
        """Do the work that is due. Returns the seconds until the next tick."""
        router = self.router
        is_late = now - self._ticked_s > 4 * TICK_S
        self._ticked_s = router.now = now
        is_busy = bool(router.parking.calls or router.later)
        next_s = self._expire(now)
        while router.abandoned:
            link = router.abandoned.popleft()
            router.release(link)
        for link in self.connections.all():
            is_busy |= link.receives != link.receives_at_tick
            is_busy |= self._check(link, now, is_late=is_late)
        for pool in list(router.pools.values()):
            self._close_idle(pool, now)
        self._run_due(now)
        self.discovery.tick(now)
        if is_busy:
            self._busy_s = now
        self.is_asleep = now - self._busy_s > _ASLEEP_S
        next_s = min([next_s, *[when for when, _ in router.timers]]) - now
        return max(min(_ASLEEP_S if self.is_asleep else TICK_S, self.hedging.tick(now), next_s), 0.001)

    def _expire(self, now: float) -> float:
        """End the calls whose deadline has passed. Returns the next deadline."""
        router, next_s = self.router, inf
        for call in reversed(list(router.calls)):  # parts before their wholes
            is_held = call.blocks_s and call.link is not None and call.link.is_up
            deadline = call.deadline + call.blocks_s if is_held else call.deadline
            if deadline <= now:
                router.expire(call)
            if not call.is_over:
                next_s = min(next_s, deadline)
            elif (
                call.way is not Way.ALONE or deadline <= now
            ):  # until then, its caller may need the connection
                router.retire(call)
        return next_s

    def _check(self, link: Link, now: float, *, is_late: bool) -> bool:
        """Check silence and reconnection of one connection. Returns whether it has work in flight."""
        if link.state is State.DOWN and not link.is_private and now >= link.retry_at:
            router = self.router
            nodes = () if router.directory.topology is None else router.directory.topology.nodes
            if link.node.address in (
                nodes if nodes and not router.directory.is_lost else (*nodes, *router.directory.seeds)
            ):
                link.open()
            else:
                self.router.pool(link.level).links.pop(link.node.address, None)
            return True
        if link.state is State.OPENING and not (link.has_failed or link.is_private):
            link.opening_s = now if is_late else min(link.opening_s, now)
            if now - link.opening_s >= self.router.options.silence:
                link.has_failed = True
                self.router.arrange()
        if not link.waiting and not link.early:
            self._answered_again(link)
            if (
                link.on_push is not None
                and link.state is State.UP
                and now - link.quiet_since > _LISTENER_PING_S
            ):
                self.discovery.measure(link, now)
            if link.on_push is None or link.receives != link.receives_at_tick:
                link.receives_at_tick, link.quiet_since = link.receives, now
            return link.state is State.OPENING
        if link.receives != link.receives_at_tick or is_late:
            link.receives_at_tick, link.quiet_since = link.receives, now
            if not is_late:
                self._answered_again(link)
        elif now - link.quiet_since >= self.router.options.silence:
            self._silent(link, now)
        return True

    def _silent(self, link: Link, now: float) -> None:
        """Handle a node with overdue replies: send its reads to others. Writes keep waiting for it."""
        router = self.router
        if link.on_push is not None and now - link.quiet_since >= _LISTENER_PING_S + router.options.silence:
            self._give_up(link, now)
        if link.is_private:
            self._leave_private(link, now)
            return
        if link.node.silent is None:
            router.events["silent_nodes"] += 1
            link.node.silent = link
            if router.cache is not None:
                router.cache.clear()  # the node reports no more changes
            router.refresh_soon(now)
            router.arrange()
        # The connection of another pool may have noticed the silence first, but this one has its own reads.
        self._move_reads(link, [call for call in link.waiting if call.way is Way.SHARED])
        # A slow command silences a connection, too, but its caller still waits.
        if now - link.quiet_since >= _GONE_S and (not link.waiting or link.waiting[0].is_over):
            self._drain(link, now)

    def _leave_private(self, link: Link, now: float) -> None:
        """Blocking commands may take long, but pipelines may not. The shared connection judges their node."""
        calls = (*link.waiting, *link.early)
        if parts := [call for call in calls if isinstance(call, Part) and not call.is_over]:
            shared = self.router.pool(link.level).link(link.node.address)
            if shared.is_up and not shared.waiting:
                self.discovery.measure(shared, now)
            self._move_reads(link, parts)

    def _move_reads(self, link: Link, calls: Sequence[Call]) -> None:
        for call in dict.fromkeys(calls):
            if call.command.is_read and call.link is link and self._has_other(call):
                for again in call.lost(is_sent=True):
                    self.router.retry(again, link)

    def _drain(self, link: Link, now: float) -> None:
        """Close a dead connection once no caller waits for it. New calls would put that off forever."""
        router = self.router
        # Commands that block without a limit would wait for this node forever.
        for other in self.connections.all():
            if other.node is link.node and any(call.blocks_s == inf for call in other.waiting):
                self._give_up(other, now)
        if all(call.is_over for call in link.waiting):
            self._give_up(link, now)
        elif not link.is_draining:
            link.is_draining = True
            router.arrange()

    def _has_other(self, call: Call) -> bool:
        """Whether a node that is not silent can be asked."""
        other = self.router.pool(call.level).other(call)
        return other is not None and other.node.silent is None

    def _give_up(self, link: Link, now: float) -> None:
        self.connections.cut(link, f"silent for {now - link.quiet_since:.1f} s")

    def _answered_again(self, link: Link) -> None:
        """Note that a node answers again, or has no overdue replies."""
        if link.node.silent is link or link.is_draining:
            link.node.silent, link.is_draining = None, False
            self.router.arrange()

    def _run_due(self, now: float) -> None:
        """Send calls that are due, and run due timers."""
        router = self.router
        router.parking.calls = [call for call in router.parking.calls if not call.is_over]
        due = [call for at, call in router.later if at <= now]
        router.later = [(at, call) for at, call in router.later if at > now]
        for call in due:
            router.resume(call)
        acts = [act for at, act in router.timers if at <= now]
        router.timers = [(at, act) for at, act in router.timers if at > now]
        for act in acts:
            act()

    def _close_idle(self, pool: Pool, now: float) -> None:
        for address, idle in pool.idle.items():
            old = [link for since, link in idle if now - since > _IDLE_S]
            if old:
                pool.idle[address] = [(since, link) for since, link in idle if link not in old]
                for link in old:
                    pool.drop(link)
