"""The class of `usage.pyx` that Python code uses. It has the methods of the class in Python."""

from trio_dynomite.commands.keyspace import Chance
from trio_dynomite.data.stamp import HybridClock
from trio_dynomite.native.records import Table
from trio_dynomite.storage import usage

class Usage(usage.Usage):
    def __init__(self, table: Table, clock: HybridClock, rng: Chance) -> None: ...
