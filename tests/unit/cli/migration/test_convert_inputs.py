"""`convert` reads a file as its server does or refuses it, and repeats no password."""

import codecs
from pathlib import Path

import pytest

from tests.unit.cli.migration.samples import LISTED, RACK, REDIS, USERS
from tests.unit.cli.migration.test_convert import convert, users_of
from trio_dynomite.cli.migration.converting import converted
from trio_dynomite.errors import MigrationError
from trio_dynomite.model import Level

SECRET = "opensesame"


def remarks(tmp_path: Path, name: str, text: str) -> str:
    """The result and the steps to take, or the error."""
    (tmp_path / name).write_text(text, encoding="utf-8")
    try:
        draft = converted(tmp_path / name, "db1")
    except MigrationError as error:
        return str(error)
    return "\n".join([draft.text(), *draft.todo, *draft.open, str(draft.without)])


@pytest.mark.parametrize(
    "line",
    [
        *[f"{name} {{}}" for name in ("requirepass", "masterauth", "primaryauth", "tls-key-file-pass")],
        *[f"{name} {{}}" for name in ("requirepas", "masterath", "tls-key-file-pas", "search.key", "pw")],
        *["{}", "{} two", "requirepass{}", "requirepas{} x", "requirepass={}", "requirepass: {}"],
        *["requirepass a {}", 'requirepass "{}', "requirepass\N{NO-BREAK SPACE}{}", "tls-{}"],
        *["user a on >{}", "user a on {}", "user a on >x {}", "user a on (>{} ~*)", "user a (~* >{}"],
        *["user >{} on", "usr a on >{}", "user a on <{}", "user a on #{}", "user a on >{} +unknown"],
        *["user a on >x >{}", "user a on >{0} <{0}", "user default on >{}", "loadmodule /a.so u:{}@db"],
        *["rename-command CONFIG {}", "rename-comand CONFIG {}", "rename-command {}"],
        *["sentinel auth-pass main {}", "sentinel monitor main 10.0.0.1 6379 2\nrequirepass {}"],
        *["loadmodule /a.so PASSWORD {}", "replicaof redis://:{}@db 6379", "hash-seed {}"],
        *["hz 10 # {}", "bind ::1 requirepass {}", "save 60 1 {}", "timeout {}", "cluster-enabled no {}"],
    ],
)
def test_no_password_of_redis_is_repeated(tmp_path: Path, line: str) -> None:
    assert SECRET not in remarks(tmp_path, "redis.conf", f"port 7000\n{line.format(SECRET)}\n")


@pytest.mark.parametrize(
    "line",
    [
        *["redis_requirepass: {}", "redis_requirepas: {}", "redis_auth: {}", "redis_requirepass:{}", "{}:"],
        *['redis_requirepass: "{}', "redis_requirepass: *{}", "redis_requirepass: [{}]"],
        *["  redis_requirepass:{}", "dyn_seeds: [{}]", "servers: ['u:{}@db:6379:1']", "a:\n    b: {}"],
    ],
)
def test_no_password_of_dynomite_is_repeated(tmp_path: Path, line: str) -> None:
    assert SECRET not in remarks(tmp_path, "d.yml", f"dyn_o_mite:\n  env: aws\n  {line.format(SECRET)}\n")


def test_an_unknown_setting_is_named_by_its_line(tmp_path: Path) -> None:
    found = remarks(tmp_path, "redis.conf", "port 7000\nrequirepas x\nnew-feature yes")
    assert "line 2: requirepas (did you mean requirepass?)" in found
    assert "line 3: new-feature" in found
    assert "TO DO: Check the unknown settings" in found


_ALIASES = "".join([f"  k{at + 1}: &a{at + 1} [{', '.join([f'*a{at}'] * 9)}]\n" for at in range(30)])


@pytest.mark.parametrize(
    ("name", "text", "message"),
    [
        ("users.acl", "user a on >x\N{NO-BREAK SPACE}~*", "line 1 has a no-break space"),
        ("users.acl", "user a on >x\t~*", "line 1 has a tab"),
        ("users.acl", "user a on\nport 1", "line 2: each line"),
        ("users.acl", "user a on\nuser a off", "line 2: user has the name of an earlier user"),
        ("redis.conf", "\nrequirepass x\N{NO-BREAK SPACE}", "line 2 has a no-break space"),
        ("redis.conf", "port 1\n\N{ZERO WIDTH NO-BREAK SPACE}requirepass x", r"line 2 has .*U\+FEFF"),
        ("redis.conf", "appendonly true", "line 1: appendonly has a value"),
        ("redis.conf", "appendfsync sometimes", "appendfsync has a value"),
        ("redis.conf", "port 63_79", "port has a value"),
        ("redis.conf", "save 60", "save has a value"),
        ("redis.conf", "maxmemory 2 gb", "takes one value"),
        ("redis.conf", "port=6379", "no line of a redis.conf"),
        ("redis.conf", "requirepass", "has no value"),
        ("notes.txt", "some words", "not a redis.conf"),
        ("nodes.conf", f"{'a' * 40} 10.0.0.1:6379@16379 myself,master - 0 0 1 connected", "Redis Cluster"),
        ("dump.rdb", "REDIS0011", "trio-dynomite import"),
        ("appendonly.aof", "*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n", "trio-dynomite import"),
        ("redis.conf", "p\0o\0r\0t\0", "UTF-16"),
        ("d.yml", f"dyn_o_mite:\n  k0: &a0 x\n{_ALIASES}", "line 2: Dynomite reads no YAML anchors"),
        ("d.yml", "dyn_o_mite:\n  redis_requirepass: !x", "tags"),
        ("d.yml", "dyn_o_mite:\n  rack: a\n  rack: b", "line 3 repeats"),
        ("d.yml", "dyn_o_mite:\n  rack:\N{NO-BREAK SPACE}a", "line 2 has a no-break space"),
        ("d.yml", "dyn_o_mite:\n  rack: [a]", "not a list"),
        ("compose.yml", "services:\n  redis:\n    image: redis", "not a dynomite.yml"),
    ],
)
def test_a_file_that_could_be_misread_is_refused(tmp_path: Path, name: str, text: str, message: str) -> None:
    with pytest.raises(MigrationError, match=message):
        convert(tmp_path, name, text)


def test_includes_cannot_multiply_without_limit(tmp_path: Path) -> None:
    for at in range(9):
        (tmp_path / f"{at}.conf").write_text(f"include {at + 1}.conf\n" * 9)
    with pytest.raises(MigrationError, match="more than 1000 files"):
        converted(tmp_path / "0.conf", "db1")


def test_a_no_break_space_in_quotes_belongs_to_the_password(tmp_path: Path) -> None:
    password = "a\N{NO-BREAK SPACE}b"
    settings, _ = convert(tmp_path, "redis.conf", f'# {password}\nrequirepass "{password}"')
    assert users_of(settings).authenticate(b"default", password.encode())


@pytest.mark.parametrize(
    ("name", "text"), [("valkey.conf", REDIS), ("users.acl", USERS), ("d", f"# a\n{RACK}")]
)
@pytest.mark.parametrize(("mark", "encoding"), [(codecs.BOM_UTF8, "utf-8"), (b"", "utf-16")])
def test_files_of_windows_give_the_same(
    tmp_path: Path, name: str, text: str, mark: bytes, encoding: str
) -> None:
    _, expected = convert(tmp_path, name, text)
    (tmp_path / name).write_bytes(mark + text.replace("\n", "\r\n").encode(encoding))
    assert converted(tmp_path / name, "db1.example.com").text() == expected


def test_a_file_of_users_is_converted_by_itself(tmp_path: Path) -> None:
    settings, text = convert(tmp_path, "users.txt", USERS)
    assert users_of(settings).authenticate(b"shop", b"it's")
    assert "only users" in text


@pytest.mark.parametrize(
    "text",
    [
        LISTED,
        "maxmemory\n1048576\nport\n7001\nsave\n\n",
        "maxmemory\n1048576\nport\n7001\nsave",
        '1# "maxmemory" => "1048576"\n2# "save" => ""\n3# "port" => "7001"\n',
    ],
)
def test_the_output_of_config_get_is_converted(tmp_path: Path, text: str) -> None:
    settings, made = convert(tmp_path, "settings.txt", text)
    assert (settings.limits.max_memory, settings.storage.snapshot_every) == (1 << 20, 0)
    assert settings.nodes[0].client_port == 7001
    assert "does not show users" in made


def test_a_sentinel_conf_names_the_settings_that_replace_it(tmp_path: Path) -> None:
    text = "port 26380\nrequirepass x\nsentinel monitor shop 10.0.0.1 6379 2\nsentinel monitor jobs db 6379 2"
    found = remarks(tmp_path, "sentinel.conf", text)
    assert "`sentinel_port = 26380`" in found
    assert '[sentinel]\nnames = ["shop", "jobs"]\npassword = ' in found


def test_promises_of_safety_get_their_counterpart_or_a_step(tmp_path: Path) -> None:
    conf = "min-slaves-to-write 1\nreplica-serve-stale-data no\nreplica-priority 0\nlua-time-limit 60000"
    settings, text = convert(tmp_path, "redis.conf", conf)
    assert (settings.consistency.read, settings.consistency.write) == (Level.DC_QUORUM, Level.DC_QUORUM)
    assert settings.timeouts.script == 60
    assert "use 3 racks" in text
    assert "TO DO: `replica-priority 0` has no effect" in text
    assert "TO DO" not in convert(tmp_path, "redis.conf", "min-replicas-to-write 0\nreplica-priority 100")[1]


def test_events_that_only_newer_servers_have_are_named(tmp_path: Path) -> None:
    settings, text = convert(tmp_path, "redis.conf", "notify-keyspace-events Exo")
    assert settings.notifications.keyspace_events == "xE"
    assert "events of the classes o" in text
