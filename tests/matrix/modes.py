"""The ways in which a client finds its nodes, and the cluster for each."""

from pathlib import Path
from typing import Literal

from attrs import frozen

from tests.clusters import PatientCluster
from tests.released import run_released
from trio_dynomite.testing.local import LocalCluster


@frozen
class Mode:
    title: str
    kind: Literal["standalone", "cluster", "sentinel"]
    port: str = "port"
    """The attribute of a node with the port that the client is given."""
    master: str = "mymaster"
    password: str = ""
    """The password of the data. Sentinels have none."""


MODES = {
    "standalone": Mode("Standalone", "standalone"),
    "cluster": Mode("Cluster", "cluster"),
    "sentinel": Mode("Sentinel", "sentinel", "sentinel_port", master="shop", password="open-sesame"),
    "sentinel-at-client-port": Mode("Sentinel at `client_port`", "sentinel"),
}
COLUMNS = ("standalone", "cluster", "sentinel")


def cluster_for(mode: Mode, release: Path | None) -> LocalCluster:
    """Three racks of two nodes at DC_QUORUM, not yet started."""
    sections: dict[str, dict[str, object]] = {"consistency": {"read": "DC_QUORUM", "write": "DC_QUORUM"}}
    if mode.port == "sentinel_port":
        sections["sentinel"] = {"names": [mode.master]}
    if mode.password:
        sections["access"] = {"requirepass": mode.password}
        sections["peers"] = {"secret": "a secret of the matrix"}
    cluster = PatientCluster({"dc1": [2, 2, 2]}, sections)
    for node in cluster:
        node.password = mode.password
        if release:
            run_released(node, release)
    return cluster


def settings_for(client: str, mode: Mode, cluster: LocalCluster) -> dict[str, str]:
    """The variables that tell a program where to connect: to one node, or to the first of each rack."""
    # It reads from the seed's INFO whether it has a cluster, and `client_port` says that it has none.
    port = "shard_port" if (client, mode.kind) == ("StackExchange.Redis", "cluster") else mode.port
    nodes = list(cluster)[:1] if mode.kind == "standalone" else list(cluster)[::2]
    return {
        "MODE": mode.kind,
        "PORTS": " ".join(str(getattr(node, port)) for node in nodes),
        "MASTER": mode.master,
        "PASSWORD": mode.password,
    }
