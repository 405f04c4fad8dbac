"""The methods for streams and their consumer groups."""

from typing import Any

from trio_dynomite.client.arguments import flat, natural, pairs, policy, read_limits, some, trim
from trio_dynomite.client.commands import COMMANDS
from trio_dynomite.client.converters import (
    claimed,
    claimed_ids,
    entries,
    facts,
    flag,
    full_stream_facts,
    ok,
    pending,
    pending_entries,
    stream_facts,
    streams_read,
)
from trio_dynomite.client.spec import Id, Key, Keys, Pairs, Sender, Streams, Words, command_method


class StreamMethods[S: (str, bytes)](Sender[S]):
    """Commands on streams and their consumer groups."""

    @command_method
    def xadd(
        self,
        name: Key,
        fields: Pairs,
        id: Id = "*",
        maxlen: int | None = None,
        approximate: bool = True,
        nomkstream: bool = False,
        minid: Id | None = None,
        limit: int | None = None,
        ref_policy: str | None = None,
    ) -> S | None:
        """Put an entry, a dict of fields, at the end of a stream. Returns its id.

        Args:
            id: An id greater than all before; "*" lets the server choose one from its clock.
            nomkstream: Leave a missing stream missing, and return None.
            maxlen, minid: Drop the oldest entries: all but `maxlen`, or those with ids below `minid`.
            approximate: The server may keep more entries, if that saves work.
            limit: Drop at most this many; needs `approximate`.
            ref_policy: As in `xdelex`.

        Example:
            >>> db.xadd("events", {"kind": "login"}, id="1-1")
            b'1-1'
            >>> db.xread({"events": 0})
            [[b'events', [(b'1-1', {b'kind': b'login'})]]]
        """
        words: Words = [b"XADD", name]
        if nomkstream:
            words.append(b"NOMKSTREAM")
        words += trim(maxlen, minid, approximate, limit)
        if ref_policy is not None:
            words.append(policy(ref_policy))
        words += id, *pairs(fields)
        return self._run(COMMANDS["xadd"], words, name, None)

    @command_method
    def xlen(self, name: Key) -> int:
        """How many entries a stream has."""
        return self._run(COMMANDS["xlen"], (b"XLEN", name), name, None)

    @command_method
    def xrange(
        self, name: Key, min: Id = "-", max: Id = "+", count: int | None = None
    ) -> list[tuple[S, dict[S, S]]]:
        """Up to `count` entries with ids from `min` to `max`, the oldest first, as (id, fields).

        "-" and "+" are the two ends, and "(" before an id leaves that entry out."""
        words: Words = [b"XRANGE", name, min, max]
        if count is not None:
            words += b"COUNT", count
        return self._run(COMMANDS["xrange"], words, name, entries)

    @command_method
    def xrevrange(
        self, name: Key, max: Id = "+", min: Id = "-", count: int | None = None
    ) -> list[tuple[S, dict[S, S]]]:
        """As `xrange`, from `max` down to `min`."""
        words: Words = [b"XREVRANGE", name, max, min]
        if count is not None:
            words += b"COUNT", count
        return self._run(COMMANDS["xrevrange"], words, name, entries)

    @command_method
    def xread(
        self,
        streams: Streams,
        count: int | None = None,
        block: int | None = None,
        max_count: int | None = None,
        max_size: int | None = None,
    ) -> Any:
        """The entries that follow given ids: a list of [stream, entries], which is empty if there are none.

        Args:
            streams: Maps each stream to the last id that the caller knows. "$" is its newest.
            count: At most this many entries of each stream.
            block: Wait this many milliseconds for an entry; 0 for no limit.
            max_count, max_size: Limits on entries and bytes for all streams together, on servers that have
                them.
        """
        command = COMMANDS["xread"]
        words: Words = [b"XREAD"]
        if count is not None:
            words += b"COUNT", count
        words += read_limits(count, max_count, max_size)
        if block is not None:
            words += b"BLOCK", block
        words += b"STREAMS", *streams, *streams.values()
        return self._run(command, words, command.key_of(words), streams_read)

    @command_method
    def xdel(self, name: Key, *ids: Id) -> int:
        """Remove the entries with these ids. Returns how many of them existed."""
        return self._run(COMMANDS["xdel"], (b"XDEL", name, *ids), name, None)

    @command_method
    def xdelex(self, name: Key, *ids: Id, ref_policy: str = "KEEPREF") -> list[int]:
        """Remove entries, on servers that have XDELEX. For each: 1 if removed, -1 if missing, 2 if kept.

        Args:
            ref_policy: "KEEPREF" leaves them pending in groups, "DELREF" does not, and "ACKED" removes only
                those that all groups have acknowledged.
        """
        some(ids=ids)
        words = (b"XDELEX", name, policy(ref_policy), b"IDS", len(ids), *ids)
        return self._run(COMMANDS["xdelex"], words, name, None)

    @command_method
    def xtrim(
        self,
        name: Key,
        maxlen: int | None = None,
        approximate: bool = True,
        minid: Id | None = None,
        limit: int | None = None,
        ref_policy: str | None = None,
    ) -> int:
        """Shorten a stream. Returns how many entries it dropped.

        Args:
            maxlen, minid: Drop the oldest entries: all but `maxlen`, or those with ids below `minid`.
            approximate: The server may keep more entries, if that saves work.
            limit: Drop at most this many; needs `approximate`.
            ref_policy: As in `xdelex`.
        """
        some(maxlen_or_minid=maxlen is not None or minid is not None)
        words: Words = [b"XTRIM", name, *trim(maxlen, minid, approximate, limit)]
        if ref_policy is not None:
            words.append(policy(ref_policy))
        return self._run(COMMANDS["xtrim"], words, name, None)

    @command_method
    def xgroup_create(
        self, name: Key, groupname: Key, id: Id = "$", mkstream: bool = False, entries_read: int | None = None
    ) -> bool:
        """Start a group of consumers, which share a stream's entries. Returns True.

        Args:
            id: The group gets the entries after this one: "$" for only new ones, 0 for all.
            mkstream: Create the stream if it is missing.
            entries_read: How many entries count as read, for the group's lag.

        Raises:
            ResponseError: The group exists (BUSYGROUP), or the stream does not.
        """
        words: Words = [b"XGROUP", b"CREATE", name, groupname, id]
        if mkstream:
            words.append(b"MKSTREAM")
        if entries_read is not None:
            words += b"ENTRIESREAD", entries_read
        return self._run(COMMANDS["xgroup|create"], words, name, ok)

    @command_method
    def xgroup_setid(self, name: Key, groupname: Key, id: Id, entries_read: int | None = None) -> bool:
        """Let a group continue after the entry `id`. Returns True."""
        words: Words = [b"XGROUP", b"SETID", name, groupname, id]
        if entries_read is not None:
            words += b"ENTRIESREAD", entries_read
        return self._run(COMMANDS["xgroup|setid"], words, name, ok)

    @command_method
    def xgroup_destroy(self, name: Key, groupname: Key) -> bool:
        """Remove a group with all that it has pending. Returns whether it existed."""
        return self._run(COMMANDS["xgroup|destroy"], (b"XGROUP", b"DESTROY", name, groupname), name, flag)

    @command_method
    def xgroup_createconsumer(self, name: Key, groupname: Key, consumername: Key) -> int:
        """Add a consumer to a group. Returns 1 if it is new, and otherwise 0."""
        words = (b"XGROUP", b"CREATECONSUMER", name, groupname, consumername)
        return self._run(COMMANDS["xgroup|createconsumer"], words, name, None)

    @command_method
    def xgroup_delconsumer(self, name: Key, groupname: Key, consumername: Key) -> int:
        """Remove a consumer from a group. Returns how many pending entries went with it."""
        words = (b"XGROUP", b"DELCONSUMER", name, groupname, consumername)
        return self._run(COMMANDS["xgroup|delconsumer"], words, name, None)

    @command_method
    def xreadgroup(
        self,
        groupname: Key,
        consumername: Key,
        streams: Streams,
        count: int | None = None,
        block: int | None = None,
        noack: bool = False,
        claim_min_idle_time: int | None = None,
        max_count: int | None = None,
        max_size: int | None = None,
    ) -> Any:
        """As `xread`, for one consumer of a group. The entries stay pending until `xack`.

        Args:
            streams: Maps each stream to ">" for entries that no consumer has got, or to an id for this
                consumer's pending entries after it.
            noack: The entries count as acknowledged at once.
            claim_min_idle_time: Also take over entries that have been pending for this many milliseconds, on
                servers that can.
        """
        command = COMMANDS["xreadgroup"]
        words: Words = [b"XREADGROUP", b"GROUP", groupname, consumername]
        if count is not None:
            words += b"COUNT", count
        words += read_limits(count, max_count, max_size)
        if block is not None:
            words += b"BLOCK", block
        if noack:
            words.append(b"NOACK")
        if claim_min_idle_time is not None:
            words += b"CLAIM", natural(claim_min_idle_time)
        words += b"STREAMS", *streams, *streams.values()
        return self._run(command, words, command.key_of(words), streams_read)

    @command_method
    def xack(self, name: Key, groupname: Key, *ids: Id) -> int:
        """Tell a group that these entries are done. Returns how many of them were pending."""
        return self._run(COMMANDS["xack"], (b"XACK", name, groupname, *ids), name, None)

    @command_method
    def xackdel(self, name: Key, groupname: Key, *ids: Id, ref_policy: str = "KEEPREF") -> list[int]:
        """`xack` and `xdelex` in one step, on servers that have XACKDEL."""
        some(ids=ids)
        words = (b"XACKDEL", name, groupname, policy(ref_policy), b"IDS", len(ids), *ids)
        return self._run(COMMANDS["xackdel"], words, name, None)

    @command_method
    def xpending(self, name: Key, groupname: Key) -> dict[str, Any]:
        """What a group has pending: a dict with `pending`, the ids `min` and `max`, and `consumers`."""
        return self._run(COMMANDS["xpending"], (b"XPENDING", name, groupname), name, pending)

    @command_method
    def xpending_range(
        self,
        name: Key,
        groupname: Key,
        min: Id,
        max: Id,
        count: int,
        consumername: Key | None = None,
        idle: int | None = None,
    ) -> list[dict[str, Any]]:
        """Up to `count` pending entries with ids from `min` to `max`, as a dict for each.

        Args:
            consumername: Only those of this consumer.
            idle: Only those that were last delivered at least this many milliseconds ago.
        """
        words: Words = [b"XPENDING", name, groupname]
        if idle is not None:
            words += b"IDLE", natural(idle)
        words += min, max, natural(count)
        if consumername is not None:
            words.append(consumername)
        return self._run(COMMANDS["xpending"], words, name, pending_entries)

    @command_method
    def xclaim(
        self,
        name: Key,
        groupname: Key,
        consumername: Key,
        min_idle_time: int,
        message_ids: Keys,
        idle: int | None = None,
        time: int | None = None,
        retrycount: int | None = None,
        force: bool = False,
        justid: bool = False,
    ) -> list[Any]:
        """Hand pending entries to `consumername`. Returns those that it got, as (id, fields).

        Args:
            min_idle_time: Leave an entry that was delivered fewer milliseconds ago.
            idle, time: Record the delivery as this many milliseconds ago, or at this Unix time in
                milliseconds.
            retrycount: Record this number of deliveries.
            force: Also take entries that are not pending.
            justid: Return only ids, and count no delivery.
        """
        some(message_ids=message_ids)
        words: Words = [b"XCLAIM", name, groupname, consumername, natural(min_idle_time), *flat(message_ids)]
        if idle is not None:
            words += b"IDLE", idle
        if time is not None:
            words += b"TIME", time
        if retrycount is not None:
            words += b"RETRYCOUNT", retrycount
        if force:
            words.append(b"FORCE")
        if justid:
            words.append(b"JUSTID")
        return self._run(COMMANDS["xclaim"], words, name, None if justid else entries)

    @command_method
    def xautoclaim(
        self,
        name: Key,
        groupname: Key,
        consumername: Key,
        min_idle_time: int,
        start_id: Id = "0-0",
        count: int | None = None,
        justid: bool = False,
    ) -> list[Any]:
        """As `xclaim`, for up to `count` pending entries from `start_id` on.

        Returns the next `start_id`, the entries, and the ids of those that the stream no longer has. With
        `justid`, it returns only the ids of the entries."""
        words: Words = [b"XAUTOCLAIM", name, groupname, consumername, natural(min_idle_time), start_id]
        if count is not None:
            words += b"COUNT", natural(count)
        if justid:
            words.append(b"JUSTID")
        return self._run(COMMANDS["xautoclaim"], words, name, claimed_ids if justid else claimed)

    @command_method
    def xinfo_stream(self, name: Key, full: bool = False) -> dict[str, Any]:
        """A dict of facts on a stream, such as `length`. `full` adds its entries and groups."""
        words: Words = [b"XINFO", b"STREAM", name]
        if full:
            words.append(b"FULL")
        return self._run(COMMANDS["xinfo|stream"], words, name, full_stream_facts if full else stream_facts)

    @command_method
    def xinfo_groups(self, name: Key) -> list[dict[str, Any]]:
        """A dict for each group of a stream, with its `name`, `pending` and `lag`."""
        return self._run(COMMANDS["xinfo|groups"], (b"XINFO", b"GROUPS", name), name, facts)

    @command_method
    def xinfo_consumers(self, name: Key, groupname: Key) -> list[dict[str, Any]]:
        """A dict for each consumer of a group, with its `name`, `pending` and `idle`."""
        words = (b"XINFO", b"CONSUMERS", name, groupname)
        return self._run(COMMANDS["xinfo|consumers"], words, name, facts)
