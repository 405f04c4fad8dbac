"""The methods for servers and their connections. Where a command concerns one node, any node may get it."""

from typing import Any

from trio_dynomite.client.arguments import client_type, filters, ids_of, natural, some, yes_or_no
from trio_dynomite.client.commands import COMMANDS
from trio_dynomite.client.converters import (
    client_facts,
    client_lines,
    command_facts,
    flag,
    flat_texts,
    information,
    integers,
    memory_facts,
    moment,
    ok,
    pong,
    slow_commands,
    text,
    text_fact,
    texts,
)
from trio_dynomite.client.spec import Key, Sender, Value, Words, command_method


class ServerMethods[S: (str, bytes)](Sender[S]):
    """Commands on servers and their connections."""

    @command_method
    def ping(self) -> bool:
        """True if a node answers. Raises ConnectionError or TimeoutError if none does."""
        return self._run(COMMANDS["ping"], (b"PING",), None, pong)

    @command_method
    def echo(self, value: Value) -> S:
        """Send `value` to a node, and get it back."""
        return self._run(COMMANDS["echo"], (b"ECHO", value), None, None)

    @command_method
    def time(self) -> tuple[int, int]:
        """A node's clock: the Unix time in seconds, and the microseconds beyond that."""
        return self._run(COMMANDS["time"], (b"TIME",), None, integers)

    @command_method
    def info(self, section: str | None = None, *args: str) -> dict[str, Any]:
        """A node's state and counters as a dict, from the usual sections or from those that are named."""
        words: Words = [b"INFO"]
        if section is not None:
            words.append(section)
        words += args
        return self._run(COMMANDS["info"], words, None, information)

    @command_method
    def role(self) -> list[Any]:
        """A node's part in replication, as a list that begins with its name, such as `master`."""
        return self._run(COMMANDS["role"], (b"ROLE",), None, None)

    @command_method
    def dbsize(self) -> int:
        """How many keys the client's database has."""
        return self._run(COMMANDS["dbsize"], (b"DBSIZE",), None, None)

    @command_method
    def flushdb(self, asynchronous: bool = False) -> bool:
        """Remove all keys of the client's database. `asynchronous` lets memory be freed later."""
        words: Words = [b"FLUSHDB"]
        if asynchronous:
            words.append(b"ASYNC")
        return self._run(COMMANDS["flushdb"], words, None, ok)

    @command_method
    def flushall(self, asynchronous: bool = False) -> bool:
        """Remove all keys of all databases. `asynchronous` lets memory be freed later."""
        words: Words = [b"FLUSHALL"]
        if asynchronous:
            words.append(b"ASYNC")
        return self._run(COMMANDS["flushall"], words, None, ok)

    @command_method
    def swapdb(self, first: int, second: int) -> bool:
        """Exchange the contents of two databases of a Redis. trio-dynomite refuses this."""
        return self._run(COMMANDS["swapdb"], (b"SWAPDB", first, second), None, ok)

    @command_method
    def wait(self, num_replicas: int, timeout: int) -> int:
        """Wait until `num_replicas` replicas have the earlier writes. Returns how many have them.

        `timeout` is in milliseconds; 0 is no limit."""
        return self._run(COMMANDS["wait"], (b"WAIT", num_replicas, timeout), None, None)

    @command_method
    def waitaof(self, num_local: int, num_replicas: int, timeout: int) -> list[int]:
        """As `wait`, until the writes are on disk. Returns the numbers of local and of other copies."""
        return self._run(COMMANDS["waitaof"], (b"WAITAOF", num_local, num_replicas, timeout), None, None)

    @command_method
    def save(self) -> bool:
        """Write a snapshot to disk, and return True when that is done."""
        return self._run(COMMANDS["save"], (b"SAVE",), None, ok)

    @command_method
    def bgsave(self, schedule: bool = True) -> bool:
        """Begin a snapshot, and return at once. With `schedule`, a busy server begins it later."""
        words: Words = [b"BGSAVE"]
        if schedule:
            words.append(b"SCHEDULE")
        return self._run(COMMANDS["bgsave"], words, None, flag)

    @command_method
    def bgrewriteaof(self) -> bool:
        """Ask a Redis to compact its log of writes. trio-dynomite refuses this."""
        return self._run(COMMANDS["bgrewriteaof"], (b"BGREWRITEAOF",), None, flag)

    @command_method
    def lastsave(self) -> Any:
        """When the latest snapshot was finished, as a datetime in local time."""
        return self._run(COMMANDS["lastsave"], (b"LASTSAVE",), None, moment)

    @command_method
    def replicaof(self, *args: Value) -> Any:
        """Let a Redis follow the server at a host and a port, or none after "NO", "ONE".

        trio-dynomite accepts only the latter."""
        return self._run(COMMANDS["replicaof"], (b"REPLICAOF", *args), None, None)

    @command_method
    def config_get(self, pattern: str = "*", *args: str) -> dict[str, str]:
        """The settings whose names fit these glob patterns, with their values as text."""
        return self._run(COMMANDS["config|get"], (b"CONFIG", b"GET", pattern, *args), None, text_fact)

    @command_method
    def config_set(self, name: str, value: Value, *args: Value) -> bool:
        """Change a setting of the running server. `args` are more names and values. Returns True."""
        return self._run(COMMANDS["config|set"], (b"CONFIG", b"SET", name, value, *args), None, ok)

    @command_method
    def config_resetstat(self) -> bool:
        """Let the counters of `info` begin at 0 again. Returns True."""
        return self._run(COMMANDS["config|resetstat"], (b"CONFIG", b"RESETSTAT"), None, ok)

    @command_method
    def config_rewrite(self) -> Any:
        """Ask a Redis to write its present settings to its file. trio-dynomite refuses this."""
        return self._run(COMMANDS["config|rewrite"], (b"CONFIG", b"REWRITE"), None, None)

    @command_method
    def client_id(self) -> int:
        """The number by which a node knows the connection that this command takes."""
        return self._run(COMMANDS["client|id"], (b"CLIENT", b"ID"), None, None)

    @command_method
    def client_info(self) -> dict[str, Any]:
        """What a node knows of the connection that this command takes, as a dict."""
        return self._run(COMMANDS["client|info"], (b"CLIENT", b"INFO"), None, client_facts)

    @command_method
    def client_list(
        self, _type: str | None = None, client_id: list[Any] | None = None
    ) -> list[dict[str, str]]:
        """A dict for each connection: all, those of a `_type` such as "pubsub", or those with these ids."""
        words: Words = [b"CLIENT", b"LIST"]
        if _type is not None:
            words += b"TYPE", client_type(_type)
        words += ids_of(client_id)
        return self._run(COMMANDS["client|list"], words, None, client_lines)

    @command_method
    def client_getname(self) -> str | None:
        """The name of this client's connections, or None."""
        return self._run(COMMANDS["client|getname"], (b"CLIENT", b"GETNAME"), None, text)

    @command_method
    def client_setname(self, name: str) -> bool:
        """Name all connections of this client, also future ones, for `client_list`. Returns True."""
        return self._run(COMMANDS["client|setname"], (b"CLIENT", b"SETNAME", name), None, ok)

    @command_method
    def client_setinfo(self, attr: str, value: str) -> bool:
        """Set "LIB-NAME" or "LIB-VER" of all connections of this client. Returns True."""
        return self._run(COMMANDS["client|setinfo"], (b"CLIENT", b"SETINFO", attr, value), None, ok)

    @command_method
    def client_no_evict(self, mode: str) -> Any:
        """With "ON", a server that lacks memory spares this client's connections; "OFF" ends that."""
        return self._run(COMMANDS["client|no-evict"], (b"CLIENT", b"NO-EVICT", mode), None, None)

    @command_method
    def client_no_touch(self, mode: str) -> Any:
        """With "ON", this client's commands do not count as uses for eviction; "OFF" ends that."""
        return self._run(COMMANDS["client|no-touch"], (b"CLIENT", b"NO-TOUCH", mode), None, None)

    @command_method
    def client_kill(self, address: str) -> bool:
        """End the connection that comes from `address`, which is "host:port". Returns True."""
        return self._run(COMMANDS["client|kill"], (b"CLIENT", b"KILL", address), None, ok)

    @command_method
    def client_kill_filter(
        self,
        _id: Value | None = None,
        _type: str | None = None,
        addr: str | None = None,
        skipme: bool | None = None,
        laddr: str | None = None,
        user: str | None = None,
        maxage: int | None = None,
    ) -> int:
        """End the connections that fit all given arguments. Returns how many it ended.

        Args:
            _id, _type, user: The id from `client_list`; a type such as "normal" or "pubsub"; the user.
            addr, laddr: The "host:port" of the client's side, and of the server's.
            skipme: Whether to spare the connection that this command takes; by default it is spared.
            maxage: Only connections that are older than this many seconds.

        Raises:
            DataError: No argument is given.
        """
        words: Words = [b"CLIENT", b"KILL"]
        if _type is not None:
            words += b"TYPE", client_type(_type)
        if skipme is not None:
            words += b"SKIPME", yes_or_no(skipme)
        if _id is not None:
            words += b"ID", _id
        if addr is not None:
            words += b"ADDR", addr
        if laddr is not None:
            words += b"LADDR", laddr
        if user is not None:
            words += b"USER", user
        if maxage is not None:
            words += b"MAXAGE", maxage
        some(filter=len(words) > 2)
        return self._run(COMMANDS["client|kill"], words, None, None)

    @command_method
    def client_pause(self, timeout: int, all: bool = True) -> bool:
        """Hold all commands for `timeout` milliseconds, or only writes if `all` is false."""
        words = (b"CLIENT", b"PAUSE", natural(timeout), "ALL" if all else "WRITE")
        return self._run(COMMANDS["client|pause"], words, None, ok)

    @command_method
    def client_unpause(self) -> Any:
        """End a `client_pause` early."""
        return self._run(COMMANDS["client|unpause"], (b"CLIENT", b"UNPAUSE"), None, None)

    @command_method
    def client_unblock(self, client_id: int, error: bool = False) -> bool:
        """End a connection's blocking command as if by its timeout, or with an `error`.

        Returns whether it was blocked."""
        words: Words = [b"CLIENT", b"UNBLOCK", client_id]
        if error:
            words.append(b"ERROR")
        return self._run(COMMANDS["client|unblock"], words, None, flag)

    @command_method
    def client_trackinginfo(self) -> list[Any]:
        """How a connection is told of changed keys, as a list of names and values."""
        return self._run(COMMANDS["client|trackinginfo"], (b"CLIENT", b"TRACKINGINFO"), None, flat_texts)

    @command_method
    def client_getredir(self) -> int:
        """The id of the connection that gets this one's invalidations: 0 for itself, -1 for none."""
        return self._run(COMMANDS["client|getredir"], (b"CLIENT", b"GETREDIR"), None, None)

    @command_method
    def command(self) -> dict[str, Any]:
        """A dict of facts on each command of the server, such as its arity and flags, by name."""
        return self._run(COMMANDS["command"], (b"COMMAND",), None, command_facts)

    @command_method
    def command_count(self) -> int:
        """How many commands the server knows."""
        return self._run(COMMANDS["command|count"], (b"COMMAND", b"COUNT"), None, None)

    @command_method
    def command_list(
        self, module: str | None = None, category: str | None = None, pattern: str | None = None
    ) -> list[S]:
        """The names of the server's commands: all, or by one `module`, `category` or glob `pattern`."""
        words = (b"COMMAND", b"LIST", *filters(MODULE=module, ACLCAT=category, PATTERN=pattern))
        return self._run(COMMANDS["command|list"], words, None, None)

    @command_method
    def command_getkeys(self, *args: Value) -> list[str]:
        """Which of these words of a command are keys. The command does not run."""
        return self._run(COMMANDS["command|getkeys"], (b"COMMAND", b"GETKEYS", *args), None, texts)

    @command_method
    def command_getkeysandflags(self, *args: Value) -> list[Any]:
        """As `command_getkeys`, with flags that say how each key is used."""
        words = (b"COMMAND", b"GETKEYSANDFLAGS", *args)
        return self._run(COMMANDS["command|getkeysandflags"], words, None, None)

    @command_method
    def memory_usage(self, key: Key, samples: int | None = None) -> int | None:
        """About how many bytes a key takes, or None. `samples` elements are measured; 0 for all."""
        words: Words = [b"MEMORY", b"USAGE", key]
        if samples is not None:
            words += b"SAMPLES", samples
        return self._run(COMMANDS["memory|usage"], words, key, None)

    @command_method
    def memory_stats(self) -> dict[str, Any]:
        """What a node's memory is used for, as a dict."""
        return self._run(COMMANDS["memory|stats"], (b"MEMORY", b"STATS"), None, memory_facts)

    @command_method
    def memory_malloc_stats(self) -> S:
        """The report of a node's memory allocator, as it comes."""
        return self._run(COMMANDS["memory|malloc-stats"], (b"MEMORY", b"MALLOC-STATS"), None, None)

    @command_method
    def memory_purge(self) -> bool:
        """Ask a node to give unused memory back to its system. Returns True."""
        return self._run(COMMANDS["memory|purge"], (b"MEMORY", b"PURGE"), None, ok)

    @command_method
    def slowlog_get(self, num: int | None = None) -> list[dict[str, Any]]:
        """A dict for each of a node's latest `num` slow commands. `duration` is in microseconds."""
        words: Words = [b"SLOWLOG", b"GET"]
        if num is not None:
            words.append(num)
        return self._run(COMMANDS["slowlog|get"], words, None, slow_commands)

    @command_method
    def slowlog_len(self) -> int:
        """How many slow commands a node has on record."""
        return self._run(COMMANDS["slowlog|len"], (b"SLOWLOG", b"LEN"), None, None)

    @command_method
    def slowlog_reset(self) -> bool:
        """Empty a node's record of slow commands. Returns True."""
        return self._run(COMMANDS["slowlog|reset"], (b"SLOWLOG", b"RESET"), None, ok)

    @command_method
    def latency_latest(self) -> list[Any]:
        """For each kind of delay: its name, the time and milliseconds of the last, and the longest."""
        return self._run(COMMANDS["latency|latest"], (b"LATENCY", b"LATEST"), None, None)

    @command_method
    def latency_history(self, event: str) -> list[Any]:
        """The recorded delays of one kind, each as a Unix time and milliseconds."""
        return self._run(COMMANDS["latency|history"], (b"LATENCY", b"HISTORY", event), None, None)

    @command_method
    def latency_reset(self, *events: str) -> int:
        """Forget the delays of these kinds, or of all. Returns how many kinds had any."""
        return self._run(COMMANDS["latency|reset"], (b"LATENCY", b"RESET", *events), None, None)

    @command_method
    def module_list(self) -> list[Any]:
        """The modules that a server has loaded."""
        return self._run(COMMANDS["module|list"], (b"MODULE", b"LIST"), None, None)

    @command_method
    def lolwut(self, *version_numbers: Value) -> S:
        """A server's greeting, with its version."""
        words: Words = [b"LOLWUT"]
        if version_numbers:
            words.append(b"VERSION")
        words += version_numbers
        return self._run(COMMANDS["lolwut"], words, None, None)
