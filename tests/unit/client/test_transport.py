"""A TLS connection that breaks leaves the others of its thread alone."""

import socket
import ssl
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import trustme

from trio_dynomite.client.transport import Transport


def connected(authority):
    """Return a client's transport, and the server's end of it."""
    serving, trusting = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), ssl.create_default_context()
    authority.issue_cert("node").configure_cert(serving)
    authority.configure_trust(trusting)
    ours, theirs = socket.socketpair()
    with ThreadPoolExecutor() as pool:
        accepted = pool.submit(serving.wrap_socket, theirs, server_side=True)
        sock = trusting.wrap_socket(ours, server_hostname="node")
    sock.setblocking(False)
    link = SimpleNamespace()
    link.transport = Transport(link, sock, bytearray(100))
    return link.transport, accepted.result()


def test_broken_pipe_is_not_reported_for_another_connection():
    authority = trustme.CA()
    (broken, gone), (healthy, server) = connected(authority), connected(authority)
    with broken.sock, healthy.sock, server:
        assert healthy.read(0.0) is None  # takes the last messages of the handshake
        gone.close()

        assert broken.write(b"PING\r\n") is not None

        assert healthy.read(0.0) is None
