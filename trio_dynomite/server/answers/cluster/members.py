"""CLUSTER MEET and FORGET: add a seed, or remove a member permanently."""

from collections.abc import Callable
from typing import TYPE_CHECKING

from trio_dynomite.commands.numeric import parse_int64
from trio_dynomite.commands.refusals import quoted
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import OK, error
from trio_dynomite.server.deferred import reply_of

if TYPE_CHECKING:
    from trio_dynomite.cluster.map.members import Members
    from trio_dynomite.membership.member import Member
    from trio_dynomite.server.session import Session

_FIXED = "ERR the members are fixed by the configuration; give it cluster.seeds to let them come and go"


def meet(session: Session, args: list[bytes]) -> bytes:
    """CLUSTER MEET host port [peer-port]: one more seed. The last port is the one for other nodes."""
    members = _open_members(session)
    host, port = args[2].decode("utf-8", "replace"), parse_int64(args[-1]) or 0
    if len(args) > 5 or not 1 <= port <= 65535 or not host or " " in host:
        raise CommandError(f"ERR Invalid node address specified: {quoted(args[2])}:{quoted(args[-1])}")
    members.discovery.seeds.meet((host, port))
    return OK


def forget(session: Session, args: list[bytes]) -> bytes | None:
    """CLUSTER FORGET node-id|name [FORCE]: remove a node that is down; others copy its part of the ring."""
    is_forced = len(args) > 3
    if is_forced and args[3].upper() != b"FORCE":
        raise CommandError("ERR syntax error")
    members = _open_members(session)
    member = _member(members, args[2])
    if member is None:
        raise CommandError(f"ERR Unknown node {quoted(args[2])}")
    if member.name == members.table.own.name:
        raise CommandError("ERR I tried hard but I can't forget myself...")
    reason = members.admission.why_keep(member.name)
    if reason is not None:
        raise CommandError(f"ERR {reason}")
    lost, name = session.server.coordinator.moves.lost, member.name

    def ask(done: Callable[[bytes], None]) -> None:
        lost.forget(name, lambda why: done(error(f"ERR {why}") if why else OK), accepts_loss=is_forced)

    return reply_of(session.connection, ask, stalls=True)


def _open_members(session: Session) -> Members:
    members = session.server.coordinator.cluster.members
    if not members.table.has_seeds:
        raise CommandError(_FIXED)
    return members


def _member(members: Members, name_or_id: bytes) -> Member | None:
    wanted = name_or_id.decode("utf-8", "replace")
    for member in members.table.known.values():
        if wanted in (member.name, member.node.cluster_id, member.node.primary_id):
            return member
    return None
