"""A node's server as the settings describe it: one that is found and managed, or an external one with TLS."""

import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
import trio
import trustme
from attrs import define, evolve

from tests.integration.storage_servers import asked
from tests.needs import need
from tests.servers import HoldPorts, binary_of
from trio_dynomite.config import Memcached, Redis, Settings, Storage, kinds
from trio_dynomite.errors import ConfigError, DynomiteError
from trio_dynomite.model import Endpoint
from trio_dynomite.network.hub.hub import Hub
from trio_dynomite.node import storage_session
from trio_dynomite.node.storage_session import (
    Wishes,
    check_certificates,
    connection_to,
    facts_of,
    managed_server,
)
from trio_dynomite.storage.servers.connection import Connection
from trio_dynomite.storage.servers.handshake import Step, failed, packed
from trio_dynomite.storage.servers.managed import ManagedServer
from trio_dynomite.testing.local import PATIENCE_S

pytestmark = pytest.mark.integration
ON_REDIS, ON_MEMCACHED = Storage(engine=kinds.REDIS), Storage(engine=kinds.MEMCACHED)


@define(eq=False)
class Datastore:
    """A node's server and the connection to it, as one task."""

    connection: Connection
    managed: ManagedServer | None = None

    async def run(self, *, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Keep both until cancelled; started when a managed server is ready, and the connection is tried.

        Raises DynomiteError when a managed server cannot be had."""
        async with trio.open_nursery() as nursery:
            if self.managed is not None:
                await nursery.start(self.managed.run)
            await nursery.start(self.connection.run)
            task_status.started()


def datastore_of(settings: Settings, folder: Path, hub: Hub, wishes: Wishes) -> Datastore:
    """Both, of a node with these settings and this directory. Raises ConfigError."""
    managed = managed_server(settings, folder)
    return Datastore(connection_to(settings, managed, hub, wishes), managed)


@pytest.fixture
def hub() -> Iterator[Hub]:
    hub = Hub(lambda: None, lambda: None)
    yield hub
    hub.close()


@pytest.fixture
def told() -> list[str]:
    """What an engine was told, in order."""
    return []


@pytest.fixture
def wishes(told: list[str]) -> Wishes:
    return Wishes(on_up=lambda pipe: told.append("up"), on_down=lambda reason: told.append(f"down: {reason}"))


async def connected(connection: Connection) -> None:
    while connection.pipe is None:
        await trio.sleep(0.01)


async def run_while(hub: Hub, store: Datastore, what: object) -> None:
    """Run hub and datastore until `what`, an async function, is done."""
    async with trio.open_nursery() as nursery:
        await nursery.start(hub.run)
        with trio.fail_after(PATIENCE_S):
            await nursery.start(store.run)
            await what()  # type: ignore[operator]
        nursery.cancel_scope.cancel()


async def test_a_managed_redis_loads_the_engines_library_at_the_start(
    hub: Hub, tmp_path: Path, wishes: Wishes, told: list[str]
) -> None:
    need("redis-server")
    library = "#!lua name=own\nredis.register_function('hello', function() return 'world' end)"
    load = Step(packed("FUNCTION", "LOAD", "REPLACE", library), failed)
    settings = Settings(storage=ON_REDIS, redis=Redis(memory=1 << 30, append_only="always"), nodes=())
    store = datastore_of(settings, tmp_path, hub, evolve(wishes, steps=[load]))

    async def use() -> None:
        await connected(store.connection)
        assert await asked(hub, store.connection, packed("FCALL", "hello", 0)) == b"$5\r\nworld\r\n"
        fingerprint_of = await asked(
            hub, store.connection, packed("CONFIG", "GET", "appendfsync", "maxmemory")
        )
        assert b"always" in fingerprint_of
        assert b"1073741824" in fingerprint_of

    await run_while(hub, store, use)
    facts = facts_of(store.connection, store.managed)
    assert told == ["up", "down: the node stops"]
    assert facts["storage_server_starts"] == 1
    assert facts["storage_server_crashes"] == facts["storage_server_up"] == 0


async def test_a_managed_memcached_gets_the_configured_item_size(
    hub: Hub, tmp_path: Path, wishes: Wishes
) -> None:
    need("memcached")
    settings = Settings(storage=ON_MEMCACHED, memcached=Memcached(item_size=1 << 21), nodes=())
    store = datastore_of(settings, tmp_path, hub, wishes)

    async def use() -> None:
        await connected(store.connection)
        value = b"x" * ((1 << 20) + 1000)
        assert await asked(hub, store.connection, b"ms k %d\r\n%b\r\n" % (len(value), value)) == b"HD\r\n"
        assert await asked(hub, store.connection, b"mg k s\r\n") == b"HD s%d\r\n" % len(value)
        assert str(facts_of(store.connection, store.managed)["storage_server_version"]).startswith(
            "memcached 1."
        )

    await run_while(hub, store, use)


async def test_the_package_has_a_server_where_the_machine_has_none(
    hub: Hub, tmp_path: Path, wishes: Wishes, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    store = datastore_of(Settings(storage=ON_REDIS, nodes=()), tmp_path, hub, wishes)
    assert store.managed is not None
    assert store.managed.program == binary_of("valkey")
    monkeypatch.setattr(storage_session, "find_spec", lambda name: None)
    with pytest.raises(ConfigError, match="found neither valkey-server nor redis-server on PATH"):
        datastore_of(Settings(storage=ON_REDIS, nodes=()), tmp_path, hub, wishes)


async def test_a_server_program_that_is_no_redis_ends_the_node_with_an_error(
    hub: Hub, tmp_path: Path, wishes: Wishes
) -> None:
    settings = Settings(storage=ON_REDIS, redis=Redis(server=shutil.which("sh") or ""), nodes=())
    store = datastore_of(settings, tmp_path, hub, wishes)
    with trio.fail_after(PATIENCE_S), pytest.raises(ExceptionGroup) as raised:
        await store.run()
    assert raised.group_contains(DynomiteError, match="needed is Redis 7 or 8, or Valkey 7.2 to 9")


@pytest.fixture
def authority(tmp_path: Path) -> trustme.CA:
    """A CA, its certificate in ca.pem, and a server's of it in db.pem and db.key."""
    authority = trustme.CA()
    authority.cert_pem.write_to_path(tmp_path / "ca.pem")
    issued = authority.issue_cert("localhost", "127.0.0.1")
    issued.private_key_pem.write_to_path(tmp_path / "db.key")
    for pem in issued.cert_chain_pems:
        pem.write_to_path(tmp_path / "db.pem", append=True)
    return authority


@pytest.fixture
def secured(authority: trustme.CA, tmp_path: Path, hold_ports: HoldPorts) -> Iterator[Endpoint]:
    """A Redis that speaks TLS only, with a password."""
    (port,) = hold_ports(1)
    command = [
        *(binary_of("redis"), "--port", "0", "--tls-port", str(port), "--bind", "127.0.0.1"),
        *("--tls-cert-file", "db.pem", "--tls-key-file", "db.key", "--tls-ca-cert-file", "ca.pem"),
        *("--tls-auth-clients", "no", "--requirepass", "hush", "--save", ""),
    ]
    with subprocess.Popen(command, cwd=tmp_path, stdout=subprocess.DEVNULL) as server:
        yield Endpoint(host="127.0.0.1", port=port)
        server.kill()


async def test_an_external_server_is_reached_with_tls_and_a_password(
    hub: Hub, tmp_path: Path, secured: Endpoint, wishes: Wishes, told: list[str]
) -> None:
    redis = Redis(address=secured, password=b"hush", tls=True, tls_ca=str(tmp_path / "ca.pem"))
    store = datastore_of(Settings(storage=ON_REDIS, redis=redis, nodes=()), tmp_path, hub, wishes)

    async def use() -> None:
        await connected(store.connection)
        value = b"x" * (5 << 20)
        assert await asked(hub, store.connection, packed("SET", "k", value)) == b"+OK\r\n"
        assert await asked(hub, store.connection, packed("GET", "k")) == b"$%d\r\n%b\r\n" % (
            len(value),
            value,
        )

    await run_while(hub, store, use)
    assert store.managed is None
    assert told[0] == "up"


async def test_storage_server_with_an_untrusted_certificate_is_not_used(
    hub: Hub, tmp_path: Path, secured: Endpoint, wishes: Wishes, told: list[str]
) -> None:
    redis = Redis(address=secured, password=b"hush", tls=True)
    store = datastore_of(Settings(storage=ON_REDIS, redis=redis, nodes=()), tmp_path, hub, wishes)

    async def use() -> None:
        while "not trusted" not in store.connection.mistake:
            await trio.sleep(0.01)

    await run_while(hub, store, use)
    assert told == []
    assert facts_of(store.connection, store.managed)["storage_server_up"] == 0


async def test_wrong_storage_password_is_reported_without_showing_it(
    hub: Hub, tmp_path: Path, secured: Endpoint, wishes: Wishes
) -> None:
    redis = Redis(address=secured, password=b"guess", tls=True, tls_verify=False)
    store = datastore_of(Settings(storage=ON_REDIS, redis=redis, nodes=()), tmp_path, hub, wishes)

    async def use() -> None:
        while "refuses the password of user 'default'" not in store.connection.mistake:
            await trio.sleep(0.01)

    await run_while(hub, store, use)
    assert "guess" not in str(facts_of(store.connection, store.managed))


async def test_missing_certificates_are_a_configuration_error(
    hub: Hub, tmp_path: Path, wishes: Wishes
) -> None:
    redis = Redis(address=Endpoint(host="a", port=1), tls=True, tls_ca=str(tmp_path / "none.pem"))
    settings = Settings(storage=ON_REDIS, redis=redis, nodes=())
    with pytest.raises(ConfigError, match=r"redis\.tls"):
        check_certificates(settings)
    with pytest.raises(OSError, match=r"redis\.tls_ca"):  # later, only an attempt to connect fails
        await datastore_of(settings, tmp_path, hub, wishes).connection.dial()


async def test_a_server_that_needs_tls_gets_a_hint_at_the_setting(
    hub: Hub, tmp_path: Path, secured: Endpoint, wishes: Wishes
) -> None:
    redis = Redis(address=secured, password=b"hush", silent_after=0.3)
    store = datastore_of(Settings(storage=ON_REDIS, redis=redis, nodes=()), tmp_path, hub, wishes)

    async def use() -> None:
        while (
            "is it a Redis or Valkey, and does it not want TLS (redis.tls)?" not in store.connection.mistake
        ):
            await trio.sleep(0.01)

    await run_while(hub, store, use)
