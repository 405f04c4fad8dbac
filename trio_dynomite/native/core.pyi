"""The class of `core.pyx` that Python code uses."""

from collections.abc import Callable, Sequence
from types import ModuleType
from typing import Any

from msgspec import Raw

from trio_dynomite.coordinator.forwarding.apart import Apart, Divided
from trio_dynomite.native.clients import Bundle, Client, ReplicaSet
from trio_dynomite.native.keyspace import Keyspace
from trio_dynomite.native.packed import PackedList
from trio_dynomite.native.placing import Placer
from trio_dynomite.native.running import Runner
from trio_dynomite.native.tallies import Tallies
from trio_dynomite.turn import Turn

class Core:
    keyspace: Keyspace
    tallies: Tallies
    placer: Placer
    grown: int
    is_on: bool
    pauses_writes: bool
    is_wide: bool
    is_gated: bool
    is_congested: bool
    is_wary: Callable[[], bool]
    when_here: Callable[[list[bytes], Callable[[], None], list[list[bytes]]], bool]
    when_writable: Callable[[Callable[[], None]], bool]
    show: Callable[[Any, bytes], None] | None
    script_announces: Callable[[list[bytes]], int]
    read_chance: float
    sampled: list[list[bytes]]
    shortcuts: ModuleType
    make_pop: Callable[..., Any]
    is_crowded: bool
    takes_light: bool
    lease_of: Callable[[Any], tuple[float, Sequence[set[bytes]]]]
    bundles: list[Bundle]
    resumed: list[Client]

    def __init__(
        self,
        runner: Runner,
        tallies: Tallies,
        turn: Turn,
        on_slow: Callable[[Any, bytes | list[bytes], float], None],
        failure_of: Callable[[list[bytes], bool], bytes | None],
    ) -> None: ...
    def may_serve(self, client: Client) -> bool: ...
    def serve(self, client: Client, data: bytes, now_ms: int, mono_s: float) -> bool: ...
    def resume(self, clients: list[Client], fail: Callable[[Any, Exception], None]) -> list[Client]: ...
    def deliver(self) -> None: ...
    def push(self, client: Client, message: bytes) -> bool: ...
    def take_bundles(self) -> tuple[list[Bundle], list[Bundle]]: ...
    def read(
        self, replica_set: ReplicaSet, requests: PackedList, resp: int, bundle: Bundle | None
    ) -> tuple[PackedList, list[Raw], list[int]] | None: ...
    def answer(self, bundle: Bundle, replies: PackedList | list[bytes] | bytes) -> None: ...
    def have(self, client: Client, part: int, replies: list[bytes]) -> None: ...
    def leave_to_python(self, client: Client) -> bool: ...
    def hand_on(
        self, client: Client, make_apart: Callable[[Client, list[Divided], int, float], Apart]
    ) -> Apart | None: ...
    def join(self, split: bytes, replies: Sequence[bytes]) -> bytes: ...
    def missing(self, requests: PackedList, read_level: int) -> list[bytes]: ...
    def reads_any(self, requests: PackedList, written: Sequence[set[bytes]]) -> bool: ...
    def held(self, key: bytes) -> tuple[int, int] | None: ...
    def place(self, requests: PackedList) -> tuple[Any, bool]: ...
    def run_group(
        self, replica_set: ReplicaSet, requests: PackedList, replies: PackedList, resp: int, need: int
    ) -> bool: ...
