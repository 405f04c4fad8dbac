"""A three-rack cluster as the subject of comparisons: every request to a node drawn by chance.

The same request goes to the cluster and to Valkey, with its keys put where a conversation wants them: in one
slot, or apart, in slots of several primaries. After a conversation every node's own copy must be what
Valkey has.
"""

import re
import socket
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from random import Random
from weakref import WeakSet

from attrs import define

from tests.conformance.compare import Request, assert_same, comparable, planted
from tests.conformance.draws import assert_same_draw, draws
from tests.conformance.families import KEYS_OF_ALL
from tests.conformance.oracle import Connection
from trio_dynomite.testing.contents import parsed
from trio_dynomite.testing.local import LocalCluster, wait_until
from trio_dynomite.topology.partitioner import redis_slot

TAG = b"{same}"
EVERYWHERE = "DC_EACH_SAFE_QUORUM"
LEVELS = ["DC_QUORUM", "DC_SAFE_QUORUM", EVERYWHERE]
FIELDS = (b"FIELDS", b"6", b"f", b"g", b"h", b"7", b"", b"\x00\r\n")
READINGS: dict[bytes, list[Request]] = {
    b"+string": [(b"GET",)],
    b"+list": [(b"LRANGE", b"0", b"-1")],
    b"+set": [(b"SMEMBERS",)],
    b"+zset": [(b"ZRANGE", b"0", b"-1", b"WITHSCORES")],
    b"+hash": [(b"HGETALL",), (b"HPEXPIRETIME", *FIELDS)],
    b"+stream": [(b"XINFO", b"STREAM", b"FULL", b"COUNT", b"0"), (b"XINFO", b"GROUPS")],
    b"+none": [],
}
"""What shows all that a key of each type holds; the key follows the name, or XINFO's subcommand."""
TOGETHER = {key: TAG + key for key in KEYS_OF_ALL}
APART = {key: key for key in KEYS_OF_ALL} | {b"m": b"n"}
_EMPTY = WeakSet[LocalCluster]()
"""The clusters whose last conversation ended well, and whose keys were deleted then."""


@define
class ClusterSubject:
    """The nodes of a cluster: of each a connection that asks at a quorum, and one that asks its own copy."""

    nodes: list[Connection]
    copies: list[Connection]
    rng: Random
    cluster: LocalCluster

    def __call__(self, *args: bytes) -> bytes:
        """The raw reply of some node."""
        return self.rng.choice(self.nodes)(*args)

    def begin(self, valkey: Connection, level: str, seed: int) -> None:
        """No keys on either side, and then as `join`."""
        if self.cluster not in _EMPTY:
            self._choose(EVERYWHERE)
            wait_until(lambda: self(b"FLUSHALL") == b"+OK\r\n", "the cluster is empty")
        _EMPTY.discard(self.cluster)
        assert valkey(b"FLUSHALL") == b"+OK\r\n"
        self.join(valkey, level, seed)

    def join(self, valkey: Connection, level: str, seed: int) -> None:
        """Everybody in one database; chance begins anew."""
        self.rng.seed(seed)
        self._choose(level)
        database = b"%d" % self.rng.choice([0, 1, 15])
        for connection in (*self.nodes, *self.copies, valkey):
            assert connection(b"SELECT", database) == b"+OK\r\n"

    def end(self, valkey: Connection) -> None:
        """Delete the keys that both sides have, so that the next conversation needs no flush.

        A flush writes to every slot of every engine, which takes longer than a conversation."""
        self._choose(EVERYWHERE)
        node = self.nodes[0]
        for database in re.findall(rb"db(\d+):keys", valkey(b"INFO", b"keyspace")):
            assert node(b"SELECT", database) == valkey(b"SELECT", database) == b"+OK\r\n"
            for key in parsed(valkey(b"KEYS", b"*")):
                assert node(b"DEL", key).startswith(b":")
        _EMPTY.add(self.cluster)

    def _choose(self, level: str) -> None:
        for node in self.nodes:
            assert node(b"DYNO_CONFIG:CONN_CONSISTENCY", level.encode()) == b"+OK\r\n"


@contextmanager
def connected(
    cluster: LocalCluster, resp: int, kind: type[Connection] = Connection
) -> Iterator[ClusterSubject]:
    """Connections to the nodes of a cluster."""
    with ExitStack() as stack:
        nodes, copies = [
            [kind(stack.enter_context(_wire(node.host, node.port))) for node in cluster] for _ in range(2)
        ]
        for connection in nodes + copies:
            connection(b"HELLO", b"%d" % resp)
        yield ClusterSubject(nodes, copies, Random(1), cluster)


def _wire(host: str, port: int) -> socket.socket:
    wire = socket.create_connection((host, port), 10)
    wire.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return wire


def placed(request: Request, keys: dict[bytes, bytes]) -> Request:
    """The request with its words changed as `keys` says; patterns of SORT's weights follow the keys."""
    tag = next(iter(keys.values()))[:-1] if keys else b""
    return tuple(keys.get(word, tag + word if word.startswith((b"w_", b"h_")) else word) for word in request)


def primaries(keys: Sequence[bytes]) -> int:
    """How many nodes lead some of these keys: the ring is in six parts, and each node leads one."""
    return len({redis_slot(key) * 6 // 16384 for key in keys})


def run_both(subject: ClusterSubject, valkey: Connection, request: Request) -> None:
    """Give both the request, and compare the replies."""
    if request[0] == b"PLANT":
        for words in planted(request[1]):
            run_both(subject, valkey, words)
    elif draws(request):
        assert_same_draw(subject, valkey, request)
    else:
        assert_same(request, subject(*request), valkey(*request))


def assert_same_copies(subject: ClusterSubject, valkey: Connection, keys: list[bytes]) -> None:
    """Every node's own copy of some keys is soon the same, and what Valkey has. Ends the conversation."""
    requests = readings(valkey, keys)
    copies = list[list[bytes]]()

    def agree() -> bool:
        copies[:] = [copy.pipeline(requests) for copy in subject.copies]
        states = [[*map(comparable, requests, replies, strict=True)] for replies in copies]
        return all(one == states[0] for one in states)

    wait_until(agree, f"all copies of {keys} agree", timeout_s=5)
    for request, ours, theirs in zip(requests, copies[0], valkey.pipeline(requests), strict=True):
        assert_same(request, ours, theirs)
    subject.end(valkey)


def readings(server: Connection, keys: list[bytes]) -> list[Request]:
    """The requests that show all of some keys, by their types."""
    found: list[Request] = []
    for key, kind in zip(keys, server.pipeline([(b"TYPE", key) for key in keys]), strict=True):
        found += [(b"TYPE", key), (b"PEXPIRETIME", key)]
        for name, *rest in READINGS[kind[:-2]]:
            found.append((name, rest[0], key, *rest[1:]) if name == b"XINFO" else (name, key, *rest))
    return found
