"""The class of `expiry.pyx` that Python code uses."""

from collections.abc import Callable

from trio_dynomite.native.keyspace import Keyspace
from trio_dynomite.storage.expiry_index import ExpiryIndex

class Calendar(ExpiryIndex):
    def __init__(self, keyspace: Keyspace, slot_of: Callable[[bytes], int]) -> None: ...
    def strip(
        self, store: object, now_ms: int, strings_max: int, others_max: int
    ) -> tuple[int, list[bytes]]: ...
