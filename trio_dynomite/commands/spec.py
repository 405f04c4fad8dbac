"""Define the specs in the command table.

A spec has the name, the arity, the flags, the positions of the keys and how the command spreads over the
cluster. A command is a plain function `(keyspace, args) -> encoded reply`. It runs on ONE node and sees only
the keys of its arguments.
"""

import enum
from collections.abc import Callable
from contextlib import suppress

from attrs import define, field

from trio_dynomite.commands.keyspace import Keyspace
from trio_dynomite.commands.numeric import parse_int64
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


TO_LIST, TO_SORTED_SET, TO_STREAM, MESSAGE, OTHER_WRITE = 1, 2, 4, 8, 16
"""Kinds of writes and messages. They are combined as plain numbers, because every write needs them."""
ANNOUNCING = {
    **dict.fromkeys(["lpush", "rpush", "lpushx", "rpushx", "linsert"], TO_LIST),
    **dict.fromkeys(["lmove", "blmove", "rpoplpush", "brpoplpush"], TO_LIST),
    **dict.fromkeys(["zadd", "zincrby"], TO_SORTED_SET),
    "xadd": TO_STREAM,
    **dict.fromkeys(["publish", "spublish"], MESSAGE),
}
"""The commands that give a waiting client something: pushes and messages."""

Handler = Callable[[Keyspace, list[bytes]], bytes]
"""Runs a command: (keyspace, arguments with the name first) → encoded reply. May raise CommandError."""


@define(kw_only=True)
class CommandSpec:
    """One command of the table (https://redis.io/docs/latest/commands/command/)."""

    name: str
    """Lower case; of a subcommand `parent|child`."""
    arity: int
    """Number of arguments with the name; -n: n or more."""
    flags: frozenset[str] = field(converter=frozenset)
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
    blocking: Callable[[list[bytes]], float] | None = None
    """Parses the timeout of a blocking command, in seconds; 0: no limit. Raises CommandError."""
    waits_if: Callable[[list[bytes]], bool] | None = None
    """Whether a request waits at its primary while its value is built (`coordinator/long_restores.py`)."""
    own_arity: int = 0
    """The number of arguments with an option that Valkey lacks. COMMAND reports only Valkey's arity."""
    write: bool = field(init=False)
    announces: int = field(init=False)
    """Its kind in `ANNOUNCING`, or 0."""
    write_kind: int = field(init=False)
    """The same, or OTHER_WRITE; 0 if it does not write."""
    fixed_arity: int = field(init=False)
    """The arity if it is exact, otherwise 0. Comparing numbers saves a call on the hot path."""
    least_arity: int = field(init=False)
    """The minimum number of arguments if there may be more, otherwise out of reach."""
    is_module: bool = field(init=False)
    """Whether the command belongs to a module of the storage server, which runs it."""
    has_one_key: bool = field(init=False)
    """Whether the command has exactly one key at a fixed position, so that routing needs no checks."""
    may_slice: bool = field(init=False)
    """Whether its reply may be left to later turns (`long_replies.py`). Others may run commands within."""

    def __attrs_post_init__(self) -> None:
        self.write = "write" in self.flags
        self.announces = ANNOUNCING.get(self.name, 0)
        self.write_kind = (self.announces or OTHER_WRITE) if self.write else 0
        self.is_module = "module" in self.flags
        self.fixed_arity = max(self.arity, 0)
        self.least_arity = -self.arity if self.arity < 0 else 1 << 30
        one_key = self.routing is Routing.KEY and self.first == self.last > 0
        self.has_one_key = one_key and not (self.keys_of or self.blocking or self.more_keys or self.is_module)
        self.may_slice = self.has_one_key or self.name == "xread"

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


ONE_KEY = (1, 1, 1)
NO_KEYS = (0, 0, 0)
AFTER_SUBCOMMAND = (2, 2, 1)


def spec(
    name: str,
    arity: int,
    flags: str,
    categories: str,
    handler: Handler | None = None,
    *,
    keys: tuple[int, int, int] = ONE_KEY,
    routing: Routing = Routing.KEY,
    keys_of: Callable[[list[bytes]], list[bytes]] | None = None,
    gather: Gather = Gather.NO,
    more_keys: Callable[[Keyspace, list[bytes]], list[bytes]] | None = None,
    blocking: Callable[[list[bytes]], float] | None = None,
    waits_if: Callable[[list[bytes]], bool] | None = None,
) -> CommandSpec:
    """A spec, with flags and categories as words, and `keys` the first, the last and the step between."""
    first, last, step = keys
    return CommandSpec(
        name=name,
        arity=arity,
        flags=frozenset(flags.split()),  # type: ignore[arg-type]  # mypy knows no generic converter
        first=first,
        last=last,
        step=step,
        routing=routing,
        handler=handler,
        categories=tuple(categories.split()),
        keys_of=keys_of,
        gather=gather,
        more_keys=more_keys,
        blocking=blocking,
        waits_if=waits_if,
    )


def keys_after(at: int, step: int = 1) -> Callable[[list[bytes]], list[bytes]]:
    """A `CommandSpec.keys_of` for keys whose number is `args[at]`, each with `step - 1` other arguments."""

    def keys_of(args: list[bytes]) -> list[bytes]:
        count = (parse_int64(args[at]) or 0) if len(args) > at else 0
        first = at + 1
        if not 0 < count <= (len(args) - first) // step:
            return []
        return args[first : first + count * step : step]

    return keys_of
