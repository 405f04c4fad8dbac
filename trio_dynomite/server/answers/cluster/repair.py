"""CLUSTER REPAIR: compare replicas now, and report the progress.

Anti-entropy does the same automatically, one peer every few seconds.
"""

from typing import TYPE_CHECKING

from trio_dynomite.cluster.repair.anti_entropy import AntiEntropy
from trio_dynomite.commands.numeric import integer_argument
from trio_dynomite.commands.refusals import quoted
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.calls import Repair
from trio_dynomite.protocol.replies import bulk, integer, mapping
from trio_dynomite.server.deferred import ask_peers
from trio_dynomite.topology.partitioner import SLOT_COUNT

if TYPE_CHECKING:
    from trio_dynomite.server.session import Session


def repair(session: Session, args: list[bytes]) -> bytes | None:
    """CLUSTER REPAIR NOW [first-slot last-slot] | STATUS.

    NOW starts a repair on all connected nodes and replies with the number of pairs to compare.
    """
    what = args[2].upper()
    if what == b"STATUS" and len(args) == 3:
        return mapping([(bulk(name), value) for name, value in _status(session)], session.connection.resp)
    if what != b"NOW" or len(args) not in (3, 5):
        shown = quoted(args[2])
        raise CommandError(
            f"ERR CLUSTER REPAIR NOW [first-slot last-slot], or STATUS, not {shown} with {len(args) - 3} more"
        )
    if not session.server.coordinator.roster.settings.copies:
        raise CommandError("ERR replicas are not compared with memcached as storage, or in a plain cache")
    slots = [integer_argument(arg) for arg in args[3:]]
    if slots and not 0 <= slots[0] <= slots[1] < SLOT_COUNT:
        raise CommandError(f"ERR Invalid slots: 0 <= first <= last <= {SLOT_COUNT - 1}")
    own = session.server.coordinator.repair.repair(range(slots[0], slots[1] + 1) if slots else None)
    send_all = session.server.coordinator.broadcasts.send_all
    return ask_peers(session.connection, send_all, Repair(*slots), lambda counts: integer(own + sum(counts)))


def _status(session: Session) -> list[tuple[bytes, bytes]]:
    """Return the progress on this node."""
    whole: AntiEntropy = session.server.coordinator.repair
    now = whole.comparison
    return [
        (b"comparing-with", bulk(b"" if now is None else now.peer.name.encode())),
        (b"slots-left", integer(0 if now is None else now.slots_left)),
        (b"records-moved", integer(0 if now is None else now.records)),
        (b"peers-waiting", integer(len(whole.urgent))),
        (b"comparisons", integer(whole.compared)),
        (b"records-moved-in-all", integer(whole.repaired)),
        (b"digests-drifted", integer(whole.drifted)),
        (b"tombstone-rounds", integer(whole.tombstones.rounds)),
        (b"tombstones-collected", integer(whole.horizons.collector.collected)),
    ]
