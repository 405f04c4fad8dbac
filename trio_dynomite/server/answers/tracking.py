"""CLIENT TRACKING, CACHING, GETREDIR and TRACKINGINFO (https://valkey.io/commands/client-tracking)."""

from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING

from trio_dynomite.commands.numeric import integer_argument
from trio_dynomite.commands.refusals import SYNTAX, quoted
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import MINUS_ONE, OK, bulk, bulk_array, error, integer, mapping, set_of
from trio_dynomite.server.answers.answer import Answer, yes_or_no
from trio_dynomite.server.connection.state import Tracking
from trio_dynomite.server.deferred import reply_of

if TYPE_CHECKING:
    from trio_dynomite.server.session import Session

_OVERLAP = "Prefixes for a single client must not overlap."
_OTHER_MODE = "before disabling tracking for this client, and then re-enabling it with a different mode."


def client_tracking(session: Session, args: list[bytes]) -> bytes | None:
    """CLIENT TRACKING ON|OFF [REDIRECT id] [PREFIX prefix…] [BCAST] [OPTIN] [OPTOUT] [NOLOOP]."""
    server = session.server
    targets: list[int] = []
    with suppress(CommandError):  # as in Valkey, a missing target is reported before later mistakes
        _options(args[3:], targets.append)
    if not targets or targets[0] in server.connections.of_redis:
        return reply_of(session.connection, partial(_track, session, args, None), stalls=True)

    def found(done: Callable[[bytes], None], node: str | None) -> None:
        try:
            if node is None or session.state.id not in server.connections.of_redis:
                raise CommandError("ERR The client ID you want redirect to does not exist")
            _track(session, args, node, done)
        except CommandError as refusal:
            server.statistics.tallies.failed("client|tracking", str(refusal))
            done(error(str(refusal)))

    find = partial(server.tracking.redirects.find, targets[0])
    return reply_of(session.connection, lambda done: find(partial(found, done)), stalls=True)


def _track(session: Session, args: list[bytes], node: str | None, done: Callable[[bytes], None]) -> None:
    """`node` has the target of REDIRECT, unless that is this one. Raises CommandError."""
    wanted, prefixes, is_broadcast = _options(args[3:])
    table, wanted.redirect_node = session.server.tracking, node
    if not yes_or_no(args[2], b"on", b"off"):
        table.disable(session.connection)
        done(OK)
        return
    if prefixes and not is_broadcast:
        raise CommandError("ERR PREFIX option requires BCAST mode to be enabled")
    _check_modes(session.state.tracking, wanted, is_broadcast=is_broadcast)
    if is_broadcast:
        _check_overlaps(session.state.tracking, prefixes)
        wanted.prefixes = tuple(sorted(set(prefixes))) or (b"",)
    table.enable(session.connection, wanted)
    table.following.when_following(lambda: done(OK))


def _options(
    words: list[bytes], on_target: Callable[[int], None] = lambda client: None
) -> tuple[Tracking, list[bytes], bool]:
    """Parse (the wanted state, the prefixes, BCAST)."""
    wanted, prefixes, is_broadcast = Tracking(), [], False
    rest: Iterator[bytes] = iter(words)
    for word in rest:
        match word.upper():
            case b"REDIRECT":
                if wanted.redirect:
                    raise CommandError("ERR A client can only redirect to a single other client")
                wanted.redirect = integer_argument(_value(next(rest, None)))
                on_target(wanted.redirect)
            case b"PREFIX":
                prefixes.append(_value(next(rest, None)))
            case b"BCAST":
                is_broadcast = True
            case b"OPTIN":
                wanted.opt_in = True
            case b"OPTOUT":
                wanted.opt_out = True
            case b"NOLOOP":
                wanted.no_loop = True
            case _:
                raise CommandError(SYNTAX)
    return wanted, prefixes, is_broadcast


def _value(word: bytes | None) -> bytes:
    if word is None:
        raise CommandError(SYNTAX)
    return word


def _check_modes(now: Tracking | None, wanted: Tracking, *, is_broadcast: bool) -> None:
    if now is not None and (now.prefixes is not None) != is_broadcast:
        raise CommandError(f"ERR You can't switch BCAST mode on/off {_OTHER_MODE}")
    if is_broadcast and (wanted.opt_in or wanted.opt_out):
        raise CommandError("ERR OPTIN and OPTOUT are not compatible with BCAST")
    if wanted.opt_in and wanted.opt_out:
        raise CommandError("ERR You can't specify both OPTIN mode and OPTOUT mode")
    if now is not None and ((wanted.opt_in and now.opt_out) or (wanted.opt_out and now.opt_in)):
        raise CommandError(f"ERR You can't switch OPTIN/OPTOUT mode {_OTHER_MODE}")


def _check_overlaps(now: Tracking | None, prefixes: list[bytes]) -> None:
    existing = (now.prefixes if now is not None else None) or ()
    overlapping = _overlapping([*existing, *prefixes])
    for at, prefix in enumerate(prefixes):
        if prefix not in overlapping:
            continue
        for kind, others in (("an existing", existing), ("another provided", prefixes[at + 1 :])):
            if (other := next((other for other in others if _overlap(prefix, other)), None)) is not None:
                raise CommandError(
                    f"ERR Prefix '{quoted(prefix)}' overlaps with {kind} prefix '{quoted(other)}'. {_OVERLAP}"
                )


def _overlapping(prefixes: list[bytes]) -> set[bytes]:
    """Return the prefixes that overlap with another. In sorted order, each follows its shortest one."""
    found: set[bytes] = set()
    shortest: bytes | None = None
    for prefix in sorted(prefixes):
        if shortest is not None and prefix.startswith(shortest):
            found.update((shortest, prefix))
        else:
            shortest = prefix
    return found


def _overlap(one: bytes, other: bytes) -> bool:
    return one.startswith(other) or other.startswith(one)


def client_caching(session: Session, args: list[bytes]) -> bytes:
    """CLIENT CACHING YES|NO: of the next command, or the next transaction."""
    tracking = session.state.tracking
    if tracking is None:
        raise CommandError(
            "ERR CLIENT CACHING can be called only when the client is in tracking mode"
            " with OPTIN or OPTOUT mode enabled"
        )
    caching = yes_or_no(args[2], b"yes", b"no")
    if caching and not tracking.opt_in:
        raise CommandError("ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.")
    if not caching and not tracking.opt_out:
        raise CommandError("ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.")
    tracking.caching = caching
    return OK


def client_getredir(session: Session, args: list[bytes]) -> bytes:
    """CLIENT GETREDIR: the client that receives the invalidations; 0: none, -1: without tracking."""
    return MINUS_ONE if session.state.tracking is None else integer(session.state.tracking.redirect)


def client_trackinginfo(session: Session, args: list[bytes]) -> bytes:
    """CLIENT TRACKINGINFO."""
    tracking = session.state.tracking
    prefixes = [] if tracking is None else list(tracking.prefixes or ())
    redirect = MINUS_ONE if tracking is None else integer(tracking.redirect)
    pairs = [
        (bulk(b"flags"), set_of([bulk(flag) for flag in _flags(tracking)], session.connection.resp)),
        (bulk(b"redirect"), redirect),
        (bulk(b"prefixes"), bulk_array(prefixes)),
    ]
    return mapping(pairs, session.connection.resp)


def _flags(tracking: Tracking | None) -> list[bytes]:
    if tracking is None:
        return [b"off"]
    flags = {
        b"on": True,
        b"bcast": tracking.prefixes is not None,
        b"optin": tracking.opt_in,
        b"caching-yes": tracking.caching is True,
        b"optout": tracking.opt_out,
        b"caching-no": tracking.caching is False,
        b"noloop": tracking.no_loop,
        b"broken_redirect": tracking.is_broken,
    }
    return [flag for flag, is_set in flags.items() if is_set]


ANSWERS: Mapping[str, Answer] = {
    "client|caching": client_caching,
    "client|getredir": client_getredir,
    "client|tracking": client_tracking,
    "client|trackinginfo": client_trackinginfo,
}
