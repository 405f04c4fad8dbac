"""Divide a long or ordered pipeline into **rounds**, which are sent one after another.

Each round has its own timeout, so the length of a pipeline does not decide whether it succeeds.

A node keeps the order within a connection, but pays for it with waits or with transactions across shards.
So many jobs go straight to their primaries instead: first their data, and then their pushes.
"""

from collections.abc import Iterator, Sequence

from trio_dynomite.client.batches import Request
from trio_dynomite.client.extras import Item

Round = dict[int, Request]
"""Requests by their positions in the pipeline."""

_COMMANDS_MAX, _BYTES_MAX = 5000, 4 << 20
"""A round of this size ends well within a timeout, also on disks."""
_AT_ONE_NODE_MAX = 200
"""The same, if each command may need several shards."""
_WORTH_A_ROUND = 16
"""If rounds have fewer commands on average, one node keeps their order faster."""


def is_short(requests: Sequence[Request]) -> bool:
    """Whether commands whose order does not matter across nodes fit into one round."""
    return len(requests) <= _COMMANDS_MAX and sum([len(one) for _, _, one in requests]) <= _BYTES_MAX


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


def in_any_order(requests: Sequence[Request]) -> Iterator[Round]:
    """Return rounds that keep the order only at each place."""
    return _cut(dict(enumerate(requests)), _COMMANDS_MAX)


def in_order(items: Sequence[Item], requests: Sequence[Request]) -> Iterator[Round]:
    """Return rounds that keep the order of a connection."""
    if all(map(_has_one_place, items)):
        rounds = _data_before_pushes(requests)
        if len(rounds) * _WORTH_A_ROUND <= len(requests):
            return (part for one in rounds for part in _cut(one, _COMMANDS_MAX))
    place = requests[0][1]
    at_one_node = {at: (command, place, request) for at, (command, _, request) in enumerate(requests)}
    return _cut(at_one_node, _AT_ONE_NODE_MAX)


def _cut(whole: Round, commands_max: int) -> Iterator[Round]:
    part: Round = {}
    size = 0
    for at, request in whole.items():
        if len(part) == commands_max or size > _BYTES_MAX:
            yield part
            part, size = {}, 0
        part[at] = request
        size += len(request[2])
    yield part


def _has_one_place(item: Item) -> bool:
    command, words, _, _ = item
    return command.announces == "message" or (not command.is_script and command.has_one_key(words))


def _data_before_pushes(requests: Sequence[Request]) -> list[Round]:
    """Let commands overtake earlier pushes, except those at their own place or of another kind."""
    rounds: list[Round] = [{}, {}]
    kind, pushed = "", set[int]()
    for at, request in enumerate(requests):
        command, place, _ = request
        if pushed and (command.announces != kind if command.announces else place in pushed):
            rounds += [{}, {}]
            pushed.clear()
        if command.announces:
            kind = command.announces
            pushed.add(place)
            rounds[-1][at] = request
        else:
            rounds[-2][at] = request
    return [one for one in rounds if one]
