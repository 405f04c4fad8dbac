r"""Names: the keys of records, with their database.

In database 0 the name is the key itself. In others the database precedes the key: `\xff{db1}user:7`. The same
applies in database 0 to a key that looks like such a name. Code that merges, moves or stores records handles
names only. A name has the same position on the ring as its key (`topology/partitioner.py`).

Each datacenter also has a **hidden** database, whose number has ten digits, for `coordinator/locks/`. Its
keys are names, so a hidden record has the position of the key that it is about.
"""

import re
from collections.abc import Iterable
from zlib import crc32

MARK = b"\xff{db"
"""The prefix of names with a database. Names that sort before it have none."""
HIDDEN = 1_000_000_000
"""The lowest number of a hidden database."""
NOWHERE = b"\xff{db9999999999}"
"""The prefix of a hidden database that no datacenter has, and so no record."""
GROUP = b"\xff{db0}{"
"""Begins the name of a group (`coordinator/locks/groups.py`), and that of no key. It goes on with a hash tag
of two bytes for the group's first slot, a brace, two bytes with its last slot, its purpose and its keys."""
LAST_SLOT = slice(len(GROUP) + 3, len(GROUP) + 5)
RESTORING = b"trio-dynomite:restoring"
"""The key that names a backup while that is restored."""
_NUMBERED = re.compile(rb"\xff\{db(0|[1-9][0-9]{0,9})\}")


def prefix_of(database: int) -> bytes:
    """Return the prefix of all names of a numbered database."""
    return b"\xff{db%d}" % database


def name_of(database: int, key: bytes) -> bytes:
    """Return the name of a key."""
    return prefix_of(database) + key if database or _NUMBERED.match(key) else key


def split(name: bytes) -> tuple[int, bytes]:
    """Return the database and the key of a name."""
    found = _NUMBERED.match(name)
    return (0, name) if found is None else (int(found[1]), name[found.end() :])


def key_of(name: bytes) -> bytes:
    """Return the key of a name, as clients see it."""
    if name < MARK:
        return name
    database, key = split(name)
    return key if database < HIDDEN else split(key)[1]


def within(database: int, names: Iterable[bytes]) -> list[bytes]:
    """Return the names that belong to a database."""
    if not database:
        return [name for name in names if name < MARK or not split(name)[0]]
    prefix = prefix_of(database)
    return [name for name in names if name.startswith(prefix)]


def is_hidden(name: bytes) -> bool:
    """Whether a name is one that clients never see."""
    return name >= MARK and split(name)[0] >= HIDDEN


def numbered_database(name: bytes) -> int:
    """Return the database of a name, or 0 if it is hidden."""
    database = split(name)[0]
    return database if database < HIDDEN else 0


def is_never_evicted(name: bytes) -> bool:
    """Whether the cluster itself depends on a record. `native/eviction.pyx` has the same rule."""
    return name == RESTORING or is_hidden(name)


def hidden_prefix(datacenter: str) -> bytes:
    """Return the prefix of a datacenter's hidden names."""
    return prefix_of(HIDDEN + crc32(datacenter.encode()))


def slots_of_lock(slot: int, name: bytes) -> range:
    """Return the slots in which a lock may have keys. `slot` is that of its name, a key or a group."""
    return range(slot, 1 + (int.from_bytes(name[LAST_SLOT]) if name.startswith(GROUP) else slot))


def commit_log_of(datacenter: str) -> bytes:
    """Return the name of a datacenter's commit log. What follows the prefix is the name of no key."""
    return hidden_prefix(datacenter) + prefix_of(0) + b"journal"
