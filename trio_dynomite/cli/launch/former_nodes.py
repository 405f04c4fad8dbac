"""Refuse a list that replaces all nodes of a cluster whose data is on this machine.

Without seeds, a new node learns of its cluster only from the nodes of its file. If all are new, only the
directories of the former ones show that there is a cluster.
"""

from collections.abc import Iterable
from pathlib import Path

from trio_dynomite.config import Settings
from trio_dynomite.errors import ConfigError, ConfigProblem
from trio_dynomite.membership.stored import decode_members
from trio_dynomite.storage.folder import has_any_data
from trio_dynomite.storage.members_file import MEMBERS, last_members
from trio_dynomite.topology.listed import NONE_STAYS


def check_former_nodes(settings: Settings, file: str) -> None:
    """Raise ConfigError if there is data of this cluster, and none of it has to do with a listed node."""
    if settings.cluster.seeds is not None or settings.storage.accept_loss or not settings.durable_nodes:
        return
    root, listed = Path(settings.storage.path), {node.name for node in settings.nodes}
    folders = [path.parent for path in root.glob(f"*/{MEMBERS}")]
    former = _names_in(folders, settings.cluster.name)
    if former and former.isdisjoint(listed) and not any([has_any_data(root / name) for name in listed]):
        problem = (
            f"{root} has data of the cluster of {', '.join(sorted(former))}. {NONE_STAYS}. To start empty"
            " beside it, add --set storage.path=data-new"
        )
        raise ConfigError(file, (ConfigProblem("nodes", problem),))


def _names_in(folders: Iterable[Path], cluster: str) -> set[str]:
    """Return the names of the directories of this cluster, and of the members that they know."""
    names = set[str]()
    for folder in folders:
        if (data := last_members(folder)) and (members := decode_members(data, cluster)[1]):
            names.update([folder.name, *[member.name for member in members]])
    return names
