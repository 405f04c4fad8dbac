"""The homes of keys: show them, and change them (`coordinator/homes/`)."""

from collections.abc import Callable, Mapping
from functools import partial
from typing import TYPE_CHECKING, Any

from trio_dynomite.admin.bodies import given
from trio_dynomite.admin.document import homes_of
from trio_dynomite.admin.endpoint import Endpoint, Field, post
from trio_dynomite.admin.replies import RefusedError, json_reply
from trio_dynomite.admin.states import refuse_if_starting
from trio_dynomite.config.checks import why_no_homes
from trio_dynomite.config.kinds import listed
from trio_dynomite.topology.homes import NO_HOME, Homes, Scope

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.responses import Response

    from trio_dynomite.admin.site import Site

_WRONG, _CONFLICT = 400, 409
_RULES_MAX, _PREFIX_MAX = 100, 200
"""Each request is compared with the rules in turn."""


async def show(site: Site, request: Request) -> Response:
    """The homes that this node uses."""
    return json_reply(homes_of(site.coordinator))


async def change(site: Site, request: Request) -> Response:
    """Begin a move, or take over."""
    asked = await given(request, _CHANGE)
    refuse_if_starting(site.coordinator)
    edit, before = _edit_of(site, asked), site.coordinator.homes.routing.homing
    begin = partial(site.coordinator.homes.change, edit, may_force=asked.get("force", False))
    if refusal := await site.observer.result_of(begin):
        raise RefusedError(_CONFLICT, refusal)
    after = site.coordinator.homes.routing.homing
    is_forced = len(after.taken_from) > len(before.taken_from)
    return json_reply(homes_of(site.coordinator) | {"taken_from": after.former_homes if is_forced else []})


def _edit_of(site: Site, asked: Mapping[str, Any]) -> Callable[[Homes], Homes]:
    """Return what a request does to the rules. Raises RefusedError."""
    settings, homing = site.observer.server.settings, site.coordinator.homes.routing.homing
    known, home = sorted(site.coordinator.table.ring.owning_datacenters), asked.get("home", "")
    if why := why_no_homes({settings.storage.engine}, has_stamps=settings.redis.stamps):
        raise RefusedError(_CONFLICT, why)
    if sum([field in asked for field in ("prefix", "database", "from")]) > 1:
        raise RefusedError(_WRONG, "give only one of 'prefix', 'database' and 'from'")
    if home not in (*known, NO_HOME) and (home or asked.keys().isdisjoint(("prefix", "database"))):
        raise RefusedError(_WRONG, f"the home must be {listed([*known, NO_HOME])}, not {home[:60]!r}")
    if "from" in asked:
        if asked["from"] not in {*known, *homing.now.datacenters}:
            raise RefusedError(_WRONG, f"'from' must be {listed(known)}, not {asked['from'][:60]!r}")
        rules = (*homing.now.rules(), *(homing.following or homing.now).rules())
        if {asked["from"], home}.isdisjoint([its for _, its in rules]):  # else it may be a repetition
            raise RefusedError(_WRONG, f"no rule has the home {asked['from']}, so there is nothing to move")
        return lambda homes: homes.moved(asked["from"], home)
    scope: Scope = asked["prefix"].encode() if "prefix" in asked else asked.get("database")
    if isinstance(scope, bytes) and not 0 < len(scope) <= _PREFIX_MAX:
        raise RefusedError(_WRONG, f"a prefix must have 1 to {_PREFIX_MAX} bytes")
    if isinstance(scope, int) and not 0 <= scope < settings.cluster.databases:
        raise RefusedError(_WRONG, f"the database must be from 0 to {settings.cluster.databases - 1}")
    if not home and scope not in dict((homing.following or homing.now).rules()):
        raise RefusedError(_WRONG, "there is no such rule")
    if len([*homing.now.with_rule(scope, home).rules()]) > _RULES_MAX:
        raise RefusedError(
            _CONFLICT, f"there can be {_RULES_MAX} rules: use shorter prefixes, which cover more keys"
        )
    return lambda homes: homes.with_rule(scope, home)


_CHANGE = (
    Field(name="home", meaning='a datacenter, or "none"; if left out, the rule is removed', is_needed=False),
    Field(name="prefix", meaning="for the keys that begin with it", is_needed=False),
    Field(name="database", meaning="for this database", type="integer", is_needed=False),
    Field(name="from", meaning="for all keys whose home is this datacenter", is_needed=False),
    Field(name="force", meaning="also if their present home is lost", type="boolean", is_needed=False),
)

SHOW = Endpoint(path="/api/homes", answer=show, summary="The datacenters in which keys are written")
CHANGE = post(
    "/api/homes", change, "Give keys another home; by default, all that no other rule decides", _CHANGE
)
