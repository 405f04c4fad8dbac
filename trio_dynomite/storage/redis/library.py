"""The functions that a node loads into its server.

Their names have a number that is raised with every change that another version would misread. So nodes of
different versions can share a server.
"""

from collections.abc import Callable
from importlib.resources import files

from trio_dynomite.storage.servers.handshake import Step, failed, packed, takes_no_writes

NAME = b"trio_dynomite_4"
SOURCE = (files(__package__) / "library.lua").read_bytes()
SAMPLE, GARBAGE, LACKING = [
    (files(__package__) / f"{name}.lua").read_bytes() for name in ("sample", "garbage", "lacking")
]
"""Scripts for eviction. They are not among the functions, since a full server could not load new ones."""
FORCING = (files(__package__) / "forcing.lua").read_bytes()


def load_steps() -> list[Step]:
    """Return the steps that load the functions. A server that refuses writes may have them already, and can
    then be read."""
    found: list[bytes] = []

    def listed(reply: bytes) -> str:
        found.append(reply)
        return ""

    list_functions = Step(packed("FUNCTION", "LIST", "LIBRARYNAME", NAME), listed)
    return [list_functions, load_step(lambda: NAME in found[0])]


def load_step(are_there: Callable[[], bool] = lambda: False) -> Step:
    """Return the step that loads the functions, unless a server that refuses writes has them already."""

    def loaded(reply: bytes) -> str:
        return "" if takes_no_writes(failed(reply)) and are_there() else _mistake_in(reply)

    return Step(packed("FUNCTION", "LOAD", "REPLACE", SOURCE), loaded)


def size_step(on_size: Callable[[int], None]) -> Step:
    """Return the step that asks for the number of keys. Without permission, it is unknown."""

    def size(reply: bytes) -> str:
        if reply[:1] == b":":
            on_size(int(reply[1:-2]))
        return ""

    return Step(packed("DBSIZE"), size)


def _mistake_in(reply: bytes) -> str:
    """Return what is wrong with the reply, for the operator."""
    error = failed(reply)
    if not error:
        return ""
    if error.startswith("NOPERM") or "unknown command" in error.lower():
        return f"does not permit functions (FUNCTION LOAD, FCALL, FCALL_RO), which this node needs: {error}"
    return f"does not take this node's functions: {error}"
