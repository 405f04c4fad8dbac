"""The certificates that a node or proxy issues to itself, when the operator has given it none.

A node keeps the seed of its CA in a file beside its directory. So it notices a new peer secret, and can
cross-sign the new CA with the former one. Nodes and proxies share these cross-certificates, which are public.
Without a secret, the seed is random, and that file is its only place.
"""

import os
import secrets
import ssl
from collections.abc import Iterable
from contextlib import ExitStack
from pathlib import Path
from typing import TYPE_CHECKING

import ifaddr
import msgspec
import trio
from attrs import define, field
from cryptography import x509

from trio_dynomite.cluster.links.broadcast import Common, Entries, Topic
from trio_dynomite.config.addresses import is_wildcard
from trio_dynomite.config.secrets import UNKNOWN
from trio_dynomite.config.security import CA_FOR_CLIENTS, NONE
from trio_dynomite.errors import ConfigError, ConfigProblem
from trio_dynomite.logs import get_logger
from trio_dynomite.model import PROXY
from trio_dynomite.network import authority
from trio_dynomite.network.certificates import Certificates, Contexts, InFiles, contexts_of
from trio_dynomite.storage.files import make_folder, write_whole

if TYPE_CHECKING:
    from trio_dynomite.config import Settings

CROSSED = b"cross-certificates"
_AGAIN_S = 60.0
"""Between two attempts to write the file."""

log = get_logger()


class Kept(msgspec.Struct, frozen=True):
    """The content of a node's file."""

    seed: bytes
    crossed: list[bytes]
    """Cross-certificates, in PEM."""


def certificates_of(settings: Settings, name: str) -> Certificates:
    """Return those of node `name`: the operator's, or else its own. Raises ConfigError."""
    if settings.tls.has_files:
        return InFiles(settings.tls.of_node(name), settings.peers.strict)
    reached_at = _own_addresses() if is_wildcard(settings.node(name).host) else []
    return Issued.of(settings, name, [*settings.hosts_of(name), *reached_at], file_of(settings, name))


def _own_addresses() -> list[str]:
    """Return the IP addresses of this machine. One of IPv6 comes with its flow and its scope."""
    found = [one.ip for adapter in ifaddr.get_adapters() for one in adapter.ips]
    return [one if isinstance(one, str) else one[0] for one in found]


def proxy_certificates(settings: Settings) -> Certificates:
    """The same for a proxy, which has no directory."""
    if settings.tls.has_files:
        return InFiles(settings.tls.of_node(PROXY), settings.peers.strict)
    return Issued.of(settings, PROXY, settings.tls.hosts_with(settings.admin.host), None)


def file_of(settings: Settings, name: str) -> Path:
    """Return the file of node `name`."""
    return Path(settings.storage.path, f"{name}.authority")


def trusted(settings: Settings, file: str | Path) -> str:
    """Return what a program trusts that has the configuration `file`: the path of the operator's CA, or else
    the PEM of all CAs that this user can read.

    That for clients counts, too: it stays valid while the nodes change to another secret."""
    if settings.tls.has_files:
        return settings.tls.ca
    try:
        for_clients = Path(file).with_name(CA_FOR_CLIENTS).read_bytes()
        return current(settings) + authority.pem(x509.load_pem_x509_certificates(for_clients)).decode()
    except OSError, ValueError:
        return current(settings)


def current(settings: Settings) -> str:
    """Return the CA of the secret in PEM, or without one, those of this machine's nodes; "" if unreadable."""
    secret = settings.peers.secret
    if secret is not None:
        return "" if secret == UNKNOWN.encode() else of_secret(secret)
    files = [file_of(settings, node.name) for node in settings.nodes]
    return _pem([kept.seed for path in files if os.access(path, os.R_OK) and (kept := _read(path))])


def of_secret(secret: bytes) -> str:
    """Return the CA of a peer secret in PEM."""
    return _pem([authority.seed_of(secret)])


def _pem(seeds: Iterable[bytes]) -> str:
    return authority.pem([authority.derived(seed).certificate for seed in seeds]).decode()


@define(eq=False)
class Issued:
    """The certificates of one node or proxy. `Certificates` describes the members."""

    root: authority.Pair
    own: authority.Pair
    seed: bytes = field(repr=False)
    is_strict: bool
    path: Path | None
    """None for a proxy."""
    now: Contexts = field(init=False)
    wake: trio.Event = field(factory=trio.Event)
    _crossed: list[x509.Certificate] = field(factory=list)
    """Those that lead from `root` to former CAs."""
    _written: Kept | None = None

    @classmethod
    def of(cls, settings: Settings, name: str, hosts: Iterable[str], path: Path | None) -> Issued:
        """Issue the certificate for `name` and these hosts. Raises ConfigError."""
        kept, secret = _read(path) if path else None, settings.peers.secret
        if secret is not None:
            seed = authority.seed_of(secret)
        else:
            seed = kept.seed if kept else secrets.token_bytes(authority.SEED_BYTES)
        root = authority.derived(seed)
        try:
            own = authority.signed(root, name, list(hosts))
        except ValueError as why:
            raise ConfigError("certificates", (ConfigProblem("tls.names", str(why)),)) from None
        issued = cls(root, own, seed, settings.peers.strict, path, written=kept)
        crossed = _decoded(kept.crossed) if kept else []
        is_put_back = any([one.issuer == root.certificate.subject for one in crossed])
        if kept and kept.seed != seed and not is_put_back:
            crossed.append(authority.cross_certificate(authority.derived(kept.seed), root))
        issued._show(authority.chain_of(root.certificate.subject, crossed))
        if (failure := issued._write()) and secret is None:
            raise _unusable(
                f"{failure}. Without peers.secret, clients could not trust the node after a restart"
            )
        return issued

    def share(self, common: Common) -> None:
        """Exchange cross-certificates with the nodes and proxies that connect."""

        def merge(entries: Entries) -> int:
            chain = authority.chain_of(self.root.certificate.subject, [*self._crossed, *_decoded(entries)])
            if chain != self._crossed:
                self._show(chain)
                self.wake.set()
                common.pass_on(CROSSED, self._encoded())
            return 0

        common.topics[CROSSED] = Topic(self._encoded, merge)

    def explained(self, failure: str) -> str:
        """Name the secret if one end does not trust the other."""
        if not any([words in failure for words in ("not trusted", "unknown ca")]):
            return failure
        return f"{failure}; peers.secret is probably not the same on both, since certificates derive from it"

    async def run(self) -> None:
        """Keep the file up to date."""
        logged = ""
        while True:
            self.wake = trio.Event()
            failure = await trio.to_thread.run_sync(self._write, abandon_on_cancel=True)
            if failure and failure != logged:
                todo = "make storage.path writable before you replace peers.secret, or clients need a new CA"
                log.warning("the CA is not stored", reason=failure, todo=todo)
            logged = failure
            with trio.move_on_after(_AGAIN_S):
                await self.wake.wait()

    def _encoded(self) -> list[bytes]:
        return [authority.pem([one]) for one in self._crossed]

    def _show(self, crossed: list[x509.Certificate]) -> None:
        """Use these cross-certificates for new connections."""
        root, chain = authority.pem([self.root.certificate]), authority.pem([self.own.certificate, *crossed])

        def load(context: ssl.SSLContext) -> None:
            context.load_verify_locations(cadata=root.decode())
            with ExitStack() as pipes:
                context.load_cert_chain(_as_file(chain, pipes), _as_file(self.own.key_pem, pipes))

        self._crossed = crossed
        self.now = contexts_of(load, [self.own.certificate], NONE, is_strict=self.is_strict)

    def _write(self) -> str:
        """Write the file if it is outdated. Return why that has failed, or ""."""
        kept = Kept(self.seed, self._encoded())
        if self.path is None or kept == self._written:
            return ""
        try:
            make_folder(self.path.parent)
            write_whole(self.path, [msgspec.msgpack.encode(kept)])
        except OSError as error:
            return f"{self.path} cannot be written: {error.strerror}"
        self._written = kept
        return ""


def _as_file(data: bytes, pipes: ExitStack) -> str:
    """Return a path that has `data`. Python takes keys only from files, and a pipe keeps them off disks."""
    reading, writing = os.pipe()
    pipes.callback(os.close, reading)
    os.set_blocking(writing, False)  # a pipe holds a hundred certificates; more must fail, and not hang
    with open(writing, "wb") as pipe:
        pipe.write(data)
    return f"/dev/fd/{reading}"


def _decoded(encoded: Iterable[bytes]) -> list[x509.Certificate]:
    return [x509.load_pem_x509_certificate(one) for one in encoded]


def _read(path: Path) -> Kept | None:
    """Read a node's file; None if there is none. Raises ConfigError."""
    try:
        kept = msgspec.msgpack.decode(path.read_bytes(), type=Kept)
        _decoded(kept.crossed)
    except FileNotFoundError, NotADirectoryError:
        return None
    except OSError as error:
        raise _unusable(f"{path} cannot be read: {error.strerror}") from None
    except msgspec.DecodeError, ValueError:
        raise _unusable(
            f"{path} is damaged: delete it. Without peers.secret, clients then need the new CA"
        ) from None
    return kept


def _unusable(why: str) -> ConfigError:
    return ConfigError("certificates", (ConfigProblem("storage.path", why),))
