"""Make the `extents` of specs: how much of each value a command needs (`data/excerpts.py`)."""

from trio_dynomite.commands.options import mpop_arguments
from trio_dynomite.commands.spec import ExtentsOf
from trio_dynomite.data.excerpts import OUTLINE, Extent
from trio_dynomite.data.uses import ALL


def outlines(args: list[bytes], keys: list[bytes]) -> list[Extent]:
    """Only whether each key exists, and when it expires."""
    return [OUTLINE] * len(keys)


def one_of_each(args: list[bytes], keys: list[bytes]) -> list[Extent]:
    """An element at an end of each key."""
    return [Extent(1)] * len(keys)


def counted_ends(at: int, *ends: bytes) -> ExtentsOf:
    """For LMPOP and the like, with the number of its keys at `at`, and these names for the two ends."""
    return lambda args, keys: [Extent(min(mpop_arguments(args, at, *ends)[2], ALL))] * len(keys)
