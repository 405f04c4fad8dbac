"""Send the requests of a node's clients to the homes of their keys, and hold them while a home moves."""

from collections.abc import Callable, Iterable, Sequence
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.commands.spec import CommandSpec, Routing
from trio_dynomite.coordinator.requests import pipelines
from trio_dynomite.coordinator.requests.internal_commands import TRANSACTION, may_change
from trio_dynomite.data.databases import name_of
from trio_dynomite.errors import CommandError
from trio_dynomite.model import Level
from trio_dynomite.protocol.replies import error

if TYPE_CHECKING:
    from trio_dynomite.coordinator.blocking.blocking import Blocked
    from trio_dynomite.coordinator.coordinator import Coordinator
    from trio_dynomite.coordinator.homes.routing import HomeRouting
    from trio_dynomite.coordinator.requests.router import Router
    from trio_dynomite.server.connection.connection import Connection, Place

_HOLD_S = 10.0
"""How long a move holds requests. It takes about ten round trips, unless it is stuck."""
_WRITTEN_MAX = 10_000
_ANY = b"\xff{db}"
"""In place of the names that a client has written, if they are unknown or too many."""
_MOVING = "NOREPLICAS the home of a key is moving, and that is stuck (see `status`); nothing was written"


@define(eq=False, repr=False)
class Homeward:
    """Routes the requests of one node's clients."""

    coordinator: Coordinator
    routing: HomeRouting
    clients: dict[int, Connection]
    after: Callable[[float, Callable[[], None]], None]
    """Runs something so many seconds later."""
    _held: dict[Connection, None] = field(factory=dict)
    _moving_s: float = 0.0
    """When the move began here."""
    _begun: list[tuple[Connection, Place]] | None = None
    """The requests from before the move. None until the native core has finished its own."""
    _is_drained: bool = True

    def __attrs_post_init__(self) -> None:
        self.routing.on_change.append(self._follow)
        self.coordinator.homes.steps.is_drained = self.is_drained

    def concern(self, connection: Connection) -> bool:
        """Whether a request of this client may have to run in another datacenter."""
        return self.routing.is_divided or self.takes_all_writes(connection)

    def takes_all_writes(self, connection: Connection) -> bool:
        """Whether its level gives its keys without a home one that is elsewhere, or moving."""
        if connection.write_level is not Level.DC_EACH_SAFE_QUORUM:
            return False
        return self.routing.is_level_moving or self.routing.level_home not in ("", self.routing.here)

    def names_of(self, spec: CommandSpec, args: list[bytes]) -> list[bytes]:
        """Return the names that decide on the home of a request: also the stems of SORT's patterns.

        Where the home depends on the elements, SORT is checked as it runs."""
        if spec.patterns is None:
            return spec.keys(args)
        stems = [pattern.partition(b"*")[0] for _, pattern in spec.patterns(args)]
        return [*spec.keys(args), *filter(self.routing.homing.now.decides, stems)]

    def router(self, connection: Connection, specs: Sequence[CommandSpec], names: list[bytes]) -> Router:
        """Return the router for requests that run together. Raises CommandError.

        `specs` are as the client has sent them, or those that run only on primaries."""
        state = connection.state
        routing = self.routing
        if not self.concern(connection) or any([spec.routing is Routing.KEYSPACE for spec in specs]):
            return routing.local
        has_script = any([spec.script is not None for spec in specs])
        writes, written = any([spec.write for spec in specs]), self._written(connection, names)
        needs_primary = writes or connection.lanes.is_watching or bool(written)
        if not (needs_primary or has_script or connection.read_level):
            return routing.local
        if routing.is_moving and any(map(routing.homing.is_moving, names)) and self._is_drained:
            raise CommandError(_MOVING)
        home = routing.home_of(names, state.database, connection.write_level if needs_primary else None)
        if not (home or writes or state.written_abroad.keys().isdisjoint(names)):
            home = written  # it has written them together with keys that have a home
        if home not in ("", routing.here) and any(
            [may_change(one) for one in specs if one is not TRANSACTION]
        ):
            self._note_written(connection, home, [_ANY] if has_script else names)
        return routing.router(home)

    def likely_router(
        self, connection: Connection, requests: Iterable[tuple[CommandSpec, list[bytes]]]
    ) -> Router:
        """Return the router that writes would get, as the client has sent them."""
        state = connection.state
        if not self.concern(connection):
            return self.routing.local
        names = [name_of(state.database, key) for spec, args in requests for key in spec.keys(args)]
        try:
            return self.routing.router(self.routing.home_of(names, state.database, connection.write_level))
        except CommandError:
            return self.routing.local

    def together(self, connection: Connection, commands: list[list[bytes]]) -> list[pipelines.Request]:
        """Return the first commands of a pipeline, if they should travel as one transaction."""

        def far_home(name: bytes) -> str:
            home = self.routing.home_of([name], 0, connection.write_level)
            return "" if home == self.routing.here else home

        home, requests = pipelines.of_one_home(commands, connection.state.database, far_home)
        are_reads_far = bool(connection.read_level or connection.state.written_abroad)
        is_worth = pipelines.would_wait(requests, are_reads_far=are_reads_far) and self.routing.reaches(home)
        return requests if is_worth else []

    # A client's own writes

    def _note_written(self, connection: Connection, home: str, names: list[bytes]) -> None:
        """Read these keys at home until a write has ended, and a link that works has brought it back."""
        coordinator, written = self.coordinator, connection.state.written_abroad
        until_s = (
            coordinator.turn.mono_s
            + coordinator.deadlines.patience_s
            + coordinator.roster.settings.down_after_s
        )
        connection.state.homes_written |= {home}
        self._forget_written(connection)
        for name in names if len(written) + len(names) < _WRITTEN_MAX else [_ANY]:
            written.pop(name, None)
            written[name] = until_s, home

    def _written(self, connection: Connection, names: list[bytes]) -> str:
        """Return the datacenter in which it has just written any of these keys, if that can be reached."""
        self._forget_written(connection)
        written = connection.state.written_abroad
        home = next((written[name][1] for name in (*names, _ANY) if name in written), "")
        return home if home and self.routing.reaches(home) else ""

    def _forget_written(self, connection: Connection) -> None:
        written, now_s = connection.state.written_abroad, self.coordinator.turn.mono_s
        while written and written[oldest := next(iter(written))][0] <= now_s:
            del written[oldest]

    # Moves

    def hold(self, connection: Connection, names: list[bytes] | None) -> Callable[[], object] | None:
        """Return what a request must wait for while a home moves. None for `names`: they are unknown."""
        is_moving = self._holds and (names is None or any(map(self.routing.homing.is_moving, names)))
        if not (is_moving or self._is_level_moving(connection.write_level, names)):
            return None
        self._held[connection] = None
        return lambda: connection in self._held

    @property
    def may_hold(self) -> bool:
        """Whether `hold` must be asked."""
        return self.routing.is_moving or self.routing.is_level_moving

    def _is_level_moving(self, level: Level | None, names: list[bytes] | None) -> bool:
        is_moving = self.routing.is_level_moving and level is Level.DC_EACH_SAFE_QUORUM
        return is_moving and (names is None or not all(map(self.routing.homing.now.of, names)))

    @property
    def _holds(self) -> bool:
        return self.routing.is_moving and self.coordinator.turn.mono_s < self._moving_s + _HOLD_S

    def _follow(self) -> None:
        coordinator = self.coordinator
        self._moving_s, self._begun, self._is_drained = coordinator.turn.mono_s, None, False
        if self.routing.is_moving:
            self.after(_HOLD_S, self._release)
        if self.routing.is_level_moving:
            self.after(coordinator.roster.settings.lease_s, self._end_move_of_level)
        self._reroute()

    def _end_move_of_level(self) -> None:
        self.routing.is_level_moving = False
        self._reroute()

    def _reroute(self) -> None:
        coordinator = self.coordinator
        self._release()
        coordinator.turn.soon(lambda: coordinator.blocking.rehome(self._router_of))
        for connection in self.clients.values():
            connection.leave_core()  # it may not be plain any more

    def _release(self) -> None:
        """Let the held requests be looked at again."""
        held, self._held = self._held, {}
        self._is_drained |= not self._holds
        for connection in held:
            self.coordinator.turn.soon(connection.go_on)

    def _router_of(self, blocked: Blocked) -> Router | None:
        """Return the router of a blocked command; None while its home moves."""
        routing, names = self.routing, blocked.spec.keys(blocked.args)
        if not (blocked.spec.write or blocked.read_level):
            return routing.local
        level = blocked.write_level if blocked.spec.write else None
        if any(map(routing.homing.is_moving, names)) or self._is_level_moving(level, names):
            return None
        try:
            return routing.router(routing.home_of(names, 0, level))
        except CommandError as refusal:
            blocked.end_with(error(str(refusal)))
            return None

    def is_drained(self) -> bool:
        """Whether the requests from before the move have ended. The former home refuses any that is later."""
        coordinator, clients = self.coordinator, self.clients.values()
        if self._begun is None and not any([connection.is_in_core for connection in clients]):
            self._begun = [
                (connection, place) for connection in clients for place in connection.places_under_way()
            ]
        has_ended = self._begun is not None and all(
            [place.reply is not None or connection.is_closing for connection, place in self._begun]
        )
        is_late = coordinator.turn.mono_s > self._moving_s + coordinator.deadlines.patience_s
        self._is_drained |= is_late or (has_ended and not coordinator.blocking.is_rehoming)
        return self._is_drained
