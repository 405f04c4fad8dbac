"""Replies that depend on other nodes: they may be known immediately, or take a place in the queue."""

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any

from trio_dynomite.protocol.replies import OK

if TYPE_CHECKING:
    from trio_dynomite.protocol.calls import NodeCall
    from trio_dynomite.server.connection.connection import Connection, Place

_SILENCE_S = 4.0
"""redis-py gives up after 5 s."""


def ask_peers(
    connection: Connection,
    send: Callable[[NodeCall, Callable[[list[Any]], None]], None],
    call: NodeCall,
    finish: Callable[[list[Any]], bytes],
) -> bytes | None:
    """Send `call` to several peers with `send`. Return the reply that `finish` makes of their answers, or
    None if it comes later."""
    return reply_of(connection, lambda done: send(call, lambda answers: done(finish(answers))))


def reply_of(
    connection: Connection, ask: Callable[[Callable[[bytes], None]], None], *, stalls: bool = False
) -> bytes | None:
    """Return the reply that `ask` passes to its argument, or None if that happens later.

    `stalls`: the session's next commands wait for it."""
    at_once: list[bytes] = []
    places: list[Place] = []

    def done(reply: bytes) -> None:
        if places:
            places[0].done(reply)
        else:
            at_once.append(reply)

    ask(done)
    if at_once:
        return at_once[0]
    places.append(connection.stall() if stalls else connection.wait())
    return None


def slow_ok(connection: Connection, ask: Callable[[Callable[[bytes], None]], None]) -> bytes | None:
    """Like `reply_of` with `stalls`, for work that may outlast a client's timeout, and ends with OK.

    The bytes of OK go one by one, and the last at the end. An error after the first closes the connection."""
    coordinator, sent, due_s = connection.shared.coordinator, 0, 0.0

    def ended(done: Callable[[bytes], None], reply: bytes) -> None:
        if sent and reply != OK:
            connection.hang_up()
        else:
            done(reply[sent:])

    def tick(place: Place) -> None:
        nonlocal sent, due_s
        if place.reply is not None or place.is_unheard or connection.is_closing or sent == len(OK) - 1:
            return
        if coordinator.turn.mono_s >= due_s and connection.is_next(place):
            connection.pipe.write(OK[sent : sent + 1])
            sent, due_s = sent + 1, coordinator.turn.mono_s + _SILENCE_S
        coordinator.parking.call(partial(tick, place))

    reply = reply_of(connection, lambda done: ask(partial(ended, done)), stalls=True)
    if reply is None:
        due_s = coordinator.turn.mono_s + _SILENCE_S
        coordinator.parking.call(partial(tick, connection.queue[-1]))
    return reply


def intercept(
    connection: Connection, submit: Callable[[], bytes | None], then: Callable[[bytes], None]
) -> bytes | None:
    """Run `submit` for a session, and return its reply, or pass it to `then` later, instead of sending it."""
    reply = connection.apart(submit)
    if reply is not None:
        return reply
    place = connection.take_back()
    place.then = then
    return place.reply


def finished_by(
    connection: Connection, submit: Callable[[], bytes | None], finish: Callable[[bytes], bytes]
) -> bytes | None:
    """Run `submit` for a session, and return what `finish` makes of its reply; None if that comes later.

    The session's next commands wait for it."""
    reply = intercept(connection, submit, lambda reply: place.done(finish(reply)))
    if reply is not None:
        return finish(reply)
    place = connection.stall()
    return None
