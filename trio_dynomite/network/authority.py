"""Certificate authorities (CAs), and the certificates that they sign. No files.

A CA is either random, and kept in files by `certs`, or derived from the peer secret. Each node and proxy can
derive that one, and issue its own certificate. Expiry would protect nothing there: whoever has the secret
makes a new certificate.

When the secret is replaced, the former CA signs the key of the new one. A node shows such cross-certificates
after its own, so that clients may trust any of its CAs.
"""

import hashlib
import ipaddress
from collections.abc import Iterable, Sequence
from datetime import UTC, datetime, timedelta
from functools import cache
from typing import NamedTuple

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.asymmetric.types import CertificateIssuerPublicKeyTypes
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

NODE = (ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH)
"""Nodes serve clients and peers, and call their peers."""
CLIENT = (ExtendedKeyUsageOID.CLIENT_AUTH,)
Key = ec.EllipticCurvePrivateKey | rsa.RSAPrivateKey
"""Own ones are of the first kind; an authority that was there before may have the other."""
SEED_BYTES = 32
_NAME_MAX = 64
"""Characters of a common name."""
_EARLIER = timedelta(hours=1)
"""How much earlier a certificate is valid, for machines whose clocks are behind."""
_ALWAYS = datetime(2000, 1, 1, tzinfo=UTC), datetime(9999, 12, 31, 23, 59, 59, tzinfo=UTC)
"""The second is RFC 5280's date for a certificate that does not expire."""
_ORDER = 0xFFFFFFFF00000000FFFFFFFFFFFFFFFFBCE6FAADA7179E84F3B9CAC2FC632551
"""Of the curve P-256, which every TLS library knows."""


class Pair(NamedTuple):
    """A certificate and its key."""

    certificate: x509.Certificate
    key: Key

    @property
    def key_pem(self) -> bytes:
        """The key, without a password."""
        return self.key.private_bytes(
            serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
        )


def pem(certificates: Iterable[x509.Certificate]) -> bytes:
    """Encode certificates as they are in files."""
    return b"".join([each.public_bytes(serialization.Encoding.PEM) for each in certificates])


def new_authority(cluster: str, days: int) -> Pair:
    """Make an authority that signs certificates of nodes and clients, and no other authorities."""
    key = ec.generate_private_key(ec.SECP256R1())
    subject = _subject(f"{cluster} authority")
    builder = _builder(subject, subject, key, key, _period(days), x509.random_serial_number())
    return Pair(_as_authority(builder, path_length=0).sign(key, hashes.SHA256()), key)


@cache
def seed_of(secret: bytes) -> bytes:
    """Return the seed of the CA that belongs to a peer secret.

    Anybody who connects sees a certificate, and can try secrets against it at home. So each try costs 32 MB
    and a good part of a second. These numbers can never change, or clients would lose their CA."""
    salt = b"trio-dynomite certificate authority"
    return hashlib.scrypt(secret, salt=salt, n=1 << 15, r=8, p=3, maxmem=1 << 26, dklen=SEED_BYTES)


def derived(seed: bytes) -> Pair:
    """Return the CA of a seed, with the same bytes on every machine."""
    key = ec.derive_private_key(int.from_bytes(seed) % (_ORDER - 1) + 1, ec.SECP256R1())
    return Pair(_certified(key, key), key)


def cross_certificate(former: Pair, new: Pair) -> x509.Certificate:
    """Make the certificate with which one derived CA vouches for the next."""
    return _certified(new.key, former.key)


def chain_of(authority: x509.Name, crossed: Sequence[x509.Certificate]) -> list[x509.Certificate]:
    """Return the longest line of cross-certificates from a CA to its former ones, the newest first.

    A node that has missed a secret knows a shorter one. Clients follow only one line."""
    others = [one for one in crossed if authority not in (one.subject, one.issuer)]
    links = sorted([one for one in crossed if one.subject == authority], key=lambda one: one.serial_number)
    # Without those that it has signed itself, a secret that was put back leads in no circle.
    return max([[link, *chain_of(link.issuer, others)] for link in dict.fromkeys(links)], key=len, default=[])


def signed(
    authority: Pair,
    name: str,
    hosts: Sequence[str],
    uses: Sequence[x509.ObjectIdentifier] = NODE,
    days: int | None = None,
) -> Pair:
    """Make a certificate for `name` and these hosts. It expires with the authority at the latest.

    Raises ValueError if a host is invalid."""
    key, signer = ec.generate_private_key(ec.SECP256R1()), authority.certificate
    since, until = _ALWAYS if days is None else _period(days)
    period = since, min(until, signer.not_valid_after_utc)
    names = dict.fromkeys([_general_name(host) for host in [name, *hosts]])
    builder = (
        _builder(_subject(name), signer.subject, key, authority.key, period, x509.random_serial_number())
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .add_extension(_usage(signs_certificates=False), critical=True)
        .add_extension(x509.ExtendedKeyUsage(uses), critical=False)
        .add_extension(x509.SubjectAlternativeName(names), critical=False)
    )
    return Pair(builder.sign(authority.key, hashes.SHA256()), key)


def _certified(key: Key, signer: Key) -> x509.Certificate:
    """Make a certificate of a derived CA, which depends on nothing but the two keys."""
    own, other = _key_id(key.public_key()), _key_id(signer.public_key())
    subject, issuer = [_subject(f"trio-dynomite CA {one[:8].hex()}") for one in (own, other)]
    builder = _builder(subject, issuer, key, signer, _ALWAYS, int.from_bytes(b"\1" + own[:8] + other[:8]))
    return _as_authority(builder, path_length=None).sign(signer, hashes.SHA256(), ecdsa_deterministic=True)


def _key_id(key: CertificateIssuerPublicKeyTypes) -> bytes:
    return x509.SubjectKeyIdentifier.from_public_key(key).digest


def _general_name(host: str) -> x509.GeneralName:
    try:
        return x509.IPAddress(ipaddress.ip_address(host))
    except ValueError:
        pass
    try:
        return x509.DNSName(host if host.isascii() else host.encode("idna").decode())
    except UnicodeError:
        raise ValueError(f"{host!r} is not a valid host name for a certificate") from None


def _subject(name: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name[:_NAME_MAX])])


def _period(days: int) -> tuple[datetime, datetime]:
    now = datetime.now(UTC)
    return now - _EARLIER, now + timedelta(days=days)


def _builder(
    subject: x509.Name,
    issuer: x509.Name,
    key: Key,
    signer: Key,
    period: tuple[datetime, datetime],
    serial_number: int,
) -> x509.CertificateBuilder:
    """What all certificates have. Strict readers want both identifiers of keys."""
    return (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer)
        .public_key(key.public_key())
        .serial_number(serial_number)
        .not_valid_before(period[0])
        .not_valid_after(period[1])
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
        .add_extension(
            x509.AuthorityKeyIdentifier.from_issuer_public_key(signer.public_key()), critical=False
        )
    )


def _as_authority(builder: x509.CertificateBuilder, path_length: int | None) -> x509.CertificateBuilder:
    builder = builder.add_extension(x509.BasicConstraints(ca=True, path_length=path_length), critical=True)
    return builder.add_extension(_usage(signs_certificates=True), critical=True)


def _usage(*, signs_certificates: bool) -> x509.KeyUsage:
    return x509.KeyUsage(
        digital_signature=not signs_certificates,
        key_cert_sign=signs_certificates,
        crl_sign=signs_certificates,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        encipher_only=False,
        decipher_only=False,
    )
