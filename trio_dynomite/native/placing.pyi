"""The class of `placing.pyx` that Python code uses."""

from collections.abc import Callable
from typing import Any

from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.native.clients import ReplicaSet
from trio_dynomite.native.keyspace import Keyspace
from trio_dynomite.native.ring import Ring
from trio_dynomite.native.table import Commands
from trio_dynomite.server.requests import Limits

class Placer:
    input_max: int
    def __init__(
        self,
        keyspace: Keyspace,
        commands: Commands,
        prepare: Callable[[Any, list[bytes]], tuple[str, CommandSpec, list[bytes], list[bytes]] | None],
        limits: Limits,
        argument_bytes: int,
    ) -> None: ...
    def set_homes(self, homes: list[tuple[bytes | None, bytes, bool]] | None) -> None: ...
    def set_ring(self, ring: Ring, replica_sets: list[ReplicaSet]) -> None: ...
