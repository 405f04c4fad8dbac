"""Delete what a new backup has made needless."""

import re
from collections.abc import Collection, Mapping

from trio_dynomite.backup.catalog import Catalog, catalog, listed
from trio_dynomite.backup.destination import Destination, Listed
from trio_dynomite.backup.manifest import PARTS, SUFFIX, Manifest
from trio_dynomite.errors import BackupError
from trio_dynomite.storage.backup_names import outdated

_STRAY_S = 86400.0
"""A chunk of no manifest stays for so long, since its backup may be under way."""
_OURS = re.compile(rf"{PARTS}/[^/]+/[0-9a-f]{{64}}(\.tmp)?")


def prune(destination: Destination, newest: Manifest, ids: Collection[str], keep: int | None) -> None:
    """Keep so many backups with these ids, or all for None. Blocks, and raises BackupError."""
    if newest.name not in (manifests := listed(destination)):
        raise BackupError(f"{destination}/{newest.name}{SUFFIX} is gone")
    found, now_s = catalog(destination, manifests), manifests[newest.name].written_s
    for name in needless(found, destination.listed(PARTS), newest, ids, keep, now_s):
        destination.delete(name)


def needless(
    found: Catalog,
    objects: Mapping[str, Listed],
    newest: Manifest,
    ids: Collection[str],
    keep: int | None,
    now_s: float,
) -> list[str]:
    """Return the objects to delete, manifests first."""
    backups = {name: one for name, one in found.items() if isinstance(one, Manifest)}
    older = {name: one.keys for name, one in backups.items() if one.cluster_id in ids and name != newest.name}
    gone = [] if keep is None else outdated(older | {newest.name: newest.keys}, keep)
    manifests = [name + SUFFIX for name in gone]
    if len(backups) < len(found):  # a newer version may read that manifest, and need its chunks
        return manifests
    needed = {chunk for name, one in backups.items() if name not in gone for chunk in one.chunks}
    freed = {chunk for name in gone for chunk in backups[name].chunks}
    stray = {
        name for name, one in objects.items() if _OURS.fullmatch(name) and one.written_s < now_s - _STRAY_S
    }
    return [*manifests, *sorted((freed | stray) - needed)]
