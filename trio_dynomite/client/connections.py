"""Greet, replace and end the connections of a client."""

from functools import partial
from typing import Any

import hiredis

from trio_dynomite.client.calls import WHOLE, question
from trio_dynomite.client.discovery import Discovery
from trio_dynomite.client.errors import (
    TEMPORARY,
    AuthenticationError,
    ClientError,
    ConnectionError,
    NoPermissionError,
)
from trio_dynomite.client.link import DEADLINE, Call, Link, State, unknown
from trio_dynomite.client.router import Router
from trio_dynomite.client.topology import Location
from trio_dynomite.client.wire import as_key, pack
from trio_dynomite.model import Level

_RETRY_S = (0.05, 0.1, 0.25, 0.5, 1.0, 2.0)
"""Delays before the next attempts to connect to a node."""
_LOGIN_ERRORS = frozenset(["WRONGPASS", "NOAUTH", "NOPERM"])
_LEVEL = "DYNO_CONFIG:CONN_CONSISTENCY"


class Connections:
    """Handles the events of a client's connections."""

    def __init__(self, router: Router, discovery: Discovery) -> None:
        self.router = router
        self.discovery = discovery

    def all(self) -> list[Link]:
        """The shared and the private connections of all pools."""
        pools = list(self.router.pools.values())
        return [link for pool in pools for link in [*list(pool.links.values()), *list(pool.private)]]

    def opened(self, link: Link, now: float) -> None:
        """Log in on a socket that has just connected, and configure the connection."""
        options, level = self.router.options, link.level
        link.reset()
        link.quiet_since = now
        username, password = link.login
        hello: list[str | int] = ["HELLO", options.resp]
        if username or password:
            hello += ["AUTH", username or "default", password]
        if options.client_name:
            hello += ["SETNAME", options.client_name]
        # Each request with what it is for. If one with a purpose is refused, the connection is not used.
        steps = [(pack(*hello), "the login"), (pack("CLIENT", "SETINFO", "LIB-NAME", "trio-dynomite"), "")]
        steps += [(request, "an earlier CLIENT command") for _, request in options.on_connect]
        if options.db:
            steps.append((pack("SELECT", options.db), f"database {options.db}"))
        if level:
            steps.append((pack(_LEVEL, level), f"the level {level}"))
        if self.router.cache is not None and not link.is_private:
            steps.append((pack("CLIENT", "TRACKING", "ON"), "to report changes to the cache"))
        if level == Level.DC_ONE.name and not link.is_private:
            steps.append((pack("READONLY"), ""))  # else a replica of a Redis Cluster redirects all reads
        steps.append((pack(DEADLINE), ""))
        requests, purposes = zip(*steps, strict=True)
        then = partial(self._greeted, link, purposes)
        link.put(question(link, requests, (now, now + options.connect_timeout), then))

    def remember(self, subject: str, request: bytes) -> None:
        """Send a request on every connection, now and in future."""
        router = self.router
        router.options = router.options.with_setting(subject, request)
        for link in self.all():
            if link.state in (State.OPENING, State.UP):
                link.send(question(link, [request], (router.now, router.now + router.options.timeout)))

    def _greeted(self, link: Link, purposes: tuple[str, ...], replies: Any) -> None:
        router = self.router
        if link.state is not State.OPENING:
            return
        if isinstance(replies, Exception):
            self.cut(link, "it does not answer")
            return
        for purpose, reply in zip(purposes, replies, strict=True):
            # Other servers have no consistency levels.
            is_foreign = purpose.startswith("the level") and str(reply).startswith("ERR unknown command")
            if purpose and isinstance(reply, hiredis.ReplyError) and not is_foreign:
                self._refused(link, purpose, str(reply))
                return
        link.read_clock(replies)
        link.state, link.is_up, link.tries = State.UP, True, 0
        link.node.problem = ""
        hello = replies[0]
        facts = hello.items() if isinstance(hello, dict) else zip(hello[::2], hello[1::2], strict=True)
        zone = {as_key(name): value for name, value in facts}.get(b"availability_zone")
        if zone:
            link.node.location = Location(link.node.location.datacenter, as_key(zone).decode())
        link.node.silent = None
        router.events["connections"] += 1
        if link.on_open is not None:
            link.on_open()
        for call in link.early:
            if call.deadline <= router.now:
                router.expire(call)
        early, link.early = link.early, []
        for call in early:
            if not call.is_over:
                link.send(call)
        if not link.is_private:
            self.discovery.greeted(link)
            router.arrange()

    def _refused(self, link: Link, purpose: str, text: str) -> None:
        """Handle a server that refuses the connection: fail the calls that wait for it."""
        router, word = self.router, text.partition(" ")[0]
        kind: type[ClientError] = ConnectionError
        if word in _LOGIN_ERRORS:
            kind = AuthenticationError if word != "NOPERM" or purpose == "the login" else NoPermissionError
        error = kind(f"{link.node} refuses {purpose}: {text}")
        if word not in TEMPORARY:
            waiting: list[Call] = link.early
            if (
                word in _LOGIN_ERRORS
                or router.directory.topology is None
                or len(router.directory.topology.nodes) == 1
            ):
                waiting = waiting + [call for call in router.parking.calls if call.level == link.level]
            for call in waiting:
                call.fail(error)
        self.cut(link, str(error))

    def cut(self, link: Link, reason: str) -> None:
        """Close a connection, and go on without it."""
        self.router.driver.close(link)
        self.lost(link, reason, self.router.now)

    def cut_all(self) -> None:
        """Replace all connections, because their state cannot be trusted."""
        router, links = self.router, self.all()
        for link in links:  # first all, so that no call is moved to one of them
            link.state, link.is_up, link.unsent, link.tries = State.DOWN, False, 0, 0
            router.driver.close(link)
        self.discovery.forget()
        if router.cache is not None:
            router.cache.clear()
        for link in links:
            self.lost(link, "a call was interrupted", router.now)
        for link in links:
            if not link.is_private:
                link.state, link.has_failed = State.NEW, False
        router.arrange()

    def lost(self, link: Link, reason: str, now: float) -> None:
        """Handle a connection that has ended or could not be made."""
        router, was_up = self.router, link.state is State.UP
        router.now = now
        link.state, link.is_up = State.DOWN, False
        link.node.problem = reason
        had_failed, link.has_failed = link.has_failed, not was_up or link.node.silent is not None
        if link.node.silent is link:
            link.node.silent = None
        again = link.end()
        if link.is_private:
            self._lost_private(link, reason)
        else:
            link.retry_at = now + _RETRY_S[min(link.tries, len(_RETRY_S) - 1)]
            link.tries += 1
        if was_up and not link.is_private:
            router.events["connections_lost"] += 1
            if router.cache is not None:
                router.cache.clear()
            router.refresh_soon(now)
            router.arrange()
        elif not (had_failed or link.is_private) and router.options.datacenter:
            router.at(now, router.arrange)  # writes may have waited for this attempt
        router.driver.wake()
        for call in again:
            router.retry(call, link)

    def _lost_private(self, link: Link, reason: str) -> None:
        pool = self.router.pool(link.level)
        pool.private.discard(link)
        if pool.detours.get(link.node.address) is link:
            del pool.detours[link.node.address]
            self.router.arrange()
        on_closed, link.on_closed = link.on_closed, None
        if on_closed is not None:
            on_closed(reason)

    def end(self) -> None:
        """Close every connection, and fail every waiting call."""
        router = self.router
        router.is_ended = True
        for link in self.all():
            link.state, link.is_up = State.DOWN, False
            router.driver.close(link)
            for call in link.end():
                call.link = None
        for callback in list(router.on_end):
            callback()
        self.fail_all("the client was closed")
        router.pools.clear()
        router.parking.calls, router.later, router.timers = [], [], []
        router.calls.clear()

    def fail_all(self, why: str) -> None:
        """Fail every call of a core that has ended, also those that are still to be sent."""
        router = self.router
        for pool in router.pools.values():
            pool.reads = pool.writes = [router.parking]
        for call in reversed(list(router.calls)):  # parts before their wholes
            may_have_run = call.command is WHOLE or (call.link is not None and not call.command.is_repeatable)
            call.fail(unknown(call.command, why) if may_have_run else ConnectionError(why))
