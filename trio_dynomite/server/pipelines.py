"""Run the first commands of a pipeline as one transaction, if that saves round trips.

`coordinator/requests/pipelines.py` says which commands, and why.
"""

from __future__ import annotations

from enum import Enum, auto
from functools import partial
from itertools import takewhile
from typing import TYPE_CHECKING

from trio_dynomite.coordinator.requests.pipelines import Request, of_many_jobs, replies_of
from trio_dynomite.model import Level
from trio_dynomite.protocol.replies import is_error
from trio_dynomite.server import transaction
from trio_dynomite.server.deferred import intercept
from trio_dynomite.server.modes import GATED, MONITORED

if TYPE_CHECKING:
    from trio_dynomite.server.session import Session


class Hindrance(Enum):
    """What the commands in a session's backlog have met."""

    EARLIER_WRITES = auto()
    """The first is a push or a message that has waited for them. More such waits may follow."""
    NO_ROOM = auto()
    """Their transaction was refused. They run singly, so that reads and deletions still work."""


def run_as_one(session: Session, commands: list[list[bytes]]) -> bool:
    """Run or delay the commands that a session has taken. Return False if they should run singly."""
    if session.hindrance is Hindrance.NO_ROOM:
        return False
    session.hindrance = None
    if not (requests := _chosen(session, commands)):
        return False
    if session.has_places():
        session.put_off(len(commands), session.has_places)
        return True

    def done(reply: bytes) -> None:
        replies = replies_of(reply, len(requests))
        if is_error(reply) and replies.startswith(b"-OOM "):
            session.hindrance = Hindrance.NO_ROOM
            session.put_off(len(requests))
            replies, place.requests, place.specs = b"", 0, ()
        place.done(replies)

    session.last_command = requests[-1][0].name
    reply = intercept(session, partial(transaction.run, session, requests, []), done)
    place = session.stall()
    place.requests, place.specs = len(requests), [spec for spec, _ in requests]
    session.put_off(len(commands) - len(requests))
    if reply is not None:
        done(reply)
    return True


def _chosen(session: Session, commands: list[list[bytes]]) -> list[Request]:
    server = session.server
    if session.modes & ~GATED or server.modes & MONITORED or session.is_late or session.lanes.is_watching:
        return []
    if session is server.functions.late:
        return []
    if server.homes.concern(session):
        requests = server.homes.together(session, commands)
    else:  # at DC_ONE, a write must not depend on a majority
        may_lock = server.coordinator.router.locks and session.write_level is Level.DC_QUORUM
        requests = of_many_jobs(commands) if may_lock else []
    return [*takewhile(partial(_may_run_now, session), requests)]


def _may_run_now(session: Session, request: Request) -> bool:
    spec, args = request
    if session.modes & GATED and session.server.gate(session, spec, args) is not None:
        return False
    return session.has_places() or session.must_wait_for(args) is None
