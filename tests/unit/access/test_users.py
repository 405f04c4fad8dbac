"""The users of a node: logins, and the replication of changes."""

import pytest

from trio_dynomite.access.passwords import hash_of, hashed, is_among
from trio_dynomite.access.users import Users
from trio_dynomite.errors import CommandError


def test_default_user_of_a_new_node_has_no_password_and_all_permissions() -> None:
    users = Users()
    assert users.newcomer() is users.default
    assert users.default.is_all
    assert users.default.describe() == b"on nopass ~* &* +@all"


def test_new_client_has_no_permissions_while_the_default_user_needs_a_login() -> None:
    users = Users()
    for rules in ([b">a"], [b"off", b"nopass"], [b"resetpass", b"on"]):
        users.default.change(rules)
        assert users.newcomer() is users.stranger, rules
        assert not users.stranger.is_all
    users.default.change([b"nopass"])
    assert users.newcomer() is users.default


@pytest.mark.parametrize(
    ("rules", "password", "gets_in"),
    [
        ("on >a", b"a", True),
        ("on >a >b", b"b", True),
        ("on >a", b"", False),
        ("on >a", b"b", False),
        ("off >a", b"a", False),
        ("on nopass", b"anything", True),
        ("on", b"", False),
        ("on >a resetpass", b"a", False),
        ("on #" + hashed(b"a").decode(), b"a", True),
    ],
)
def test_login_accepts_only_valid_credentials(rules: str, password: bytes, gets_in: bool) -> None:
    users = Users()
    alice = users.change(b"alice", rules.encode().split(), 1)
    assert users.authenticate(b"alice", password) is (alice if gets_in else None)
    assert users.authenticate(b"bob", password) is None


def test_a_login_compares_as_many_hashes_for_an_unknown_user_as_for_a_known_one(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    users, compared = Users(), []
    users.change(b"alice", [b"on", b">a"], 1)
    users.change(b"bob", [b"on", b"nopass"], 2)
    monkeypatch.setattr(
        "trio_dynomite.access.users.is_among",
        lambda password, hashes: compared.append(len(tuple(hashes))) or is_among(password, hashes),
    )
    for name in (b"alice", b"bob", b"nosuch", b"default"):
        users.authenticate(name, b"x")
    assert compared == [1, 1, 1, 1]


def test_a_password_may_be_given_as_its_hash() -> None:
    assert hash_of(b"secret") == hashed(b"secret") == hash_of(b"sha256:" + hashed(b"secret"))
    assert hash_of(b"sha256") == hashed(b"sha256")
    with pytest.raises(ValueError, match="64 hexadecimal digits") as caught:
        hash_of(b"sha256:secret")
    assert "secret" not in str(caught.value)


def test_configured_users_are_not_replicated() -> None:
    users = Users()
    users.configure([(b"alice", [b"on", b">a", b"+get"]), (b"default", [b"on", b">d", b"+@all"])])
    assert [user.name for user in users.everybody()] == [b"alice", b"default"]
    assert users.newcomer() is users.stranger
    assert users.changes() == []
    assert users.newest == 0


def test_the_later_of_two_changes_of_a_user_wins_on_every_node() -> None:
    here, there = Users(), Users()
    here.change(b"alice", [b"on", b">a", b"+get"], 10)
    there.change(b"alice", [b"on", b"+set"], 11)
    there.change(b"bob", [b"on"], 5)
    told_here, told_there = here.changes(), there.changes()
    assert [user.name for user in here.merge(told_there)] == [b"alice", b"bob"]
    assert there.merge(told_here) == []
    assert [user.describe() for user in here.everybody()] == [user.describe() for user in there.everybody()]
    assert here.newest == there.newest == 11
    assert here.merge(there.changes()) == []


def test_replicated_acl_change_updates_the_user_object_of_open_sessions() -> None:
    here, there = Users(), Users()
    alice = here.change(b"alice", [b"on", b"+get", b"~*"], 1)
    there.change(b"alice", [b"on", b"+set", b"~*"], 2)
    here.merge(there.changes())
    assert here.find(b"alice") is alice
    assert "set" in alice.free
    assert "get" not in alice.free


def test_deleted_user_has_no_rights_and_stays_deleted() -> None:
    here, there = Users(), Users()
    alice = here.change(b"alice", [b"on", b"nopass", b"+@all"], 1)
    there.merge(here.changes())
    theirs = there.find(b"alice")
    assert here.delete([b"alice", b"alice", b"nosuch"], 2) == [alice]
    assert there.merge(here.changes()) == [theirs]
    for users, user in ((here, alice), (there, theirs)):
        assert user is not None
        assert users.find(b"alice") is None
        assert users.authenticate(b"alice", b"") is None
        assert not user.free - {"auth", "hello", "quit", "reset", "dyno_config:conn_deadline"}
    assert here.merge([(b"alice", (1).to_bytes(12, "big"), [[b"on"], []])]) == []
    assert here.find(b"alice") is None


def test_the_default_user_cannot_be_deleted() -> None:
    users = Users()
    users.change(b"alice", [b"on"], 1)
    with pytest.raises(CommandError, match=r"^ERR The 'default' user cannot be removed$"):
        users.delete([b"alice", b"default"], 2)
    assert users.find(b"alice") is not None
    users.merge([(b"default", (3).to_bytes(12, "big"), None)])
    assert users.default.is_all


def test_acl_user_with_rules_of_a_newer_version_cannot_log_in_but_is_replicated() -> None:
    users = Users()
    users.change(b"alice", [b"on", b"nopass", b"+@all"], 1)
    newer = (b"alice", (2).to_bytes(12, "big"), [[b"on", b"nopass"], [b"+@all", b"-@invented"]])
    users.merge([newer])
    assert users.authenticate(b"alice", b"") is None
    assert users.changes()[:-1] == [newer]


@pytest.mark.parametrize("name", [b"a b", b"a\0", b"a\n"])
def test_acl_username_with_a_space_or_null_is_refused(name: bytes) -> None:
    with pytest.raises(CommandError, match=r"^ERR Usernames can't contain spaces or null characters$"):
        Users().change(name, [], 1)


def test_user_limit_does_not_block_users_from_a_reloaded_config_file() -> None:
    users = Users(most=2)
    users.change(b"ann", [b"on"], 1)
    users.reconfigure([(b"bob", [b"on"]), (b"default", [b"on", b">secret"])], 2)
    assert users.find(b"bob") is not None
    assert not users.is_open


def test_config_file_users_count_as_changed_unless_a_node_has_read_or_written_them() -> None:
    old, new = [(b"ann", [b"on", b">old"])], [(b"ann", [b"on", b">new"])]
    users, others = Users(), Users()
    users.configure(old)
    others.configure(old)
    users.serve_from(0)
    assert [users.are_news(file) for file in (old, new, [])] == [False, True, True]
    others.reconfigure(new, 1)
    users.merge(others.changes())
    users.change(b"ann", [b"off"], 2)
    assert [users.are_news(file) for file in (old, new, [])] == [False, False, True]


@pytest.mark.parametrize(("file_id", "is_shared"), [(b"one", True), (b"copy", False), (b"", False)])
def test_restoring_an_old_config_file_changes_the_users_on_all_nodes_that_share_it(
    file_id: bytes, is_shared: bool
) -> None:
    old, new = [(b"ann", [b"on"])], [(b"bob", [b"on"])]
    writer, between, users = Users(file_id=b"one"), Users(), Users(file_id=file_id)
    for one in (writer, between, users):
        one.configure(old)
        one.serve_from(0)
    writer.delete([b"ann"], 1)
    writer.change(b"bob", [b"on"], 1)
    writer.saved(new, 2)
    between.merge(writer.changes())
    users.merge(between.changes())

    assert not users.are_news(new)
    assert users.are_news(old) is users.have_changed(old) is is_shared
    users.reconfigure(old, 3)
    assert [user.name for user in users.everybody()] == [b"ann" if is_shared else b"bob", b"default"]


def test_user_limit_refuses_local_users_but_not_replicated_ones() -> None:
    users, others = Users(most=2), Users()
    users.change(b"ann", [b"on"], 1)
    with pytest.raises(CommandError, match=r"2 users already: limits\.users"):
        users.change(b"bob", [b"on"], 2)
    assert users.find(b"bob") is None
    users.change(b"ann", [b"off"], 3)
    others.change(b"bob", [b"on"], 4)
    users.merge(others.changes())
    assert users.find(b"bob") is not None


def test_saved_password_is_invalid_after_its_removal_from_the_config_file() -> None:
    running, restarted = Users(), Users()
    for users in (running, restarted):
        users.configure([(b"ann", [b"on", b">first"])])
    running.change(b"ann", [b">second"], 1)
    running.saved([(b"ann", [b"on", b">second", b">first"])], 2)

    restarted.merge(running.changes())

    assert restarted.authenticate(b"ann", b"second") is None
