"""Divide a long or ordered pipeline into **rounds**, which are sent one after another.

1. Each round has its own timeout, and its size follows the pace of the cluster. So a pipeline that makes
   progress does not fail, however long it is, and however many others run.
2. A node keeps the order within a connection, but pays for it with waits or with transactions across shards.
   So many jobs go straight to their primaries instead: first their data, and then their pushes.
"""

from collections.abc import Iterator, Sequence

from attrs import define

from trio_dynomite.client.batches import Request
from trio_dynomite.client.extras import Item

Round = dict[int, Request]
"""Requests by their positions in the pipeline."""

_FIRST, _LEAST, _MOST = 1000, 100, 10_000
"""The work of a round, in short writes to disk."""
_AT_ONE_NODE, _ACROSS_SHARDS = 5, 125
"""The work of a command that may wait for earlier ones, and of one that may need several shards."""
_BYTES_A_WRITE, _KEY_BYTES_A_WRITE = 1000, 10
"""So many bytes add the work of a write: of values, and of keys that may need locks."""
_QUICK, _SLOW = 0.05, 0.1
"""Shares of the timeout. After a quicker round, the next has twice the work, and after a slower one, half."""
_WORTH_A_STAGE = 16
"""If stages have fewer commands on average, one node keeps their order faster."""


@define(eq=False)
class Rounds:
    """Those of one pipeline. Call `note` after each."""

    stages: Sequence[Round]
    """No round has requests of two stages."""
    is_at_one_node: bool = False
    _work_max: int = _FIRST

    def __iter__(self) -> Iterator[Round]:
        for stage in self.stages:
            part: Round = {}
            work = 0
            for at, request in stage.items():
                if work >= self._work_max:
                    yield part
                    part, work = {}, 0
                part[at] = request
                work += self._work_of(request)
            yield part

    def _work_of(self, request: Request) -> int:
        command, _, data = request
        if not self.is_at_one_node:
            return 1 + len(data) // _BYTES_A_WRITE
        if command.has_several_keys or not (command.key or command.announces):
            return _ACROSS_SHARDS + len(data) // _KEY_BYTES_A_WRITE
        return _AT_ONE_NODE + len(data) // _BYTES_A_WRITE

    def note(self, share: float) -> None:
        """Note that a round has taken this share of its timeout."""
        if share < _QUICK:
            self._work_max = min(self._work_max * 2, _MOST)
        elif share > _SLOW:
            self._work_max = max(self._work_max // 2, _LEAST)


def is_short(requests: Sequence[Request]) -> bool:
    """Whether commands whose order does not matter across nodes fit into the first round."""
    return len(requests) + sum([len(data) // _BYTES_A_WRITE for _, _, data in requests]) <= _FIRST


def is_ordered(items: Sequence[Item]) -> bool:
    """Whether the order of these commands matters across nodes."""
    writes, has_keyless = set[str](), False
    for command, words, _, _ in items:
        if command.is_script or (command.announces and writes - {command.announces}):
            return True  # a script may use any key, and enqueue
        if (command.has_several_keys or not command.key) and not command.has_one_key(words):
            if command.key or command.counted or command.is_streams:
                return True
            has_keyless = True
        if not command.is_read:
            writes.add(command.announces)
    return has_keyless and bool(writes)


def in_any_order(requests: Sequence[Request]) -> Rounds:
    """Return rounds that keep the order only at each place."""
    return Rounds([dict(enumerate(requests))])


def in_order(items: Sequence[Item], requests: Sequence[Request]) -> Rounds:
    """Return rounds that keep the order of a connection."""
    if all(map(_has_one_place, items)):
        stages = _data_before_pushes(requests)
        if len(stages) * _WORTH_A_STAGE <= len(requests):
            return Rounds(stages)
    place = requests[0][1]
    whole = {at: (command, place, data) for at, (command, _, data) in enumerate(requests)}
    return Rounds([whole], is_at_one_node=True)


def _has_one_place(item: Item) -> bool:
    command, words, _, _ = item
    return command.announces == "message" or (not command.is_script and command.has_one_key(words))


def _data_before_pushes(requests: Sequence[Request]) -> list[Round]:
    """Let commands overtake earlier pushes, except those at their own place or of another kind."""
    stages: list[Round] = [{}, {}]
    kind, pushed = "", set[int]()
    for at, request in enumerate(requests):
        command, place, _ = request
        if pushed and (command.announces != kind if command.announces else place in pushed):
            stages += [{}, {}]
            pushed.clear()
        if command.announces:
            kind = command.announces
            pushed.add(place)
            stages[-1][at] = request
        else:
            stages[-2][at] = request
    return [one for one in stages if one]
