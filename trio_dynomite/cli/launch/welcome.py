"""The text that is shown when all nodes are ready. Pure."""

import shlex
from collections.abc import Mapping, Sequence

from trio_dynomite.config import NodeSettings, Settings, kinds
from trio_dynomite.config.addresses import is_loopback, is_wildcard
from trio_dynomite.membership.seeds import joined


def welcome(
    settings: Settings,
    local: Sequence[NodeSettings],
    pids: Mapping[str, int],
    *,
    cli: str = "trio-dynomite cli",
    has_redis_cli: bool = True,
) -> str:
    """Return a short guide for the first use of a cluster.

    `cli` runs that command. All commands in the text work in the same directory.
    """

    def client(node: NodeSettings) -> str:
        host = "127.0.0.1" if _is_here(node) else node.announced
        has_tls = settings.tls_at(node, "client_port").is_needed_at(host)
        if has_redis_cli and (settings.tls.has_files or not has_tls):  # `cli` finds a derived CA by itself
            password = " --askpass" if settings.access.requirepass else ""
            tls = f" --tls --cacert {shlex.quote(settings.tls.ca)}" if has_tls else ""
            return f"redis-cli{tls}{password}{'' if _is_here(node) else f' -h {host}'} -p {node.client_port}"
        return f"{cli} {joined(host, node.client_port)}"

    first, last = local[0], local[-1]
    width = max(len(node.name) for node in local)
    places = {node.name: f"{node.datacenter}/{node.rack}" for node in local}
    room = max(map(len, places.values()))
    count = f"{len(local)} of its {len(settings.nodes)} nodes" if len(settings.nodes) > 1 else "its only node"
    run = "run" if len(local) > 1 else "runs"
    return "\n".join(
        [
            "",
            f"{settings.cluster.name} is ready: {count} {run} here. Any node takes any command.",
            *(f"  {node.name:<{width}}  {places[node.name]:<{room}}  {client(node)}" for node in local),
            "",
            f"Write:      {client(first)} set greeting hello",
            f"Read:       {client(last)} get greeting",
            f"Kill one:   kill -9 {pids[first.name]}    # {first.name}, which starts again",
            *_dashboard(settings, local),
            *_memory(settings, local),
            "Stop:       Ctrl-C",
            "",
        ]
    )


def _dashboard(settings: Settings, local: Sequence[NodeSettings]) -> list[str]:
    host = settings.admin.host
    shown = "127.0.0.1" if is_wildcard(host) or is_loopback(host) else host
    port = next((node.admin_port for node in local if node.admin_port), 0)
    scheme = "https" if settings.tls_at(local[0], "admin_port").is_needed_at(shown) else "http"
    return [f"Dashboard:  {scheme}://{joined(shown, port)}/"] if port else []


def _memory(settings: Settings, local: Sequence[NodeSettings]) -> list[str]:
    engines = {settings.engine_of(node) for node in local}
    if engines != {kinds.MEMORY} or settings.storage.snapshot_every:
        return []
    return ["Data:       in memory, and gone when all nodes have stopped"]


def _is_here(node: NodeSettings) -> bool:
    return node.host in ("127.0.0.1", "localhost", "0.0.0.0")
