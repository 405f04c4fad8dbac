"""A user reaches only its databases and keys, whatever its data and the names of its keys are."""

import pytest

from tests.unit.server.answers_subject import Client, Subject, heard, pass_time, resp3
from trio_dynomite.data.databases import name_of

NO_DATABASE = "NOPERM No permissions to access database"
NO_KEY = "NOPERM No permissions to access a key"
DISGUISED = name_of(1, b"secret")
"""A key of database 0 that looks like the name of a key of database 1."""


@pytest.fixture(autouse=True)
def _secret(subject: Subject) -> None:
    owner = subject.client()
    owner("SELECT", "1")
    owner("SET", "secret", "7")
    owner("HSET", "secrets", "field", "7")


def user(subject: Subject, rules: str, name: str = "alice") -> Client:
    subject.client()("ACL", "SETUSER", name, "on", "nopass", "+@all", "&*", *rules.split())
    client = resp3(subject)
    client("AUTH", name, "any")
    return client


@pytest.mark.parametrize("cut", range(len(DISGUISED) + 1))
def test_sort_finds_keys_of_its_own_database(subject: Subject, cut: int) -> None:
    client, pattern = user(subject, "~* db=0"), DISGUISED[:cut] + b"*"
    client("RPUSH", "names", DISGUISED[cut:], "other")
    found = client("SORT", "names", "BY", "nosort", "GET", pattern, "GET", pattern + b"s->field")
    assert found == [None] * 4
    assert client("SORT", "names", "BY", pattern, "ALPHA")[0] == DISGUISED[cut:], "neither has a weight"
    client("SET", DISGUISED, "own")
    client("SORT", "names", "BY", "nosort", "GET", pattern, "STORE", "copy")
    assert client("LRANGE", "copy", "0", "-1") == [b"own", b""]


def test_sort_in_a_numbered_database_finds_its_keys(client: Client) -> None:
    client("SELECT", "1")
    client("RPUSH", "names", "secret", DISGUISED)
    assert client("SORT", "names", "BY", "nosort", "GET", "*") == [b"7", None]


def test_scripts_find_keys_of_their_own_database(subject: Subject) -> None:
    client = user(subject, "~* db=0")
    client("RPUSH", "names", DISGUISED)
    assert client("EVAL", "return redis.call('GET', KEYS[1])", "1", DISGUISED) is None
    assert client("EVAL", "return redis.call('SORT', 'names', 'BY', 'x', 'GET', '*')", "0") == [None]
    assert "No permissions to access database" in client.error("EVAL", "redis.call('SELECT', 1)", "0")


def test_queued_commands_are_checked_in_the_database_of_a_queued_select(subject: Subject) -> None:
    client = user(subject, "resetkeys alldbs (~a +@all db=0) (~b +@all db=1)")
    for words in (["MULTI"], ["SET", "a", "0"], ["SELECT", "1"], ["SET", "b", "1"]):
        client(*words)
    assert client.error("SET", "a", "1").startswith("NOPERM")
    assert client.error("EXEC").startswith("EXECABORT")


def test_limited_user_without_a_name_runs_no_scripts(subject: Subject) -> None:
    client = user(subject, "~* db=0", name="")
    script = "redis.call('SELECT', 1) return redis.call('GET', 'secret')"
    assert client.error("EVAL", script, "0").startswith("NOPERM a user with limited permissions needs a name")


@pytest.mark.parametrize(
    "line",
    [
        "CLUSTER GETKEYSINSLOT 0 10",
        "CLUSTER COUNTKEYSINSLOT 0",
        "DEBUG OBJECT k",
        "DEBUG DIGEST-VALUE k",
        "DEBUG POPULATE 1",
        "DEBUG DIGEST",
    ],
)
def test_diagnostic_commands_are_refused_in_a_database_that_the_user_may_not_use(
    subject: Subject, line: str
) -> None:
    client = user(subject, "~* db=1")
    assert client.error(*line.split()) == NO_DATABASE
    assert client("DEBUG", "SLEEP", "0") == b"OK"


@pytest.mark.parametrize(
    "line",
    [
        "SORT own STORE get STORE secret",
        "XREADGROUP COUNT 1 GROUP streams own STREAMS secret >",
        "PFMERGE secret",
        "DEBUG OBJECT secret",
        "DEBUG DIGEST-VALUE own secret",
        "DEBUG POPULATE 1 secret",
    ],
)
def test_key_patterns_apply_to_the_keys_really_used(subject: Subject, line: str) -> None:
    assert user(subject, "~own ~get ~STREAMS").error(*line.split()) == NO_KEY


@pytest.mark.parametrize("subscription", ["PSUBSCRIBE __keyevent@*", "SUBSCRIBE __keyevent@1__:set"])
def test_events_go_to_users_of_their_database(subject: Subject, client: Client, subscription: str) -> None:
    outsider, insider = user(subject, "~* db=0"), user(subject, "~* db=1", name="bob")
    client("CONFIG", "SET", "notify-keyspace-events", "E$")
    for listener in (outsider, insider):
        listener.raw(*subscription.split())
        heard(listener)
    client("SELECT", "1")
    client("SET", "secret", "8")
    assert heard(outsider) == b""
    assert b"secret" in heard(insider)


def test_broadcast_tracking_reports_only_permitted_keys(subject: Subject, client: Client) -> None:
    listener = user(subject, "~own:* db=0")
    listener("CLIENT", "TRACKING", "ON", "BCAST")
    heard(listener)
    client("MSET", "own:1", "v", "other", "v")
    client("SELECT", "1")
    client("SET", "own:2", "v")
    pass_time(subject, 0.01)
    assert heard(listener) == b">2\r\n$10\r\ninvalidate\r\n*1\r\n$5\r\nown:1\r\n"
