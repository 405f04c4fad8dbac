"""Six nodes at DC_QUORUM, and the faults that can strike them. Tests use them, too."""

from pathlib import Path

from benchmarks.relays import Relays
from trio_dynomite.protocol.frames import FrameReader, Kind
from trio_dynomite.testing.local import PATIENCE_S, LocalCluster, LocalNode, Sections, wait_until
from trio_dynomite.testing.sections import QUICK, overlaid

_NAME = 3
"""The place of a node's name in HELLO."""
ROUND_TRIP_S = 0.08
"""Between `TwoDatacenters`."""


class _Relayed(LocalCluster):
    """A cluster whose nodes reach each other through relays. Clients reach them directly."""

    def __init__(
        self, layout: dict[str, list[int]], sections: Sections | None, directory: Path | None
    ) -> None:
        self._relays = Relays(_caller_of)
        quorum = {"consistency": {"read": "DC_QUORUM", "write": "DC_QUORUM"}}
        self._sections = overlaid(QUICK, quorum, sections or {})
        super().__init__(layout, self._sections, directory)

    def configure(self, sections: Sections) -> None:
        """Write `cluster.toml`, in which each node announces its relay."""
        super().configure(sections)
        file = self.directory / "cluster.toml"
        text = file.read_text(encoding="utf-8")
        for node in self:
            line = f"\npeer_port = {node.peer_port}\n"
            port = self._relays.port_for(node.name, node.peer_port)
            text = text.replace(line, f"{line}announce_peer_port = {port}\n")
        file.write_text(text, encoding="utf-8")

    def start(self, timeout_s: float = PATIENCE_S) -> None:
        """Start every node that is not running, and wait until the cluster is at rest."""
        for node in self:
            self._relays.listen(node.name)
        super().start(timeout_s)

    def end(self) -> None:
        """End the nodes and their relays."""
        super().end()
        self._relays.close()

    def stop(self, node: LocalNode) -> None:
        """Shut a node down gracefully."""
        node.stop()
        self._relays.refuse(node.name)

    def kill(self, node: LocalNode) -> None:
        """Kill a node."""
        self._relays.refuse(node.name)
        node.kill()

    def hang(self, node: LocalNode) -> None:
        """Pause a node."""
        node.freeze()

    def mend(self) -> None:
        """End all faults, and wait until the cluster is at rest."""
        self._relays.heal()
        for node in self:
            node.thaw()
        self.start()


class TwoDatacenters(_Relayed):
    """Three racks in the west, node1 to node3, and three in the east."""

    def __init__(self, sections: Sections | None = None, directory: Path | None = None) -> None:
        super().__init__({"west": [1, 1, 1], "east": [1, 1, 1]}, sections, directory)
        self._relays.delay_s = self._delay_s

    def _delay_s(self, link: frozenset[str]) -> float:
        datacenters = {node.datacenter for node in self if node.name in link}
        return ROUND_TRIP_S / 2 if len(datacenters) > 1 else 0.0

    def split(self) -> None:
        """Cut all links between the datacenters."""
        for node in self:
            self._relays.cut(node.name, [far.name for far in self if far.datacenter != node.datacenter])


class SixNodes(_Relayed):
    """Three racks of two nodes."""

    def __init__(self, sections: Sections | None = None, directory: Path | None = None) -> None:
        super().__init__({"dc1": [2, 2, 3]}, sections, directory)
        self._spare = self.nodes.pop("node7")
        self.configure(self._sections)

    def start(self, timeout_s: float = PATIENCE_S) -> None:
        """Also wait until all nodes have slots."""
        super().start(timeout_s)
        ports = {node.port for node in self}
        wait_until(lambda: ports <= _owners(self["node1"]), "all nodes have slots", timeout_s=timeout_s)
        self.wait_stable(timeout_s)

    def cut_off(self, node: LocalNode) -> None:
        """Cut all links of a node."""
        self._relays.cut(node.name, self.nodes)

    def cut_link(self, node: LocalNode) -> None:
        """Cut the link between a node and the replica that would succeed it."""
        ranges = node.command("CLUSTER", "SLOTS")
        port = next(second[1] for _, _, first, second, *_ in ranges if first[1] == node.shard_port)
        self._relays.cut(node.name, [next(other.name for other in self if other.port == port)])

    def join(self, node: LocalNode) -> None:
        """Add a node to the rack of this one, and wait until it has its slots. That needs seeds."""
        self._spare.rack, self.nodes[self._spare.name] = node.rack, self._spare
        self.configure(self._sections)
        self.start()


def _owners(node: LocalNode) -> set[int]:
    return {replica[1] for _, _, *replicas in node.command("CLUSTER", "SLOTS") for replica in replicas}


def _caller_of(host: str, first: bytes) -> str:
    frames = FrameReader().feed(first)
    return str(frames[0][1][_NAME]) if frames and frames[0][0] == Kind.HELLO else ""
