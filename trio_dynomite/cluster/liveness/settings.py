"""The settings that the roster and the peers need."""

from collections.abc import Mapping

from attrs import define

from trio_dynomite.model import Node

LEASE_SHARE = 0.6
"""The length of a primary's lease as a part of `down_after_s`."""


@define(kw_only=True)
class RosterSettings:
    """The settings of one node's roster."""

    cluster: str
    fingerprints: Mapping[str, str]
    """What must be the same on all nodes, for each value of `cluster.primaries`."""
    primaries: str
    """The value that this node has. A cluster map overrides it."""
    states_primaries: bool
    """Whether that is from its file. Otherwise, it follows the cluster (`bootstrap/choices.py`)."""
    stated_home: str
    """The default home in its file; "none" if its storage can have none, and "" if it follows the cluster."""
    request_s: float
    heartbeat_s: float
    down_after_s: float
    idle_s: float
    """How long the link to a peer that is no neighbour stays after its last use."""
    warm_up_s: float
    accepts_loss: bool = False
    """If the node still lacks data after `warm_up_s`, it gives that up (`bootstrap/losses.py`)."""
    writes_quorums: bool = False
    """Whether the default level of writes is above `DC_ONE`."""
    clock_drift_max_ms: int
    peer_output_max: int
    """With more unacknowledged bytes besides the longest frame, the link is closed."""
    spreads: bool | None
    """Whether primaries are spread over all racks, as in `Ring.of`."""
    copies: bool = True
    """Whether nodes copy and compare each other's keys, and store which they have. Caches do not."""
    has_tokens: bool = True
    """This node has configured tokens, or those that Dynomite's partitioners give it."""
    weight: int = 1
    rack_size: int | None = None
    """How many nodes its file lists in its rack; None if it only joins, since that file lists no others."""
    without_seeds: tuple[Node, ...] = ()
    """The ring that its file gives without seeds, if this node shares a rack and has no tokens."""
    siblings: frozenset[str] = frozenset()
    """The other nodes that `cluster.processes` runs for its rack on its machine."""
    is_proxy: bool = False
    """This node is no member, and has no data (`cluster/proxy.py`)."""
    replaces: str = ""
    """The node whose slots this one takes when it joins."""
    hints_per_peer_max: int
    hints_rate: int
    """Bytes of hints a second that are delivered, to all peers together."""

    @property
    def fingerprint(self) -> str:
        """That of this node."""
        return self.fingerprints[self.primaries]

    @property
    def lease_s(self) -> float:
        """How long a replica's answer allows a primary to act."""
        return LEASE_SHARE * self.down_after_s
