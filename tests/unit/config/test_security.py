"""`[peers]` and `[tls]`: secrets that can be guessed, and combinations that protect nobody."""

import pytest

from tests.unit.config.files import File, node
from trio_dynomite.errors import ConfigError

SECRET = "secret = 'sixteen letters!'"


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


def test_default_certificates_are_beside_the_configuration(file: File) -> None:
    tls = file.load(f"[peers]\ntls = 'all'\n{SECRET}\n" + node("a")).of_node("a").tls
    assert (tls.cert, tls.key) == (
        str(file.path.parent / "certs/a.pem"),
        str(file.path.parent / "certs/a.key"),
    )


def test_the_tls_port_is_announced_to_redis_clients(file: File) -> None:
    beside = file.load(node("a", client_port=7000, client_tls_port=7001)).members[0]
    assert (beside.client_tls_port, beside.shard_tls_port) == (7001, 17001)
    instead = file.load("[tls]\nports = ['client_port']\n" + node("a", client_port=7000)).members[0]
    assert (instead.client_tls_port, instead.shard_tls_port) == (7000, 17000)


@pytest.mark.parametrize("name", ["client_port", "memcached_port", "admin_port", "sentinel_port"])
def test_every_port_can_speak_tls(file: File, name: str) -> None:
    assert file.load(f"[tls]\nports = ['{name}']\n" + node("a", sentinel_port=26379)).uses_tls("a")
