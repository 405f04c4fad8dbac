"""The paths of Dynomite's manager, by which Netflix's Dyno client finds the nodes, and nodes their seeds.

Source: `DynomiteAdmin.java` of https://github.com/Netflix/dynomite-manager.
"""

from typing import TYPE_CHECKING

from trio_dynomite.admin.console import ask
from trio_dynomite.admin.endpoint import TEXT, Endpoint
from trio_dynomite.admin.health import why_not_ready
from trio_dynomite.admin.replies import json_reply, text_reply
from trio_dynomite.membership.seeds import joined
from trio_dynomite.model import NodeState
from trio_dynomite.server.answers.cluster.shards import as_primary, as_replica
from trio_dynomite.server.answers.table import ANSWERS

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.responses import Response

    from trio_dynomite.admin.site import Site

BASE = "/REST/v1/admin/"
_DONE = ["ok"]
_VERSION = ["1.0.0"]


async def get_seeds(site: Site, request: Request) -> Response:
    """`host:peer_port:rack:datacenter:tokens`, between `|`. Dynomite's manager leaves out the node that it
    belongs to; the caller is another node, and may need this one."""
    seeds = [
        ":".join(
            [joined(node.host, node.peer_port), node.rack, node.datacenter, ",".join(map(str, node.tokens))]
        )
        for node in site.coordinator.table.ring.nodes.values()
    ]
    return text_reply("|".join(seeds))


async def cluster_describe(site: Site, request: Request) -> Response:
    """The nodes, as Dyno's `HttpEndpointBasedTokenMapSupplier` reads them: all values are texts.

    The hash tag is left out: if it gets one, Dyno sends all keys without a tag to one node. Dyno joins the
    replies of one rack's nodes to SCAN, so it gets the ports at which each lists only its own keys."""
    coordinator, hosts = site.coordinator, []
    for node in coordinator.table.ring.nodes.values():
        # With slots, these ports are those of primaries, which are in all racks.
        ports = as_replica(node) if site.observer.server.is_cluster else as_primary(node, coordinator.roster)
        host = {
            "hostname": node.host,
            "ip": node.host,
            "port": str(ports.port),
            "secure_port": str(ports.tls_port or node.client_tls_port or ports.port),
            "client_port": str(node.client_port),
            "client_tls_port": str(node.client_tls_port or node.client_port),
            "peer_port": str(node.peer_port),
            "rack": node.rack,
            "zone": node.rack,
            "dc": node.datacenter,
        }
        hosts += [{"token": str(token), **host} for token in node.tokens]
    return json_reply(hosts)


async def status(site: Site, request: Request) -> Response:
    """The status of this node."""
    server, coordinator = site.observer.server, site.coordinator
    warms = coordinator.own.state.is_warming or coordinator.own.state is NodeState.INIT
    is_stored = not coordinator.store.health.refusal
    reply = {
        "warmup": {"status": "pending" if warms else "completed"},
        "backup": _backup(site),
        "restore": {"status": "not started"},
        "consistency": {"read": server.read_level.name, "write": server.write_level.name},
        "health": {
            "dynomiteAlive": True,
            "storageAlive": is_stored,
            "Overall": is_stored and not why_not_ready(coordinator),
        },
        "tokens": ",".join(map(str, coordinator.table.ring.nodes[coordinator.node.name].tokens)),
        "storage engine": server.settings.storage.engine,
    }
    tag = server.settings.cluster.hash_tag
    return json_reply(reply | ({"hashtag": tag} if tag else {}))


def _backup(site: Site) -> dict[str, object]:
    saver = site.observer.server.snapshots
    if saver is None or not (saver.is_busy or saver.failure or saver.saved_ms):
        return {"status": "not started"}
    state = "pending" if saver.is_busy else "unsuccessful" if saver.failure else "completed"
    return {"status": state, "time": saver.saved_ms}


async def consistency(site: Site, request: Request) -> Response:
    """Both levels."""
    server = site.observer.server
    return json_reply(
        {"read_consistency": server.read_level.name, "write_consistency": server.write_level.name}
    )


async def hash_tag(site: Site, request: Request) -> Response:
    """The two characters around what is hashed of a key."""
    return json_reply({"hashtag": site.observer.server.settings.cluster.hash_tag or "none"})


async def version(site: Site, request: Request) -> Response:
    """The version of the manager's API."""
    return json_reply(_VERSION)


async def backup(site: Site, request: Request) -> Response:
    """BGSAVE."""
    await ask(site, ANSWERS["bgsave"], "BGSAVE")
    return json_reply(_DONE)


async def repair(site: Site, request: Request) -> Response:
    """CLUSTER REPAIR NOW."""
    await ask(site, ANSWERS["cluster|repair"], "CLUSTER", "REPAIR", "NOW")
    return json_reply(_DONE)


ENDPOINTS: tuple[Endpoint, ...] = (
    Endpoint(path=BASE + "get_seeds", answer=get_seeds, summary="The nodes as seeds for others", gives=TEXT),
    Endpoint(
        path=BASE + "cluster_describe",
        answer=cluster_describe,
        summary="The nodes, for Netflix's Dyno client",
    ),
    Endpoint(path=BASE + "status", answer=status, summary="Initial sync, backup and health of this node"),
    Endpoint(path=BASE + "consistency", answer=consistency, summary="Both consistency levels"),
    Endpoint(path=BASE + "hashtag", answer=hash_tag, summary="`cluster.hash_tag`"),
    Endpoint(path=BASE + "version", answer=version, summary="The version of the manager's paths"),
    Endpoint(
        path=BASE + "backup", answer=backup, summary="Begin a snapshot or backup", changes=True, errors=(409,)
    ),
    Endpoint(
        path=BASE + "takesnapshot", answer=backup, summary="The same as `backup`", changes=True, errors=(409,)
    ),
    Endpoint(
        path=BASE + "repair",
        answer=repair,
        summary="Every node compares its data with the other replicas now",
        changes=True,
        errors=(409,),
    ),
)
