"""Answer a forwarded write from its quorum frame, without waiting for the primary's answer.

With three racks, the primary and this node are a majority. The primary has stored the write before the frame
leaves, and the frame has its reply record. So the write is committed when this node has stored it, too. That
saves a round trip between racks. `tests/properties/test_failover_model.py` shows that it cannot be undone.

The primary's answer is still awaited:

* if this node would not acknowledge the frame in the same turn, or its acknowledgement would not count;
* while the ring changes, with several datacenters, and at the SAFE levels, where a reply promises more;
* for requests in a lane, whose order rests on the order of the answers;
* if the frame has messages or key-space events, or is from a version that does not say so. The primary
  publishes them when it is acknowledged, so the client's next message would overtake them.
"""

from typing import TYPE_CHECKING

import msgspec
from attrs import define, field

from trio_dynomite.coordinator.forwarding.group import has_open_replies
from trio_dynomite.coordinator.replication.reply_log import MESSAGES
from trio_dynomite.model import Level
from trio_dynomite.protocol.frames import Ability

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.coordinator.forwarding.group import Group

_RECORDS_MESSAGES = int(Ability.MESSAGE_RECORDS)
_LONG_BYTES = 1 << 16
"""More records are not worth decoding, since the answer brings the same replies."""
Records = list[tuple[int, int, list[bytes]]]
"""As in `ReplyRecords`."""
_decode = msgspec.msgpack.Decoder(Records).decode


@define(eq=False)
class EarlyReplies:
    """Those of one node."""

    roster: Roster
    groups: dict[int, Group]
    """`GroupSender.answerable`."""
    merged: list[tuple[Peer, Records]] = field(factory=list)
    """This turn's records of this node's request ids, each with the primary that has sent them."""

    def note(self, primary: Peer, parts: dict[int, bytes]) -> None:
        """Note the reply records of a quorum frame that counts, and is merged without gaps."""
        is_silent = self.groups and MESSAGES not in parts and primary.reported.flags & _RECORDS_MESSAGES
        records = parts.get(self.roster.node.id) if is_silent else None
        if records and len(records) < _LONG_BYTES and not has_open_replies(records):
            self.merged.append((primary, _decode(records)))

    def answer(self) -> None:
        """End the groups whose replies have come. Called after the commit."""
        merged, self.merged, store = self.merged, [], self.roster.store
        is_stored = store.gate is None and not store.health.has_unstored
        if not is_stored or self.roster.own.handicap:
            return
        for primary, records in merged:
            for request_id, at, replies in records:
                group = self.groups.get(request_id)
                if group and not at and len(replies) == len(group.requests) and _is_majority(group, primary):
                    group.replied(replies, 0)


def _is_majority(group: Group, primary: Peer) -> bool:
    """Whether this node and the primary are all that a group's level needs."""
    replica_set = group.replica_set
    return (
        primary is group.peer is replica_set.primary
        and replica_set.acks[Level.DC_QUORUM] == 1
        and replica_set.serves
        and replica_set.is_stable
        and primary.reported.has_same_ring
        and not (replica_set.remote or group.joint_quorums)
    )
