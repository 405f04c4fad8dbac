"""Set up scripts on this node: the script host, its permissions, and replication to all nodes.

Libraries and the definitions of indexes are stored with the data, as in Redis; scripts are only a cache.
Deleted ones are stored, too, so that a node with older data does not bring them back.

A script runs on the primary of its keys, wherever its client is connected. If the client's user has
restrictions, its name is sent along (`internal_commands.AS`), and every command of the script is checked for
that user.
"""

import os
from collections.abc import Callable
from functools import partial
from time import monotonic
from typing import TYPE_CHECKING, Any

import msgspec

from trio_dynomite.access import gate
from trio_dynomite.cluster.links.broadcast import Entries, Topic
from trio_dynomite.cluster.replication.batch import nothing_done
from trio_dynomite.commands.databases import named
from trio_dynomite.commands.numeric import integer_argument
from trio_dynomite.commands.scripting.calls import NOT_ALLOWED, Calls, ElsewhereError, OutOfReachError
from trio_dynomite.commands.scripting.host import ScriptHost
from trio_dynomite.commands.scripting.machine import LUA_LIBRARY
from trio_dynomite.commands.scripting.shared import FLUSH, INDEX, Change, is_data
from trio_dynomite.commands.spec import CommandSpec, Lua
from trio_dynomite.commands.table import lookup
from trio_dynomite.coordinator.all_keys.in_scripts import list_keys, list_locked, tagged_key, why_incomplete
from trio_dynomite.coordinator.limits.eviction import OOM
from trio_dynomite.coordinator.multi_key.atomic import may_touch
from trio_dynomite.coordinator.replication.messages import Message
from trio_dynomite.coordinator.requests.internal_commands import AS, IN, LISTS, PROBE
from trio_dynomite.data.stamp import pack, unpack
from trio_dynomite.errors import CommandError
from trio_dynomite.model import Level
from trio_dynomite.native.lua import Bridge, link
from trio_dynomite.protocol.calls import Publish, PublishToShard, Source
from trio_dynomite.protocol.replies import OK, PONG, ZERO, bulk, integer, text_of
from trio_dynomite.server.confirming import confirmed, why_too_few
from trio_dynomite.server.script_clock import ScriptClock
from trio_dynomite.server.times import time_reply, timeout_ms
from trio_dynomite.storage.undo import Undo

if TYPE_CHECKING:
    from trio_dynomite.coordinator.coordinator import Coordinator
    from trio_dynomite.server.connection.connection import Connection
    from trio_dynomite.server.server import Server
    from trio_dynomite.storage.keyspace import StoreKeyspace

SCRIPTS = b"scripts"
_NAMELESS = "NOPERM a user with limited permissions needs a name to run scripts"
"""Between nodes, the empty name stands for no limits."""


def host_scripts(server: Server) -> ScriptHost:
    """Create the node's script host, and share its scripts with all nodes."""
    coordinator = server.coordinator

    def may_run(args: list[bytes]) -> str | None:
        name = host.keyspace.user
        user = server.users.find(name) if name else None
        if user is None:
            return None if not name else "NOPERM the user was deleted"
        refusal = gate.denial(server.users, user, lookup(args), args, host.calls.database)
        return None if refusal is None else refusal.reply

    def touch(spec: CommandSpec, args: list[bytes]) -> str | None:
        if spec.data_type is not None and coordinator.roster.types.refusal:
            return coordinator.roster.types.refusal
        # On the copies of the transaction coordinator, a script may use any key.
        if not server.script_holds_locks and (refusal := _why_not_here(coordinator, spec, args)) is not None:
            raise (OutOfReachError if coordinator.keyspace.reach is None else ElsewhereError)(refusal)
        routing = coordinator.homes.routing
        if routing.is_divided and (refusal := routing.why_not_in_script(spec.keys(args))) is not None:
            return refusal
        # As in Redis, a script that has begun to write may finish.
        if (
            coordinator.eviction.is_full
            and "denyoom" in spec.flags
            and not (host.allows_oom or host.undo.has_written)
        ):
            _count_no_room(coordinator)
            return OOM
        return None

    host = ScriptHost(
        calls=Calls(
            lookup,
            touch,
            may_run,
            partial(_about_the_node, server),
            server.script_runs,
            server.databases.number_of,
            checks_only_keys=lambda: not (host.keyspace.user or coordinator.eviction.is_full),
        ),
        clock=ScriptClock(coordinator.roster).read,
        quick_clock=monotonic,
        begin_undo=Undo,
        make_bridge=lua_bridge(),
        sources_max=server.settings.limits.scripts,
        time_max_s=server.settings.timeouts.script,
        seed=coordinator.keyspace.rng.randrange(1 << 31),
        is_full=lambda: coordinator.eviction.is_full,
        on_no_room=partial(_count_no_room, coordinator),
        on_error=partial(_count_error, server),
        log=lambda level, text: coordinator.log(
            "script.log", level=level, text=text.decode("utf-8", "replace")
        ),
        on_new_script=lambda change: coordinator.common.send_ahead(SCRIPTS, _learn(server, change)),
        on_libraries=lambda: _keep_libraries(server),
    )
    coordinator.keyspace.scripts, coordinator.walker.drop_indexes = host, partial(_drop_indexes, server)
    everything = lambda: _packed(host.everything())  # noqa: E731 - half of a topic
    coordinator.common.topics[SCRIPTS] = Topic(everything, partial(_merge, server))
    return host


def recall_libraries(server: Server) -> None:
    """Load the libraries that the open store has."""
    if stored := server.coordinator.store.metadata.libraries:
        server.coordinator.keyspace.clock.observe(_merge(server, msgspec.msgpack.decode(stored)))
    server.indexes.follow()


def _count_error(server: Server, keyspace: StoreKeyspace, reply: bytes) -> None:
    count = partial(server.statistics.tallies.gave_error, text_of(reply[1:-2]))
    if keyspace.reach is None:
        count()
    else:  # this run may be undone and repeated
        keyspace.reach.errors.append(count)


def _count_no_room(coordinator: Coordinator) -> None:
    coordinator.counters.out_of_memory += 1


def _keep_libraries(server: Server) -> None:
    libraries = msgspec.msgpack.encode(_packed(server.scripts.shared.data()))
    if libraries != server.coordinator.store.metadata.libraries:
        server.coordinator.store.metadata.keep_libraries(libraries)
    server.indexes.follow()


def _why_not_here(coordinator: Coordinator, spec: CommandSpec, args: list[bytes]) -> str | None:
    """Return why a script on this node's own copy must stop at a command."""
    if spec.lists is None:
        return may_touch(coordinator.router, spec, args)
    key = tagged_key(coordinator.table.ring.partitioner, spec, args)
    if (
        key is not None
        and (refusal := may_touch(coordinator.router, PROBE, [PROBE.name.encode(), key])) is not None
    ):
        if (reach := coordinator.keyspace.reach) is not None and not reach.keys:
            reach.failure = LISTS + key
        return refusal
    return why_incomplete(coordinator.walker.surveyor, key)


def share(server: Server, change: Change, then: Callable[[], None]) -> None:
    """Apply a change of scripts or libraries, send it to all nodes, and call `then` when they have it."""
    has_data = any([is_data(name) for name, _ in change])
    server.coordinator.common.send(SCRIPTS, _learn(server, change), then, is_data=has_data)


def share_data(
    server: Server, change: Change, level: Level, reply: bytes, done: Callable[[bytes], None]
) -> None:
    """Like `share`, for what enough nodes for `level` must store. `done` gets `reply`, or an error."""
    coordinator = server.coordinator
    if (refusal := coordinator.disk.refusal_of_shared()) is not None:
        done(refusal)
    elif (reason := why_too_few(coordinator, level)) is not None:
        coordinator.counters.refused += 1
        done(nothing_done(reason))
    else:
        share(server, change, lambda: done(confirmed(coordinator, level, reply)))


def _drop_indexes(server: Server, level: Level, done: Callable[[bytes], None]) -> None:
    if server.indexes.names:
        share(server, [(FLUSH + INDEX, b"")], lambda: done(confirmed(server.coordinator, level, OK)))
    else:
        done(OK)


def _learn(server: Server, change: Change) -> Entries:
    """Apply a change of this node, and return it for the others."""
    stamp = server.coordinator.keyspace.clock.next()
    server.scripts.learn(change, stamp)
    return [[name, pack(stamp), value] for name, value in change]


def why_outdated(server: Server, connection: Connection) -> str | None:
    """Return the error for a read of libraries while too few nodes are up to know their last change.

    All nodes get libraries, so the replicas of any range are enough."""
    if connection.read_level is Level.DC_ONE:
        return None
    reasons = [
        replica_set.read_shortfall[connection.read_level]
        for replica_set in server.coordinator.table.replica_sets
    ]
    return f"NOREPLICAS {reasons[0]}" if all(reasons) else None


def why_not_call(server: Server, connection: Connection, spec: CommandSpec, args: list[bytes]) -> str | None:
    """Return `why_outdated` for an FCALL without keys. With keys, their replica set checks the level."""
    return why_outdated(server, connection) if spec.script is Lua.FUNCTION and not spec.keys(args) else None


def for_nodes(
    server: Server,
    connection: Connection,
    spec: CommandSpec,
    args: list[bytes],
    database: int,
    *,
    shares: bool = True,
) -> tuple[CommandSpec, list[bytes]]:
    """Return a request as other nodes can run it: with names instead of keys, and for a script with its user
    and database. Raises CommandError.

    `shares`: all nodes get a new script from here, so that it arrives before an EVALSHA behind its EVAL."""
    if spec.script is None:
        return named(spec, args, database, server.databases.number_of)
    if (refusal := why_not_call(server, connection, spec, args)) is not None:
        raise CommandError(refusal)
    if shares and server.scripts.is_new(spec, args):
        server.scripts.add(args)
    if database:
        spec, args = IN, [IN.name.encode(), b"%d" % database, *args]
    if not connection.state.user.is_all:
        if not connection.state.user.name:
            raise CommandError(_NAMELESS)
        spec, args = AS, [AS.name.encode(), connection.state.user.name, *args]
    return spec, args


def _packed(entries: Any) -> Entries:
    return [[name, pack(stamp), value] for name, (stamp, value) in entries.items()]


def _merge(server: Server, received: Entries) -> int:
    entries = {name: (unpack(stamp), value) for name, stamp, value in received}
    # The scripts of EVAL are not among the news: they may be many, and their clients have the source.
    if news := {name: entries[name] for name in server.scripts.merge(entries)}:
        server.coordinator.common.pass_on(SCRIPTS, _packed(news), is_data=any(map(is_data, news)))
    return max([stamp for stamp, _ in entries.values()], default=0)


def _about_the_node(server: Server, spec: CommandSpec, args: list[bytes], resp: int) -> bytes:
    """Answer the commands without keys that scripts may run."""
    pubsub = server.pubsub
    match spec.name:
        case "time":
            return time_reply(server.scripts.script_time_us())
        case "ping":
            return PONG if len(args) == 1 else bulk(args[1])
        case "echo":
            return bulk(args[1])
        case "info":
            return server.info_for_script(server, args, resp)
        case _ if spec.lists:
            return _list(server, spec, args, resp)
        case "select":
            server.scripts.calls.database = server.databases.number_of(args[1])
            return OK
        case "wait":  # no replica has the writes of a script before it ends
            integer_argument(args[1])
            timeout_ms(args[2])
            return ZERO
        case "publish":
            _publish_later(server, [Publish.name, args[1], args[2]])
            return integer(pubsub.receivers_of(Publish(args[1], args[2])))
        case "spublish":
            _publish_later(server, [PublishToShard.name, args[1], args[2]])
            return integer(pubsub.receivers_of(PublishToShard(args[1], args[2])))
    raise CommandError(NOT_ALLOWED)


def _list(server: Server, spec: CommandSpec, args: list[bytes], resp: int) -> bytes:
    """Answer a listing in a script, with the keys that its user may read."""
    keyspace, database = server.scripts.keyspace, server.scripts.calls.database
    surveyor = server.coordinator.walker.surveyor
    user = server.users.find(keyspace.user) if keyspace.user else None
    readable = None if user is None else user.readable(database)
    if server.script_holds_locks:
        return list_locked(surveyor, keyspace, spec, args, database, resp, readable)
    return list_keys(surveyor, spec, args, database, resp, readable)


def _publish_later(server: Server, words: list[bytes]) -> None:
    """Publish a script's message on all nodes, when the script has ended and its writes can be read."""
    coordinator, audience = server.coordinator, server.audience
    # The transaction coordinator holds it until its commit.
    replica_set = None if server.script_holds_locks else coordinator.executor.replica_set

    def publish() -> None:
        if replica_set is not None and not coordinator.keyspace.effects and audience.is_wanted:
            audience.arrivals.records.make_frame(replica_set)
        coordinator.messages.add(replica_set, Message(words, Source.SCRIPT))

    server.scripts.undo.hold(publish)


def lua_bridge() -> type[Bridge] | None:
    """Return what lets the core run the calls of scripts; None if this build of lupa hides Lua's names."""
    return Bridge if link(os.fsencode(LUA_LIBRARY)) else None
