"""`load`: what a file, the environment and the command line come to, and how their mistakes are told."""

import re
from pathlib import Path

import attrs
import pytest
import tomli

from tests.unit.config.files import CLUSTER_TOML, File, node
from trio_dynomite import config
from trio_dynomite.config import Settings, load
from trio_dynomite.config.admin import Admin, AdminToken
from trio_dynomite.errors import ConfigError
from trio_dynomite.model import Level

SECTIONS = ("cluster", "consistency", "storage", "redis", "memcached", "rocksdb", "timeouts", "limits")


def test_the_shipped_cluster_is_three_racks_on_this_machine() -> None:
    settings = load(CLUSTER_TOML, {})

    assert [(n.name, n.rack, n.client_port, n.peer_port, n.admin_port) for n in settings.nodes] == [
        ("node1", "rack1", 8102, 8101, 22222),
        ("node2", "rack2", 8202, 8201, 22322),
        ("node3", "rack3", 8302, 8301, 22422),
    ]
    assert settings.local_nodes(lambda host: False) == settings.nodes


def _text_of(section: str) -> str:
    """What stands in the shipped file about a section."""
    text = CLUSTER_TOML.read_text(encoding="utf-8")
    return re.split(r"^\[", text.partition(f"[{section}]")[2], maxsplit=1, flags=re.MULTILINE)[0]


def test_the_shipped_file_shows_every_setting_with_its_default(file: File) -> None:
    given = tomli.loads(CLUSTER_TOML.read_text(encoding="utf-8"))
    settings = file.load(CLUSTER_TOML.read_text(encoding="utf-8"))  # not beside the token of ./run

    for section in SECTIONS:
        table = getattr(settings, section)
        remarks = set(re.findall(r"^# (\w+) = ", _text_of(section), re.MULTILINE))
        assert set(given[section]) | remarks == {each.name for each in attrs.fields(type(table))}
        if section != "cluster":
            assert table == type(table)()
    assert settings.cluster == config.Cluster(name="demo", primaries="auto")


def test_the_shipped_file_mentions_every_setting_of_a_node() -> None:
    nodes = CLUSTER_TOML.read_text(encoding="utf-8").partition("[[nodes]]")[2]

    for each in attrs.fields(config.NodeSettings):
        assert re.search(rf"^(# )?{each.name} = ", nodes, re.MULTILINE), each.name


@pytest.mark.parametrize(
    ("section", "tables"),
    [("access", (config.Access, config.UserSettings)), ("admin", (Admin, AdminToken))],
)
def test_the_shipped_file_mentions_every_setting_of_access_and_admin(
    file: File, section: str, tables: tuple[type, ...]
) -> None:
    text = CLUSTER_TOML.read_text(encoding="utf-8")
    told = text.partition(f"\n[{section}]")[2].partition("[[nodes]]")[0]

    for each in [each for table in tables for each in attrs.fields(table)]:
        setting = rf"^(# )?({each.name} = |\[\[{section}.{each.name}\]\])"
        assert re.search(setting, told, re.MULTILINE), each.name
    assert getattr(file.load(text), section) == tables[0]()


def test_config_with_only_nodes_loads_with_defaults(file: File) -> None:
    settings = file.load(node("a"))

    assert settings == Settings(nodes=settings.nodes)
    assert settings.string_max == 512 * 1024 * 1024
    assert settings.timeouts.heartbeat == 0.2


def test_all_config_mistakes_are_reported_together_with_their_paths(file: File) -> None:
    text = (
        """
    extra = 3
    limits = 5
    [consistency]
    reed = "DC_ONE"
    write = "dc_quorom"
    [timeouts]
    request = "5 parsecs"
    stop = "-1s"
    connect = true
    """
        + node("a b", client_port=70000, peer_port="1")
        + node("c", 2000, tokens=[1, "3"], admin_port=2.5)
    )

    problems = file.problems(text)

    assert {path: message.partition(",")[0].partition(";")[0] for path, message in problems.items()} == {
        "extra": "unknown setting",
        "limits": "must be a table",
        "consistency.reed": "unknown setting",
        "consistency.write": "must be 'DC_ONE'",
        "timeouts.request": "unknown unit 'parsecs' in '5 parsecs'",
        "timeouts.stop": 'must be a duration such as "500ms"',
        "timeouts.connect": 'must be a duration such as "500ms"',
        "nodes[0].name": "must be letters",
        "nodes[0].client_port": "must be a port from 1 to 65535",
        "nodes[0].peer_port": "must be an integer",
        "nodes[1].tokens[1]": "must be an integer",
        "nodes[1].admin_port": "must be an integer",
    }


def test_config_error_lists_its_mistakes_one_per_line(file: File) -> None:
    with pytest.raises(ConfigError) as caught:
        file.load(node("a", colour="red"))

    assert str(caught.value).splitlines() == [
        f"{file.path}: 1 mistake",
        "  nodes[0].colour: unknown setting; known here: name, datacenter, rack, tokens, weight, joins, "
        "replaces, host, client_port, peer_port, admin_port, memcached_port, shard_port, sentinel_port, "
        "client_tls_port, memcached_tls_port, admin_tls_port, announce_host, announce_client_port, "
        "announce_peer_port, storage, storage_address",
    ]


@pytest.mark.parametrize(
    ("text", "path", "hint"),
    [
        ("[limit]\nclients = 1", "limit", "did you mean 'limits'?"),
        ("[limits]\nclient = 1", "limits.client", "did you mean 'clients'?"),
        ('[cluster]\npartitioner = "murmer"', "cluster.partitioner", "did you mean 'murmur'?"),
        ('[consistency]\nread = "quorum"', "consistency.read", "'DC_ONE', 'DC_QUORUM', 'DC_SAFE_QUORUM'"),
        ('[cluster]\npartitioner = "murmur3"', "cluster.partitioner", "its body in Dynomite is a stub"),
        (
            '[storage]\nengine = "redsi"',
            "storage.engine",
            "must be 'memory', 'rocksdb', 'redis' or 'memcached'",
        ),
        ('[cluster]\nhash_tag = "<"', "cluster.hash_tag", "must be two ASCII characters"),
        ('[cluster]\nhash_tag = "<>"', "cluster.hash_tag", 'must be "{}" with partitioner "slots"'),
        ('[cluster]\nhash_tag = ""', "cluster.hash_tag", 'must be "{}" with partitioner "slots"'),
        (
            '[timeouts]\nheartbeat = "2s"',
            "timeouts.down_after",
            "must be longer than timeouts.heartbeat (2s)",
        ),
        ("[timeouts]\nrequest = 0", "timeouts.request", "must be longer than zero"),
        ("[timeouts]\nrequest = inf", "timeouts.request", "must be a duration of zero or more"),
        ("[limits]\nhints = 0", "limits.hints", "must be at least 1 byte"),
        ("[limits]\nclients = 0", "limits.clients", "must be at least 1"),
        ("[limits]\nclients = true", "limits.clients", "must be an integer, not true"),
        (
            "[timeouts]\nstop = [1]",
            "timeouts.stop",
            'must be a duration such as "500ms", "2s" or "5m", not a list',
        ),
        ("[limits]\nclients = { a = 1 }", "limits.clients", "must be an integer, not a table"),
        ('[limits]\nclients = "10"', "limits.clients", "must be an integer, not '10'"),
        ("[limits]\nbulk = 1.5", "limits.bulk", "must be a size"),
        ("cluster = []", "cluster", "must be a table"),
    ],
)
def test_a_wrong_setting_is_reported_with_the_remedy(file: File, text: str, path: str, hint: str) -> None:
    problems = file.problems(text + "\n" + node())

    assert list(problems) == [path]
    assert hint in problems[path]


def test_a_syntax_error_has_line_and_column(file: File) -> None:
    assert file.problems('[cluster]\nname = "x" y') == {
        "line 2, column 12": "not TOML: Expected newline or end of document after a statement"
    }


def test_a_file_that_is_not_there_is_said_to_be_missing(tmp_path: Path) -> None:
    with pytest.raises(ConfigError, match=r"none\.toml: 1 mistake\n  cannot be read: No such file"):
        load(tmp_path / "none.toml", {})


def test_a_file_that_is_not_text_is_refused(file: File) -> None:
    file.path.write_bytes(b"name = '\xff'")

    with pytest.raises(ConfigError, match="not UTF-8"):
        load(file.path, {})


@pytest.mark.parametrize("value", ["9" * 5000, "[" * 2000])
def test_toml_value_that_python_cannot_parse_is_reported_as_a_config_error(file: File, value: str) -> None:
    assert "cannot be read" in file.problems(f"cluster = {value}")[""]


@pytest.mark.parametrize("text", ["", "nodes = []"])
def test_a_cluster_needs_a_node(file: File, text: str) -> None:
    assert file.problems(text) == {"nodes": "at least one [[nodes]] table is needed"}


@pytest.mark.parametrize("text", ["nodes = 3", "[nodes]\nname = 'a'"])
def test_nodes_written_as_one_table_get_an_error_with_the_remedy(file: File, text: str) -> None:
    assert file.problems(text) == {"nodes": "must be a list of tables: write [[nodes]] above each node"}


def test_missing_settings_of_a_node_are_named(file: File) -> None:
    problems = file.problems('[[nodes]]\nname = "a"')

    assert set(problems) == {
        "nodes[0].rack",
        "nodes[0].client_port",
        "nodes[0].peer_port",
    }
    assert problems["nodes[0].peer_port"].endswith("or give cluster.base_port for all nodes")


def test_command_line_overrides_environment_overrides_file(file: File) -> None:
    text = "[limits]\nclients = 1\nmultibulk = 1\ninline = 1\n" + node()
    env = {"TRIO_DYNOMITE__LIMITS__CLIENTS": "2", "TRIO_DYNOMITE__LIMITS__MULTIBULK": "2", "LIMITS": "9"}

    limits = file.load(text, env, "limits.clients=3").limits

    assert (limits.clients, limits.multibulk, limits.inline) == (3, 2, 1)


def test_an_override_is_parsed_by_the_type_of_its_setting(file: File) -> None:
    settings = file.load(
        node("a"),
        {"TRIO_DYNOMITE__CLUSTER__NAME": "123", "TRIO_DYNOMITE__TIMEOUTS__STOP": "0"},
        "consistency.read=dc_quorum",
        "limits.bulk=1gb",
        "nodes.a.tokens=5, 7",
    )

    assert settings.cluster.name == "123"
    assert settings.timeouts.stop == 0
    assert settings.consistency.read is Level.DC_QUORUM
    assert settings.limits.bulk == 1024**3
    assert settings.nodes[0].tokens == (5, 7)
    assert type(settings.cluster.name) is str


def test_a_node_is_changed_by_its_name(file: File) -> None:
    text = node("db-1.eu") + node("b", 2000)

    settings = file.load(text, {"TRIO_DYNOMITE__NODES__DB_1_EU__HOST": "127.0.0.5"}, "nodes.db-1.eu.rack=r9")

    assert (settings.nodes[0].host, settings.nodes[0].rack) == ("127.0.0.5", "r9")
    assert settings.nodes[1].host == "127.0.0.1"


def test_a_mistake_in_an_override_names_its_variable_or_option(file: File) -> None:
    env = {"TRIO_DYNOMITE__TIMEOUTS__CONNECT": "soon"}

    problems = file.problems(node(), env, "limits.inlin=3", "nodes.a.tokens=1,x")

    assert problems["timeouts.connect"].endswith("not 'soon' (given by TRIO_DYNOMITE__TIMEOUTS__CONNECT)")
    assert problems["limits.inlin"] == (
        "unknown setting; did you mean 'inline'? (given by --set limits.inlin=3)"
    )
    assert problems["nodes[0].tokens[1]"].endswith("(given by --set nodes.a.tokens=1,x)")


@pytest.mark.parametrize(
    ("override", "message"),
    [
        ("limits.clients", "must be section.key=value"),
        ("clients=3", "must name section and key"),
        ("limits.clients.most=3", "must name section and key"),
        ("nodes.node=3", "must name section and key"),
        ("nodes.noda.host=x", "there is no node 'noda'; did you mean 'node'?"),
    ],
)
def test_an_override_that_names_nothing_is_refused(file: File, override: str, message: str) -> None:
    problems = file.problems(node("node"), {}, override)

    assert list(problems) == [""]
    assert problems[""].startswith(f"--set {override}: {message}")


def test_engine_override_turns_off_the_snapshots_of_the_config_file(file: File) -> None:
    text = '[storage]\nsnapshot_every = "1m"\n' + node("a")
    assert file.load(text, {}, "storage.engine=redis").storage.snapshot_every == 0
    assert file.load(text, {}, "nodes.a.storage=redis").storage.snapshot_every == 0
    assert file.load(text, {}, "storage.engine=memory").storage.snapshot_every == 60
    both = file.problems(text, {}, "storage.engine=redis", "storage.snapshot_every=1m")
    assert [*both] == ["storage.snapshot_every"]


@pytest.mark.parametrize("engine", ["memory", "redis", "memcached"])
def test_changing_only_the_engine_of_the_shipped_file_is_enough(tmp_path: Path, engine: str) -> None:
    shipped = (Path(__file__).parents[3] / "cluster.toml").read_text(encoding="utf-8")
    (tmp_path / "mine.toml").write_text(shipped.replace('\nengine = "rocksdb"', f'\nengine = "{engine}"'))
    remarks: list[str] = []

    storage = load(tmp_path / "mine.toml", {}, remark=remarks.append).storage

    assert (storage.engine, storage.snapshot_every) == (engine, 0)
    assert remarks == []


def test_cluster_token_file_is_used_only_if_the_config_has_no_admin_token(file: File) -> None:
    assert file.load(node("a")).admin.known == ()
    file.path.with_name("cluster.token").write_text("beside")
    assert file.load(node("a")).admin == file.load('[admin]\ntoken = "beside"\n' + node("a")).admin
    viewer = '[[admin.tokens]]\nname = "v"\nrole = "viewer"\ntoken = "other"\n'
    assert file.load(viewer + node("a")).admin.token is None


def test_storage_path_defaults_to_the_checkout_unless_it_is_overridden(file: File) -> None:
    env = {"DYNOMITE_RUN_IN": str(file.path.parent)}
    assert file.load(node("a"), env).storage.path == str(file.path.with_name("data"))
    assert file.load(node("a"), env, "storage.path=here").storage.path == "here"
    assert file.load(node("a"), {"DYNOMITE_RUN_IN": "/another"}).storage.path == "data"
