"""The task that reads the list of seeds, and asks seeds without a connection for the members of the cluster.

The task runs as long as the node. A seed may start later, and two parts of a cluster may only be able to find
each other through a seed. Each error is logged once, and the task tries again with back-off.
"""

import socket
from contextlib import suppress
from functools import partial
from math import inf

import trio
from attrs import define, field

from trio_dynomite.cluster.connections.handshake import Handshake
from trio_dynomite.cluster.connections.question import Question
from trio_dynomite.cluster.map.members import Members
from trio_dynomite.cluster.map.seeds import SOURCE, Address
from trio_dynomite.logs import get_logger
from trio_dynomite.membership.seeds import addresses, joined
from trio_dynomite.network.calling import Caller, Line, UnprovenError
from trio_dynomite.network.hub.connecting import addresses_of, connect, is_unknown_host, other_machines
from trio_dynomite.network.seeds.sources import NoSeedsError, SeedsError, Source

EAGER_S, HURRIED_S, PATIENT_S = 0.5, 1.0, 5.0
"""The time between two questions to an address: until this node knows its cluster, while all seeds are away,
and otherwise. Seeds that restart empty must be called before they begin a cluster of their own."""
RETRY_FIRST_S = 1.0
ANSWER_S = 5.0
"""The maximum time for a seed's answer."""

log = get_logger()


@define(eq=False)
class Asking:
    """Asks the seeds of one node."""

    caller: Caller
    members: Members
    handshake: Handshake
    source: Source
    seeds: list[Address] | None = None
    """The last list; None until there is one."""
    wake: trio.Event = field(factory=trio.Event)
    """Set when there is a new address to ask."""
    silent: set[Address | str] = field(factory=lambda: {SOURCE})
    """The seeds that did not answer the last time or yet, and SOURCE until the list is read."""
    _behind: dict[Address, list[Address]] = field(factory=dict)
    """For each seed that was reached, the other machines that its name stands for, if also for this one."""
    _resolving: set[Address] = field(factory=set)
    """The seeds whose other machines are being looked up."""
    _led_here: dict[Address, set[tuple[socket.AddressFamily, str]]] = field(factory=dict)
    """For each seed that turned out to be this node, the addresses that its name had then."""
    _read_s: float = -inf
    """When the list was last read."""
    _retry_s: float = 0.0
    """The pause after that, if it has failed."""
    _asked_s: dict[Address, float] = field(factory=dict)
    """When each address without a connection was last asked."""
    _open: set[Address] = field(factory=set)
    """The addresses whose answer is awaited."""
    _logged: dict[Address | str, str] = field(factory=dict)
    """The last logged problem of each address, and of the list."""

    async def run(self, *, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Ask the seeds repeatedly, until cancelled."""
        self.members.discovery.seeds.on_met = self.wake_up
        task_status.started()
        async with trio.open_nursery() as questions:  # a seed that hangs delays no other
            while True:
                self.wake = trio.Event()
                await self.round(questions)
                with trio.move_on_after(min(self._pause_s, HURRIED_S)):
                    await self.wake.wait()

    def wake_up(self) -> None:
        """Ask all addresses immediately."""
        self._asked_s = dict.fromkeys(self._asked_s, -inf)
        self.wake.set()

    async def round(self, questions: trio.Nursery) -> None:
        """Read the list if it is time, and start the questions that are due."""
        if trio.current_time() - self._read_s >= self._period_s:
            await self._read()
            for seed in set(self.seeds or ()) - self._resolving:
                if seed in self.members.discovery.seeds.ourselves or self._behind.get(seed):
                    questions.start_soon(self._resolve, seed)
        to_ask, now_s = self._check(), trio.current_time()
        for address in to_ask:
            if address not in self._open and now_s - self._asked_s[address] >= self._pause_s:
                self._asked_s[address] = now_s
                self._open.add(address)
                questions.start_soon(self._ask, address)

    def _check(self) -> list[Address]:
        """Tell the members the seeds, and return the addresses to ask."""
        listed = self.seeds and [one for seed in self.seeds for one in (seed, *self._behind.get(seed, ()))]
        to_ask: list[Address] = []
        self.caller.hub.turn(lambda: to_ask.extend(self.members.discovery.to_ask(listed)))
        self.silent.intersection_update([SOURCE, *to_ask])
        self.silent.update([address for address in to_ask if address not in self._asked_s])
        self._asked_s = {address: self._asked_s.get(address, -inf) for address in to_ask}
        return to_ask

    @property
    def _pause_s(self) -> float:
        if not self.members.table.is_introduced:
            return EAGER_S
        # A registry drops the seeds that have stopped.
        were_all_dropped = bool(self._asked_s) and not (self.seeds or self.source.is_listed)
        return HURRIED_S if self.members.discovery.seeds.are_all_away or were_all_dropped else PATIENT_S

    @property
    def _period_s(self) -> float:
        """The time between two readings of the list. Nodes that are away may return at new addresses."""
        if self._retry_s:
            return self._retry_s
        is_any_away = self.silent or any(map(self._logged.get, self._asked_s))
        is_calm = self.seeds and self.members.table.is_introduced and not is_any_away
        return self.source.period_s if is_calm else min(self.source.period_s, max(self._pause_s, HURRIED_S))

    async def _read(self) -> None:
        retry_s, self._retry_s = self._retry_s, 0.0
        try:
            seeds = await self.source.read()
            # A registry is empty after a full stop, too. A wiped node must not take itself for the cluster.
            if not (seeds or self.source.is_listed or self.members.discovery.needs_no_seeds):
                raise NoSeedsError("the list is empty, but must name at least this node")
        except NoSeedsError as why:
            self._note(SOURCE, f"{why}; it is read again later")
        except SeedsError as why:
            self._note(SOURCE, f"{why}; it is read again later", is_silent=self.seeds is None)
            self._retry_s = min(retry_s * 2 or RETRY_FIRST_S, self.source.period_s)
        else:
            self._note(SOURCE, "")
            self.seeds = addresses(seeds)
        self._read_s = trio.current_time()

    async def _resolve(self, seed: Address) -> None:
        """Find the other nodes of a service's name. A call reaches only the first address that accepts."""
        (host, port), before = seed, self._behind.get(seed, [])
        self._resolving.add(seed)
        with suppress(OSError):
            self._behind[seed] = [(one, port) for one in await other_machines(host)]
            # A stale name can lead here if this node has the former address of another.
            if seed in self._led_here and self._led_here[seed] != await addresses_of(host):
                del self._led_here[seed]
                self.members.discovery.seeds.ourselves.discard(seed)
        self._resolving.discard(seed)
        if self._behind.get(seed, []) != before:
            self._check()

    def _note(self, who: Address | str, trouble: str, *, is_silent: bool = False) -> None:
        """Log a problem once, and its end. `is_silent` means that the address gave no answer at all, not
        even a refusal."""
        if is_silent:
            self.silent.add(who)
        else:
            self.silent.discard(who)
        before = self._logged.get(who, "")
        if trouble == before:
            return
        self._logged[who] = trouble
        what = "seeds" if isinstance(who, str) else f"seed {joined(*who)}"
        is_seed = isinstance(who, str) or who in (self.seeds or ()) or who in self.members.discovery.seeds.met
        if trouble:
            (log.warning if is_seed else log.info)(f"{what}: {trouble}")
        else:
            log.info(f"{what}: {'readable' if isinstance(who, str) else 'reachable'} again")

    async def _ask(self, address: Address) -> None:
        await self._question(address)
        if address in self.members.discovery.seeds.ourselves:
            self._led_here[address] = set()  # if the name fails now, it is asked again later
            with suppress(OSError):
                self._led_here[address] = await addresses_of(address[0])
        self._open.discard(address)

    async def _question(self, address: Address) -> None:
        try:
            line = await self.caller.call(partial(connect, *address))
        except trio.TooSlowError:
            self._note(address, "connecting timed out", is_silent=True)
            return
        except UnprovenError as error:
            self.caller.hub.turn(partial(self.members.discovery.seeds.refused, address, str(error)))
            self._note(address, str(error))
            return
        except OSError as error:
            is_nobody = isinstance(error, ConnectionRefusedError) or is_unknown_host(error)
            self._note(address, error.strerror or str(error), is_silent=not is_nobody)
            return
        try:
            if address in (self.seeds or ()) and address not in self._behind:
                await self._resolve(address)  # before its answer can count as that of all seeds
            await self._await_answer(address, line)
        except BaseException:
            self.caller.hub.turn(lambda: line.close("the question was given up"))
            raise

    async def _await_answer(self, address: Address, line: Line) -> None:
        ended = trio.Event()
        question = Question(
            self.handshake,
            address,
            line.pipe,
            on_closed=ended.set,
            certificate=line.certificate,
        )

        def open_question() -> None:
            line.open(question)
            question.start()

        self.caller.hub.turn(open_question)
        with trio.move_on_after(ANSWER_S):
            await ended.wait()
        self.caller.hub.turn(lambda: line.close("it was asked"))
        self._note(address, question.failure or "", is_silent=not question.is_answered)
