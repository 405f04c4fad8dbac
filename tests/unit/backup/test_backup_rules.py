"""Which backup is restored, which are deleted, when one is due, and which manifests are refused."""

import re

import pytest
from hypothesis import given
from hypothesis import strategies as st

from trio_dynomite.backup import catalog, manifest
from trio_dynomite.backup.addresses import of_file, split
from trio_dynomite.backup.destination import Listed
from trio_dynomite.backup.manifest import Chunk, Manifest, Part
from trio_dynomite.backup.retention import needless
from trio_dynomite.backup.schedule import Schedule
from trio_dynomite.config.backup import Backup, destination
from trio_dynomite.errors import BackupError

DAY_S = 86400


def name(day):
    return f"202701{day:02}T000000.000Z"


def chunk(data):
    return Chunk.of(data.encode()).name_at("n")


def backup(day, *chunks, keys=1, cluster="shop", cluster_id="a", file="snapshot"):
    part = Part(node="n", spans=[(0, 9)], keys=keys, files={file: [Chunk.of(one.encode()) for one in chunks]})
    facts = {"version": "0", "commit_logs": [b"\xff"], "unread": []}
    return Manifest(name=name(day), cluster=cluster, cluster_id=cluster_id, parts=[part], **facts)


def found(*backups):
    return {one.name: one for one in backups}


def test_the_newest_backup_with_keys_is_restored():
    backups = found(backup(1), backup(2), backup(3, keys=0))

    assert [catalog.chosen(backups, one, "d").name for one in ("", name(3))] == [name(2), name(3)]


@pytest.mark.parametrize(
    ("backups", "wanted", "words"),
    [
        ({}, "", "there is no backup in d"),
        (found(backup(1)), name(2), f"there is no backup {name(2)}"),
        (found(backup(1), backup(2, cluster="other")), "", "the clusters other, shop"),
        (found(backup(1)) | {name(2): "it is damaged"}, "", "it is damaged"),
    ],
)
def test_no_backup_is_guessed(backups, wanted, words):
    with pytest.raises(BackupError, match=words):
        catalog.chosen(backups, wanted, "d")


def test_an_address_may_end_with_a_backup():
    assert split(f"s3://bucket/{name(1)}.json") == ("s3://bucket", name(1))
    assert [split(one) for one in (name(1), "a/b")] == [(".", name(1)), ("a/b", "")]


def test_retention_keeps_shared_chunks_and_the_backups_of_other_clusters():
    lost, old, kept = backup(1, "x", cluster_id="b"), backup(2, "x", "old", "shared"), backup(3, "shared")
    backups = found(lost, old, kept, newest := backup(4, "new"))

    assert needless(backups, {}, newest, ["a"], 2, 0) == [f"{name(2)}.json", chunk("old")]
    assert needless(backups, {}, newest, ["a"], None, 0) == []
    assert needless(backups | {name(5): "unreadable"}, {}, newest, ["a"], 2, 0) == [f"{name(2)}.json"]


@pytest.mark.parametrize(("keys", "gone"), [(0, [1]), (49, [1, 3]), (50, [1, 2, 3])])
def test_the_largest_backup_stays_while_the_cluster_lacks_half_of_its_keys(keys, gone):
    backups = found(
        backup(1, keys=100), backup(2, keys=100), backup(3, keys=30), newest := backup(4, keys=keys)
    )

    assert needless(backups, {}, newest, ["a"], 1, 0) == [f"{name(day)}.json" for day in gone]


def test_empty_backups_replace_only_empty_ones():
    backups = found(*[backup(day, keys=keys) for day, keys in enumerate([9, 8, 7, 0, 0, 0, 9], 1)])

    gone = needless(backups, {}, backups[name(7)], ["a"], 3, 0)

    assert gone == [f"{name(day)}.json" for day in (1, 4)]


@pytest.mark.parametrize(
    ("ids", "cluster", "result"),
    [
        ("ab", catalog.Restored("shop", "a", has_keys=True), f"^{name(1)}$"),
        ("bb", catalog.Restored("shop", "a"), f"^{name(2)}$"),  # a new cluster after a disaster
        ("bb", catalog.Restored("other", "a", has_keys=True), f"^{name(2)}$"),
        ("bb", catalog.Restored("shop", "a", has_keys=True), f"also named shop.*--from d/{name(2)}"),
        ("bc", catalog.Restored("shop", "a"), f"several other clusters.*{name(1)} .id b., {name(2)} .id c"),
        ("", catalog.Restored("shop", "a", has_keys=True), "no backup has keys"),
    ],
)
def test_the_backup_of_a_namesake_is_taken_only_by_name_or_by_an_empty_cluster(ids, cluster, result):
    backups = found(*[backup(day, cluster_id=one) for day, one in enumerate(ids, 1)], backup(3, keys=0))

    try:
        outcome = catalog.chosen(backups, "", "d", cluster).name
    except BackupError as why:
        outcome = str(why)

    assert re.search(result, outcome)
    assert [catalog.chosen(backups, one, "d", cluster).name for one in backups] == [*backups]


def test_a_backup_from_after_a_loss_of_keys_is_restored_only_by_name():
    backups = found(backup(1, keys=2099), backup(2, keys=1))

    assert catalog.chosen(backups, name(2), "d").keys == 1
    with pytest.raises(BackupError, match=f"has 1 key, but {name(1)} has 2,099"):
        catalog.chosen(backups, "", "d")


def test_only_own_chunks_of_no_backup_are_deleted_and_only_after_a_day():
    old, young = Listed(1, 0.0), Listed(1, DAY_S)
    objects = {chunk("used"): old, chunk("stray"): old, chunk("under way"): young, "parts/n/notes.txt": old}

    assert needless(found(one := backup(1, "used")), objects, one, ["a"], 7, DAY_S + 1) == [chunk("stray")]


def test_a_backup_is_due_once_in_each_interval_and_a_minute_after_a_failure():
    schedule = Schedule(Backup(destination="d", every=DAY_S), since_s=10 * DAY_S)

    assert not schedule.is_due(10 * DAY_S + 5, 11 * DAY_S - 9)
    assert schedule.look_s == 11 * DAY_S
    assert schedule.is_due(10 * DAY_S + 5, 11 * DAY_S)
    schedule.failed("why", 11 * DAY_S)
    assert schedule.look_s == 11 * DAY_S + 60
    assert (schedule.why_old(12 * DAY_S), schedule.why_old(13 * DAY_S)) == ("", "twice backup.every")
    assert not schedule.is_due(11 * DAY_S + 30, 11 * DAY_S + 60), "another leader has made one"
    assert not schedule.failure


@given(st.data())
def test_a_changed_manifest_is_refused(data):
    encoded = manifest.encode(original := backup(1, "x", "y"))
    at, put = data.draw(st.integers(0, len(encoded) - 1)), data.draw(st.binary(max_size=2))

    try:
        decoded = manifest.decode(encoded[:at] + put + encoded[at + 1 :], "m")
    except BackupError:
        return
    assert decoded == original


@pytest.mark.parametrize("file", ["../x", "..", "/etc/x", ""])
def test_a_manifest_names_no_file_outside_its_folder(file):
    with pytest.raises(BackupError, match="m is damaged"):
        manifest.decode(manifest.encode(backup(1, "x", file=file)), "m")


@pytest.mark.parametrize(
    "address", ["", "gs://bucket", "s3://", "s3:/bucket", "s3:b", "s3://key:secret@bucket/a"]
)
def test_a_wrong_destination_is_refused_without_its_password(address):
    with pytest.raises(ValueError, match="must be a") as refusal:
        destination(address)

    assert "secret" not in str(refusal.value)


def test_a_new_leader_keeps_its_failure_when_it_finds_an_earlier_backup():
    schedule = Schedule(Backup(destination="d"), since_s=100)
    schedule.failed("why", 101)

    schedule.is_due(90, 161)
    assert schedule.failure == "why"
    schedule.is_due(150, 221)
    assert not schedule.failure


def test_relative_destination_is_found_here_or_beside_the_file(tmp_path, monkeypatch) -> None:
    here, beside, file = tmp_path / "here/backups", tmp_path / "backups", str(tmp_path / "cluster.toml")
    here.parent.mkdir()
    monkeypatch.chdir(here.parent)
    assert of_file("backups", file) == str(here)

    beside.mkdir()
    assert of_file("backups", file) == str(beside)
    assert of_file("s3://bucket/backups", file) == "s3://bucket/backups"

    here.mkdir()
    assert of_file("backups", "cluster.toml") == str(here)
    with pytest.raises(BackupError, match="choose one with --from"):
        of_file("backups", file)
