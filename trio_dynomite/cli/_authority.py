"""The files that have certificates and their keys."""

import os
from collections.abc import Collection, Sequence
from datetime import UTC, datetime
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import serialization

from trio_dynomite.cli._running import FAILED, RefusedError
from trio_dynomite.network.authority import Key, Pair, pem
from trio_dynomite.storage.files import hand_over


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
    except ValueError, TypeError:  # TypeError: it has a password
        raise RefusedError(f"{key_path} holds no key in PEM form without a password", FAILED) from None
    for certificate in known:
        if isinstance(key, Key) and certificate.public_key() == key.public_key():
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
    chain = pem([pair.certificate, *others])
    for target, data, mode in ((key_path, pair.key_pem, 0o600), (path, chain, 0o644)):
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
