"""The driver for memcached: meta commands, one envelope a key, and compare-and-swap.

    0xD7, 1, then the record as `codec.py` writes it

A value that has no such head was written by somebody else, before this node had the server: it counts as
older than anything a node writes. An envelope outlives its expiry time, and a tombstone its deletion, by the
`grace`, so that an older write that comes late finds it. A write names the version that was read; where
memcached has another by now, or none, it refuses, and the store looks again.

Source: memcached's doc/protocol.txt, "Meta Commands".
"""

from base64 import b64encode
from math import ceil
from types import NoneType

from attrs import frozen

from trio_dynomite.commands.refusals import STRINGS_ONLY
from trio_dynomite.data.codec import decode_record, encode_record
from trio_dynomite.data.record import COUNTS, EXPIRES, VALUE, Record, has_body
from trio_dynomite.data.stamp import TICK
from trio_dynomite.errors import CommandError, ProtocolError
from trio_dynomite.protocol.frames import MISTAKES
from trio_dynomite.storage.remote.cache import Entry
from trio_dynomite.storage.remote.driver import Reply

KEY_MAX, ENCODED_MAX = 250, 186
"""Bytes of a key, before base 64 if that is needed."""
_HEAD = b"\xd7\x01"
_NOT_KEPT = (b"SERVER_ERROR out of memory storing object", b"SERVER_ERROR object too large for cache")
"""The reply if there is no room for an item. memcached has then deleted the key."""
_OVERHEAD = 1024
"""Bytes of an item beside its value, with the key."""
_FOREIGN = TICK | 1
"""The timestamp of a value that no node has written."""
_RELATIVE_MAX_S = 30 * 24 * 3600
"""memcached takes a longer time for a date."""


@frozen
class MemcachedDriver:
    """Implements `remote.driver.Driver` for memcached."""

    item_max: int
    """Bytes of the largest item."""
    grace_s: float
    identity_key: bytes = b"\x01identity"
    libraries_key: bytes = b"\x01libraries"
    outdated_key: bytes = b"\x01outdated"
    """The keys of the node's identity, its libraries, and the times at which slots have moved."""

    def refusal(self, key: bytes) -> str | None:
        """Refuse empty keys, and keys over 250 bytes."""
        if key in (self.identity_key, self.libraries_key, self.outdated_key):
            return "ERR this key is the node's own"
        longest = KEY_MAX if _is_plain(key) else ENCODED_MAX
        if 0 < len(key) <= longest:
            return None
        return f"ERR memcached storage takes keys like this of 1 to {longest} bytes, not of {len(key)}"

    def check(self, key: bytes, record: Record) -> None:
        """Refuse what is no string, or too large for an item."""
        if has_body(record) or type(record[COUNTS]) is int:
            raise CommandError(STRINGS_ONLY)
        if record[VALUE] is not None and len(record[VALUE]) > self.item_max - _OVERHEAD:
            raise CommandError(
                f"ERR memcached storage takes values of up to {self.item_max - _OVERHEAD} bytes"
                f" ([memcached] item_size), not of {len(record[VALUE])}"
            )

    def read(self, key: bytes) -> bytes:
        """Return the request for a key's value and version."""
        return b"mg %s v c\r\n" % _named(key)

    def found(self, key: bytes, reply: Reply) -> Entry:
        """Return the record in an envelope, or nothing."""
        if reply[:2] == b"EN":
            return Entry(None)
        if reply[:3] != b"VA ":
            raise ProtocolError(f"memcached cannot read a key: {_shown(reply)}")
        head, _, rest = reply.partition(b"\r\n")
        data = rest[:-2]
        version = next((flag[1:] for flag in head.split()[2:] if flag[:1] == b"c"), None)
        if version is None:
            raise ProtocolError(f"memcached did not return a key's version: {_shown(head)}")
        return Entry(_written(data) or (_FOREIGN, data, 0, 0, None), version)

    def write(self, key: bytes, entry: Entry, now_ms: int) -> bytes:
        """Return the request that writes the envelope over the version that was read."""
        if entry.record is None:
            return b"md %s%s\r\n" % (_named(key), b" C" + entry.version if entry.version else b"")
        data = _HEAD + encode_record(entry.record)
        over = b"C" + entry.version if entry.version else b"ME"
        ttl = self._ttl(entry.record, now_ms)
        name, flag = (key, b"") if _is_plain(key) else (b64encode(key), b" b")
        return b"ms %s %d%s T%d c %s\r\n%s\r\n" % (name, len(data), flag, ttl, over, data)

    def _ttl(self, record: Record, now_ms: int) -> int:
        """Return when the server may delete it: seconds from now, or a date; 0: never."""
        if record[VALUE] is not None and not record[EXPIRES]:
            return 0
        left_s = ceil(max(record[EXPIRES] - now_ms, 0) / 1000 + self.grace_s) + 1
        return left_s if left_s <= _RELATIVE_MAX_S else now_ms // 1000 + left_s

    def wrote(self, entry: Entry, reply: Reply) -> bool:
        """Whether it was written (HD). EX, NF and NS mean that there is another version, or none.

        An item without room counts as written, and evicted immediately."""
        answer = reply[:2]
        if answer == b"HD":
            at = reply.find(b" c")
            entry.version = b"" if at < 0 else reply[at + 2 :].split()[0]
            return True
        if entry.record is None and answer == b"NF":
            entry.version = b""
            return True
        if answer in (b"EX", b"NF", b"NS"):
            return False
        if reply.startswith(_NOT_KEPT):
            entry.version = b""
            if not entry.is_dirty and not entry.commits:
                entry.record = None
            return True
        raise ProtocolError(f"memcached cannot write a key: {_shown(reply)}")

    def flush(self) -> bytes:
        """Return the request that deletes everything."""
        return b"flush_all\r\n"

    def done(self, reply: Reply) -> None:
        """Raise an error if the reply is one."""
        if b"ERROR" in reply[:12]:
            raise ProtocolError(f"memcached cannot carry this out: {_shown(reply)}")


def _written(data: bytes) -> Record | None:
    """The record in an envelope; None when it is none, even if it begins like one."""
    if data[:2] != _HEAD:
        return None
    try:
        record = decode_record(data[2:])
        _, value, _, expires_ms, counts = record
        numbers = [expires_ms, *[number for count in counts or () for number in count]]
    except MISTAKES:
        return None
    is_sound = type(value) in (bytes, NoneType) and type(counts) in (tuple, NoneType)
    return record if is_sound and all([type(number) is int for number in numbers]) else None


def _is_plain(key: bytes) -> bool:
    """Whether a key may be sent without base 64."""
    return key.isalnum() or all([32 < letter < 127 for letter in key])


def _named(key: bytes) -> bytes:
    """Return a key for a request of one line, with its flag if it is in base 64."""
    return key if _is_plain(key) else b64encode(key) + b" b"


def _shown(reply: bytes) -> str:
    return reply[:100].decode("latin-1").strip()
