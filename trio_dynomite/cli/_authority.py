"""An authority of the cluster's own, the certificates that it signs, and the files that have them."""

import ipaddress
import os
from collections.abc import Collection, Sequence
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import NamedTuple

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from trio_dynomite.cli._running import FAILED, MISUSE, RefusedError
from trio_dynomite.storage.files import hand_over

NODE = (ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH)
"""Nodes serve clients and peers, and call their peers."""
CLIENT = (ExtendedKeyUsageOID.CLIENT_AUTH,)
_Key = ec.EllipticCurvePrivateKey | rsa.RSAPrivateKey
"""Own ones are of the first kind; an authority that was there before may have the other."""
_NAME_MAX = 64
"""Characters of a common name."""
_EARLIER = timedelta(hours=1)
"""How much earlier a certificate is valid, for machines whose clocks are behind."""


class Pair(NamedTuple):
    """A certificate and its key."""

    certificate: x509.Certificate
    key: _Key


def new_authority(cluster: str, days: int) -> Pair:
    """Make an authority that signs certificates of nodes and clients, and no other authorities."""
    key = ec.generate_private_key(ec.SECP256R1())
    subject = _subject(f"{cluster} authority")
    builder = (
        _builder(subject, subject, key, key, _until(days))
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .add_extension(_usage(signs_certificates=True), critical=True)
    )
    return Pair(builder.sign(key, hashes.SHA256()), key)


def signed(
    authority: Pair, name: str, hosts: Sequence[str], uses: Sequence[x509.ObjectIdentifier], days: int
) -> Pair:
    """Make a certificate for `name` and these hosts. It expires with the authority at the latest."""
    key = ec.generate_private_key(ec.SECP256R1())
    until = min(_until(days), authority.certificate.not_valid_after_utc)
    names = dict.fromkeys([general_name(host) for host in [name, *hosts]])
    builder = (
        _builder(_subject(name), authority.certificate.subject, key, authority.key, until)
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .add_extension(_usage(signs_certificates=False), critical=True)
        .add_extension(x509.ExtendedKeyUsage(uses), critical=False)
        .add_extension(x509.SubjectAlternativeName(names), critical=False)
    )
    return Pair(builder.sign(authority.key, hashes.SHA256()), key)


def general_name(host: str) -> x509.GeneralName:
    """An address or a name, as certificates have them. Raises RefusedError."""
    try:
        return x509.IPAddress(ipaddress.ip_address(host))
    except ValueError:
        pass
    try:
        return x509.DNSName(host if host.isascii() else host.encode("idna").decode())
    except UnicodeError:
        raise RefusedError(f"{host!r} is not a valid host name for a certificate", MISUSE) from None


def _subject(name: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name[:_NAME_MAX])])


def _until(days: int) -> datetime:
    return datetime.now(UTC) + timedelta(days=days)


def _builder(
    subject: x509.Name,
    issuer: x509.Name,
    key: _Key,
    signer: _Key,
    until: datetime,
) -> x509.CertificateBuilder:
    """What all certificates have. Strict readers want both identifiers of keys."""
    return (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(datetime.now(UTC) - _EARLIER)
        .not_valid_after(until)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
        .add_extension(
            x509.AuthorityKeyIdentifier.from_issuer_public_key(signer.public_key()), critical=False
        )
    )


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


def read(path: Path) -> list[x509.Certificate]:
    """The certificates in a file. Raises RefusedError."""
    try:
        return x509.load_pem_x509_certificates(path.read_bytes())
    except OSError as error:
        raise RefusedError(f"{path} cannot be read: {error.strerror}", FAILED) from None
    except ValueError:
        raise RefusedError(f"{path} holds no certificate in PEM form", FAILED) from None


def read_authority(path: Path, key_path: Path) -> Pair:
    """The authority whose key is at `key_path`. Raises RefusedError."""
    known = read(path)
    try:
        key = serialization.load_pem_private_key(key_path.read_bytes(), None)
    except OSError as error:
        message = (
            f"{key_path} cannot be read: {error.strerror}. Certificates are signed where `certs init` was run"
        )
        raise RefusedError(message, FAILED) from None
    except (ValueError, TypeError):  # TypeError: it has a password
        raise RefusedError(f"{key_path} holds no key in PEM form without a password", FAILED) from None
    for certificate in known:
        if isinstance(key, _Key) and certificate.public_key() == key.public_key():
            if certificate.not_valid_after_utc <= datetime.now(UTC):
                raise RefusedError(f"The CA in {path} has expired: run `certs init --renew` first")
            return Pair(certificate, key)
    raise RefusedError(f"{key_path} is not the key of a certificate in {path}", FAILED)


def write(
    pair: Pair,
    path: Path,
    key_path: Path,
    others: Sequence[x509.Certificate] = (),
    *,
    for_nodes: Collection[Path] = (),
    file: str | None = None,
) -> None:
    """Write a certificate, with `others` behind it, and its key, which only the owner can read.

    Files that exist are replaced as a whole. Root gives those that are `for_nodes` to the owner of the former
    file, of its folder, or of the configuration `file`. Raises RefusedError."""
    key = pair.key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    chain = b"".join([each.public_bytes(serialization.Encoding.PEM) for each in (pair.certificate, *others)])
    for target, data, mode in ((key_path, key, 0o600), (path, chain, 0o644)):
        try:
            missing = [folder for folder in target.absolute().parents if not folder.exists()]
            near = [target, target.absolute().parents[len(missing)], *([Path(file)] if file else [])]
            models = [one for one in near if for_nodes and one.exists()]
            target.parent.mkdir(parents=True, exist_ok=True)
            hand_over(missing, *models)
            _replace(target, data, mode, models if target in for_nodes else [])
        except OSError as error:
            raise RefusedError(f"{target} cannot be written: {error.strerror}", FAILED) from None


def _replace(path: Path, data: bytes, mode: int, models: Sequence[Path]) -> None:
    draft = path.with_name(f".{path.name}.{os.getpid()}")
    fd = os.open(draft, os.O_WRONLY | os.O_CREAT | os.O_EXCL, mode)
    try:
        with open(fd, "wb") as file:
            file.write(data)
        hand_over([draft], *models)
        draft.replace(path)
    except BaseException:
        draft.unlink(missing_ok=True)
        raise
