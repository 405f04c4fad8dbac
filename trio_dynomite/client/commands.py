"""How the client treats each command: whether it may be sent again, and which key routes it."""

from collections.abc import Sequence
from math import inf

from attrs import define, field

from trio_dynomite.client.errors import DataError
from trio_dynomite.client.facts import ANNOUNCING, GROUPS, SEVERAL_KEYS, SPREADS

Word = bytes | str | int | float | memoryview
"""The types that can be sent."""

_REPEATABLE = (
    "ping echo time info lastsave role command command|count command|docs command|getkeys command|info "
    "command|list command|getkeysandflags config|get client|list client|id client|info client|getname "
    "cluster|info cluster|keyslot cluster|links cluster|myid cluster|nodes cluster|shards cluster|slots "
    "cluster|countkeysinslot cluster|getkeysinslot script|exists script|show function|list function|dump "
    "function|stats pubsub|channels pubsub|numpat pubsub|numsub pubsub|shardchannels pubsub|shardnumsub "
    "slowlog|get slowlog|len latency|latest latency|history latency|histogram memory|stats memory|doctor "
    "acl|cat acl|getuser acl|list acl|users acl|whoami acl|dryrun module|list"
)
"""Commands on nodes and connections that may be sent twice."""

_ALL_PRIMARIES = (
    "dbsize keys flushall flushdb script|load script|exists script|flush "
    "function|load function|delete function|flush config|set"
)
"""Commands that run on every primary of a Redis Cluster."""

_OWN = {
    "pubsub() or subscribe()": "subscribe psubscribe ssubscribe unsubscribe punsubscribe sunsubscribe",
    "pipeline(transaction=True) or transaction()": "multi exec discard watch unwatch",
    "db=… or a path in the URL": "select",
    "username=… and password=…": "auth hello",
    "at(level)": "dyno_config:conn_consistency",
    "at(timeout=…)": "dyno_config:conn_deadline",
    "cache=…": "client|tracking client|caching",
    "close()": "quit reset",
    "redis-cli": "monitor sync psync replconf client|reply readonly readwrite asking",
}
"""Commands that change a connection, which all callers share → their replacement."""
SETTINGS = frozenset(["client|setname", "client|setinfo", "client|no-evict", "client|no-touch"])
"""Commands that describe the client. They apply to all its connections, present and future."""
_SCRIPTS = frozenset(["eval", "evalsha", "fcall", "eval_ro", "evalsha_ro", "fcall_ro"])
_WAITS = ("wait", "waitaof")
_LEAST_MS = 10
"""The shortest time limit that is sent. Redis rounds it down, and 0 means none."""
_INSTEAD = {name: advice for advice, names in _OWN.items() for name in names.split()}
STATEFUL = frozenset(_INSTEAD)


@define(eq=False)
class Command:
    """How one command is routed."""

    name: str
    """The name in the command table: `get`, `xinfo|stream`."""
    is_read: bool = False
    """The command changes nothing, and may be sent again."""
    blocks: bool = False
    """The command may wait for a key, and needs a connection of its own."""
    key: int = 1
    """The index of the first key among the words; 0 for none."""
    counted: int = 0
    """The index of the number of keys, which precedes the keys; 0 for none."""
    is_streams: bool = False
    """The keys follow the word STREAMS."""
    spread: str = ""
    """How a client of a Redis Cluster divides the command and combines the replies: gather, scatter or sum
    for keys on several nodes, all for every node, scan for one node after the other. With least, a client
    also asks a single Redis on the shared connection."""
    has_several_keys: bool = False
    """The command may name keys besides the first."""
    announces: str = ""
    """What it enqueues to or publishes. It must not overtake its pipeline's writes of another kind."""
    is_special: bool = field(init=False)
    """The command blocks, or may have to be divided."""
    is_repeatable: bool = field(init=False)
    """The command may be sent again although it may have run."""
    is_script: bool = field(init=False)

    def __attrs_post_init__(self) -> None:
        self.is_special = self.blocks or bool(self.spread)
        self.is_repeatable = self.is_read or self.name == "watch" or (self.name in _WAITS and not self.spread)
        self.is_script = self.name in _SCRIPTS

    @property
    def title(self) -> str:
        """The name as users write it: `XINFO STREAM`."""
        return self.name.replace("|", " ").upper()

    def key_of(self, words: Sequence[Word]) -> Word | None:
        """The first key among the words of a command; None when it has none."""
        at = self.key
        if self.counted:
            at = self.counted + 1 if _number(words, self.counted) else 0
        elif self.is_streams:
            at = _option(words, "streams")
        return words[at] if 0 < at < len(words) else None

    def has_one_key(self, words: Sequence[Word]) -> bool:
        """Whether this request certainly concerns exactly one key."""
        if self.counted:
            return _number(words, self.counted) == 1
        if self.spread and self.key:
            return len(words) == 2 + (self.spread == "scatter")
        return bool(self.key) and not self.has_several_keys

    def blocks_s(self, words: Sequence[Word]) -> float:
        """How long a server may hold this request; 0 if it does not block."""
        at = self._limit_at(words)
        number = _number(words, at) if self.blocks and at else None
        if number is None or not number >= 0:
            return 0.0
        return (number / 1000 if self.is_streams or self.spread else number) or inf

    def with_limit(self, words: Sequence[Word], seconds: float) -> Sequence[Word]:
        """A blocking request with another time limit."""
        at, ms = self._limit_at(words), max(int(seconds * 1000), _LEAST_MS)
        return (*words[:at], ms if self.is_streams or self.spread else ms / 1000, *words[at + 1 :])

    def _limit_at(self, words: Sequence[Word]) -> int:
        return _option(words, "block") if self.is_streams else 1 if self.counted else len(words) - 1


def _number(words: Sequence[Word], at: int) -> float | None:
    """A word as a number. None if it is none, which the server will report."""
    try:
        return float(words[at])
    except IndexError, TypeError, ValueError:
        return None


def _option(words: Sequence[Word], name: str) -> int:
    """The index of the value of an option of XREAD or XREADGROUP; 0 if it is missing."""
    at = 1
    while at < len(words):
        word = _lower(words[at])
        if word in (name, "streams"):
            return at + 1 if word == name else 0
        at += {"group": 3, "noack": 1}.get(word, 2)
    return 0


def newest_streams(words: Sequence[Word]) -> list[tuple[int, int]]:
    """The indices of key and id for each stream that XREAD reads from `$`."""
    first = _option(words, "streams")
    count = (len(words) - first) // 2 if first else 0
    return [(at, at + count) for at in range(first, first + count) if words[at + count] in ("$", b"$")]


def _commands() -> dict[str, Command]:
    spreads = {name: spread for spread, names in SPREADS.items() for name in names.split()}
    spreads |= {**dict.fromkeys(_ALL_PRIMARIES.split(), "all"), "scan": "scan"}
    spreads |= dict.fromkeys(_WAITS, "least")
    announced = {name: kind for kind, names in ANNOUNCING.items() for name in names.split()}
    repeatable, several = frozenset(_REPEATABLE.split()), frozenset(SEVERAL_KEYS.split())
    found = {}
    for group, names in GROUPS.items():
        kind, _, place = group.partition(" ")
        for name in names.split():
            found[name] = Command(
                name,
                is_read=kind.endswith("read") or name in repeatable,
                blocks=kind.startswith("blocking"),
                key=int(place) if place.isdecimal() else 0,
                counted=int(place.removeprefix("count ")) if place.startswith("count ") else 0,
                is_streams=place == "streams",
                spread=spreads.get(name, ""),
                has_several_keys=name in several,
                announces=announced.get(name, ""),
            )
    return found


COMMANDS = _commands()
WATCH = COMMANDS["watch"]
WAITS = {name: Command(name, blocks=True, key=0) for name in _WAITS}
"""These commands on trio-dynomite, where any node answers them for the writes of all connections."""
_PARENTS = {name.partition("|")[0] for name in COMMANDS if "|" in name}


def name_of(words: Sequence[Word]) -> str:
    """The name of the command with these words, as in the command table."""
    if not words:
        raise DataError("a command needs at least its name")
    name = _lower(words[0])
    return f"{name}|{_lower(words[1])}" if name in _PARENTS and len(words) > 1 else name


def split(words: Sequence[Word]) -> Sequence[Word]:
    """The words of a command whose first argument may be several words, as with redis-py: `CONFIG GET`."""
    first = words[0] if words else None
    if (isinstance(first, str) and " " in first) or (isinstance(first, bytes) and b" " in first):
        return (*first.split(), *words[1:])
    return words


def lookup(words: Sequence[Word]) -> Command:
    """The command with these words. An unknown one is treated as a write of its first argument."""
    name = name_of(words)
    if name in _INSTEAD:
        raise DataError(
            f"{name.replace('|', ' ').upper()} would change a connection that all callers share; "
            f"use {_INSTEAD[name]}"
        )
    found = COMMANDS.get(name)
    if found is None:
        found = COMMANDS[name] = Command(name, has_several_keys=True)
    return found


def _lower(word: Word) -> str:
    return (bytes(word).decode("latin-1") if isinstance(word, bytes | memoryview) else str(word)).lower()
