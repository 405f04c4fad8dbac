"""Count how many entries of a stream a group has read and how many are left, as Redis does.

A group counts what it reads. If it started in the middle, or if entries were deleted in between, the count is
unknown. It becomes known again only where it follows from the stream's own counters.
"""

from collections.abc import Iterable

from trio_dynomite.data.stream import StreamBody
from trio_dynomite.data.stream_groups import Group


def _is_broken_after(body: StreamBody, entry_id: int) -> bool:
    """Whether an entry was deleted by id at `entry_id` or later."""
    return bool(body.max_deleted_id) and entry_id <= body.max_deleted_id and len(body) > 0


def position(body: StreamBody, entry_id: int) -> int | None:
    """Return how many entries were ever added up to `entry_id`, or None if that is unknown."""
    if not body.added:
        return 0
    if not len(body) and entry_id <= body.last_id:
        return body.added
    if entry_id and entry_id < body.max_deleted_id:
        return None
    if entry_id == body.last_id:
        return body.added
    first_id = body.first_id
    if entry_id > min(body.last_id, first_id) or (body.max_deleted_id and body.max_deleted_id >= first_id):
        return None
    return body.added - len(body) - body.left_out + (entry_id == first_id)


def read_after(body: StreamBody, group: Group, ids: Iterable[int]) -> int | None:
    """Return the group's counter after it has read these consecutive entries."""
    count, last_id, first_id = group.entries_read, group.last_id, body.first_id
    for entry_id in ids:
        if count is not None and last_id >= first_id and not _is_broken_after(body, last_id):
            count += 1
        elif body.added:
            count = position(body, entry_id)
        last_id = entry_id
    return count


def lag(body: StreamBody, group: Group) -> int | None:
    """Return how many entries the group has not read yet; None if that is unknown."""
    if not body.added:
        return 0
    count = group.entries_read
    if count is None or _is_broken_after(body, group.last_id):
        count = position(body, group.last_id)
    return None if count is None else body.added - count
