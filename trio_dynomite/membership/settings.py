"""The settings of gossip, and the formulas that use them."""

import math

from attrs import frozen

SPREAD_ROUND_S = 0.05
"""The approximate time of a rumour from one node to the next, in seconds."""


@frozen(kw_only=True)
class GossipSettings:
    """Intervals, timeouts and limits of gossip."""

    interval_s: float = 0.3
    """Seconds between two probes. A member that has not answered after this time is suspected."""
    probe_timeout_s: float = 0.15
    """Seconds after which other members are asked to probe, too."""
    datacenter_round_trip_s: float = 0.5
    """Seconds that a member in another datacenter has in addition."""
    indirect_probes: int = 3
    """The number of members that are asked."""
    suspicion_multiplier: float = 4.0
    """A suspect has at least this number of intervals, plus the time that rumours need, to refute."""
    fanout: int = 3
    """The number of random members that new rumours are sent to immediately."""
    exchange_interval_s: float = 10.0
    """Seconds between two comparisons with a random member."""
    dead_interval_s: float = 2.0
    """Seconds between two probes of a dead member, to detect that a partition has healed."""
    remember_s: float = 86400.0
    """Seconds after which dead members, and those that left, are removed."""
    datagram_bytes: int = 1300
    """The longest datagram. Only a single larger member makes a longer one."""

    def transmissions(self, members: int) -> int:
        """How often a node sends the same rumour."""
        return max(2, math.ceil(3 * math.log10(members + 1)))

    def suspicion_min_s(self, members: int) -> float:
        """Seconds that a suspect has to refute when several members suspect it."""
        rounds = math.log(max(members, 2), self.fanout + 1)
        return self.suspicion_multiplier * self.interval_s + 2 * rounds * SPREAD_ROUND_S

    def accusers_expected(self, members: int) -> int:
        """The number of further accusers that shorten a suspicion to its minimum."""
        return max(0, min(3, members - 2))
