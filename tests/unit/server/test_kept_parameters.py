"""Each parameter of CONFIG SET has a setting, to which CONFIG REWRITE and `convert` write it."""

from pathlib import Path
from typing import Any

import pytest
from attrs import evolve

from trio_dynomite.cli.migration.converting import converted
from trio_dynomite.config import Settings, load
from trio_dynomite.config.observing import Notifications
from trio_dynomite.config.rewriting import rewritten
from trio_dynomite.config.rocksdb import RocksDB
from trio_dynomite.config.servers import Redis
from trio_dynomite.config.settings import Storage
from trio_dynomite.model import Endpoint, Level
from trio_dynomite.server.answers.config import parameters, rewrite
from trio_dynomite.server.answers.config.kept import PARAMETERS, VALKEY_NAMES, parameters_of
from trio_dynomite.server.answers.config.reload import missing_events, put_in_force
from trio_dynomite.server.answers.config.safety import PROMISES, SECOND_NAMES, Setup, unkept
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

pytestmark = pytest.mark.usefixtures("few_slots")
REFERENCE = Path(__file__).parents[3] / "cluster.toml"
A = "d1r1n1"
EVENTS = "notify-keyspace-events"
CHANGED = {
    "client-output-buffer-limit": "normal 0 0 0 slave 1024 1000 5 pubsub 67108864 8388608 30",
    "client-query-buffer-limit": "2097152",
    "latency-monitor-threshold": "250",
    "latency-tracking": "no",
    "latency-tracking-info-percentiles": "75 99.99",
    "lfu-decay-time": "0",
    "lfu-log-factor": "3",
    "maxclients": "50",
    "maxmemory": "1000001",
    "maxmemory-policy": "allkeys-lfu",
    "maxmemory-samples": "9",
    "notify-keyspace-events": "xE",
    "read-consistency": "DC_QUORUM",
    "request-timeout": "1500",
    "slowlog-log-slower-than": "1050",
    "slowlog-max-len": "0",
    "tcp-keepalive": "7",
    "timeout": "90",
    "tracking-table-max-keys": "12",
    "acllog-max-len": "7",
    "write-consistency": "DC_SAFE_QUORUM",
}
"""Another value than the default for each parameter with a setting."""


def say(simulation: Simulation, name: str, *words: str) -> Any:
    replies: list[Any] = []
    connection = Connection.open(simulation.nodes[name], Level.DC_QUORUM)
    connection.send([[word.encode() for word in words]], [replies.append])
    simulation.run_for(0.1)
    return replies[0]


def started(settings: Settings) -> Simulation:
    simulation = Simulation(settings, 1)
    simulation.start()
    return simulation


def get(simulation: Simulation, name: str, node: str = A) -> str:
    return str(say(simulation, node, "CONFIG", "GET", name)[1].decode())


def with_sections_of(path: Path, settings: Settings) -> Settings:
    read = load(path, {})
    names = {setting.partition(".")[0] for setting in PARAMETERS}
    return evolve(settings, **{name: getattr(read, name) for name in names})


def test_each_parameter_with_an_effect_has_a_setting() -> None:
    kept = {parameter.name for parameter in PARAMETERS.values()}
    assert kept == CHANGED.keys()
    others = ("requirepass", "loglevel", "busy-reply-threshold", "lua-time-limit")
    assert parameters._SETTERS.keys() == {*kept, *VALKEY_NAMES, *PROMISES, *SECOND_NAMES, *others}


@pytest.mark.parametrize("how", ["rewrite", "convert"])
@pytest.mark.parametrize(
    "values", [CHANGED, {"slowlog-log-slower-than": "-1", "latency-tracking-info-percentiles": ""}]
)
def test_parameters_are_in_force_after_a_start_and_a_reload(
    tmp_path: Path, how: str, values: dict[str, str]
) -> None:
    path, simulation = tmp_path / "cluster.toml", started(layout([1]))
    if how == "rewrite":
        assert (
            say(simulation, A, "CONFIG", "SET", *[word for pair in values.items() for word in pair]) == b"OK"
        )
        edits = rewrite.edits(simulation.nodes[A].front, layout([1]))
        path.write_text(rewritten(REFERENCE.read_text(encoding="utf-8"), edits), encoding="utf-8")
    else:
        (tmp_path / "redis.conf").write_text(
            "\n".join([f'{name} "{value}"' for name, value in values.items()])
        )
        path.write_text(converted(tmp_path / "redis.conf", "db1").text())
    settings = with_sections_of(path, layout([1]))

    reloaded = started(layout([1]))
    node = reloaded.nodes[A]
    node.turn(lambda: put_in_force(node.front, layout([1]), settings))
    for each in (started(settings), reloaded):
        assert {name: get(each, name) for name in values} == values
        assert rewrite.edits(each.nodes[A].front, settings) == []


def test_config_rewrite_saves_the_new_key_event_class_although_config_get_omits_it() -> None:
    simulation = started(layout([1]))
    say(simulation, A, "CONFIG", "SET", EVENTS, "EAn")
    assert [edit.value for edit in rewrite.edits(simulation.nodes[A].front, layout([1]))] == ["AEn"]  # type: ignore[union-attr]


def test_missing_events_names_the_configured_classes_that_config_set_removed() -> None:
    settings = evolve(layout([1]), notifications=Notifications(keyspace_events="Ex"))
    simulation = started(settings)
    assert missing_events(simulation.nodes[A].front, settings) == ""
    say(simulation, A, "CONFIG", "SET", EVENTS, "Kg")
    assert missing_events(simulation.nodes[A].front, settings) == "xE"


@pytest.mark.parametrize(
    ("engine", "redis", "advice"),
    [
        ("rocksdb", Redis(), ""),
        ("redis", Redis(), ""),
        ("redis", Redis(append_only="no"), "redis.append_only"),
        ("redis", Redis(address=Endpoint(host="db", port=1)), "on the storage server"),
        ("redis", Redis(stamps=False), "storage.engine"),
        ("memcached", Redis(), "storage.engine"),
    ],
)
def test_advice_for_appendfsync_always_depends_on_the_storage_engine(
    engine: str, redis: Redis, advice: str
) -> None:
    settings = evolve(layout([1]), storage=Storage(engine=engine), redis=redis)
    found = unkept({"appendfsync": "always"}, Setup(settings, Level.DC_ONE, Level.DC_ONE, 1))
    assert [advice in text for text in found] == [True] * bool(advice)


def test_appendfsync_is_saved_by_config_rewrite_and_applied_by_a_reload(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    simulation, calls = started(layout([1])), []
    server = simulation.nodes[A].front
    monkeypatch.setattr(
        type(server.coordinator.store), "sync_each_write", lambda _, is_on: calls.append(is_on)
    )
    server.settings = before = evolve(
        server.settings, storage=Storage(engine="rocksdb"), rocksdb=RocksDB(durability="everysec")
    )
    always = evolve(before, rocksdb=RocksDB(durability="always"))
    say(simulation, A, "CONFIG", "SET", "appendfsync", "always")
    assert [edit.setting for edit in rewrite.edits(server, before)] == ["rocksdb.durability"]
    assert rewrite.edits(server, always) == []
    assert [why for _, why in put_in_force(server, always, before)] == [""]
    assert (calls, get(simulation, "appendfsync")) == ([True, False], "everysec")


@pytest.mark.parametrize(
    ("changes", "fixed"),
    [
        ({}, set()),
        ({"storage": Storage(engine="rocksdb")}, {"maxmemory", "maxmemory-samples"}),
        ({"storage": Storage(engine="redis")}, {"maxmemory-samples"}),
        ({"storage": Storage(engine="redis"), "redis": Redis(stamps=False)}, None),
        ({"storage": Storage(engine="memcached")}, None),
    ],
)
def test_parameter_that_storage_cannot_honour_is_refused_and_not_saved(
    changes: dict[str, Any], fixed: set[str] | None
) -> None:
    simulation = started(layout([1]))
    server = simulation.nodes[A].front
    server.settings = settings = evolve(server.settings, **changes)
    names = {name for name in CHANGED if name.startswith(("maxmemory", "lfu-"))}
    fixed = names if fixed is None else fixed
    assert names - {one.name for one in parameters_of(settings).values()} == fixed
    for name in fixed:
        parameters.prepare(server, name, get(simulation, name).encode())()
        with pytest.raises(ValueError, match=r"Redis|RocksDB|memcached"):
            parameters.prepare(server, name, CHANGED[name].encode())


def test_loglevel_sets_the_level_of_the_log() -> None:
    simulation, levels = started(layout([1])), list[str]()
    simulation.nodes[A].front.set_log_level = levels.append
    for word in ("WARNING", "loud", "notice"):
        say(simulation, A, "CONFIG", "SET", "loglevel", word)
    assert levels == ["warning", "info"]


def test_lua_time_limit_only_raises_the_time_of_scripts() -> None:
    simulation = started(layout([1]))
    server = simulation.nodes[A].front
    say(simulation, A, "CONFIG", "SET", "lua-time-limit", "60000")
    assert (server.scripts.time_max_s, get(simulation, "busy-reply-threshold")) == (60, "60000")
    assert [edit.setting for edit in rewrite.edits(server, server.settings)] == ["timeouts.script"]
    say(simulation, A, "CONFIG", "SET", "lua-time-limit", "10")
    assert server.scripts.time_max_s == server.settings.timeouts.script
