"""The task that reads the list of seeds, and asks seeds without a connection for the members of the cluster.

The task runs as long as the node. A seed may start later, and two parts of a cluster may only be able to find
each other through a seed. Each error is logged once, and the task tries again with back-off.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

import trio
from attrs import define, field

from trio_dynomite.cluster.peers.members import Members
from trio_dynomite.cluster.peers.question import Question
from trio_dynomite.cluster.peers.seeds import Address
from trio_dynomite.logs import get_logger
from trio_dynomite.membership.seeds import Seed, addresses, joined
from trio_dynomite.network.calling import Caller, UnprovenError
from trio_dynomite.network.hub.connecting import connect, is_unknown_host
from trio_dynomite.network.seeds.sources import OFTEN_S, Listed, NoSeedsError, SeedsError, Source

EAGER_S, PATIENT_S = 0.5, 5.0
"""The time between two rounds: first until this node knows the members of its cluster, then after that."""
RETRY_FIRST_S = 1.0
SOURCE = "source"
ANSWER_S = 5.0
"""The maximum time for a seed's answer."""

log = get_logger()


@define(eq=False)
class Asking:
    """Asks the seeds of one node."""

    caller: Caller
    members: Members
    source: Source
    seeds: list[Seed] = field(factory=list)
    wake: trio.Event = field(factory=trio.Event)
    """Set when there is a new address to ask."""
    silent: set[Address | str] = field(factory=lambda: {SOURCE})
    """The seeds that did not answer the last time or yet, and SOURCE until the list is read."""
    is_read: bool = False
    """Whether the list has been read at least once."""
    _due_s: float = 0.0
    """When to read the list again."""
    _retry_s: float = RETRY_FIRST_S
    _logged: dict[Address | str, str] = field(factory=dict)
    """The last logged problem of each address, and of the list."""

    async def run(self, *, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Ask the seeds repeatedly, until cancelled."""
        self.members.seeds.on_met = self.wake_up
        task_status.started()
        while True:
            await self.round()
            self.wake = trio.Event()
            with trio.move_on_after(PATIENT_S if self.members.is_introduced else EAGER_S):
                await self.wake.wait()

    def wake_up(self) -> None:
        """Begin the next round immediately."""
        self.wake.set()

    async def round(self) -> None:
        """Read the list if it is time, and ask all seeds once."""
        if trio.current_time() >= self._due_s:
            await self._read()
        if not self.is_read and not self.members.seeds.met:
            return  # without a list, the node cannot know whether it has any seeds
        to_ask = self._in_turn(lambda: self.members.to_ask(addresses(self.seeds)))
        self.silent.intersection_update([SOURCE, *to_ask])
        self.silent.update([address for address in to_ask if address not in self._logged])
        async with trio.open_nursery() as questions:
            for address in to_ask:
                questions.start_soon(self._ask, address)
        # Nodes that restart at new addresses must be called before they begin a cluster of their own.
        is_backing_off = self._retry_s != RETRY_FIRST_S
        if any(map(self._logged.get, to_ask)) and not is_backing_off:
            self._due_s = min(self._due_s, trio.current_time() + OFTEN_S)

    async def _read(self) -> None:
        try:
            seeds = await self.source.read()
        except SeedsError as why:
            is_silent = not self.is_read and not isinstance(why, NoSeedsError)
            self._note(SOURCE, f"{why}; it is read again later", is_silent=is_silent)
            self._due_s = trio.current_time() + self._retry_s
            self._retry_s = min(self._retry_s * 2, self.source.period_s)
            return
        self._note(SOURCE, "" if seeds or isinstance(self.source, Listed) else "there are no seeds in it")
        self._due_s = trio.current_time() + self.source.period_s
        self._retry_s = RETRY_FIRST_S
        self.seeds, self.is_read = seeds, True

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
        is_seed = isinstance(who, str) or who in addresses(self.seeds) or who in self.members.seeds.met
        if trouble:
            (log.warning if is_seed else log.info)(f"{what}: {trouble}")
        else:
            log.info(f"{what}: {'readable' if isinstance(who, str) else 'reachable'} again")

    async def _ask(self, address: Address) -> None:
        try:
            line = await self.caller.call(partial(connect, *address))
        except trio.TooSlowError:
            self._note(address, "connecting timed out", is_silent=True)
            return
        except UnprovenError as error:
            self.caller.hub.turn(partial(self.members.seeds.refused, address, str(error)))
            self._note(address, str(error))
            return
        except OSError as error:
            is_nobody = isinstance(error, ConnectionRefusedError) or is_unknown_host(error)
            self._note(address, error.strerror or str(error), is_silent=not is_nobody)
            return
        ended = trio.Event()
        question = Question(
            self.members.roster, address, line.pipe, on_closed=ended.set, certificate=line.certificate
        )

        def open_question() -> None:
            line.open(question)
            question.start()

        self.caller.hub.turn(open_question)
        try:
            with trio.move_on_after(ANSWER_S):
                await ended.wait()
        finally:
            self.caller.hub.turn(lambda: line.pipe.close("it was asked"))
        self._note(address, question.failure or "", is_silent=not question.is_answered)

    def _in_turn(self, act: Callable[[], list[Address]]) -> list[Address]:
        found: list[Address] = []
        self.caller.hub.turn(lambda: found.extend(act()))
        return found
