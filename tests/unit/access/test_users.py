"""The users of a node: logins, and the replication of changes."""

import pytest

from trio_dynomite.access.entries import entries_of, history_of
from trio_dynomite.access.file_users import Configured, FileUsers, defined
from trio_dynomite.access.history import NEVER, Change, History, digest_of
from trio_dynomite.access.passwords import hash_of, hashed, is_among
from trio_dynomite.access.user import User
from trio_dynomite.access.users import Users
from trio_dynomite.data.stamp import TICK, pack
from trio_dynomite.errors import CommandError


def tell(sender: Users, hearer: Users) -> list[User]:
    """Send all changes, and return the users that they change."""
    entries = entries_of(sender.history, sender.in_files)
    return hearer.merge(history_of(entries, hearer.history, hearer.in_files, NEVER))[1]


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
    assert users.history == History()


def test_the_later_of_two_changes_of_a_user_wins_on_every_node() -> None:
    here, there = Users(), Users()
    here.change(b"alice", [b"on", b">a", b"+get"], 10)
    there.change(b"alice", [b"on", b"+set"], 11)
    there.change(b"bob", [b"on"], 5)
    assert [user.name for user in tell(there, here)] == [b"alice", b"bob"]
    assert tell(here, there) == []
    assert [user.describe() for user in here.everybody()] == [user.describe() for user in there.everybody()]
    assert here.history.newest == there.history.newest == 11


def test_replicated_acl_change_updates_the_user_object_of_open_sessions() -> None:
    here, there = Users(), Users()
    alice = here.change(b"alice", [b"on", b"+get", b"~*"], 1)
    there.change(b"alice", [b"on", b"+set", b"~*"], 2)
    tell(there, here)
    assert here.find(b"alice") is alice
    assert "set" in alice.free
    assert "get" not in alice.free


def test_deleted_user_has_no_rights_and_stays_deleted() -> None:
    here, there = Users(), Users()
    alice = here.change(b"alice", [b"on", b"nopass", b"+@all"], 1)
    tell(here, there)
    theirs = there.find(b"alice")
    assert here.delete([b"alice", b"alice", b"nosuch"], 2) == [alice]
    assert tell(here, there) == [theirs]
    for users, user in ((here, alice), (there, theirs)):
        assert user is not None
        assert users.find(b"alice") is None
        assert users.authenticate(b"alice", b"") is None
        assert not user.free - {"auth", "hello", "quit", "reset", "dyno_config:conn_deadline"}
    assert here.merge(History({b"alice": Change(pack(1), [[b"on"], []])})) == (set(), [])
    assert here.find(b"alice") is None


def test_the_default_user_cannot_be_deleted() -> None:
    users = Users()
    users.change(b"alice", [b"on"], 1)
    with pytest.raises(CommandError, match=r"^ERR The 'default' user cannot be removed$"):
        users.delete([b"alice", b"default"], 2)
    assert users.find(b"alice") is not None
    users.merge(History({b"default": Change(pack(3), None)}))
    assert users.default.is_all


def test_acl_user_with_rules_of_a_newer_version_cannot_log_in_but_is_replicated() -> None:
    users = Users()
    users.change(b"alice", [b"on", b"nopass", b"+@all"], 1)
    newer = History({b"alice": Change(pack(2), [[b"on", b"nopass"], [b"+@all", b"-@invented"]])})
    users.merge(newer)
    assert users.authenticate(b"alice", b"") is None
    assert users.history == newer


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
    assert [users.are_news(file) for file in (old, new, [])] == [False, True, True]
    others.reconfigure(new, 1)
    others.report_edits()
    tell(others, users)
    users.change(b"ann", [b"off"], 2)
    assert [users.are_news(file) for file in (old, new, [])] == [False, False, True]


@pytest.mark.parametrize(("file_id", "is_shared"), [(b"one", True), (b"copy", False), (b"", False)])
def test_restoring_an_old_config_file_changes_the_users_on_all_nodes_that_share_it(
    file_id: bytes, is_shared: bool
) -> None:
    old, new = [(b"ann", [b"on"])], [(b"bob", [b"on"])]
    writer, between, users = [Users(file=FileUsers(id=one)) for one in (b"one", b"", file_id)]
    for one in (writer, between, users):
        one.configure(old)
    writer.delete([b"ann"], 1)
    writer.change(b"bob", [b"on"], 1)
    writer.saved(new, 2)
    tell(writer, between)
    tell(between, users)

    assert not users.are_news(new)
    assert users.are_news(old) is is_shared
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
    tell(others, users)
    assert users.find(b"bob") is not None


def started(
    node: str, file: Configured, now: int, *, peer: Users | None = None, stored: bytes = b""
) -> Users:
    """Return the users of a node that has begun to serve."""
    users = Users()
    users.configure(file)
    if stored:
        users.recall(stored, now)
    if peer is not None:
        tell(peer, users)
    users.introduce(node, now)
    users.report_edits()
    return users


def accepted(users: Users) -> list[bytes]:
    return [word for word in (b"first", b"second", b"third") if users.authenticate(b"ann", word)]


FIRST = [(b"ann", [b"on", b">first"])]


def test_saved_password_is_invalid_after_its_removal_from_the_config_file() -> None:
    users = started("a", FIRST, 1 * TICK)
    users.change(b"ann", [b">second"], 2 * TICK)
    users.saved([(b"ann", [b"on", b">second", b">first"])], 3 * TICK)
    assert accepted(started("a", FIRST, 4 * TICK, stored=users.stored())) == [b"first"]


@pytest.mark.parametrize("remembers", [True, False])
def test_a_rewritten_file_undoes_no_later_change(remembers: bool) -> None:
    writer = started("a", FIRST, 1 * TICK)
    other = started("b", FIRST, 2 * TICK, peer=writer)
    tell(other, writer)
    writer.change(b"ann", [b"resetpass", b">second"], 3 * TICK)
    writer.saved(rewritten := [(b"ann", [b"on", b">second"])], 4 * TICK)
    writer.change(b"ann", [b"resetpass", b">third"], 5 * TICK)

    stored = other.stored() if remembers else b""
    assert accepted(started("b", rewritten, 6 * TICK, peer=writer, stored=stored)) == [b"third"]


def test_an_edit_counts_at_a_start_whose_clock_is_behind() -> None:
    users = started("a", FIRST, 50 * TICK)
    users.change(b"ann", [b"resetpass", b">second"], 60 * TICK)
    again = Users()
    again.configure([(b"ann", [b"on", b">third"])])
    again.recall(users.stored(), 1 * TICK)
    assert accepted(again) == [b"third"]


@pytest.mark.parametrize(
    ("base", "since", "password"),
    [(FIRST, 1, b"second"), ([], 1, b"first"), ([], 9, b"second"), (None, 1, b"second")],
    ids=["same file", "edited for the upgrade", "after the start", "edit"],
)
def test_a_change_of_the_last_release_counts_unless_the_file_is_newer(
    base: Configured | None, since: int, password: bytes
) -> None:
    users, definition = Users(), defined([(b"ann", [b"on", b">second"])])[b"ann"]
    users.configure(FIRST)
    digest = b"file" if base is None else digest_of(defined(base).get(b"ann"))
    entries = [(b"ann", pack(since), definition), (b" bases", pack(0), [[b"ann", digest]])]
    users.merge(history_of(entries, users.history, users.in_files, started=pack(5)))
    assert accepted(users) == [password]
