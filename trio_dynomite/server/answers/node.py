"""Commands on the node: TIME, ROLE, WAIT, WAITAOF, COMMAND and LOLWUT."""

from collections.abc import Callable, Mapping
from math import inf
from typing import TYPE_CHECKING

from trio_dynomite.commands.introspection import command
from trio_dynomite.commands.numeric import integer_argument
from trio_dynomite.commands.table import SPECS
from trio_dynomite.coordinator.replication.wait import Waiting
from trio_dynomite.errors import CommandError
from trio_dynomite.model import Level
from trio_dynomite.protocol.replies import EMPTY_ARRAY, ZERO, array, bulk
from trio_dynomite.server.answers.answer import Answer
from trio_dynomite.server.answers.config.safety import sync_setting
from trio_dynomite.server.answers.lolwut import lolwut
from trio_dynomite.server.deferred import reply_of
from trio_dynomite.server.times import time_reply, timeout_ms

if TYPE_CHECKING:
    from trio_dynomite.server.session import Session


def time(session: Session, args: list[bytes]) -> bytes:
    """TIME: [seconds, microseconds] of the turn. The last three digits only count the calls."""
    return time_reply(session.server.scripts.next_time_us(session.server.coordinator.turn.present_ms))


def role(session: Session, args: list[bytes]) -> bytes:
    """ROLE: every node is a master without replicas in Redis's sense."""
    return array([bulk(b"master"), ZERO, EMPTY_ARRAY])


def wait(session: Session, args: list[bytes]) -> bytes | None:
    """WAIT replicas timeout: how many other replicas of this datacenter have all that was written."""
    return _wait(session, integer_argument(args[1]), timeout_ms(args[2]))


def waitaof(session: Session, args: list[bytes]) -> bytes | None:
    """WAITAOF local replicas timeout: whether the primaries' disks have all that was written, and how many
    others do."""
    local, need, milliseconds = integer_argument(args[1]), integer_argument(args[2]), timeout_ms(args[3])
    if local not in (0, 1):
        raise CommandError("ERR value is out of range, value must between 0 and 1")
    if need < 0:
        raise CommandError("ERR value is out of range, must be positive")
    settings = session.server.settings
    if not (sync_setting(settings) if session.server.is_proxy else session.server.coordinator.store.sync):
        if local:
            raise CommandError("ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled.")
        if not any(sync_setting(settings.of_node(node.name)) for node in settings.nodes):
            return array([ZERO, ZERO])
    return _wait(session, need, milliseconds, local)


def _wait(session: Session, need: int, milliseconds: int, need_local: int | None = None) -> bytes | None:
    connection = session.connection
    state = session.state
    timeout_s = 0.0 if session.is_executing else milliseconds / 1000 or inf
    coordinator = session.server.coordinator

    def ask(done: Callable[[bytes], None]) -> None:
        def answer(reply: bytes) -> None:
            # In a transaction, writes may follow.
            is_enough = waiting.number >= need > 0 and timeout_s > 0
            unconfirmed.answered(connection.commands_begun, is_enough=is_enough, has_majority=has_majority)
            state.homes_written = frozenset() if is_enough else state.homes_written
            done(reply)

        unconfirmed, has_majority = state.unconfirmed, connection.write_level != Level.DC_ONE
        unconfirmed.asked(state.commands)
        waiting = Waiting(
            need, coordinator.turn.after(timeout_s), unconfirmed, has_majority, answer, state.homes_written
        )
        waiting.need_local = need_local
        coordinator.acknowledgements.wait(connection, waiting)

    reply = reply_of(connection, ask, stalls=True)
    if reply is None and timeout_s:
        connection.wait_long()
    return reply


def answer_command(session: Session, args: list[bytes]) -> bytes:
    """COMMAND and its subcommands."""
    return command(args, session.connection.resp)


ANSWERS: Mapping[str, Answer] = {
    "time": time,
    "role": role,
    "wait": wait,
    "waitaof": waitaof,
    "lolwut": lolwut,
    "command": answer_command,
    **{f"command|{name.decode()}": answer_command for name in SPECS[b"command"].subcommands},
}
