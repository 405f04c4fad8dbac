"""A memcached client's session: parse requests and send replies in order, like Redis's sessions.

`requests.py` translates requests for the coordinator, and `words.py` errors for the client.
"""

from collections.abc import Callable
from functools import partial
from time import perf_counter
from typing import TYPE_CHECKING, ClassVar

from attrs import define, field

from trio_dynomite.commands.memcached.specs import NAMES
from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.data.databases import name_of
from trio_dynomite.errors import CommandError, ProtocolError
from trio_dynomite.protocol.memcached import RequestReader
from trio_dynomite.protocol.memcached_lines import Request
from trio_dynomite.protocol.replies import error
from trio_dynomite.server.connection.connection import TURN_BYTES, Connection, Place
from trio_dynomite.server.memcached import permission, requests, words
from trio_dynomite.server.memcached.words import shown, spoken
from trio_dynomite.server.modes import MONITORED

if TYPE_CHECKING:
    from trio_dynomite.native.clients import Client
    from trio_dynomite.server.connection.state import ClientState
    from trio_dynomite.server.memcached.shared import Shared
    from trio_dynomite.server.server import Server


@define(eq=False, repr=False)
class MemcachedSession:
    """The `Runner` of a client of memcached."""

    service: Shared
    reader: RequestReader
    server: Server
    connection: Connection
    state: ClientState = field(init=False)
    is_within: ClassVar[bool] = False
    """Only transactions and pushes depend on that."""

    def __attrs_post_init__(self) -> None:
        self.state = self.connection.state
        if not self.server.users.is_open:
            self.reader.log_in = partial(permission.log_in, self)

    @property
    def is_plain(self) -> bool:
        """Whether the native core may run its next request. It checks the user for each."""
        return (
            not (self.connection.is_busy or self.server.homes.takes_all_writes(self.connection))
            and self.reader.is_ready
        )

    @property
    def unfinished(self) -> tuple[int, int]:
        """As in `Runner`."""
        return self.reader.unfinished

    def take_start(self, most: int) -> bytes:
        """As in `Runner`."""
        return self.reader.take_start(most)

    def describe(self, client: Client) -> None:
        """Tell the native core the options of its requests."""
        connection = self.connection
        client.read_level = connection.read_level
        client.write_level = connection.write_level
        client.resp = connection.resp
        client.has_written_abroad = bool(self.state.written_abroad)
        client.item_max, client.spoken = b"%d" % self.service.item_max, spoken

    def requests_in(self, data: bytes) -> list[list[bytes]]:
        """Parse requests that the native core has run."""
        return [shown(request) for request in RequestReader(self.service.item_max, len(data)).feed(data)]

    def parse(self, data: bytes) -> None:
        """Run the requests in bytes that the native core has not taken."""
        connection = self.connection
        mistake: ProtocolError | None = None
        self.state.last_active_s = self.server.coordinator.turn.mono_s
        try:
            found = self.reader.feed(data)
        except ProtocolError as error:
            found, mistake = getattr(error, "commands_before", []), error
        if found:
            connection.run_or_wait(found, len(data))
        if mistake is not None and not connection.is_closing:
            self.server.note_mistake(self.state.address, mistake)
            connection.end_in_error(b"")

    def needs_of(self, commands: list[Request]) -> tuple[list[bytes], tuple[()], bool]:
        """As in `Runner`."""
        of_key = self.server.coordinator.table.of_key
        keys = [key for request in commands for key in requests.keys_of(request) if of_key(key).serves]
        return keys, (), any(map(requests.writes, commands))

    def run_ready(self, commands: list[Request]) -> None:
        """As in `Runner`."""
        connection = self.connection
        self.state.last_active_s = self.server.coordinator.turn.mono_s  # they may have been delayed
        out: list[bytes] = []
        queue, coordinator = connection.queue, self.server.coordinator
        size, before = 0, coordinator.executor.made
        for number, request in enumerate(commands):
            if (waits_for := self._must_wait_for(request)) is not None:
                connection.put_off(len(commands) - number, waits_for)
                break
            reply = self._run(request)
            if reply is None:
                if coordinator.executor.made - before > TURN_BYTES or connection.must_stop:
                    connection.put_off(len(commands) - number - 1)
                    break
                continue
            self.server.statistics.tallies.answered(reply)
            reply = spoken(reply)
            if queue:
                queue.append(Place(connection, reply))
                connection.postponed.hold(queue[-1], len(reply))
            elif reply:
                out.append(reply)
            size += len(reply)
            if size > TURN_BYTES:
                connection.put_off(len(commands) - number - 1)
                break
            if connection.is_closing:
                break
        connection.count_run(coordinator.executor.made - before)
        if out:
            self.server.statistics.durations.answered += len(out)
            connection.pipe.write(b"".join(out))
        if connection.is_closing:
            connection.end()

    def _answer(self, request: Request) -> bytes | None:
        """Return the reply to a request, or None if it comes later."""
        if request.reply and not request.words:
            return b"" if request.is_quiet else request.reply
        denial = None if self.state.user.is_all else permission.refusal(self, request)
        if denial is None and request.is_quiet:
            return self._unheard(request)
        return requests.ANSWERS[request.verb](self, request) if denial is None else denial

    def _unheard(self, request: Request) -> bytes | None:
        """Run a request that wants no reply."""
        reply = self.connection.apart(lambda: requests.ANSWERS[request.verb](self, request))
        if reply is not None:
            self.server.statistics.tallies.answered(reply)
            return b""
        place = self.connection.queue[-1]
        place.is_unheard = True
        place.batch = None
        return None

    def submit(self, spec: CommandSpec, args: list[bytes]) -> bytes | None:
        """Have the coordinator run a command. Return its reply, or None if it comes later."""
        name = name_of(0, args[0])
        try:
            router = self.server.homes.router(self.connection, [spec], [name])
        except CommandError as refusal:
            return error(str(refusal))
        return router.submit_to(
            router.table.locate(name), spec, [NAMES[spec.name], name, *args[1:]], self.connection
        )

    def _run(self, request: Request) -> bytes | None:
        """Answer a request; count, time and show it."""
        if request.verb not in requests.ANSWERS:
            return self._answer(request)
        server, name, args = self.server, words.name_of(request.verb), shown(request)
        if server.connections.modes & MONITORED:
            server.monitors.show_line(self.state.address, args)
        self.state.commands += 1
        self.state.last_command = name
        started = perf_counter()
        reply = self._answer(request)
        self.service.count(request.verb, 1)
        server.statistics.tallies.ran(self.state, name, args, perf_counter() - started)
        return reply

    def last_place(self) -> Place:
        """Return the place of the newest request in the queue."""
        return self.connection.queue[-1]

    def _must_wait_for(self, request: Request) -> Callable[[], object] | None:
        """Return what must be answered before this request, so that replies are as if requests ran in
        order."""
        connection = self.connection
        pause = self.server.pause
        if pause.is_on and pause.holds_any(connection, may_write=requests.writes(request)):
            return lambda: pause.holds_any(connection, may_write=requests.writes(request))
        homes = self.server.homes
        if homes.may_hold and (
            move := homes.hold(connection, [name_of(0, key) for key in requests.keys_of(request)])
        ):
            return move
        if connection.pending_reads and requests.writes(request):
            return lambda: connection.pending_reads
        if request.verb == b"flush_all" and connection.queue and connection.is_fetched_for:
            return lambda: connection.is_waiting
        if request.verb == b"flush_all" and connection.lanes.are_busy:
            return lambda: connection.lanes.are_busy
        return None

    def end_of_transaction(self, data: bytes) -> int:
        """Return 0: it has no transactions."""
        return 0

    def send_failures(self, data: bytes) -> None:
        """As in `Runner`."""
        self.connection.pipe.write(data)

    def forget(self) -> None:
        """Do nothing: only its connection knows it."""
