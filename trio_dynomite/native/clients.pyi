"""The classes of `clients.pyx` that Python code uses."""

from collections.abc import Callable, Iterable
from typing import Any

from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.coordinator.replication.gate import WriteGate
from trio_dynomite.coordinator.routing import replica_sets
from trio_dynomite.model import Level
from trio_dynomite.native.packed import PackedList
from trio_dynomite.server.connection.connection import Runner

class ReplicaSet:
    def __init__(self, owner: replica_sets.ReplicaSet, uncommitted: WriteGate) -> None: ...
    def set(
        self,
        is_alone: bool,
        is_away: bool,
        takes_all: bool,
        has_reader: bool,
        asks: list[int],
        acks: list[int],
    ) -> None: ...
    def sent(self) -> None: ...

class Bundle:
    until_ms: float
    replica_set: replica_sets.ReplicaSet
    options: tuple[Level, Level, int]
    requests: PackedList
    is_away: bool
    is_asked: bool
    is_fetched: bool

    def done(self, reply: bytes) -> None: ...
    def withdraw(self) -> list[bytes] | None: ...
    def each(self) -> list[tuple[Client, int, list[list[bytes]]]]: ...

class Rights:
    def __init__(self, grants_of: Callable[[CommandSpec], Iterable[object]]) -> None: ...

class Client:
    session: Runner
    resume: Callable[[], None]
    is_free: bool
    declined: int
    is_held: bool
    is_closed: bool
    is_watching: bool
    has_written_abroad: bool
    is_tracking: bool
    is_queueing: bool
    is_subscribed: bool
    remember: Callable[[list[bytes]], None] | None
    pop: Any
    until_ms: float
    resp: int
    read_level: int
    write_level: int
    prefix: bytes | None
    rights: Rights | None
    item_max: bytes | None
    spoken: Callable[[bytes], bytes] | None

    def __init__(self, session: Runner, resumed: list[Client]) -> None: ...
    def has_work(self) -> bool: ...
    def has_input(self) -> bool: ...
    def unfinished(self) -> tuple[int, int] | None: ...
    def keep(self, data: bytes) -> None: ...
    def keep_back(self, data: bytes) -> None: ...
    def has_replies(self) -> bool: ...
    def go_on(self) -> None: ...
    def take_rest(self) -> bytes | None: ...
    def take_start(self) -> bytes: ...
    def take_last_command(self) -> str | None: ...
    def hand_over(self) -> None: ...
    def close(self) -> None: ...
