"""What a node concludes from its directory and its storage server."""

import pytest

from trio_dynomite.storage.start import COMPLETE, LastRun, Start

NOTED = Start().after(LastRun("redis", COMPLETE, write_counter=7), b"copy", engine="redis", place="", boot="")


@pytest.mark.parametrize(
    ("write_counter", "stored", "has_lost_data", "members"),
    [(7, b"server", False, b"server"), (6, b"server", True, b"copy"), (0, b"", True, b"copy")],
)
def test_local_member_list_is_used_if_the_storage_server_has_lost_data(
    write_counter: int, stored: bytes, has_lost_data: bool, members: bytes
) -> None:
    start = NOTED.on_server(write_counter, has_restarted=False)

    assert start.has_lost_data is start.may_lack_writes is has_lost_data
    assert start.newer_members(stored) == members


def test_restarted_server_may_lack_writes_although_no_loss_is_known() -> None:
    start = NOTED.on_server(7, has_restarted=True)

    assert (start.may_lack_writes, start.has_lost_data) == (True, False)


@pytest.mark.parametrize("has_caught_up", [False, True])
def test_data_loss_is_remembered_across_restarts_until_the_node_has_caught_up(has_caught_up: bool) -> None:
    start = NOTED.on_server(0, has_restarted=False).next_run(1, b"new", has_caught_up=has_caught_up)

    assert start.on_server(1, has_restarted=False).has_lost_data is not has_caught_up


@pytest.mark.parametrize("stored", [b"", b"of an earlier attempt"])
def test_members_outlast_a_change_of_the_engine(stored: bytes) -> None:
    start = Start().after(
        LastRun("memory", COMPLETE, write_counter=1), b"copy", engine="rocksdb", place="", boot=""
    )

    assert (start.newer_members(stored), start.write_counter) == (b"copy", 0)
