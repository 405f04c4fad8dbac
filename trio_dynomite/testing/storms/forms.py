"""The forms of storms: long ones with all kinds of clients, and short ones that can run by the thousand.

A long storm combines all kinds of clients with a dozen faults, and takes seconds. It finds errors that build
up over time. A short one has a few random clients and one or two faults. Many short storms cover more
different starts.
"""

from attrs import frozen


@frozen
class Form:
    """The size of a storm."""

    strike_s: tuple[float, ...]
    """Seconds during which faults follow each other before the last one. One value is chosen."""
    kinds: int
    """The number of kinds of targets."""
    copies: int
    """The number of targets of each kind."""
    shared: tuple[int, ...]
    """The number of kinds of shared keys. One value is chosen."""
    queues: tuple[int, ...]
    """The number of kinds of queues. One value is chosen."""
    chaos: int
    """The number of groups of keys with random changes, in storms that have only these."""
    contested: int
    """The number of keys that callers share."""
    callers: int
    """The number of callers."""
    think_s: float
    """The average pause between two requests of a client, in seconds."""
    calm_s: float
    """Seconds without requests after the last fault."""
    last_s: float = 0.0
    """Seconds in which clients write before the last fault."""


_ALL = 99
LONG = Form(
    strike_s=(15.0,),
    kinds=9,
    copies=2,
    shared=(_ALL,),
    queues=(_ALL,),
    chaos=4,
    contested=12,
    callers=5,
    think_s=0.12,
    calm_s=8.0,
)
SHORT = Form(
    strike_s=(0.0, 0.0, 0.2),
    kinds=3,
    copies=1,
    shared=(1, 2),
    queues=(0, 0, 1),
    chaos=2,
    contested=3,
    callers=3,
    think_s=0.05,
    calm_s=2.5,
    last_s=0.2,
)
