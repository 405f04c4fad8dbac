"""Dynomite's own paths, in its formats, for scripts and exporters that know them.

Source: `dyn_stats.c` of https://github.com/Netflix/dynomite. Where it says OK and does nothing, this refuses.
"""

import logging
from functools import partial
from typing import TYPE_CHECKING

from trio_dynomite.admin.changes import current_log_level, set_levels, set_log_level, set_state
from trio_dynomite.admin.dynomite_info import info as info_of
from trio_dynomite.admin.endpoint import TEXT, Endpoint, Field
from trio_dynomite.admin.replies import RefusedError, json_reply, text_reply
from trio_dynomite.admin.states import STATES
from trio_dynomite.model import Level, NodeState

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.responses import Response

    from trio_dynomite.admin.site import Site

OK = "OK\r\n"
_LOG_LEVELS = ((3, "error"), (4, "warning"), (6, "info"), (11, "debug"))
"""Up to which of Dynomite's numbers each of ours goes."""
_LOUDER = {"error": "warning", "warning": "info", "info": "debug", "debug": "debug"}
_FACTOR_MAX = 10


async def info(site: Site, request: Request) -> Response:
    """Counters and latencies."""
    return json_reply(info_of(site.observer.server))


async def describe(site: Site, request: Request) -> Response:
    """The ring, as Dyno's `DynomiteHttpEndpointBasedTokenMapSupplier` reads it."""
    datacenters: dict[str, dict[str, list[dict[str, object]]]] = {}
    for node in site.coordinator.table.ring.nodes.values():
        servers = datacenters.setdefault(node.datacenter, {}).setdefault(node.rack, [])
        server = {"name": node.name, "host": node.host, "port": node.peer_port}
        servers += [server | {"token": token} for token in node.tokens]
    return json_reply(
        {
            "dcs": [
                {"name": name, "racks": [{"name": rack, "servers": each} for rack, each in racks.items()]}
                for name, racks in datacenters.items()
            ]
        }
    )


async def ping(site: Site, request: Request) -> Response:
    """OK."""
    return text_reply(OK)


async def get_consistency(site: Site, request: Request) -> Response:
    """Both levels."""
    server = site.observer.server
    read, write = server.read_level.name, server.write_level.name
    return text_reply(f"Read Consistency: {read}\r\nWrite Consistency: {write}\r\n")


async def set_consistency(site: Site, request: Request) -> Response:
    """Set one consistency level."""
    kind, level = _word(request, "kind", ("read", "write")), _word(request, "level", _LEVELS)
    await set_levels(site, {kind: level.upper()})
    return text_reply(OK)


async def get_state(site: Site, request: Request) -> Response:
    """The state of this node."""
    return text_reply(f"State: {site.coordinator.own.state.name}\n")


async def state(site: Site, request: Request) -> Response:
    """Set the node's state."""
    set_state(site, NodeState[_word(request, "state", _STATES).upper()])
    return text_reply(OK)


async def get_timeout_factor(site: Site, request: Request) -> Response:
    """By how much requests may take longer than configured."""
    configured_s = site.observer.server.settings.timeouts.request
    return text_reply(
        f"Timeout factor: {round(site.coordinator.deadlines.request_timeout_s / configured_s)}\n"
    )


async def set_timeout_factor(site: Site, request: Request) -> Response:
    """Multiplies `timeouts.request`."""
    factor = min(max(_number(request, "factor"), 1), _FACTOR_MAX)
    site.coordinator.deadlines.request_timeout_s = site.observer.server.settings.timeouts.request * factor
    return text_reply(OK)


async def log_level(site: Site, request: Request) -> Response:
    """Dynomite's number of a level."""
    number = _number(request, "level")
    set_log_level(site, next((name for most, name in _LOG_LEVELS if number <= most), "debug"))
    return text_reply(OK)


async def log_more(site: Site, request: Request) -> Response:
    """Log one level more."""
    set_log_level(site, _LOUDER[logging.getLevelName(current_log_level()).lower()])
    return text_reply(OK)


async def log_less(site: Site, request: Request) -> Response:
    """Log one level less."""
    now = logging.getLevelName(current_log_level()).lower()
    set_log_level(site, next((less for less, more in _LOUDER.items() if more == now != less), now))
    return text_reply(OK)


async def reset_histograms(site: Site, request: Request) -> Response:
    """Reset the latency histograms."""
    site.observer.server.statistics.tallies.forget_spans()
    return text_reply(OK)


async def reset_peer(site: Site, request: Request) -> Response:
    """Reconnect to a peer, or to all."""
    name, peers = request.path_params["peer"], site.coordinator.roster.peers
    if name != "all" and name not in peers:
        raise RefusedError(
            404, f"there is no peer {name[:60]!r}; the peers are: {', '.join(sorted(peers))}, all"
        )
    chosen = [peer for peer in peers.values() if name in (peer.name, "all") and peer.link is not None]

    def reset() -> None:
        for peer in chosen:
            if peer.link is not None:
                peer.link.close("an operator reset the connection")

    site.observer.turn(reset)
    return text_reply(OK)


async def read_repairs(site: Site, request: Request) -> Response:
    """Accept only `enable`: read repairs are always on."""
    if _word(request, "what", ("enable", "disable")) == "disable":
        raise RefusedError(409, "reads at DC_QUORUM and above always repair; read at DC_ONE to do without")
    return text_reply("Read Repairs: ENABLED\r\n")


async def help_text(site: Site, request: Request) -> Response:
    """The paths."""
    return text_reply("".join([f"{one.path}\n" for one in ENDPOINTS]))


def _word(request: Request, name: str, choices: tuple[str, ...]) -> str:
    word = str(request.path_params[name]).lower()
    if word not in choices:
        raise RefusedError(400, f"{word[:60]!r} must be one of {', '.join(choices)}")
    return word


def _number(request: Request, name: str) -> int:
    word = str(request.path_params[name])
    if not (word.isascii() and word.isdigit() and len(word) < 10):
        raise RefusedError(400, f"{word[:60]!r} must be a number")
    return int(word)


_LEVELS = tuple(level.name.lower() for level in Level)
_STATES = tuple(each.name.lower() for each in STATES)
_LEVEL = Field(name="level", meaning="the level", choices=_LEVELS)
_KIND = Field(name="kind", meaning="of which requests", choices=("read", "write"))
_STATE = Field(name="state", meaning="as for `/api/state`", choices=_STATES)
_NUMBER = Field(
    name="level", meaning="0 to 3: errors, 4: warnings, 5 and 6: events, 7 to 11: all", type="integer"
)
_FACTOR = Field(name="factor", meaning="1 to 10", type="integer")
_PEER = Field(name="peer", meaning="the name of a node, or `all`")
_WHAT = Field(name="what", meaning="`disable` is refused", choices=("enable", "disable"))
_change = partial(Endpoint, gives=TEXT, changes=True)

ENDPOINTS: tuple[Endpoint, ...] = (
    Endpoint(path="/info", answer=info, summary="Counters and latencies under Dynomite's names"),
    Endpoint(path="/help", answer=help_text, summary="These paths", gives=TEXT),
    Endpoint(path="/ping", answer=ping, summary="`OK`", gives=TEXT, is_open=True),
    Endpoint(path="/describe", answer=describe, summary="The same as `/cluster_describe`"),
    Endpoint(path="/cluster_describe", answer=describe, summary="Datacenters, racks, nodes and their tokens"),
    Endpoint(path="/get_consistency", answer=get_consistency, summary="Both consistency levels", gives=TEXT),
    _change(
        path="/set_consistency/{kind}/{level}",
        answer=set_consistency,
        summary="Set a consistency level",
        fields=(_KIND, _LEVEL),
    ),
    Endpoint(path="/state/get_state", answer=get_state, summary="The state of this node", gives=TEXT),
    _change(
        path="/state/{state}",
        answer=state,
        summary="Take this node out of service, and back",
        fields=(_STATE,),
        errors=(409,),
    ),
    Endpoint(
        path="/get_timeout_factor",
        answer=get_timeout_factor,
        summary="By how much `timeouts.request` is multiplied",
        gives=TEXT,
    ),
    _change(
        path="/set_timeout_factor/{factor}",
        answer=set_timeout_factor,
        summary="Set the timeout factor, until the node starts again",
        fields=(_FACTOR,),
    ),
    _change(
        path="/setloglevel/{level}",
        answer=log_level,
        summary="What this node logs, until it starts again",
        fields=(_NUMBER,),
    ),
    _change(path="/loglevelup", answer=log_more, summary="Log one level more"),
    _change(path="/logleveldown", answer=log_less, summary="Log one level less"),
    _change(path="/historeset", answer=reset_histograms, summary="Reset the latency histograms"),
    _change(
        path="/peer/reset/{peer}",
        answer=reset_peer,
        summary="Reconnect to other nodes",
        fields=(_PEER,),
        errors=(404,),
    ),
    _change(
        path="/read_repairs/{what}",
        answer=read_repairs,
        summary="Read repairs are always on",
        fields=(_WHAT,),
        errors=(409,),
    ),
)
