"""The checker's model allows just the values that `docs/guarantees.md` allows."""

import pytest

from trio_dynomite.testing.machine import Stored
from trio_dynomite.testing.stories.history import History


class Key:
    """One key, with these acknowledged writes."""

    def __init__(self, *values):
        self.history = History()
        self.register = self.history.add("key")
        for value in values:
            self.write(value)

    def write(self, value):
        self.history.confirm(self.history.begin(self.register, value))

    def keep_only(self, *disks):
        """The records on the disks that are left, the oldest first."""
        self.register.keep_only([Stored(stamp, value) for stamp, value in enumerate(disks)])

    def allowed(self):
        return {one.value for one in self.register.allowed(self.history.tick())}


def test_write_without_a_reply_may_appear_until_the_cluster_has_settled_without_it():
    key = Key()
    key.history.begin(key.register, "unknown")
    key.write("acknowledged")
    assert key.allowed() == {"unknown", "acknowledged"}

    key.history.settle(key.register, key.register.writes[-1])

    assert key.allowed() == {"acknowledged"}


@pytest.mark.parametrize(
    ("writes", "disks", "allowed"),
    [
        (["old", "new"], ["old", "new"], {"new"}),
        (["oldest", "old", "new"], ["oldest", "old"], {"old", "new"}),
        (["old", "new"], [], {None, "old", "new"}),
        (["old", None], ["old", None], {None}),
        (["old", None], [None, "old"], {"old", None}),
        (["old", None, "new", None], ["old", None], {None, "new"}),
    ],
)
def test_only_the_writes_after_the_newest_record_on_a_disk_may_be_lost(writes, disks, allowed):
    key = Key(*writes)

    key.keep_only(*disks)

    assert key.allowed() == allowed


@pytest.mark.parametrize("value", ["unknown", None])
def test_record_of_a_write_that_may_be_rolled_back_proves_no_earlier_one(value):
    key = Key("old", None)
    key.history.begin(key.register, value)

    key.keep_only("old", value)

    assert "old" in key.allowed()


@pytest.mark.parametrize(
    ("is_lost", "is_stored", "allowed"),
    [(True, False, {None, "old"}), (True, True, {None}), (False, False, {None})],
)
def test_only_a_lost_write_may_return_after_a_deletion_that_has_found_nothing(is_lost, is_stored, allowed):
    key = Key("old", None)
    _, old, deletion = key.register.writes

    old.is_lost, deletion.is_stored = is_lost, is_stored

    assert key.allowed() == allowed


def test_write_after_a_loss_binds_at_once():
    key = Key("lost")
    key.keep_only()

    key.write("new")

    assert key.allowed() == {"new"}


@pytest.mark.parametrize(("has_stray_copy", "allowed"), [(False, {"kept"}), (True, {"kept", "lost"})])
def test_stray_copy_excuses_only_the_return_of_a_lost_acknowledged_write(has_stray_copy, allowed):
    key = Key("replaced", "kept")
    kept = key.register.writes[-1]
    key.write("lost")
    key.history.begin(key.register, "unknown")
    key.keep_only("kept")

    key.history.settle(key.register, kept, has_stray_copy=has_stray_copy)

    assert key.allowed() == allowed
