"""What Python code uses of `ring.pyx`."""

from collections.abc import Callable

from trio_dynomite.topology.partitioner import Partitioner

class Ring:
    def __init__(self, partitioner: Partitioner, bounds: list[int], replica_sets: list[int]) -> None: ...
    def place(self, name: bytes) -> tuple[int, int]: ...

def slot_function(partitioner: Partitioner) -> Callable[[bytes], int]: ...
