"""Ask nodes before the start, with one frame each way. A proxy asks for their settings and members."""

from collections.abc import AsyncIterator, Collection
from contextlib import asynccontextmanager, closing
from functools import partial
from typing import TYPE_CHECKING

import trio
from attrs import define, field

from trio_dynomite.cluster.connections.question import ANSWER_MAX
from trio_dynomite.cluster.links.security import why_not
from trio_dynomite.cluster.map.seeds import Address, address_of
from trio_dynomite.logs import get_logger
from trio_dynomite.membership.seeds import addresses
from trio_dynomite.network.calling import Caller, Line, UnprovenError
from trio_dynomite.network.hub.channel import Traffic
from trio_dynomite.network.hub.connecting import connect
from trio_dynomite.network.hub.hub import Hub
from trio_dynomite.network.seeds.asking import ANSWER_S
from trio_dynomite.network.seeds.sources import SeedsError, Source
from trio_dynomite.protocol.frames import MISTAKES, FrameReader
from trio_dynomite.protocol.messages import (
    AskSettings,
    ClusterSettings,
    Fields,
    Goodbye,
    Message,
    Refuse,
    read_answer,
)

if TYPE_CHECKING:
    from trio_dynomite.config import Settings
    from trio_dynomite.network.certificates import Certificates

_NO_PEER_PORT = "it is no peer port: a node's is one above its client port, unless the file says otherwise"

log = get_logger()


class RefusalError(Exception):
    """A node will not take this proxy, however often it asks."""


@asynccontextmanager
async def calling(settings: Settings, certificates: Certificates | None) -> AsyncIterator[Caller]:
    """Provide a caller with a hub of its own."""
    with closing(Hub(lambda: None, lambda: None)) as hub:
        async with trio.open_nursery() as nursery:
            await nursery.start(hub.run)
            yield Caller.of(hub, settings, ("", ""), certificates, Traffic())
            nursery.cancel_scope.cancel()


async def addresses_in(settings: Settings, *, but: str) -> set[Address]:
    """Return the peer ports of the seeds, and of the nodes in the file except `but`."""
    found = {address_of(node) for node in settings.members if node.name != but}
    if settings.cluster.seeds is not None:
        try:
            found.update(addresses(await Source(settings.cluster.seeds).read()))
        except SeedsError as why:
            log.debug("the seeds cannot be read", reason=str(why))
    return found


async def ask_all(
    caller: Caller, asked: Collection[Address], datacenter: str
) -> ClusterSettings | dict[Address, Exception]:
    """Return the first answer, or else why each address has given none."""
    failures: dict[Address, Exception] = {}
    answers: list[ClusterSettings] = []

    async def ask(address: Address) -> None:
        try:
            with trio.fail_after(ANSWER_S):
                answers.append(await _ask(caller, address, datacenter))
            asking.cancel_scope.cancel()
        except trio.TooSlowError:
            failures[address] = OSError("it does not answer")
        except UnprovenError as error:
            failures[address] = RefusalError(str(error))
        except (OSError, RefusalError) as error:
            failures[address] = error

    async with trio.open_nursery() as asking:
        for address in asked:
            asking.start_soon(ask, address)
    return answers[0] if answers else failures


async def exchange(caller: Caller, line: Line, question: Message) -> Fields | None:
    """Send a question, return the answer if there is one, and close the connection."""
    answer = _Answer()

    def send() -> None:
        line.open(answer)
        line.pipe.write(question.encoded())

    try:
        caller.hub.turn(send)
        await answer.has_ended.wait()
    finally:
        caller.hub.turn(lambda: line.close("it was asked"))
    return answer.message


async def _ask(caller: Caller, address: Address, datacenter: str) -> ClusterSettings:
    line = await caller.call(partial(connect, *address))
    match await exchange(caller, line, AskSettings(datacenter)):
        case ClusterSettings() as settings:
            others = {node.name for node in settings.view.nodes} - {settings.name}
            if line.certificate and (why := why_not(line.certificate, (settings.name, address[0]), others)):
                raise RefusalError(why)
            return settings
        case Refuse(reason):
            raise RefusalError(reason)
        case Goodbye(reason):
            raise OSError(reason)
    raise OSError("it has closed the connection")


@define(eq=False)
class _Answer:
    """Reads the one frame."""

    message: Fields | None = None
    has_ended: trio.Event = field(factory=trio.Event)
    _reader: FrameReader = field(factory=lambda: FrameReader(ANSWER_MAX))

    def received(self, data: bytes) -> None:
        try:
            for kind, fields in self._reader.feed(data):
                self.message = read_answer(kind, fields)
        except MISTAKES:
            self.message = Refuse(_NO_PEER_PORT)
        if self.message is not None:
            self.has_ended.set()

    def drained(self) -> None:
        """Nothing waits for room here."""

    def closed(self, reason: str) -> None:
        self.has_ended.set()
