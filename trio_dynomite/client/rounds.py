"""Divide a pipeline whose order matters across nodes into **rounds**, which are sent one after another.

A node keeps the order within a connection, but pays for it with waits or with transactions across shards.
So many jobs go straight to their primaries instead: first their data, and then their pushes.
"""

from collections.abc import Sequence

from trio_dynomite.client.batches import Request
from trio_dynomite.client.extras import Item

Round = dict[int, Request]
"""Requests by their positions in the pipeline."""

_WORTH_A_ROUND = 16
"""If rounds have fewer commands on average, one node keeps their order faster."""
_AT_ONE_NODE = 200
"""So many commands of a round end well within a timeout, even if each needs several shards."""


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


def divided(items: Sequence[Item], requests: Sequence[Request]) -> list[Round]:
    """Return the rounds of an ordered pipeline."""
    if all(map(_has_one_place, items)):
        rounds = _data_before_pushes(requests)
        if len(rounds) * _WORTH_A_ROUND <= len(requests):
            return rounds
    place = requests[0][1]
    numbered = [(at, (command, place, request)) for at, (command, _, request) in enumerate(requests)]
    return [dict(numbered[at : at + _AT_ONE_NODE]) for at in range(0, len(numbered), _AT_ONE_NODE)]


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
