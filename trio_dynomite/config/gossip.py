"""`[gossip]`: failure detection over UDP."""

from attrs import frozen

from trio_dynomite.config import kinds


@frozen(kw_only=True)
class Gossip:
    """`[gossip]`; `docs/gossip.md` explains each setting."""

    interval: kinds.Seconds = 0.3
    """Time between two probes. A member that does not answer within it becomes a suspect."""
    probe_timeout: kinds.Seconds = 0.15
    """How long a probe waits before others are asked to try."""
    datacenter_round_trip: kinds.SecondsOrZero = 0.5
    """Added to both for a member in another datacenter."""
    indirect_probes: kinds.Count = 3
    """How many others are asked."""
    suspicion_multiplier: kinds.Count = 4
    """The minimum number of intervals that a suspect has to refute the suspicion."""
    fanout: kinds.Count = 3
    """The number of members to which news is sent immediately."""
    exchange_interval: kinds.Seconds = 10.0
    """Time between two exchanges of the whole member table."""
    dead_interval: kinds.Seconds = 2.0
    """Time between two attempts to reach a dead member."""
    remember: kinds.Seconds = 86400.0
    """How long the dead and those who left are remembered."""
    datagram: kinds.Bytes = 1300
    """Bytes of a datagram."""
    encrypt: kinds.Flag | None = None
    """With `peers.secret`: hide what datagrams say; None: if nodes use TLS. They are always authenticated."""
