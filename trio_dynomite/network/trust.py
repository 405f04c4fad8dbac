"""Which certificates an operator's programs use. The imports are late, so that commands start quickly."""

import os
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

if TYPE_CHECKING:
    from trio_dynomite.config import Settings


class Trust(NamedTuple):
    """The certificate files of a client."""

    ca: str = ""
    """A file with authorities, or its text; empty: those that the machine trusts."""
    cert: str = ""
    """To be shown to servers that want a certificate."""
    key: str = ""
    """Empty: it is in the file of the certificate, or beside it."""

    @property
    def for_client(self) -> dict[str, Any]:
        """As the settings of our client (`client.options`)."""
        return {"tls": True, "tls_ca": self.ca, "tls_cert": self.cert, "tls_key": self.key}


def trust_of(settings: Settings, file: str | Path, ca: str = "") -> Trust:
    """Return the certificates for a configuration. `ca` replaces its own. Raises ConfigError."""
    from trio_dynomite.config.reaching import shown_certificate
    from trio_dynomite.network.issuing import trusted

    return Trust(ca or trusted(settings, file), *shown_certificate(settings, can_read))


def trust_at(
    address: tuple[str, int], file: str, base_port: int | None, *, is_tls: bool = False
) -> Trust | None:
    """Return those for a client port that the user has typed, from `file`, or else from the CA beside it.

    None: these do not call for TLS there. `is_tls`: the user does."""
    from trio_dynomite.config import load
    from trio_dynomite.config.addresses import is_loopback
    from trio_dynomite.config.reaching import has_tls_at
    from trio_dynomite.config.security import CA_FOR_CLIENTS
    from trio_dynomite.errors import ConfigError

    with suppress(ConfigError):
        settings = load(file, os.environ, base_port=base_port, needs_secrets=False)
        return trust_of(settings, file) if has_tls_at(settings, *address) else None
    ca = Path(file).with_name(CA_FOR_CLIENTS)
    return Trust(str(ca)) if ca.exists() and (is_tls or not is_loopback(address[0])) else None


def can_read(path: str) -> bool:
    """Whether there is a file that this user may read."""
    try:
        open(path, "rb").close()
    except OSError:
        return False
    return True
