"""Convert a key to its position on the ring and to its storage slot.

There are two families. `slots` is Redis Cluster's CRC16 into 16384 slots, which cluster clients compute as
well: the slot is the position. A Dynomite hash (`hashes.HASHES`) gives a 32-bit position, and its top 14 bits
are the slot. So storage, digests and repair always have 16384 slots.

The functions take names (`data/databases.py`): a key has the same position in all databases.
"""

from binascii import crc_hqx
from collections.abc import Callable
from functools import cache

from attrs import field, frozen

from trio_dynomite.data.databases import MARK, key_of
from trio_dynomite.topology.hashes import HASHES, Hash

SLOT_COUNT = 16_384
SLOTS = "slots"
_SLOT_MASK = SLOT_COUNT - 1
_HASH_BITS = 32
_SLOT_SHIFT = 18
_REDIS_TAG = "{}"
BRACE = ord("{")
"""`in` takes ten times as long for bytes: it first fails to read them as a number."""
_MARKED_AT = MARK.index(b"{") + 1


@frozen(kw_only=True)
class Partitioner:
    """How a cluster places keys. Compared by name and hash tag; build one with `make`.

    `position` returns a name's position on the ring, 0 to `ring_size` - 1; `slot` its storage slot, 0 to
    16383; `slot_of_position` the slot of a position. All three are plain functions.
    """

    name: str
    hash_tag: str
    ring_size: int
    position: Callable[[bytes], int] = field(eq=False, repr=False)
    slot: Callable[[bytes], int] = field(eq=False, repr=False)
    slot_of_position: Callable[[int], int] = field(eq=False, repr=False)

    @property
    def slot_count(self) -> int:
        """The number of storage slots: 16384, whatever the ring."""
        return SLOT_COUNT

    @property
    def fingerprint(self) -> str:
        """The properties that all nodes of a cluster share; peers compare it in the handshake."""
        return f"{self.name}/{self.hash_tag}"

    def may_have_tag(self, name: bytes) -> bool:
        """Whether a name's key has the character that opens a hash tag."""
        return bool(self.hash_tag) and ord(self.hash_tag[0]) in key_of(name)


def make(name: str, hash_tag: str) -> Partitioner:
    """Make the partitioner `name`: `slots`, or one of `HASHES`.

    `hash_tag` has the two characters around the part of a key that is hashed, or "" for none. `slots` always
    uses Redis Cluster's `{}`, because its clients do. Raises ValueError for invalid arguments.
    """
    if name == SLOTS:
        return _slots(hash_tag)
    if name not in HASHES:
        known = ", ".join((SLOTS, *HASHES))
        raise ValueError(f"partitioner {name!r} is not known; use one of {known}")
    return _hashed(name, hash_tag, HASHES[name])


def _slots(hash_tag: str) -> Partitioner:
    if hash_tag not in ("", _REDIS_TAG):
        raise ValueError(
            f"hash tag {hash_tag!r} does not fit partitioner 'slots': Redis Cluster clients use '{{}}'; "
            "leave it out, or choose a hash such as 'murmur'"
        )
    return Partitioner(
        name=SLOTS,
        hash_tag=_REDIS_TAG,
        ring_size=SLOT_COUNT,
        position=redis_slot,
        slot=redis_slot,
        slot_of_position=_same,
    )


def redis_slot(key: bytes) -> int:
    """Return Redis Cluster's slot of a name's key
    (https://redis.io/docs/latest/operate/oss_and_stack/reference/cluster-spec/).

    It hashes the part between the first `{` and the next `}`, or the whole key if that is empty.
    """
    if BRACE in key:
        start = key.find(b"{") + 1
        if start == _MARKED_AT and key >= MARK:
            key = key_of(key)
            start = key.find(b"{") + 1 or len(key)
        end = key.find(b"}", start)
        if end > start:
            return crc_hqx(key[start:end], 0) & _SLOT_MASK
    return crc_hqx(key, 0) & _SLOT_MASK


def tag_of(slot: int) -> bytes:
    """Return a hash tag, without its braces, to which `redis_slot` gives this slot."""
    return _tags()[slot]


@cache
def _tags() -> dict[int, bytes]:
    """Two bytes have every checksum, so each slot has four tags. Few of these have a brace."""
    tags = [number.to_bytes(2) for number in range(1 << 16)]
    return {crc_hqx(tag, 0) % (1 << 14): tag for tag in tags if b"}" not in tag}


def _same(position: int) -> int:
    return position


def _top_bits(position: int) -> int:
    return position >> _SLOT_SHIFT


def _hashed(name: str, hash_tag: str, hash_key: Hash) -> Partitioner:
    place = _tagged(hash_key, hash_tag) if hash_tag else hash_key

    def position(name: bytes) -> int:
        return place(key_of(name) if name >= MARK else name)

    def slot(name: bytes) -> int:
        return position(name) >> _SLOT_SHIFT

    return Partitioner(
        name=name,
        hash_tag=hash_tag,
        ring_size=1 << _HASH_BITS,
        position=position,
        slot=slot,
        slot_of_position=_top_bits,
    )


def _tagged(hash_key: Hash, hash_tag: str) -> Hash:
    """Hash only the tag of a key, as Dynomite does. If the tag is empty, hash the whole key, as Redis
    Cluster does."""
    if len(hash_tag) != 2 or not hash_tag.isascii():
        raise ValueError(
            f"hash tag {hash_tag!r} must be two ASCII characters such as '{{}}', or empty for no tags"
        )
    opening, closing = hash_tag[0].encode(), hash_tag[1].encode()

    def position(key: bytes) -> int:
        if opening in key:
            start = key.find(opening) + 1
            end = key.find(closing, start)
            if end > start:
                return hash_key(key[start:end])
        return hash_key(key)

    return position
