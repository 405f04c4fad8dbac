"""Who a client is, what it has chosen, and what the node keeps for it between its commands."""

from attrs import define, field

from trio_dynomite.access.user import User
from trio_dynomite.commands.spec import CommandSpec, Request, Routing
from trio_dynomite.coordinator.replication.wait import Unconfirmed
from trio_dynomite.server.requests import ARGUMENT_BYTES

_LONG_BYTES = 1 << 16


@define(eq=False)
class Subscriptions:
    """The subscriptions of one session, in order."""

    channels: dict[bytes, None] = field(factory=dict)
    patterns: dict[bytes, None] = field(factory=dict)
    shards: dict[bytes, None] = field(factory=dict)
    """Channels of SSUBSCRIBE."""
    weight: int = 0
    """About the bytes of all these names."""

    @property
    def count(self) -> int:
        """The number of channels and patterns, as in the replies to SUBSCRIBE."""
        return len(self.channels) + len(self.patterns)

    def __bool__(self) -> bool:
        return bool(self.channels or self.patterns or self.shards)


NONE = Subscriptions()
"""Used by clients that never subscribed; never changed."""


@define(eq=False)
class Tracking:
    """The options of CLIENT TRACKING for one session."""

    redirect: int = 0
    """The id of the client that is notified instead; 0: itself."""
    redirect_node: str | None = None
    """The node of that client, if it is another one."""
    prefixes: tuple[bytes, ...] | None = None
    """The prefixes in BCAST mode."""
    opt_in: bool = False
    opt_out: bool = False
    no_loop: bool = False
    """Whether it gets no notifications of its own writes."""
    caching: bool | None = None
    """The value of CLIENT CACHING for the next command."""
    is_broken: bool = False
    """Whether the client that it redirects to has disconnected, or cannot be reached."""
    last: tuple[CommandSpec, list[bytes]] | None = None
    """Its last request, if that had to wait."""

    @property
    def remembers(self) -> bool:
        """Whether the keys of the next command are remembered."""
        if self.prefixes is not None:
            return False
        return self.caching is True if self.opt_in else self.caching is not False

    def concerns_last(self, keys: list[bytes] | None) -> bool:
        """Whether the reply to `last` may depend on one of these keys. None stands for all."""
        if self.last is None:
            return False
        spec, args = self.last
        if runs_others(spec):
            return True
        return "readonly" in spec.flags and (keys is None or not set(keys).isdisjoint(spec.keys(args)))


def runs_others(spec: CommandSpec) -> bool:
    """Whether a command runs others, and so may both write and read any key."""
    return spec.script is not None or spec.runs_queue


@define(eq=False)
class Transaction:
    """The commands that a session has queued since MULTI."""

    requests: list[Request] = field(factory=list)
    size: int = 0
    """Their approximate memory."""
    is_dirty: bool = False
    """Whether a command was refused while queueing, so that EXEC will refuse everything."""
    writes: int = 0
    """The `CommandSpec.write_kind` of its writes, combined."""
    spreads: bool = False
    """Whether it has a command on all keys."""
    database: int = 0
    """The database of its next command."""

    @staticmethod
    def size_of(args: list[bytes]) -> int:
        """Return the approximate memory of a request."""
        return sum(map(len, args)) + len(args) * ARGUMENT_BYTES

    def is_long(self, more: int = 0) -> bool:
        """Whether its EXEC may outlast the client's timeout (`reserve.py`), if it grows by `more` bytes."""
        return self.size + more > _LONG_BYTES

    def add(self, spec: CommandSpec, args: list[bytes], size: int = 0) -> None:
        """Queue a request. `size` is its `size_of`, if that is known."""
        self.requests.append((spec, args))
        self.size += size or self.size_of(args)
        self.writes |= spec.write_kind
        self.spreads = self.spreads or spec.routing is Routing.KEYSPACE


@define(eq=False)
class ClientState:
    """One client. Those of memcached leave most of it as it is."""

    id: int
    address: str
    """host:port of the client."""
    local_address: str
    user: User
    """Changes of its permissions apply immediately."""
    created_s: float
    """Monotonic time."""
    last_active_s: float
    last_command: str = "NULL"
    commands: int = 0
    is_secure: bool = False
    """It is connected with TLS."""
    is_at_shard_port: bool = False
    """It takes this node for one shard, so it is shown only this node's share of the keys (`shares.py`)."""
    name: bytes = b""
    database: int = 0
    modes: int = 0
    """The modes that make its commands take the long path (`modes.py`)."""
    capabilities: bytes = b""
    """Letters of CLIENT CAPA."""
    replication: frozenset[bytes] = frozenset()
    """What it has asked for with REPLCONF and PSYNC."""
    is_readonly: bool = False
    """READONLY: it takes this node for a replica."""
    no_evict: bool = False
    no_touch: bool = False
    library: bytes = b""
    library_version: bytes = b""
    levels_chosen: bool = False
    """The client chose its own levels; a change of the defaults does not touch them."""
    subscriptions: Subscriptions = NONE
    tracking: Tracking | None = None
    transaction: Transaction | None = None
    watched: dict[bytes, int] = field(factory=dict)
    """Key → its version when it was WATCHed."""
    watched_weight: int = 0
    """About the bytes of those keys."""
    last_blocking: Request | None = None
    """Its last request that has blocked, as the client sent it."""
    unconfirmed: Unconfirmed = field(factory=Unconfirmed)
    written_abroad: dict[bytes, tuple[float, str]] = field(factory=dict)
    """The names that it has written in other datacenters: until when it reads them there, and where."""
    homes_written: frozenset[str] = frozenset()
    """Those datacenters, until WAIT has confirmed the writes."""
