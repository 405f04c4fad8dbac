"""What the files in a node's directory show, without opening them."""

from pathlib import Path

from trio_dynomite.storage.files import is_being_written

SNAPSHOT = "snapshot"


def is_saving(path: str, node: str) -> bool:
    """Whether a process is writing the snapshot of `node`. `path` is the setting `storage.path`."""
    return is_being_written(Path(path, node, SNAPSHOT))
