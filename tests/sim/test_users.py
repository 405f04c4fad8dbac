"""Users through restarts and reloads: the last change counts, whether by a command or in a file."""

from random import Random
from typing import Any

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

SIX = "a1 a2 b1 b2 c1 c2"


def file_with(password: str | None) -> dict[str, Any]:
    """The settings in which `shop` has this password, or is absent."""
    return {"access.users": {} if password is None else {"shop": f"on >{password}"}}


def with_file(password: str | None, nodes: str = "a1 b1 c1", **options: Any) -> SimCluster:
    return SimCluster.started(nodes, settings=file_with(password), **options)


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


def accepted(cluster: SimCluster, nodes: str = "") -> list[str]:
    """The passwords of `shop` that each node accepts, after a moment."""
    cluster.wait(0.1)
    words = ("first", "second", "third")
    return [
        " ".join(word for word in words if cluster.ask(name, f"AUTH shop {word}") == "OK")
        for name in nodes.split() or cluster.nodes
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
    cluster.ask("b1", "ACL SETUSER other")
    assert accepted(cluster) == [last or ""] * 3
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
    assert accepted(cluster) == ["third"] * 3


@pytest.mark.parametrize("last", ["third", None])
def test_acl_setuser_on_a_node_with_the_old_file_builds_on_the_new_one(last: str | None) -> None:
    cluster = with_file("first")
    edit(cluster, last)
    restart(cluster, "a1")
    assert cluster.ask("c1", "ACL SETUSER shop +get") == "OK"
    restart(cluster, "b1 c1")
    assert accepted(cluster) == [last or ""] * 3
    assert "+get" in cluster.ask("c1", "ACL LIST")[1]


def test_user_of_the_new_file_can_be_deleted_on_a_node_with_the_old_one() -> None:
    cluster = with_file(None)
    edit(cluster, "third")
    restart(cluster, "a1")

    assert [cluster.ask("c1", "ACL DELUSER shop nobody") for _ in range(2)] == [1, 0]
    restart(cluster, "b1 c1")
    assert accepted(cluster) == [""] * 3


def start_all(cluster: SimCluster) -> None:
    cluster.start()
    cluster.wait_settled()


@pytest.mark.parametrize("storage", ["memory", "disk"])
@pytest.mark.parametrize("through", ["b1", "p1"])
@pytest.mark.parametrize(
    ("command", "left"), [("ACL SETUSER shop resetpass >second", "second"), ("ACL DELUSER shop", "")]
)
def test_every_node_has_stored_a_change_when_it_is_answered(
    storage: str, through: str, command: str, left: str
) -> None:
    cluster = with_file("first", storage=storage)
    cluster.start_proxies("p1")
    assert cluster.ask(through, command) in ("OK", 1)
    cluster.kill("a1 b1 c1 p1", power=True)
    cluster.wipe("a1 b1")
    start_all(cluster)
    assert accepted(cluster, "a1 b1 c1") == [left] * 3


def test_requirepass_outlasts_a_restart_and_an_edit_resets_it() -> None:
    cluster = SimCluster.started("a1")
    assert cluster.ask("a1", "CONFIG SET requirepass lost") == "OK"
    cluster.kill(power=True)
    cluster.start()
    cluster.wait(2.0)
    assert cluster.ask("a1", "PING", level=None).startswith("NOAUTH")
    assert cluster.ask("a1", "AUTH lost", level=None) == "OK"
    cluster.kill()
    cluster.configure({"access.users": {"default": "on >reset +@all"}})
    cluster.start()
    cluster.wait(2.0)
    assert cluster.ask("a1", "AUTH lost", level=None).startswith("WRONGPASS")
    assert cluster.ask("a1", "AUTH reset", level=None) == "OK"


@pytest.mark.parametrize("seed", range(5))
def test_a_node_that_missed_a_change_never_accepts_the_old_password_after_a_full_restart(seed: int) -> None:
    cluster = with_file("first", seed=seed)
    cluster.kill("c1")
    change(cluster, "SETUSER")
    cluster.kill("a1 b1")
    cluster.delay("a1 b1", "c1", 0.03, is_one_way=True)
    cluster.start()
    cluster.wait_until(lambda: cluster.accepts_clients("c1"))
    assert cluster.ask("c1", "AUTH shop first").startswith("WRONGPASS")


def test_an_edit_that_a_lone_node_finds_late_undoes_no_later_change() -> None:
    cluster = with_file("first")
    cluster.kill("c1")
    edit(cluster, "third", "a1 b1")
    change(cluster, "SETUSER")
    cluster.kill("a1 b1")
    cluster.start("c1")
    cluster.wait_until(lambda: cluster.accepts_clients("c1"))
    assert accepted(cluster, "c1") == ["third"]
    start_all(cluster)
    assert accepted(cluster) == ["second"] * 3


@pytest.mark.parametrize("old", ["first", None])
@pytest.mark.parametrize("how", ["SETUSER", "SIGHUP to all", "full restart"])
def test_a_wiped_node_with_the_old_file_changes_nothing(old: str | None, how: str) -> None:
    cluster = with_file(old)
    if how == "full restart":
        cluster.kill()
        edit(cluster, "second")
        start_all(cluster)
    else:
        change(cluster, how)
    cluster.kill("c1")
    cluster.wipe("c1")
    cluster.configure(file_with(old), on="c1")
    start_all(cluster)
    assert accepted(cluster) == ["second"] * 3


@pytest.mark.parametrize("last", ["third", None])
def test_an_edit_counts_where_each_restart_wipes_the_node(last: str | None) -> None:
    cluster = with_file("first")
    change(cluster, "SETUSER")
    edit(cluster, last)
    for name in cluster.nodes:
        cluster.kill(name)
        cluster.wipe(name)
        start_all(cluster)
        assert accepted(cluster) == [last or ""] * 3


def test_the_file_of_a_new_node_is_no_edit() -> None:
    cluster = SimCluster.started("a1 b1 c1", settings={**file_with("first"), "cluster.seeds": "a1"})
    change(cluster, "SETUSER")
    cluster.add("a2", settings=file_with("third"))
    cluster.start("a2")
    cluster.wait_until(lambda: cluster.accepts_clients("a2"))
    assert accepted(cluster) == ["second"] * 4


@pytest.mark.parametrize("is_wiped", [False, True])
@pytest.mark.parametrize("how", ["SETUSER", "SIGHUP to all"])
def test_a_proxy_that_outlives_all_nodes_takes_their_users(how: str, is_wiped: bool) -> None:
    cluster = with_file("first")
    cluster.start_proxies("p1")
    change(cluster, how)
    assert accepted(cluster, "p1") == ["second"]
    cluster.kill("a1 b1 c1")
    if is_wiped:
        cluster.wipe("a1 b1 c1")
    edit(cluster, "third")
    start_all(cluster)
    cluster.wait(1.0)
    assert accepted(cluster, "a1 b1 c1 p1") == ["third"] * 4


def test_a_proxy_tells_a_lone_node_what_it_has_missed() -> None:
    cluster = with_file("first")
    cluster.start_proxies("p1")
    cluster.kill("c1")
    change(cluster, "SETUSER")
    cluster.kill("a1 b1")
    cluster.start("c1")
    cluster.wait_until(lambda: cluster.accepts_clients("c1"))
    cluster.wait(1.0)
    assert accepted(cluster, "c1 p1") == ["second"] * 2


def test_a_change_without_a_quorum_is_in_force_but_not_confirmed() -> None:
    cluster = with_file("first")
    cluster.kill("b1 c1")
    cluster.wait(0.1)
    assert cluster.ask("a1", "ACL DELUSER shop").startswith("UNKNOWN")
    assert accepted(cluster, "a1") == [""]
    assert cluster.ask("a1", "ACL SETUSER other", level="DC_ONE") == "OK"


@pytest.mark.sampled
@pytest.mark.parametrize("seed", range(4))
def test_only_the_last_password_works_after_random_changes_and_restarts(seed: int) -> None:
    rng, cluster = Random(seed), with_file("0", seed=seed)
    cluster.start_proxies("p1")
    nodes, files, last = ["a1", "b1", "c1"], ["0"], "0"
    for step in map(str, range(1, 12)):
        absent, one, _ = rng.sample(nodes, 3)
        cluster.kill(absent)
        cluster.wait(0.5)
        if rng.random() < 0.5:
            assert cluster.ask(rng.choice([one, "p1"]), f"ACL SETUSER shop resetpass >{step}") == "OK"
        else:
            files.append(step)
            edit(cluster, step, one)
        if rng.random() < 0.3:
            cluster.wipe(absent)
            cluster.configure(file_with(rng.choice(files)), on=absent)
        if rng.random() < 0.5:
            cluster.kill(" ".join(cluster.running), power=True)
        before, last = last, step
        start_all(cluster)
        cluster.wait(1.0)
        for name in (*nodes, "p1"):
            replies = cluster.ask_each(name, [f"AUTH shop {word}" for word in (last, before)])
            assert [reply == "OK" for reply in replies] == [True, False], (name, step)
