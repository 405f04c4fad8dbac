"""Use a ring with few slots in storms, which would spend most of their time on 16384 slots.

Modules import the number of slots as a constant. Therefore it is patched in all of them while such
simulations run. The code under test is otherwise unchanged.
"""

import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.redis import evictions  # noqa: F401 - imported late otherwise
from trio_dynomite.storage.remote import unlisted  # noqa: F401 - the same

with suppress(ImportError):  # rocksdict is an extra
    from trio_dynomite.storage.rocksdb import backups, store  # noqa: F401 - the same

FEW = 64
_HASH_BITS = 32


@contextmanager
def small_ring() -> Iterator[None]:
    """Use `FEW` slots inside the block."""
    numbers = {
        "SLOTS": (SLOTS, FEW),
        "SLOT_COUNT": (SLOTS, FEW),
        "_SLOT_MASK": (SLOTS - 1, FEW - 1),
        "_SLOT_SHIFT": (_HASH_BITS - SLOTS.bit_length() + 1, _HASH_BITS - FEW.bit_length() + 1),
    }
    changed: list[tuple[object, str, int]] = []
    for name, module in list(sys.modules.items()):
        if name.startswith("trio_dynomite."):
            for what, (usual, few) in numbers.items():
                if module.__dict__.get(what) == usual:
                    changed.append((module, what, usual))
                    setattr(module, what, few)
    known = set(sys.modules)
    try:
        yield
        late = [name for name in sys.modules.keys() - known if hasattr(sys.modules[name], "SLOTS")]
        assert not late, f"{late} must be imported earlier, or they keep the small number"
    finally:
        for patched, what, usual in changed:
            setattr(patched, what, usual)
