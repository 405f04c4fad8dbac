"""Generate hostile connections, in a process with the lowest priority.

    python -m benchmarks.strangers slow|fast|proofs HOST PORT

The program runs until it is terminated, and then prints the number of connections that it has made.
"""

import os
import selectors
import signal
import socket
import ssl
import sys
import time
from collections.abc import Callable, Iterator

from trio_dynomite.cluster.peers.proof import MAGIC, NONCE_BYTES

SLOW = 2000
"""The number of concurrent connections that never finish their handshake."""
SLOW_A_SECOND = 1000
"""The most new connections per second that replace closed ones."""
BEGIN = "begun"
_SILENT = 100
"""Bytes of the first record that are sent immediately."""
_MAC_BYTES = 32

Address = tuple[str, int]


def first_record() -> bytes:
    """The first record of a TLS client."""
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
    tls = _trusting().wrap_bio(incoming, outgoing)
    try:
        tls.do_handshake()
    except ssl.SSLWantReadError:
        pass
    return outgoing.read()


def _trusting() -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    return context


def slow(address: Address) -> Iterator[None]:
    """Keep thousands of connections open, which send a byte per second. Replace closed ones."""
    record, waiting = first_record(), selectors.DefaultSelector()
    sent: dict[socket.socket, int] = {}
    byte_s = time.monotonic() + 1
    while True:
        for _ in range(min(SLOW - len(sent), SLOW_A_SECOND // 100)):
            wire = socket.create_connection(address)
            wire.sendall(record[:_SILENT])
            sent[wire] = _SILENT
            waiting.register(wire, selectors.EVENT_READ)
            yield
        if time.monotonic() > byte_s:
            byte_s += 1
            for wire, at in sent.items():
                try:
                    wire.send(record[at : at + 1])
                except OSError:  # closed connections are removed below
                    continue
                sent[wire] = at + 1
        for key, _ in waiting.select(0):
            wire = key.fileobj  # type: ignore[assignment]
            waiting.unregister(wire)
            del sent[wire]
            wire.close()
        time.sleep(0.01)


def fast(address: Address) -> Iterator[None]:
    """Make complete handshakes, one after another."""
    context = _trusting()
    while True:
        with socket.create_connection(address) as wire, context.wrap_socket(wire):
            yield


def proofs(address: Address) -> Iterator[None]:
    """Send proofs of a wrong secret, one after another."""
    while True:
        with socket.create_connection(address) as wire:
            wire.sendall(MAGIC + os.urandom(NONCE_BYTES))
            wire.recv(1 << 10)
            wire.sendall(os.urandom(_MAC_BYTES))
            wire.recv(1 << 10)
            yield


KINDS: dict[str, Callable[[Address], Iterator[None]]] = {"slow": slow, "fast": fast, "proofs": proofs}


def main() -> None:
    """Start the load, report that, and continue until terminated."""
    kind, host, port = sys.argv[1:]
    # Unlike a high nice value, this policy lets every other process run as soon as it can.
    os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))
    made = 0

    def end(*_: object) -> None:
        os.write(1, f"{made}\n".encode())
        os._exit(0)

    signal.signal(signal.SIGTERM, end)
    for _ in KINDS[kind]((host, int(port))):
        made += 1
        if made == 1:
            os.write(1, f"{BEGIN}\n".encode())


if __name__ == "__main__":
    main()
