"""Key-space notifications: publish what happens to keys, to subscribers in the whole cluster.

The node that changes a key creates the event, which waits for a majority like its write (`HeldMessages`).
The peers get the events of a turn together. Each datacenter finds an expiry by itself, and so publishes it
only to its own nodes. Cluster clients subscribe at every primary, so a `shard_port` has only the events of
its own keys. Source: https://valkey.io/topics/notifications
"""

import re
from collections.abc import Callable
from functools import cache, partial
from typing import TYPE_CHECKING

from attrs import define

from trio_dynomite.access.gate import acting
from trio_dynomite.cluster.links.broadcast import Entries, Topic
from trio_dynomite.commands.table import EVERY_SPEC
from trio_dynomite.config.observing import EVENT_CLASSES
from trio_dynomite.coordinator.replication.messages import Message
from trio_dynomite.data.databases import is_hidden, split
from trio_dynomite.data.stamp import pack, unpack
from trio_dynomite.protocol.calls import KeyEvents, Source
from trio_dynomite.server.messages.missable import UNASKED
from trio_dynomite.server.modes import GATED

if TYPE_CHECKING:
    from trio_dynomite.coordinator.coordinator import Coordinator
    from trio_dynomite.server.connection.connection import Connection
    from trio_dynomite.server.messages.audience import Audience
    from trio_dynomite.server.messages.pubsub import PubSub
    from trio_dynomite.server.shares import Shares

NOTIFY = b"notify"
"""The topic under which all nodes share the classes that CONFIG SET enables (`links/broadcast.py`)."""

_OF_KEY = re.compile(rb"__keyspace@([0-9]{1,10})__:(.*)", re.DOTALL)
_CLASSES = "g$lshzxetdn"
_ALL = frozenset("g$lshzxetd")
_KNOWN = frozenset(EVENT_CLASSES)
_BY_CATEGORY = {
    **dict.fromkeys(("string", "bitmap", "hyperloglog"), "$"),
    "keyspace": "g",
    "list": "l",
    "set": "s",
    "hash": "h",
    "sortedset": "z",
    "stream": "t",
}
"""The classes of the events that have the name of a command."""
_BY_NAME = {
    **dict.fromkeys(("rename_from", "rename_to", "copy_to", "move_from", "move_to"), "g"),
    **dict.fromkeys(("zincr", "georadiusstore", "geosearchstore"), "z"),
    "sortstore": "l",
    "hexpired": "h",
    "xgroup": "t",
    "expired": "x",
    "evicted": "e",
    "keymiss": "m",
    "new": "n",
}
"""Those of other events, by their name up to a hyphen."""


def key_of_channel(channel: bytes) -> tuple[int, bytes] | None:
    """Return the database and the key whose events a channel has; None for other channels."""
    found = _OF_KEY.fullmatch(channel)
    return None if found is None else (int(found[1]), found[2])


@cache
def class_of(event: str) -> str:
    """Return the letter of an event's class. Those of modules and data types have "d"."""
    categories = EVERY_SPEC[event].categories if event in EVERY_SPEC else ()
    letters = [_BY_CATEGORY[category] for category in categories if category in _BY_CATEGORY]
    return letters[0] if letters else _BY_NAME.get(event.partition("-")[0], "d")


def parse_classes(text: bytes) -> frozenset[str]:
    """Parse `notify-keyspace-events`, with A expanded. Raises ValueError."""
    letters = frozenset(text.decode("latin-1"))
    if not letters <= _KNOWN:
        raise ValueError("Invalid event class character. Use 'Ag$lshzxeKEtmdn'.")
    return letters - {"A"} | (_ALL if "A" in letters else frozenset())


def format_classes(letters: frozenset[str]) -> bytes:
    """The letters as CONFIG GET writes them."""
    classes = "A" if letters >= _ALL else "".join([letter for letter in _CLASSES if letter in letters])
    return (classes + "".join([letter for letter in "KEm" if letter in letters])).encode()


@define(eq=False)
class Notifications:
    """The notifications of one node."""

    coordinator: Coordinator
    pubsub: PubSub
    audience: Audience
    shares: Shares
    letters: frozenset[str] = frozenset()
    """The enabled classes, with K for channels of keys and E for channels of events."""
    since: int = 0
    """The timestamp of the CONFIG SET that enabled them."""
    _ways: bytes = b""
    """As `KeyEvents.letters`."""

    def __attrs_post_init__(self) -> None:
        self.coordinator.common.topics[NOTIFY] = Topic(self._entries, self._merge)

    def want(self, letters: frozenset[str], since: int = 0) -> None:
        """From now on these are wanted of this node: since the stamp `since`, or since now."""
        self.letters, self.since = letters, since or self.coordinator.keyspace.clock.next()
        self._ways = b"".join([letter.encode() for letter in "KE" if letter in letters])
        keyspace = self.coordinator.keyspace
        keyspace.wants_events = bool(letters & {"K", "E"} and letters - {"K", "E"})
        keyspace.event_classes = letters if keyspace.wants_events else frozenset()
        keyspace.on_event = self._happened if keyspace.wants_events else None
        keyspace.on_expiry = partial(self._happened, is_local=True)
        keyspace.store.on_new = self._is_new if keyspace.wants_events and "n" in letters else None

    def share(self, then: Callable[[], None]) -> None:
        """Enable this node's classes on all nodes, because keys change on their primaries.

        Call `then` when the connected nodes have them. The others follow when they are back.
        """
        self.coordinator.common.send(NOTIFY, self._entries(), then)

    @property
    def _word(self) -> bytes:
        """Return every letter. CONFIG GET omits "n" beside A."""
        return "".join(sorted(self.letters)).encode()

    def _entries(self) -> Entries:
        return [self._word, pack(self.since)]

    def _merge(self, entries: Entries) -> int:
        since = unpack(entries[1])
        if since > self.since:
            self.want(parse_classes(entries[0]), since)
            self.coordinator.common.pass_on(NOTIFY, entries)
        return since

    def _happened(self, name: str, key: bytes, *, is_local: bool = False) -> None:
        if class_of(name) in self.letters:
            word = name.encode()
            source = 0 if is_local or word in UNASKED else Source.EVENT
            event = Message([KeyEvents.name, self._ways, word, key], source, is_local)
            self.coordinator.messages.add_event(self.coordinator.table.of_key(key), event)

    def _is_new(self, key: bytes) -> None:
        """Publish the event of a new key, which its primary creates."""
        if self.coordinator.table.of_key(key).is_primary and not is_hidden(key):
            self._happened("new", key)

    def _publish(self, event: bytes, name: bytes, letters: bytes) -> None:
        database, key = split(name)
        only = partial(self._is_for, name, database, key)
        if b"K" in letters:
            self.pubsub.publish(b"__keyspace@%d__:%b" % (database, key), event, only)
        if b"E" in letters:
            self.pubsub.publish(b"__keyevent@%d__:%b" % (database, event), key, only)

    def _is_for(self, name: bytes, database: int, key: bytes, connection: Connection) -> bool:
        """Whether a subscriber gets the events of a key."""
        state = connection.state
        if state.modes & GATED and not acting(connection.shared.users, state.user).may_read(database, key):
            return False
        if not state.is_at_shard_port or not self.shares.has_slots:
            return True
        replica_set = self.coordinator.table.of_key(name)
        return self.shares.has_events(replica_set, state.created_s, self.audience.sender.listening)

    def deliver(self, call: KeyEvents) -> None:
        """Give events to this node's subscribers."""
        for name, key in zip(call.events[::2], call.events[1::2], strict=True):
            self._publish(name, key, call.letters)
