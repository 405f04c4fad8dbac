"""What a proxy follows of the nodes beside their ring: levels, eviction, and their file's users."""

from collections.abc import Container
from typing import TYPE_CHECKING, Any

from trio_dynomite.cluster.proxy import ProxyCluster
from trio_dynomite.cluster.recovery.horizon import LATECOMERS
from trio_dynomite.config.proxy import for_proxies
from trio_dynomite.coordinator.replication.terms import TERMS
from trio_dynomite.membership.member import Member, encode_member
from trio_dynomite.protocol.calls import CountDatabases
from trio_dynomite.protocol.messages import View
from trio_dynomite.server.answers.config.memory_parameters import memory_parameters, show_parameters
from trio_dynomite.server.answers.info.census import ProxyCensus
from trio_dynomite.server.answers.info.node import key_counts
from trio_dynomite.server.permission import after_change

if TYPE_CHECKING:
    from trio_dynomite.cluster.links.acceptor import Acceptor
    from trio_dynomite.cluster.links.broadcast import Reply
    from trio_dynomite.server.server import Server


def lead(server: Server) -> None:
    """Let a node tell its proxies."""
    roster, cluster = server.coordinator.roster, server.coordinator.cluster

    def view() -> View:
        # Gossip gives a peer its new address, and not the ring.
        nodes = [
            roster.peers[name].node if name in roster.peers else one
            for name, one in roster.own.ring.nodes.items()
        ]
        levels, packed = (server.read_level, server.write_level), cluster.members.table.known_map.packed
        members = [encode_member(Member.of(node, 0)) for node in nodes]
        return View(
            members, roster.settings.spreads, packed, levels, server.users.in_files, memory_parameters(server)
        )

    def count(acceptor: Acceptor, call: CountDatabases, answer: Reply) -> None:
        server.census.ask(lambda: answer(dict(key_counts(server))))

    def settings() -> dict[str, Any]:
        return for_proxies(server.settings, roster.settings.primaries, cluster.choices.default_home)

    roster.broadcasts.listen_late(CountDatabases, count)
    cluster.proxies.view, cluster.proxies.settings = view, settings


def follow(server: Server, keeps: Container[str]) -> None:
    """Let a proxy follow its nodes, except in the settings that it `keeps`."""
    coordinator, cluster = server.coordinator, server.coordinator.cluster
    assert isinstance(cluster, ProxyCluster)

    def on_view(before: View | None) -> None:
        view = cluster.view
        if before is None or view.levels != before.levels:
            read = server.read_level if "consistency.read" in keeps else view.levels[0]
            write = server.write_level if "consistency.write" in keeps else view.levels[1]
            server.set_levels(read, write)
        if before is None or view.users != before.users:
            after_change(server.connections, server.users.follow_files(view.users))
        if before is None or view.eviction != before.eviction:
            show_parameters(server, view.eviction)

    cluster.on_view = on_view
    on_view(None)
    server.census = ProxyCensus(coordinator)
    for topic in (TERMS, LATECOMERS):  # they are about data
        del coordinator.common.topics[topic]
