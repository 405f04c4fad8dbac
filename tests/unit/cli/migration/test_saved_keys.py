"""Keys that an import puts aside can be loaded again."""

from pathlib import Path

from attrs import evolve

from tests.unit.cli.migration.test_removals import after
from trio_dynomite.cli.migration.comparison import whole_digest
from trio_dynomite.cli.migration.entries import Entry
from trio_dynomite.cli.migration.files import opened
from trio_dynomite.cli.migration.saved_keys import RESCUED, SavedKeys, has_rescued_keys

DATA = (
    "SET text a PXAT 5000; RPUSH list a b; SADD set a; ZADD zset 1 a; HSET hash a 1; XADD stream 1 f v;"
    " HSET fields a 1 b 2; HPEXPIREAT fields 7000 FIELDS 1 a; SELECT 3; SET text b"
)


def test_the_file_is_complete_after_each_write_and_has_the_first_value_of_each_key(tmp_path: Path) -> None:
    entries = [item for item in after(DATA).items() if isinstance(item, Entry)]
    saved = SavedKeys(RESCUED, tmp_path)
    saved.add([])
    assert (len(entries), list(tmp_path.iterdir())) == (8, [])
    for count, entry in enumerate(entries, 1):
        saved.add([entry, evolve(entry, expires_ms=1)])
        with opened(Path(saved.path), 0, may_be_cut=False) as items:
            found = [(item.name, whole_digest(item)) for item in items if isinstance(item, Entry)]
        assert found == [(one.name, whole_digest(one)) for one in entries[:count]]
    (file,) = tmp_path.iterdir()
    assert (file.stat().st_mode & 0o777, has_rescued_keys(file), has_rescued_keys(tmp_path)) == (
        0o600,
        True,
        False,
    )
