"""Follow a source when the cluster has keys already: at a second start, or after a gap in the changes.

All keys are then compared with their last copies (`replacing.py`). Here are the checks before that, and the
keys that the source no longer has.
"""

from collections.abc import Callable, Mapping

from trio_dynomite.cli.migration.choices import HOW_TO_CHOOSE
from trio_dynomite.cli.migration.comparison import is_alike
from trio_dynomite.cli.migration.entries import Entry
from trio_dynomite.cli.migration.outcome import ReportedKey, named
from trio_dynomite.cli.migration.record import Record
from trio_dynomite.cli.migration.replacing import Replacer
from trio_dynomite.cli.migration.scan import Running
from trio_dynomite.data.databases import name_of, split
from trio_dynomite.errors import MigrationError
from trio_dynomite.wording import counted

_AT_ONCE = 100


async def refuse_unknown_values(source: Running, replacer: Replacer) -> None:
    """Raise MigrationError if the cluster has other values than the source, and no side is chosen."""
    found, target = [], replacer.target
    for database in sorted(source.databases.keys() & set(target.databases)):
        keys = [key for at, key in map(split, replacer.present) if at == database]
        keys = [key for key in keys if replacer.choices.side_of(key) is None]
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
            " this machine has recorded which side is newer. Nothing was copied."
        )
        end = f"{HOW_TO_CHOOSE}. Add --replace instead if the cluster's values are from a rehearsal"
        raise MigrationError("\n".join([head, *named(found), end]))


def may_be_older(source: Running, record: Record) -> bool:
    """Whether a source may have lost writes that were copied."""
    offsets = record.offsets()
    return any(server.may_have_lost(offsets) for server, run in source.runs.items() if run not in record.runs)


def note_reached(source: Running, replacer: Replacer) -> None:
    """Record how far a source was copied, unless a second start must doubt it again."""
    record = replacer.ledger.record
    if not (replacer.is_resuming or replacer.doubted):
        record.note_offsets(source.offsets)
        if record.runs != set(source.runs.values()):
            record.note_runs(source.runs.values())


async def loss_of(source: Running, runs: set[str], sample: Mapping[int, list[bytes]]) -> str:
    """What shows that a source lacks the keys that were copied from servers with `runs`; "" if nothing."""
    if sample and not source.size:
        return "The source is empty"
    for server in [server for server, run in source.runs.items() if run not in runs]:
        exist = [one for database, keys in sample.items() for one in await server.has(database, keys)]
        if exist.count(False) > exist.count(True):
            return f"{server.name} lacks more than half of the keys that were copied before"
    return ""


async def recognize(source: Running, record: Record) -> str:
    """Make a source the record's present one: an earlier one whose data it has, or else a new one.

    Ids and addresses would not do, since a restart can change all of them. Returns why a source is new."""
    why = ""
    for earlier in record.sources():
        record.source, record.runs = earlier
        sample = record.sample()
        loss = await loss_of(source, record.runs, sample)
        if not loss and (sample or not record.runs.isdisjoint(source.runs.values())):
            return ""
        why = why or loss
    record.source = None
    record.note_runs(source.runs.values())
    return why


async def remove_deleted(source: Running, replacer: Replacer, has_gap: Callable[[bytes], bool]) -> None:
    """After a copy of all keys, delete those that came from the source and that it no longer has."""
    ledger = replacer.ledger
    for database in replacer.target.databases:
        for keys in ledger.record.keys(database):
            if unseen := [key for key in keys if has_gap(key) and not ledger.has_seen(database, key)]:
                values = await source.read_now(source.servers[0], database, unseen)
                await source.check_runs(source.servers)
                # Those that exist are new, or have moved: their change is yet to come.
                for key in filter(values.get, unseen):
                    replacer.present.setdefault(name_of(database, key), None)  # --replace has left a digest
                await replacer.replace(database, {key: None for key in unseen if not values[key]})
    ledger.begin_scan()
