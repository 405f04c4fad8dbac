"""The socket of a link, with the system calls that all drivers share."""

import os
import signal
import socket
import ssl
import threading
from contextlib import suppress
from functools import cache
from traceback import walk_tb

from trio_dynomite.client.errors import ConnectionError
from trio_dynomite.client.link import Link
from trio_dynomite.client.options import Options

BUFFER = 1 << 16
WAIT = (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)


class Transport:
    """A connected socket, with the bytes that it has not accepted yet."""

    __slots__ = ("buffer", "fd", "flags", "is_untouched", "link", "rest", "sock", "waits")

    def __init__(self, link: Link, sock: socket.socket, buffer: bytearray) -> None:
        if sock.family != socket.AF_UNIX:
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        self.link = link
        self.sock = sock
        self.fd = sock.fileno()
        self.buffer = buffer
        self.flags = 0
        self.rest: bytes | memoryview = b""
        self.is_untouched = False
        """No byte of the last write has left."""
        self.waits = False
        """Whether the driver waits until the socket is writable."""

    def read(self, now: float) -> str | None:
        """Pass received bytes to the link. Returns why the connection has ended, if it has."""
        while self.link.transport is self:
            try:
                size = self.sock.recv_into(self.buffer)
            except WAIT:
                break
            except OSError as error:
                return failure(error)
            # TLS may have buffered more data, which polling the socket does not show.
            why: str | None = self.pass_on(size, now)
            if why is not None or not isinstance(self.sock, ssl.SSLSocket):
                return why
        return None

    def pass_on(self, size: int, now: float) -> str | None:
        """Give the link the bytes in the buffer. Returns why the connection has ended, if it has."""
        if not size:
            return "the server closed the connection"
        try:
            self.link.received(self.buffer, size, now)
        except ConnectionError as error:
            return str(error)
        return None

    def write(self, data: bytes | memoryview) -> str | None:
        """Send bytes, or without any the `rest`, and keep there what the socket does not accept. Returns why
        the connection has ended, if it has."""
        self.is_untouched = not self.rest
        data = data or self.rest
        while data:
            try:
                sent = self.sock.send(data, self.flags)
            except WAIT:
                break
            except OSError as error:
                return failure(error)
            self.is_untouched = False
            data = b"" if sent == len(data) else memoryview(data)[sent:]
        self.rest = data
        return None


def failure(error: OSError) -> str:
    """Why a connection ended. Raises the error again if it is not the socket's, but a signal handler's."""
    handlers = [getattr(signal.getsignal(number), "__code__", None) for number in signal.valid_signals()]
    if error.errno is None or any(frame.f_code in handlers for frame, _ in walk_tb(error.__traceback__)):
        raise error
    _clear_tls_errors()
    return reason(error)


def _clear_tls_errors() -> None:
    """Empty this thread's queue of errors in OpenSSL, as a refused list of ciphers does.

    Python leaves a broken pipe there, and then raises it for each TLS socket that has nothing to read:
    https://github.com/python/cpython/issues/148594."""
    with suppress(ssl.SSLError):
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).set_ciphers("none")


def trusting(ca: str) -> ssl.SSLContext:
    """Make a context that trusts the CAs in a file or in PEM text; if it is empty, those of the machine."""
    if is_pem(ca):
        return ssl.create_default_context(cadata=ca)
    return ssl.create_default_context(cafile=ca or None)


def is_pem(ca: str) -> bool:
    """Whether it is the text of certificates, and not a path."""
    return str(ca).lstrip().startswith("-----BEGIN ")


@cache
def tls_context(ca: str, cert: str, key: str, *, verify: bool) -> ssl.SSLContext:
    """The TLS settings as a context."""
    context = trusting(ca)
    if not verify:
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    if cert:
        context.load_cert_chain(cert, key or None)
    return context


def connect(link: Link, options: Options) -> socket.socket:
    """Connect, including the TLS handshake. This blocks, so call it in a thread. Raises OSError."""
    host, port = link.node.address
    if options.credential_provider is not None:
        try:
            *username, password = options.credential_provider.get_credentials()
        except Exception as error:
            raise OSError(f"the credential provider failed: {error!r}") from error
        link.login = "".join(username), password
    if not port:
        with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as sock:
            sock.settimeout(options.connect_timeout)
            sock.connect(host)
            return sock.dup()
    sock = socket.create_connection((host, port), options.connect_timeout)
    if options.tls:
        with sock:  # wrapping detaches it
            context = tls_context(
                options.tls_ca, options.tls_cert, options.tls_key, verify=options.tls_verify
            )
            return context.wrap_socket(sock, server_hostname=host)
    return sock


class Opening:
    """Runs `connect` in a thread, for a task that may be cancelled before it gets the socket."""

    def __init__(self, link: Link, options: Options) -> None:
        self._link = link
        self._options = options
        self._lock = threading.Lock()
        self._sock: socket.socket | None = None
        self._is_given_up = False

    def run(self) -> socket.socket:
        """Connect. Runs in the thread."""
        sock = connect(self._link, self._options)
        with self._lock:
            self._sock = sock
            if self._is_given_up:
                sock.close()
        return sock

    def give_up(self) -> None:
        """Close the socket, now or once it is connected: the task was cancelled."""
        with self._lock:
            self._is_given_up = True
            if self._sock is not None:
                self._sock.close()


def reason(error: Exception) -> str:
    """Why a connection ended, in a few words."""
    if isinstance(error, socket.gaierror):
        return f"unknown host name: {error.strerror}"
    if isinstance(error, OSError) and error.errno is not None and not isinstance(error, ssl.SSLError):
        return os.strerror(error.errno).lower()
    return str(error) or type(error).__name__
