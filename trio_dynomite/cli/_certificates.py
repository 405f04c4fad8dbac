"""The list of certificates, with their expiry dates."""

import time
from collections.abc import Iterable, Iterator, Sequence
from math import ceil
from pathlib import Path
from typing import Any

from cryptography import x509
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from trio_dynomite.admin import words
from trio_dynomite.cli import _authority as authority
from trio_dynomite.cli._lines import Cell, Column, table
from trio_dynomite.cli._style import BUSY, DOWN, SERVES, SIGN_COLOURS, Style
from trio_dynomite.config.security import CERTIFICATE_DAYS

FIELDS = ("file", "kind", "name", "hosts", "expires", "days_left")
_DAY_S = 86400


def rows(paths: Iterable[Path]) -> Iterator[dict[str, Any]]:
    """Every certificate in these files."""
    for path in paths:
        for certificate in authority.read(path):
            yield _row(path, certificate)


def _row(path: Path, certificate: x509.Certificate) -> dict[str, Any]:
    extensions = {each.oid: each.value for each in certificate.extensions}
    basic = extensions.get(x509.BasicConstraints.oid)
    uses = extensions.get(x509.ExtendedKeyUsage.oid)
    hosts = extensions.get(x509.SubjectAlternativeName.oid)
    names = list(hosts) if isinstance(hosts, x509.SubjectAlternativeName) else []
    if isinstance(basic, x509.BasicConstraints) and basic.ca:
        kind = "authority"
    elif isinstance(uses, x509.ExtendedKeyUsage) and ExtendedKeyUsageOID.SERVER_AUTH not in uses:
        kind = "client"
    else:
        kind = "node"
    expires = certificate.not_valid_after_utc.timestamp()
    common = certificate.subject.get_attributes_for_oid(NameOID.COMMON_NAME)
    return {
        "file": str(path),
        "kind": kind,
        "name": str(common[0].value) if common else "",
        "hosts": [str(each.value) for each in names],
        "expires": time.strftime("%Y-%m-%d", time.gmtime(expires)),
        "days_left": ceil((expires - time.time()) / _DAY_S),
    }


def lines(found: Sequence[dict[str, Any]], width: int, style: Style) -> list[str]:
    """A table; what expires soon stands out."""
    columns = [
        Column("", 1),
        Column("certificate"),
        Column("of"),
        Column("kind", rank=1),
        Column("expires"),
        Column("days left", is_right=True, rank=2),
    ]
    cells = []
    for each in found:
        mark = SERVES if each["days_left"] > CERTIFICATE_DAYS else BUSY if each["days_left"] > 0 else DOWN
        texts = [each["file"], each["name"], each["kind"], each["expires"], str(each["days_left"])]
        cells.append([Cell(mark, SIGN_COLOURS[mark]), *(Cell(words.clean(text)) for text in texts)])
    return table(columns, cells, width, style)
