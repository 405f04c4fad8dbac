"""Write the data that a load needs, once for each server."""

from benchmarks.load import RANDOM_KEYS, Load
from benchmarks.scenarios import Scenario
from benchmarks.servers import Server

_FILL_RANDOM = 4 * RANDOM_KEYS  # misses about 2 % of the keys


class Filler:
    """Records which data the servers of a group of scenarios already have."""

    def __init__(self) -> None:
        self._filled: dict[tuple[int, str], int] = {}
        """The size of the values, by server and key pattern."""

    def fill(self, server: Server, scenario: Scenario, tag: str) -> None:
        """Write the data that a run needs, unless the server has it."""
        if scenario.op.fill:
            fill = scenario.fill(tag)
            if not self._is_filled(server, fill.words[1], scenario.value_bytes):
                fill.write(server.port)

    def fill_all(self, server: Server, work: Load, value_bytes: int) -> None:
        """Write random keys to all nodes with `work`, unless they have them."""
        if not self._is_filled(server, work.words[1], value_bytes):
            work.run([server.port], _FILL_RANDOM)

    def _is_filled(self, server: Server, key: str, value_bytes: int) -> bool:
        """Whether the server has this data. From now on it counts as filled."""
        before = self._filled.get((server.pid, key))
        self._filled[server.pid, key] = value_bytes
        return before == value_bytes
