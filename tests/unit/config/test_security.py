"""`[peers]` and `[tls]`: secrets that can be guessed, and combinations that protect nobody."""

import pytest

from tests.unit.config.files import File, node
from trio_dynomite.config.security import PORTS, Use
from trio_dynomite.config.upgrade import former_lines
from trio_dynomite.errors import ConfigError

SECRET = "secret = 'sixteen letters!'"
PASSWORD = "access.requirepass = 'x'\n"


def refused(file: File, text: str) -> str:
    with pytest.raises(ConfigError) as caught:
        file.load(text + "\n" + node("a"))
    return str(caught.value)


def test_a_secret_that_can_be_guessed_is_refused(file: File) -> None:
    told = refused(file, "[peers]\nsecret = 'hunter2'")
    assert "peers.secret: must have 16 characters or more" in told
    assert "hunter2" not in told


@pytest.mark.parametrize("scope", ["datacenters", "racks", "all"])
def test_tls_needs_a_secret_since_it_does_not_protect_gossip(file: File, scope: str) -> None:
    assert "peers.secret: missing" in refused(file, f"[peers]\ntls = '{scope}'")
    assert file.load(f"[peers]\ntls = '{scope}'\n{SECRET}\n{node('a')}").peers.tls == scope


def test_gossip_is_not_encrypted_without_a_key(file: File) -> None:
    assert "gossip.encrypt: needs peers.secret" in refused(file, "[gossip]\nencrypt = true")


def test_client_tls_port_is_refused_if_client_port_already_uses_tls(file: File) -> None:
    with pytest.raises(ConfigError, match="client_port speaks TLS itself"):
        file.load("[tls]\nports = ['client_port']\n" + node("a", client_tls_port=9000))


@pytest.mark.parametrize("there", ["ca.pem", "a.pem"])
def test_certificates_beside_the_configuration_are_used_if_there_are_any(file: File, there: str) -> None:
    text, folder = "[tls]\nca = 'certs/ca.pem'\n" + node("a"), file.path.parent / "certs"
    assert not file.load(text).tls.has_files
    folder.mkdir()
    (folder / there).touch()
    tls = file.load(text).of_node("a").tls
    assert (tls.ca, tls.cert, tls.key) == tuple([str(folder / one) for one in ("ca.pem", "a.pem", "a.key")])


@pytest.mark.parametrize(
    "line", ["ca = '/etc/certs/ca.pem'", "key = 'k'", "client_certificates = 'required'"]
)
def test_missing_certificates_that_the_file_asks_for_are_not_replaced(file: File, line: str) -> None:
    assert file.load(f"[tls]\n{line}\n" + node("a")).tls.has_files


@pytest.mark.parametrize(
    ("text", "where", "scope", "encrypts"),
    [
        ("", {}, "none", False),
        ("", {"host": "10.0.0.1"}, "all", True),
        ("", {"announce_host": "db1"}, "all", True),
        ("tls = 'none'", {"host": "10.0.0.1"}, "none", False),
        ("tls = 'racks'", {}, "racks", True),
        ("[gossip]\nencrypt = false", {"host": "10.0.0.1"}, "all", False),
    ],
)
def test_traffic_between_machines_is_encrypted_unless_the_file_says_otherwise(
    file: File, text: str, where: dict[str, str], scope: str, encrypts: bool
) -> None:
    settings = file.load(f"{PASSWORD}[peers]\n{SECRET}\n{text}\n" + node("a") + node("b", 2000, **where))
    assert (settings.peer_tls, settings.encrypts_gossip) == (scope, encrypts)


@pytest.mark.parametrize(
    "text",
    [
        PASSWORD + node("a") + node("b", 2000),
        PASSWORD + "cluster.seeds = []\n" + node("a"),
        "[[access.users]]\nname = 'default'\npassword = 'x'\n" + node("a") + node("b", 2000),
        "access.allow_unprotected = true\n" + node("a") + node("b", host="10.0.0.2"),
    ],
)
def test_cluster_with_something_to_protect_needs_a_secret_unless_it_is_being_introduced(
    file: File, text: str
) -> None:
    with pytest.raises(ConfigError, match=r"peers\.secret: missing.*/dev/urandom"):
        file.load(text)
    assert file.load(f"peers.strict = false\n{text}").peer_tls == "none"


def test_loopback_of_a_cluster_with_tls_between_nodes_may_use_it_too(file: File) -> None:
    settings = file.load(f"[peers]\ntls = 'all'\n{SECRET}\n" + node("a"))
    assert settings.tls_at(settings.nodes[0], "client_port") is Use.BEYOND_LOOPBACK


def test_single_node_needs_no_secret_and_serves_tls(file: File) -> None:
    settings = file.load(PASSWORD + node("a", host="10.0.0.1"))
    assert (settings.peer_tls, settings.serves_tls("a")) == ("none", True)


@pytest.mark.parametrize(
    ("line", "uses"),
    [
        ("", [Use.BEYOND_LOOPBACK, Use.BEYOND_LOOPBACK, Use.NEVER, Use.BEYOND_LOOPBACK]),
        ("admin.host = '::'", [Use.BEYOND_LOOPBACK] * 4),
        ("tls.ports = []", [Use.NEVER] * 4),
        ("tls.ports = ['client_port']", [Use.ALWAYS, Use.NEVER, Use.NEVER, Use.NEVER]),
    ],
)
def test_other_machines_need_tls_unless_the_file_lists_the_ports(
    file: File, line: str, uses: list[Use]
) -> None:
    settings = file.load(f"{PASSWORD}{line}\n" + node("a", host="10.0.0.1"))
    assert [settings.tls_at(settings.nodes[0], port) for port in PORTS] == uses


@pytest.mark.parametrize(
    ("text", "lines"),
    [
        (f"peers.{SECRET}\n", ['peers.tls="none"', "tls.ports=[]"]),
        (
            "peers.strict = false\nadmin.host = '::'\n",
            ["peers.strict=false", "tls.ports=[]", "admin.open_reads=true"],
        ),
    ],
)
def test_lines_that_keep_the_behaviour_of_the_last_release(file: File, text: str, lines: list[str]) -> None:
    settings = file.load(PASSWORD + text + node("a", host="10.0.0.1") + node("b", host="10.0.0.2"))
    found = [f"{section}.{key}={value}" for section, key, value in former_lines(settings, ())]
    assert [line for line in found if line.startswith(("peers", "tls", "admin"))] == lines


def test_the_tls_port_is_announced_to_redis_clients(file: File) -> None:
    beside = file.load(node("a", client_port=7000, client_tls_port=7001)).members[0]
    assert (beside.client_tls_port, beside.shard_tls_port) == (7001, 17001)
    instead = file.load("[tls]\nports = ['client_port']\n" + node("a", client_port=7000)).members[0]
    assert (instead.client_tls_port, instead.shard_tls_port) == (7000, 17000)


@pytest.mark.parametrize("name", ["client_port", "memcached_port", "admin_port", "sentinel_port"])
def test_every_port_can_speak_tls(file: File, name: str) -> None:
    assert file.load(f"[tls]\nports = ['{name}']\n" + node("a", sentinel_port=26379)).uses_tls("a")
