"""Settings for simulated clusters."""

from collections.abc import Iterable

from trio_dynomite.config.homes import Homes
from trio_dynomite.config.kinds import MEMORY
from trio_dynomite.config.nodes import NodeSettings
from trio_dynomite.config.settings import Cluster, Consistency, Repair, Settings, Storage, Timeouts
from trio_dynomite.model import Level
from trio_dynomite.topology.homes import NO_HOME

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

    They need no disk, and let every node write, which gives replicas the most to merge. Clients choose their
    levels. Clocks may differ by `drift_s`, so that nodes keep serving when a storm changes their clocks."""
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
    return Settings(
        cluster=Cluster(partitioner=partitioner, primaries="spread"),
        consistency=Consistency(read=Level.DC_ONE, write=Level.DC_ONE),
        homes=Homes(default=NO_HOME),
        storage=Storage(engine=MEMORY),
        timeouts=timeouts,
        repair=repair,
        nodes=tuple(nodes),
    )
