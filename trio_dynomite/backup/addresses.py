"""The addresses of destinations and of backups: paths, or URLs."""

import os
from pathlib import Path

from trio_dynomite.backup.destination import Destination, Directory
from trio_dynomite.backup.manifest import SUFFIX
from trio_dynomite.backup.patience import Say
from trio_dynomite.config.backup import BUCKET, destination
from trio_dynomite.config.checks import install_command
from trio_dynomite.errors import BackupError
from trio_dynomite.storage.backup_names import time_in


def opened(address: str, say: Say = lambda waiting: None) -> Destination:
    """Return the destination at a path or a URL. Raises BackupError."""
    try:
        address = destination(address)
    except ValueError as why:
        raise BackupError(f"the destination {why}") from None
    if not address.startswith(BUCKET):
        return Directory(Path(address).absolute())
    try:
        from trio_dynomite.backup.bucket import Bucket
    except ImportError:
        raise BackupError(f"backups in S3 need the package boto3: {install_command('boto3')}") from None
    return Bucket(address, say)


def absolute(address: str) -> str:
    """Return an address that means the same in another working directory."""
    return address.rstrip("/") if "://" in address else os.path.abspath(address)


def of_file(address: str, file: str) -> str:
    """Return a file's destination, for a command that may run in another directory than the nodes.

    Nodes usually run here or beside their file. Raises BackupError if both places have that directory."""
    if "://" in address or os.path.isabs(address):
        return address
    here, beside = os.path.abspath(address), os.path.abspath(os.path.join(os.path.dirname(file), address))
    if not os.path.isdir(beside):
        return here
    if os.path.isdir(here) and not os.path.samefile(here, beside):
        raise BackupError(f"backup.destination may mean {here} or {beside}: choose one with --from")
    return beside


def split(address: str) -> tuple[str, str]:
    """Return the destination in an address, and the name of the backup at its end, or ""."""
    folder, _, last = address.rstrip("/").rpartition("/")
    name = last.removesuffix(SUFFIX)
    return (address, "") if time_in(name) is None else (folder or ".", name)
