"""Answer OBJECT FREQ and OBJECT IDLETIME for all replicas of a key, since each sees only its own reads.

The command runs as usual, and then the replicas are asked. The hottest answer counts. A transaction or a
script cannot wait for that, and has the figure of the node that runs it.
"""

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

from trio_dynomite.protocol.calls import AskUse
from trio_dynomite.protocol.replies import integer

if TYPE_CHECKING:
    from trio_dynomite.coordinator.coordinator import Coordinator

FREQ = "object|freq"


def listen(coordinator: Coordinator) -> None:
    """Answer the questions of other nodes."""
    coordinator.broadcasts.listen(AskUse, partial(_use_here, coordinator))


def _use_here(coordinator: Coordinator, call: AskUse) -> int | None:
    keyspace = coordinator.keyspace
    accesses, slot = keyspace.accesses, keyspace.store.slot_of(call.key)
    if accesses is None or accesses.by_frequency != call.by_frequency:
        return None
    if not (used_ms := accesses.last_ms(slot, call.key)):
        return None
    if call.by_frequency:
        return accesses.frequency(slot, call.key)
    return max(0, keyspace.clock.now_ms - used_ms) // 1000


def ask_replicas(coordinator: Coordinator, call: AskUse, done: Callable[[bytes], None], reply: bytes) -> None:
    """Given one node's reply to one of these commands, pass the reply for all replicas to `done`."""
    hottest = max if call.by_frequency else min

    def finish(answers: list[object]) -> None:
        known = [one for one in [*answers, _use_here(coordinator, call)] if isinstance(one, int)]
        done(integer(hottest([int(reply[1:-2]), *known])))

    if reply.startswith(b":"):
        coordinator.broadcasts.send_each(coordinator.table.of_key(call.key).everywhere(), call, finish)
    else:
        done(reply)
