"""Decide from the answers of its replicas what has become of a request whose id is revoked."""

from collections.abc import Collection, Mapping

from attrs import frozen

from trio_dynomite.coordinator.requests.request_id import UNDONE
from trio_dynomite.coordinator.routing.levels import QUORUM_FRAMES_FROM, quorum
from trio_dynomite.protocol.calls import FoundReplies


@frozen
class Evidence:
    """A replica's answer, in the time of the node that has asked for it (`Turn.steady_ms`)."""

    replies: Mapping[tuple[int, int], bytes | None]
    """For each request id and place with a record, the reply. None: the write may be gone."""
    since_ms: float
    offered_ms: float

    @classmethod
    def of(cls, found: FoundReplies, now_ms: float) -> Evidence:
        """Read an answer that has just come. Its time under way makes it prove less, never more."""
        replies = {
            (request_id, at): reply if is_kept else None
            for request_id, first, each, is_kept in sorted(found.records, key=lambda record: record[3])
            for at, reply in enumerate(each, first)
        }
        return cls(replies, now_ms - 1000 * found.complete_s, now_ms - 1000 * found.unoffered_s)


def outcome_of(
    request: tuple[int, int],
    sent_ms: float,
    primary: str,
    replica_sets: Collection[Collection[str]],
    evidence: Mapping[str, Evidence],
) -> bytes | None:
    """Return the reply of a request that has survived, UNDONE if it has not, and None if that is open.

    `request` is its id and place. `replica_sets` are all on which `primary` can have run it."""
    if reply := next(filter(None, [one.replies.get(request) for one in evidence.values()]), None):
        return reply
    if (racks := min(map(len, replica_sets))) < QUORUM_FRAMES_FROM:
        return None  # the primary has sent no records, and keeps its writes in any case
    never_got = {
        name for name, one in evidence.items() if one.since_ms < sent_ms and request not in one.replies
    }
    others = {name for names in replica_sets for name in names} - {primary}
    if primary in never_got or others <= never_got:
        return UNDONE
    # A replica that has got the write may have offered it to these.
    may_have = others - {name for name in never_got if evidence[name].offered_ms < sent_ms}
    return UNDONE if 1 + len(may_have) < quorum(racks) else None
