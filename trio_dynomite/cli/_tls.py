"""Connections with TLS, to nodes that prove who they are."""

import socket
import ssl
from collections.abc import Callable, Iterable

from trio_dynomite.cli._running import MISUSE, RefusedError
from trio_dynomite.network.trust import Trust, can_read

_OTHER_NAME = (62, 64)
"""OpenSSL's codes for a certificate of another name, or of another address."""


_PLAIN = ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE")
"""OpenSSL's words for bytes that are no TLS."""


def context(trust: Trust) -> ssl.SSLContext:
    """Make a client's TLS context. Raises RefusedError."""
    from trio_dynomite.client.transport import is_pem, trusting

    key = trust.key or trust.cert.removesuffix(".pem") + ".key"
    ca_file = "" if is_pem(trust.ca) else trust.ca
    for option, path in (("--ca or tls.ca", ca_file), ("--cert", trust.cert)):
        try:
            if path:
                open(path, "rb").close()
        except OSError as error:
            how = "; see `trio-dynomite certs --help`" if isinstance(error, FileNotFoundError) else ""
            raise RefusedError(f"{path} ({option}): {error.strerror}{how}", MISUSE) from None
    try:
        made = trusting(trust.ca)
        if trust.cert:
            made.load_cert_chain(trust.cert, key if trust.key or can_read(key) else None)
    except (OSError, ValueError) as error:
        reason = getattr(error, "reason", None) or getattr(error, "strerror", None) or error
        files = " and ".join(filter(None, [ca_file, trust.cert]))
        raise RefusedError(f"{files}: no certificates that can be used: {reason}", MISUSE) from None
    return made


def connect(
    address: tuple[str, int],
    timeout_s: float,
    trusted: ssl.SSLContext,
    name: str = "",
    on_connected: Callable[[], None] = lambda: None,
) -> ssl.SSLSocket:
    """Connect to a server whose certificate is for its host, or for the node `name`.

    Raises OSError, of which SSLError is one."""
    wanted = list(dict.fromkeys(filter(None, [address[0], name])))
    while True:
        wire = socket.create_connection(address, timeout_s)
        on_connected()
        try:
            return trusted.wrap_socket(wire, server_hostname=wanted.pop(0))
        except ssl.SSLCertVerificationError as error:
            wire.close()
            if error.verify_code not in _OTHER_NAME or not wanted:
                raise
        except BaseException:
            wire.close()
            raise


def advice_on_trust(failures: Iterable[str]) -> str:
    """Return what to do if one of these texts of `why` is about an unknown CA; else ""."""
    is_untrusted = any(["not trusted" in failure for failure in failures])
    return "Check that peers.secret is that of the nodes, or give their CA with --ca." if is_untrusted else ""


def why(error: OSError) -> str:
    """What went wrong, in a few words."""
    if isinstance(error, ssl.SSLCertVerificationError):
        return f"its certificate is not trusted: {error.verify_message.rstrip('.')}"
    if isinstance(error, ssl.SSLError):
        reason = error.reason or ""
        if "CERTIFICATE_REQUIRED" in reason:
            return "it requires a client certificate: --cert"
        return "it does not speak TLS" if reason in _PLAIN else f"no TLS: {reason.replace('_', ' ').lower()}"
    return error.strerror or str(error)
