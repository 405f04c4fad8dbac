"""Users through restarts and reloads: a changed file replaces what ACL SETUSER has changed."""

from typing import Any

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

SIX = "a1 a2 b1 b2 c1 c2"


def file_with(password: str | None) -> dict[str, Any]:
    """The settings in which `shop` has this password, or is absent."""
    return {"access.users": {} if password is None else {"shop": f"on >{password}"}}


def with_file(password: str | None, nodes: str = "a1 b1 c1") -> SimCluster:
    return SimCluster.started(nodes, settings=file_with(password))


def edit(cluster: SimCluster, password: str | None, reloading: str = "") -> None:
    """Change all files, and send some nodes SIGHUP."""
    cluster.configure(file_with(password))
    if reloading:
        cluster.reload(reloading)
    cluster.wait(0.1)


def change(cluster: SimCluster, how: str, node: str = "a1") -> None:
    """Make "second" the password at run time."""
    if how == "SETUSER":
        assert cluster.ask(node, "ACL SETUSER shop reset on >second") == "OK"
    else:
        edit(cluster, "second", "a1 b1 c1" if how == "SIGHUP to all" else node)


def restart(cluster: SimCluster, nodes: str) -> None:
    for name in nodes.split():
        cluster.kill(name)
        cluster.start(name)
        cluster.wait_settled()


def accepted(cluster: SimCluster) -> list[str]:
    """The passwords of `shop` that each node accepts, after a moment."""
    cluster.wait(0.1)
    words = ("first", "second", "third")
    return [
        " ".join(word for word in words if cluster.ask(name, f"AUTH shop {word}") == "OK")
        for name in cluster.nodes
    ]


def test_users_reloaded_before_their_node_serves_take_effect_everywhere() -> None:
    cluster = with_file("first")
    name = "a1"
    cluster.kill(name)
    cluster.start(name)

    edit(cluster, None, reloading=name)
    cluster.wait(2.0)

    assert accepted(cluster) == ["", "", ""]


def test_a_user_that_is_deleted_after_a_reload_on_a_starting_node_stays_deleted() -> None:
    cluster = with_file("first")
    name, other = "a1", "c1"
    cluster.isolate(name)
    cluster.kill(name)
    cluster.wait(3.0)
    cluster.start(name)
    edit(cluster, "second", reloading=name)

    assert cluster.ask(other, "ACL DELUSER shop") == 1
    cluster.heal()
    cluster.wait(3.0)

    assert accepted(cluster) == ["", "", ""]


@pytest.mark.parametrize(
    ("how", "first", "last"),
    [
        ("SETUSER", "first", "third"),
        ("SETUSER", "first", None),
        ("SETUSER", None, "third"),
        ("SIGHUP to all", "first", "third"),
        ("SIGHUP to all", None, None),
        ("SIGHUP to one", "first", "first"),
    ],
)
def test_changed_users_in_the_file_replace_acl_changes_in_a_rolling_restart(
    how: str, first: str | None, last: str | None
) -> None:
    cluster = with_file(first)
    change(cluster, how)
    assert accepted(cluster) == ["second"] * 3
    edit(cluster, last)
    restart(cluster, "a1")
    cluster.ask("b1", "ACL SETUSER other")  # sends all changes again
    assert accepted(cluster) == [last or "", "second", "second"]
    restart(cluster, "b1 c1")
    assert accepted(cluster) == [last or ""] * 3
    assert all("other" in cluster.ask(name, "ACL USERS") for name in cluster.nodes)


@pytest.mark.parametrize("how", ["SETUSER", "SIGHUP to one"])
def test_a_changed_password_outlasts_restarts_with_an_unchanged_file(how: str) -> None:
    cluster = with_file("first")
    change(cluster, how)
    restart(cluster, "a1 b1 c1")
    assert accepted(cluster) == ["second"] * 3


def test_a_user_that_is_deleted_after_it_got_into_the_file_stays_deleted() -> None:
    cluster = with_file(None)
    change(cluster, "SIGHUP to one")
    assert cluster.ask("b1", "ACL DELUSER shop") == 1
    restart(cluster, "a1")
    assert accepted(cluster) == [""] * 3
    cluster.reload("c1")  # it has not read the user yet
    assert accepted(cluster) == [""] * 3


@pytest.mark.sampled
@pytest.mark.parametrize("nodes", ["a1 b1 c1", SIX])
def test_users_functions_and_events_reach_a_node_that_their_author_cannot_reach(nodes: str) -> None:
    cluster = with_file("first", nodes)
    old, new = (
        f"#!lua name={name}\nredis.register_function('{name}', function() return 7 end)"
        for name in ("old", "new")
    )
    assert cluster.ask("a1", ["FUNCTION", "LOAD", old]) == "old"
    cluster.wait(0.1)
    cluster.cut("a1", "c1")
    cluster.wait(2.0)

    changes = [
        "FUNCTION FLUSH",
        ["FUNCTION", "LOAD", new],
        "ACL DELUSER shop",
        "CONFIG SET notify-keyspace-events Kg",
    ]
    assert [cluster.ask("a1", one, within_s=0.1) for one in changes] == ["OK", "new", 1, "OK"]

    assert set(accepted(cluster)) == {""}
    assert [library[1] for library in cluster.ask("c1", "FUNCTION LIST")] == ["new"]
    assert cluster.ask("c1", "CONFIG GET notify-keyspace-events")[1] == "gK"


def test_acl_setuser_during_a_rolling_restart_applies_to_all_nodes() -> None:
    cluster = with_file("first")
    edit(cluster, "third")
    restart(cluster, "a1")
    change(cluster, "SETUSER", "c1")
    assert accepted(cluster) == ["second"] * 3
    restart(cluster, "b1 c1")
    assert accepted(cluster) == ["second"] * 3


def test_node_that_was_cut_off_brings_no_old_password_back() -> None:
    cluster = with_file("first")
    change(cluster, "SETUSER")
    cluster.isolate("c1")
    edit(cluster, "third")
    for name in ("a1", "b1"):
        cluster.kill(name)
    for name in ("a1", "b1"):
        cluster.start(name)
    cluster.wait(4.0)
    cluster.heal()
    cluster.wait_settled()
    assert accepted(cluster) == ["third", "third", "second"]


@pytest.mark.parametrize("last", ["third", None])
@pytest.mark.parametrize("was_changed", [False, True])
def test_acl_setuser_that_would_spread_the_old_files_user_is_refused(
    last: str | None, was_changed: bool
) -> None:
    cluster = with_file("first")
    if was_changed:
        change(cluster, "SETUSER")
    edit(cluster, last)
    restart(cluster, "a1")

    assert "'shop' is different on a1," in cluster.ask("c1", "ACL SETUSER shop +get")
    restart(cluster, "b1 c1")

    assert cluster.ask("c1", "ACL SETUSER shop +get") == "OK"
    assert accepted(cluster) == [last or ""] * 3


def test_acl_setuser_without_permission_fails_without_waiting_for_peers() -> None:
    cluster = with_file("first")
    cluster.ask("a1", "ACL SETUSER default reset on nopass +@all -acl")
    cluster.isolate("c1")

    assert cluster.ask("a1", "ACL SETUSER shop +get", within_s=0.1).startswith("NOPERM")


def test_acl_setuser_with_the_same_result_for_old_and_new_file_is_accepted() -> None:
    cluster = with_file("first")
    edit(cluster, "third")
    restart(cluster, "a1")

    assert cluster.ask("c1", "ACL SETUSER shop resetpass >second") == "OK"
    assert cluster.ask("c1", "ACL SETUSER shop +get") == "OK"
    assert accepted(cluster) == ["second"] * 3


def test_user_of_the_new_file_can_be_deleted_on_a_node_with_the_old_one() -> None:
    cluster = with_file(None)
    edit(cluster, "third")
    restart(cluster, "a1")

    assert [cluster.ask("c1", "ACL DELUSER shop nobody") for _ in range(2)] == [1, 0]
    assert accepted(cluster) == [""] * 3
