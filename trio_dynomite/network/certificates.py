"""The certificates that a node uses and trusts: those that it issues (`issuing.py`), or those in files.

Files are reloaded when they change. Open connections keep their certificate. If the new files do not match,
for example because only one has been replaced yet, the old certificate stays in use.
"""

import ssl
from collections.abc import Callable, Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING, Protocol

import trio
from attrs import define, field, frozen

from trio_dynomite.cluster.links.security import why_not
from trio_dynomite.config.security import CERTIFICATE_DAYS, NONE, REQUIRED, Tls
from trio_dynomite.errors import ConfigError, ConfigProblem
from trio_dynomite.logs import get_logger

if TYPE_CHECKING:
    from cryptography.x509 import Certificate

    from trio_dynomite.cluster.links.broadcast import Common

LOOK_S = 10.0
"""Between two looks at the files."""
_DAY_S = 86_400.0

log = get_logger()


@frozen
class Contexts:
    """An SSL context for each kind of connection."""

    clients: ssl.SSLContext
    """For clients' connections."""
    peers: ssl.SSLContext
    """For connections from other nodes, which need a certificate."""
    calls: ssl.SSLContext
    """For connections to other nodes. `links/security.py` checks their names."""
    unverified: ssl.SSLContext
    """For those to nodes of another CA, while `peers.strict` is false. It shows no certificate."""
    expires_s: float
    """Unix time at which the first of the certificates expires."""
    own: bytes = b""
    """The node's certificate, in DER."""


class Certificates(Protocol):
    """The certificates of one node or proxy."""

    now: Contexts
    wake: trio.Event
    """Set to look at their files now."""

    async def run(self) -> None:
        """Look after their files, until cancelled."""

    def share(self, common: Common) -> None:
        """Exchange with the other nodes and proxies what all of them show to clients."""

    def explained(self, failure: str) -> str:
        """Return why a handshake with a peer has failed, with the likely cause."""


@define(eq=False)
class InFiles:
    """The certificates that the operator has made."""

    tls: Tls
    is_strict: bool = True
    now: Contexts = field(init=False)
    wake: trio.Event = field(factory=trio.Event)
    failure: str = ""
    """Why the present files are not in use."""
    _files: tuple[object, ...] = ()
    """The state of the files at the last reload."""
    _warned_s: float = 0.0

    def __attrs_post_init__(self) -> None:
        self._files, self.now = _state(self.tls), read(self.tls, is_strict=self.is_strict)

    async def run(self) -> None:
        """Watch the files; before a certificate expires, warn once a day."""
        while True:
            self._warn(trio.current_time())
            with trio.move_on_after(LOOK_S):
                await self.wake.wait()
            self.wake = trio.Event()
            # In a thread: the files may be on a file system that hangs.
            await trio.to_thread.run_sync(self.look, abandon_on_cancel=True)

    def share(self, common: Common) -> None:
        """Do nothing: the files have the whole chain."""

    def explained(self, failure: str) -> str:
        """Return it as it is."""
        return failure

    def look(self) -> None:
        """Reload the files if they have changed."""
        if (files := _state(self.tls)) == self._files:
            return
        try:
            self.now = read(self.tls, is_strict=self.is_strict)
        except ConfigError as mistake:
            self.failure = "; ".join(map(str, mistake.problems))
            log.warning("new certificates are not used, the old ones stay", reason=self.failure)
        else:
            self._warned_s, self.failure = 0.0, ""
            log.info("new certificates are in use", expires=_date(self.now.expires_s))
        self._files = files

    def days_left(self, now_s: float) -> float:
        """Days until the first certificate expires, given the Unix time."""
        return (self.now.expires_s - now_s) / _DAY_S

    def lacked(self, host: str) -> str:
        """Return `host` if the node's certificate is not valid for it; otherwise ""."""
        return host if why_not(self.now.own, [host]) else ""

    def _warn(self, now_s: float) -> None:
        days = self.days_left(datetime.now(UTC).timestamp())
        if days < CERTIFICATE_DAYS and (not self._warned_s or now_s >= self._warned_s + _DAY_S):
            self._warned_s = now_s
            log.warning(
                "a certificate has expired" if days <= 0 else "a certificate expires soon",
                expires=_date(self.now.expires_s),
                todo=f"replace {self.tls.cert} and {self.tls.key}; the node reads them again by itself",
            )


def read(tls: Tls, *, is_strict: bool = True) -> Contexts:
    """Read the certificates. Raises ConfigError."""
    from cryptography import x509  # nodes without TLS do not need it

    problems = []
    loaded: dict[str, list[x509.Certificate]] = {}
    for name in ("ca", "cert", "key"):
        path = Path(getattr(tls, name))
        try:
            data = path.read_bytes()
            loaded[name] = x509.load_pem_x509_certificates(data) if name != "key" else []
        except OSError as error:
            how = "; see `trio-dynomite certs --help`" if isinstance(error, FileNotFoundError) else ""
            problems.append(ConfigProblem(f"tls.{name}", f"{path} cannot be read: {error.strerror}{how}"))
        except ValueError:
            problems.append(ConfigProblem(f"tls.{name}", f"{path} holds no certificate in PEM form"))
    if problems:
        raise ConfigError("certificates", tuple(problems))

    def load(context: ssl.SSLContext) -> None:
        context.load_verify_locations(tls.ca)
        context.load_cert_chain(tls.cert, tls.key, password=_no_password)

    try:
        return contexts_of(
            load, [*loaded["cert"], *loaded["ca"]], tls.client_certificates, is_strict=is_strict
        )
    except (OSError, ValueError) as error:  # an SSLError is one
        why = f"{tls.cert} and {tls.key} cannot be used together: {getattr(error, 'reason', None) or error}"
        raise ConfigError("certificates", (ConfigProblem("tls.cert", why),)) from None


def contexts_of(
    load: Callable[[ssl.SSLContext], None], used: Sequence[Certificate], of_clients: str, *, is_strict: bool
) -> Contexts:
    """Make the contexts. `load` gives one the CA, and the node's certificate, which is the first of `used`.

    `of_clients` is `tls.client_certificates`, and `is_strict` is `peers.strict`."""
    from cryptography.hazmat.primitives.serialization import Encoding

    clients, peers = (ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER) for _ in range(2))
    calls, unverified = (ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT) for _ in range(2))
    calls.check_hostname = unverified.check_hostname = False
    for context in (clients, peers, calls, unverified):
        context.minimum_version = ssl.TLSVersion.TLSv1_2
        # A handshake in the middle of a connection would keep all others waiting.
        context.options |= ssl.OP_NO_RENEGOTIATION
        # Or else a client chooses how its key is agreed on, and some ways take fifty times as long. Every
        # client knows this one; one that tries another first needs one more round trip.
        context.set_ecdh_curve("prime256v1")
        if context is not unverified:
            load(context)
    unverified.verify_mode = ssl.CERT_NONE
    peers.verify_mode = ssl.CERT_REQUIRED if is_strict else ssl.CERT_OPTIONAL
    if of_clients != NONE:
        clients.verify_mode = ssl.CERT_REQUIRED if of_clients == REQUIRED else ssl.CERT_OPTIONAL
    expires_s = min(each.not_valid_after_utc.timestamp() for each in used)
    return Contexts(clients, peers, calls, unverified, expires_s, used[0].public_bytes(Encoding.DER))


def _no_password() -> str:
    raise ValueError("the key has a password: give one without, which only the node's user may read")


def _state(tls: Tls) -> tuple[object, ...]:
    """A value that changes when a file is replaced."""
    return tuple([_stat(Path(path)) for path in (tls.ca, tls.cert, tls.key)])


def _stat(path: Path) -> object:
    try:
        found = path.stat()
    except OSError as error:
        return error.errno
    return found.st_ino, found.st_mtime_ns, found.st_size


def _date(unix_s: float) -> str:
    return datetime.fromtimestamp(unix_s, UTC).strftime("%Y-%m-%d")
