"""Follow a source when the cluster has keys already: at a second start, or after a gap in the changes.

`replacing.py` writes the keys that the source has changed since their last copy. Here are the checks before
that, and the keys that the source no longer has.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from trio_dynomite.cli.migration.comparison import is_alike
from trio_dynomite.cli.migration.entries import Entry
from trio_dynomite.cli.migration.outcome import ReportedKey, named
from trio_dynomite.cli.migration.record import Lineage, continues
from trio_dynomite.cli.migration.replacing import Replacer
from trio_dynomite.cli.migration.scan import Running
from trio_dynomite.data.databases import name_of
from trio_dynomite.errors import MigrationError
from trio_dynomite.wording import counted

_AT_ONCE = 100
_KEPT = (
    "the source lacks it after a restart or a failover, by a deletion or a loss, so it stays in the cluster"
)


async def refuse_unknown_values(source: Running, replacer: Replacer) -> None:
    """Raise MigrationError if the cluster has other values than the source, and no record says why."""
    found, target = [], replacer.target
    for database in sorted(source.databases.keys() & set(target.databases)):
        keys = replacer.unrecorded(database)
        for at in range(0, len(keys), _AT_ONCE):
            entries = await source.read(database, keys[at : at + _AT_ONCE])
            held = await replacer.read_all(database, [entry.key for entry in entries])
            found += [
                ReportedKey.of(database, entry.key)
                for entry in entries
                if isinstance(value := held[entry.key], Entry)
                and not is_alike(value, entry, target.now_ms, replacer.tolerance_ms)
            ]
    if found:
        head = (
            f"The cluster has other values than the source for {counted(len(found), 'key')}, and no import on"
            " this machine has recorded which side is newer. Nothing was copied. Add --replace to overwrite"
            " them with the source's values:"
        )
        raise MigrationError("\n".join([head, *named(found[:_AT_ONCE])]))


def refuse_lost_data(source: Running, replacer: Replacer, before: Lineage) -> None:
    """Raise MigrationError if a source has come back from a gap without its data."""
    had, has = replacer.ledger.lasting(), source.size
    # The run id proves nothing here: a replica that keeps running copies a primary that has lost its data.
    is_same_data = continues([ids[1:] for ids in before], source.lineage)
    if had and (not has or (2 * has < had and not is_same_data)):
        raise MigrationError(
            f"The source has come back with {counted(has, 'key')} instead of {had:,}, so it may have lost its"
            " data. The cluster keeps its keys. Start again if you want to follow the source as it is now"
        )


async def remove_deleted(source: Running, replacer: Replacer, has_gap: Callable[[bytes], bool]) -> None:
    """After a copy of all keys, delete those that came from the source and that it no longer has.

    A source that is empty, or that may have gone back, may have lost them instead."""
    ledger, is_continued = replacer.ledger, not replacer.may_be_older and source.size > 0
    for database in replacer.target.databases:
        for keys in ledger.unseen(database):
            gone = await _gone(source, replacer, database, list(filter(has_gap, keys)))
            if is_continued:
                await replacer.replace(database, dict.fromkeys(gone))
            for key in [] if is_continued else gone:
                entry = ledger.get(name_of(database, key))
                ledger.put(name_of(database, key), None)
                if entry and not 0 < entry.expires_ms <= replacer.target.now_ms:
                    replacer.target.refuse(database, key, _KEPT)
        for keys in ledger.record.keys(database) if source.size else []:
            unseen = [key for key in keys if has_gap(key) and not ledger.has_seen(database, key)]
            await replacer.replace(database, dict.fromkeys(await _gone(source, replacer, database, unseen)))
    ledger.begin_scan()


async def _gone(source: Running, replacer: Replacer, database: int, keys: Sequence[bytes]) -> list[bytes]:
    """The keys that the source lacks now. The others are new, or have moved: their change is yet to come."""
    values = await source.read_now(source.servers[0], database, keys) if keys else {}
    replacer.present |= {name_of(database, key): None for key, value in values.items() if value is not None}
    return [key for key, value in values.items() if value is None]
