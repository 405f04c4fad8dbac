"""Settings for simulated clusters."""

from collections.abc import Iterable

from trio_dynomite.config.nodes import NodeSettings
from trio_dynomite.config.settings import Cluster, Repair, Settings, Timeouts

_NO_REPAIR = Repair(interval=0)
"""Anti-entropy is off, since it would repair errors before a test finds them."""


def layout(
    *racks_of_datacenter: Iterable[int],
    partitioner: str = "slots",
    repair: Repair = _NO_REPAIR,
    drift_s: float = 10.0,
) -> Settings:
    """The settings of a cluster, with the number of nodes in each rack of each datacenter: `layout([1, 1,
    1])`.

    Clocks may differ by `drift_s`, so that nodes keep serving when a storm changes their clocks."""
    nodes = [
        NodeSettings(
            name=f"d{dc}r{rack}n{number}",
            host=f"d{dc}r{rack}n{number}",
            datacenter=f"dc{dc}",
            rack=f"rack{rack}",
            client_port=1,
            peer_port=1,
            admin_port=1,
        )
        for dc, racks in enumerate(racks_of_datacenter, 1)
        for rack, count in enumerate(racks, 1)
        for number in range(1, count + 1)
    ]
    # Links close after a short pause, so that many requests have to open one.
    timeouts = Timeouts(
        request=2.0, heartbeat=0.2, down_after=1.0, peer_idle=0.1, warm_up=3.0, max_clock_drift=drift_s
    )
    cluster = Cluster(partitioner=partitioner)
    return Settings(cluster=cluster, timeouts=timeouts, repair=repair, nodes=tuple(nodes))
