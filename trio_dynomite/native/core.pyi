"""The class of `core.pyx` that Python code uses."""

from collections.abc import Callable
from typing import Any

from trio_dynomite.native.clients import Bundle, Client, Route
from trio_dynomite.native.keyspace import Keyspace
from trio_dynomite.native.packed import PackedList
from trio_dynomite.native.ring import Ring
from trio_dynomite.native.tallies import Tallies
from trio_dynomite.protocol.requests import Limits
from trio_dynomite.turn import Turn

class Core:
    keyspace: Keyspace
    tallies: Tallies
    is_on: bool
    pauses_writes: bool
    show: Callable[[Any, bytes], None] | None
    resumed: list[Client]

    def __init__(
        self, keyspace: Keyspace, host: object, turn: Turn, sender: object, limits: Limits
    ) -> None: ...
    def set_ring(self, ring: Ring, routes: list[Route]) -> None: ...
    def may_serve(self, client: Client) -> bool: ...
    def serve(
        self, client: Client, data: bytes, now_ms: int, mono_s: float, timer: Callable[[], int]
    ) -> bool: ...
    def deliver(self) -> None: ...
    def take_bundles(self) -> list[Bundle]: ...
    def read(self, bundle: Bundle) -> tuple[PackedList, list[PackedList], list[int]] | None: ...
    def answer(self, bundle: Bundle, replies: PackedList | list[bytes] | bytes) -> None: ...
    def have(self, client: Client, part: int, replies: list[bytes]) -> None: ...
    def run_group(self, route: Route, requests: PackedList, replies: PackedList, resp: int) -> int: ...
