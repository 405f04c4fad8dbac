"""Define the specs in the command table.

A spec has all facts of a command, so that other code need not ask for its name. A command is a plain function
`(keyspace, args) -> encoded reply`. It runs on ONE node and sees only the keys of its arguments.
"""

import enum
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, NamedTuple

from attrs import define, field

from trio_dynomite.commands.data_types import DataType
from trio_dynomite.commands.keyspace import Keyspace
from trio_dynomite.commands.numeric import parse_int64
from trio_dynomite.data.excerpts import Extent
from trio_dynomite.data.uses import Uses
from trio_dynomite.errors import CommandError


class Routing(enum.Enum):
    """How a command reaches the nodes that hold its keys."""

    KEY = "key"  # all keys in one slot; one node runs it
    SUM = "sum"  # split by owner, integer replies added: DEL EXISTS UNLINK TOUCH
    GATHER = "gather"  # split by owner, array elements put back in request order: MGET
    SCATTER = "scatter"  # split by owner, every part must say OK: MSET
    KEYSPACE = "keyspace"  # walks every slot of the cluster: KEYS SCAN DBSIZE RANDOMKEY FLUSHALL
    SESSION = "session"  # about the connection or the node that got it; needs no keys


class Gather(enum.Enum):
    """Which keys of a KEY command may be on other nodes: keys that it only reads are fetched first."""

    NO = "no"  # all keys live where the command runs, or it is refused with CROSSSLOT
    READS = "reads"  # it writes none: SINTER, PFCOUNT
    ALL_BUT_FIRST = "all but first"  # it writes the first of its keys: SINTERSTORE, BITOP
    ALL_BUT_LAST = "all but last"  # it writes the last of its keys: SORT … STORE


class Lua(enum.Enum):
    """What the first argument of a command that runs Lua is."""

    SOURCE = "source"
    SHA = "sha"
    FUNCTION = "function"


class Lists(enum.Enum):
    """What a listing tells of the keys of a database."""

    ALL = "all"
    PAGE = "page"
    ONE = "one"
    COUNT = "count"


class Databases(NamedTuple):
    """The databases that a request uses."""

    named: Sequence[bytes] = ()
    """The arguments with their numbers."""
    has_selected: bool = True
    has_all: bool = False


TO_LIST, TO_SORTED_SET, TO_STREAM, MESSAGE, OTHER_WRITE = 1, 2, 4, 8, 16
"""Kinds of writes and messages. They are combined as plain numbers, because every write needs them."""

Handler = Callable[[Keyspace, list[bytes]], bytes]
"""Runs a command: (keyspace, arguments with the name first) → encoded reply. May raise CommandError."""
UsesOf = Callable[[list[bytes]], Uses]
ExtentsOf = Callable[[list[bytes], list[bytes]], list[Extent]]
"""Gets the arguments and the keys."""
type Access = tuple[bytes, list[str]]
"""A key and its flags: RO, RW, OW or RM, then access, update, insert, delete."""
NumberOf = Callable[[bytes], int]
"""Returns the database that an argument names. Raises CommandError if it may not be used."""


@define(kw_only=True)
class CommandSpec:
    """One command of the table (https://redis.io/docs/latest/commands/command/)."""

    name: str
    """Lower case; of a subcommand `parent|child`."""
    arity: int
    """Number of arguments with the name; -n: n or more."""
    flags: frozenset[str]
    """Redis's flags: write, readonly, denyoom, fast, admin, loading, stale, noscript…"""
    first: int = 0
    """Index of the first key among the arguments; 0: no keys."""
    last: int = 0
    """Index of the last key; negative counts from the end."""
    step: int = 1
    """Distance between keys."""
    routing: Routing = Routing.KEY
    handler: Handler | None = None
    """None for SESSION and KEYSPACE specs: the server and the coordinator answer those."""
    categories: tuple[str, ...] = ()
    """ACL categories without the @."""
    keys_of: Callable[[list[bytes]], list[bytes]] | None = None
    """Finds the keys if their positions depend on the arguments (EVAL, XREAD, ZUNION…), in the order of
    COMMAND GETKEYS. It never raises: for bad arguments it returns the keys it finds, and the handler reports
    the error."""
    gather: Gather = Gather.NO
    more_keys: Callable[[Keyspace, list[bytes]], list[bytes]] | None = None
    """Finds more keys to read that depend on the values of the others (SORT's weights), once these were
    fetched. It never raises, like `keys_of`."""
    patterns: Callable[[list[bytes]], list[tuple[bytes, bytes]]] | None = None
    """Finds the arguments from which `more_keys` makes keys, each with its option."""
    lookups: Sequence[Callable[[Keyspace, list[bytes]], tuple[list[bytes], Uses]]] = ()
    """Find what it really reads of `more_keys`. Each needs the keys of those before. Raise CommandError."""
    needs_every_key: Callable[[list[bytes]], bytes | None] | None = None
    """Finds the first option for which a user must be allowed to read every key."""
    blocking: Callable[[list[bytes]], float] | None = None
    """Parses the timeout of a blocking command, in seconds; 0: no limit. Raises CommandError."""
    waits_if: Callable[[list[bytes]], bool] | None = None
    """Whether a request waits at its primary while its value is built (`coordinator/long_restores.py`)."""
    own_arity: int = 0
    """The number of arguments with an option that Valkey lacks. COMMAND reports only Valkey's arity."""
    summary: str = ""
    """For COMMAND DOCS, if `reference.json` lacks the command."""
    since: str = ""
    """Likewise, the version that has brought it."""

    data_type: DataType[Any] | None = None
    """The type of its values, unless that is one of Redis's six."""
    module: str = ""
    """The module of Redis that has this command. If a storage server has it, that runs the command."""
    key_specs: list[dict[str, Any]] | None = None
    """Those of a module's command. Others are in `reference.json`, or follow from the fields above."""
    accesses: Callable[[list[bytes]], list[Access] | None] | None = None
    """Finds the keys with their flags, if key specifications cannot. None leaves a request to those."""
    channels: slice | None = None
    """The arguments that need a permission for channels."""
    databases: Callable[[list[bytes]], Databases] | None = None
    """Finds the databases of a request, unless its keys or categories show that it uses the selected one."""
    with_names: Callable[[CommandSpec, list[bytes], int, NumberOf], Request] | None = None
    """Does the work of `databases.named` for a command whose keys may be in different databases."""
    uses: UsesOf | None = None
    """Finds the elements that it reads, so that a disk can fetch them first (`uses.py`)."""
    walks: bool = False
    """Whether it reads short ranges or pages, or anything. Then only a slow disk needs its `uses`."""
    builds: bool | Callable[[list[bytes]], bool] = True
    """Whether a write builds on the value, so that it would make an incomplete one where the key is missing.
    Others make no key, or replace it completely."""
    extents: ExtentsOf | None = None
    """Finds how much it needs of each of its keys, so that a lock sends only that. None: the whole values.
    Unlike `uses`, this is a promise. Raises CommandError."""
    adds_from: int = 0
    """The index of the first element or option, if the elements can be added in several requests."""

    announces: int = 0
    """What it gives a waiting client, if it pushes or publishes: TO_LIST, …, MESSAGE. It then waits for the
    earlier writes of its connection, so that a job never comes before its data."""
    waits_for: str = ""
    """The type of the keys for which a blocking command waits."""
    put_back: Callable[[bytes, list[bytes], list[Any]], list[bytes]] | None = None
    """Makes the request that undoes a blocking pop, from the key, the arguments and the rest of the reply."""

    script: Lua | None = None
    lists: Lists | None = None
    reads_functions: bool = False
    """Or the definitions of indexes, which are shared with them."""
    uses_index: bool = False
    may_replicate: bool = False
    """Whether Valkey's replicas may get it, although it is no write. Read-only scripts must not call it."""
    tells_usage: bool = False
    """Whether its reply depends on the reads of a key, of which each replica sees only its own."""
    is_queued: bool = True
    """Whether it waits for EXEC after MULTI."""
    runs_queue: bool = False
    """Whether it runs the queued commands, and so has their keys and writes."""

    # These follow from the fields above.
    subcommands: dict[bytes, CommandSpec] = field(init=False, factory=dict, eq=False, repr=False)
    """Those of a container, by lower-case name without the container's. The table fills this."""
    container: str = field(init=False)
    """The name of a subcommand's container, otherwise empty."""
    is_internal: bool = field(init=False)
    """Whether only nodes send it. Its name then begins with a zero byte."""
    write: bool = field(init=False)
    write_kind: int = field(init=False)
    """What it announces, or OTHER_WRITE; 0 if it does not write."""
    is_module: bool = field(init=False)
    """Whether the command belongs to a module of the storage server, which runs it."""
    has_one_key: bool = field(init=False)
    """Whether the command has exactly one key at a fixed position, so that routing needs no checks."""
    may_slice: bool = field(init=False)
    """Whether its reply may be left to later turns (`long_replies.py`). Others may run commands within."""
    is_quick: bool = field(init=False)
    """Whether it has one key, and its cost does not grow with the value. Redis does not flag SET and the like
    as fast, because their values may be long; but so may GET's."""
    covers_all_keys: bool = field(init=False)
    """Whether it asks the replicas of every range, and so waits for the earlier requests of its client."""
    publishes: bool = field(init=False)
    subscribes: bool = field(init=False)
    """Whether it begins or ends subscriptions. Its replies are messages."""
    changes_functions: bool = field(init=False)
    waits_to_move: bool = field(init=False)
    """Whether it waits for the first of its keys only, and pushes to the other."""

    def __attrs_post_init__(self) -> None:
        parent, bar, _ = self.name.partition("|")
        self.container, self.is_internal = parent if bar else "", self.name.startswith("\0")
        # A script may write, although Redis does not show the flag.
        self.write = "write" in self.flags or (self.script is not None and "readonly" not in self.flags)
        self.write_kind = (self.announces or OTHER_WRITE) if self.write else 0
        self.is_module = "module" in self.flags
        one_key = self.routing is Routing.KEY and self.first == self.last > 0
        self.has_one_key = one_key and not (self.keys_of or self.blocking or self.more_keys or self.is_module)
        self.may_slice = self.has_one_key or (self.blocking is not None and not self.write)
        is_fast = "fast" in self.flags or "string" in self.categories
        self.is_quick = self.has_one_key and is_fast and self.data_type is None  # that is loaded as a whole
        self.covers_all_keys = self.routing is Routing.KEYSPACE or self.uses_index
        self.publishes = self.announces == MESSAGE
        self.subscribes = {"pubsub", "noscript"} <= self.flags
        self.changes_functions = "write" in self.flags and "scripting" in self.categories
        self.waits_to_move = self.blocking is not None and bool(self.announces)

    def takes(self, count: int) -> bool:
        """Whether the command accepts `count` arguments, including its name."""
        return count in (self.arity, self.own_arity) if self.arity > 0 else count >= -self.arity

    def keys(self, args: list[bytes]) -> list[bytes]:
        """The keys among `args`."""
        if self.keys_of is not None:
            return self.keys_of(args)
        if self.first == 0:
            return []
        stop = len(args) + self.last if self.last < 0 else self.last
        return args[self.first : stop + 1 : self.step]

    def all_keys(self, ks: Keyspace, args: list[bytes]) -> list[bytes]:
        """Its keys, and those that their present values lead to."""
        if self.more_keys is not None:
            with suppress(CommandError):  # which the command will say, too
                return self.keys(args) + self.more_keys(ks, args)
        return self.keys(args)

    def own_keys(self, args: list[bytes]) -> list[bytes]:
        """The keys that must live where the command runs. Its other keys may be copies from other nodes."""
        keys = self.keys(args)
        if self.gather is Gather.ALL_BUT_FIRST:
            return keys[:1]
        if self.gather is Gather.ALL_BUT_LAST:
            return keys[-1:]
        return keys if self.gather is Gather.NO else []


type Request = tuple[CommandSpec, list[bytes]]

ONE_KEY = (1, 1, 1)
TWO_KEYS = (1, 2, 1)
ALL_KEYS = (1, -1, 1)
ALL_BUT_TIMEOUT = (1, -2, 1)
NO_KEYS = (0, 0, 0)
AFTER_SUBCOMMAND = (2, 2, 1)

VALKEYS_CATEGORIES = (
    *("keyspace", "read", "write", "set", "sortedset", "list", "hash", "string", "bitmap", "hyperloglog"),
    *("geo", "stream", "pubsub", "admin", "fast", "slow", "blocking", "dangerous", "connection"),
    *("transaction", "scripting"),
)


def _categories(flags: frozenset[str], named: list[str]) -> tuple[str, ...]:
    """Add the categories that follow from the flags, by Valkey's rules and in its order."""
    found = {*named, *flags & {"write", "admin", "pubsub", "blocking"}, "fast" if "fast" in flags else "slow"}
    if "readonly" in flags and "scripting" not in named:
        found.add("read")
    if "admin" in flags:
        found.add("dangerous")
    places = {category: at for at, category in enumerate(VALKEYS_CATEGORIES)}
    return tuple(sorted(found, key=lambda one: (places.get(one, places["set"]), one)))  # new ones are types


def spec(
    name: str,
    arity: int,
    flags: str,
    handler: Handler | None = None,
    *,
    categories: str = "",
    keys: tuple[int, int, int] = ONE_KEY,
    **facts: Any,
) -> CommandSpec:
    """A spec, with flags and categories as words, and `keys` the first, the last and the step between.

    `categories` are those that do not follow from the flags. `facts` are further fields of `CommandSpec`."""
    first, last, step = keys
    words = frozenset(flags.split())
    return CommandSpec(
        name=name,
        arity=arity,
        flags=words,
        first=first,
        last=last,
        step=step,
        handler=handler,
        categories=_categories(words, categories.split()),
        **facts,
    )


keyless = partial(spec, keys=NO_KEYS, routing=Routing.SESSION)
"""The spec of a command that the node answers itself."""


def container(name: str) -> CommandSpec:
    """The spec of a command that only groups subcommands."""
    return keyless(name, -2, "")


def help_of(name: str, handler: Handler | None = None, *, categories: str = "") -> CommandSpec:
    """The spec of a container's HELP."""
    return keyless(f"{name}|help", 2, "loading stale", handler, categories=categories)


def keys_after(at: int, step: int = 1) -> Callable[[list[bytes]], list[bytes]]:
    """A `CommandSpec.keys_of` for keys whose number is `args[at]`, each with `step - 1` other arguments."""

    def keys_of(args: list[bytes]) -> list[bytes]:
        count = (parse_int64(args[at]) or 0) if len(args) > at else 0
        first = at + 1
        if not 0 < count <= (len(args) - first) // step:
            return []
        return args[first : first + count * step : step]

    return keys_of
