"""Checks before the start that a node's ports and data directory are free.

A previous process of the node may still be stopping, or converting its snapshot, so the check waits for that
long. After that, another program uses them, and restarting the node would not help.
"""

import errno
import fcntl
import os
import socket
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import trio

from trio_dynomite.config import Settings, kinds
from trio_dynomite.errors import ProtocolError, TakenError
from trio_dynomite.logs import get_logger
from trio_dynomite.model import ENGINES, PASSTHROUGH
from trio_dynomite.node import store_factory
from trio_dynomite.node.coordinator_factory import fingerprint_of
from trio_dynomite.protocol.frames import PROTOCOL, FrameReader, Kind, encode
from trio_dynomite.protocol.messages import UNPROVEN
from trio_dynomite.server.listener import endpoint
from trio_dynomite.storage.folder import is_converted_now, is_saving
from trio_dynomite.topology.partitioner import make

MARGIN_S = 3.0
"""A previous process can take this much longer than `timeouts.stop`, until its supervisor kills it."""
_LOOK_S = 0.1
_ANSWER_S = 1.0
_ANSWER_MAX = 64 << 20

log = get_logger()


async def wait_free(settings: Settings, name: str, stop: trio.Event) -> None:
    """Wait until the ports and data of node `name` are free, or `stop` is set. Raises TakenError."""
    until_s = trio.current_time() + settings.timeouts.stop + MARGIN_S
    folder, is_logged = store_factory.folder_of(settings, name), False
    while not stop.is_set():
        is_converted = is_converted_now(folder)
        if (taken := next(_taken(settings, name, is_converted=is_converted), None)) is None:
            return
        if is_converted or is_saving(settings.storage.path, name):
            until_s = trio.current_time() + settings.timeouts.stop + MARGIN_S
        if trio.current_time() >= until_s:
            raise TakenError(f"{taken} is in use: {await _by_whom(settings, name)}")
        if not is_logged:
            is_logged = True
            log.info("waiting for what an earlier process may still have", taken=taken)
        with trio.move_on_after(_LOOK_S):
            await stop.wait()


def _taken(settings: Settings, name: str, *, is_converted: bool) -> Iterator[str]:
    """The ports and directories that are in use."""
    node = settings.node(name)
    tcp, udp = socket.SOCK_STREAM, socket.SOCK_DGRAM
    for setting, port, kind in (
        ("client_port", node.client_port, tcp),
        ("peer_port", node.peer_port, tcp),
        ("peer_port", node.peer_port, udp),
        ("memcached_port", node.memcached_port, tcp),
        ("sentinel_port", node.sentinel_port, tcp),
        ("client_tls_port", node.client_tls_port, tcp),
        ("memcached_tls_port", node.memcached_tls_port, tcp),
    ):
        if port and _is_bound(node.host, port, kind):
            yield f"{endpoint((node.host, port))} ({setting} of {name})"
    folder = store_factory.folder_of(settings, name)
    has_database = settings.engine_of(node) == kinds.ROCKSDB
    if is_converted or (has_database and _is_locked(folder / "LOCK")):
        yield f"{folder} (data of {name})"


def _is_bound(host: str, port: int, kind: socket.SocketKind) -> bool:
    """Whether the address is in use. The listener reports other errors."""
    try:
        found = socket.getaddrinfo(host, port, type=kind, flags=socket.AI_PASSIVE)[0]
        with socket.socket(found[0], found[1], found[2]) as sock:
            if kind is socket.SOCK_STREAM:
                sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            sock.bind(found[4])
    except OSError as why:
        return why.errno == errno.EADDRINUSE
    return False


def _is_locked(path: Path) -> bool:
    try:
        fd = os.open(path, os.O_RDWR)
    except OSError:
        return False
    try:
        fcntl.lockf(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError:
        return True
    finally:
        os.close(fd)
    return False


async def _by_whom(settings: Settings, name: str) -> str:
    """Find out what answers at the node's peer port."""
    node = settings.node(name)
    with trio.move_on_after(_ANSWER_S):
        try:
            async with await trio.open_tcp_stream(node.host, node.peer_port) as stream:
                await stream.send_all(_question(settings, name))
                kind, fields = await _answer(stream)
        except OSError, ProtocolError, LookupError, trio.BrokenResourceError:
            return "another program has it; stop that one, or change the setting"
        if kind == Kind.MEMBERS:
            return f"{fields[0]} of this cluster runs there already"
        if kind == Kind.GOODBYE or UNPROVEN in fields[1:]:
            return "a node runs there already; stop that one, or change the setting"
        return f"a node of another cluster, or of another configuration, runs there; it says: {fields[0]}"
    return "another program has it; stop that one, or change the setting"


def _question(settings: Settings, name: str) -> bytes:
    """A question for the members that adds none, so it changes nothing on the other node."""
    able = PASSTHROUGH if settings.is_passthrough else ENGINES[settings.of_node(name).storage.engine]
    partitioner = make(settings.cluster.partitioner, settings.cluster.hash_tag)
    fingerprint = fingerprint_of(settings.cluster.primaries or kinds.AUTO, partitioner, able)
    return encode(Kind.MEMBERS, PROTOCOL, settings.cluster.name, fingerprint, [])


async def _answer(stream: trio.SocketStream) -> tuple[int, list[Any]]:
    reader = FrameReader(_ANSWER_MAX)
    async for data in stream:
        for kind, fields in reader.feed(bytes(data)):
            return kind, fields
    raise ProtocolError("it hung up")
