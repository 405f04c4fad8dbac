"""Clients that learn of their nodes from a token map over HTTP."""

import json
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import pytest

from tests.unit.client.drivers import every_driver, run
from trio_dynomite.client.errors import ConnectionError
from trio_dynomite.client.options import Options
from trio_dynomite.client.testing import FakeCluster
from trio_dynomite.client.token_maps import read

pytestmark = pytest.mark.usefixtures("few_slots")

MANAGER = "/REST/v1/admin/cluster_describe"


@contextmanager
def serving(pages: dict[str, Any], authorization: str | None = None) -> Iterator[str]:
    """A server of these pages; its host and port."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            if self.headers["Authorization"] != authorization:
                self.send_error(401)
                return
            self.send_response(200 if self.path in pages else 404)
            self.end_headers()
            self.wfile.write(json.dumps(pages.get(self.path)).encode())

        def log_message(self, *_: Any) -> None: ...

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        yield f"127.0.0.1:{server.server_port}"
        server.shutdown()
        thread.join()


def rows(cluster: FakeCluster, *names: str) -> list[dict[str, str]]:
    """What the manager tells of these nodes."""
    return [
        {
            "token": "0",
            "ip": host,
            "hostname": name,
            "port": str(port),
            "zone": f"rack{name[-1]}",
            "dc": "dc1",
        }
        for name, (host, port) in cluster.addresses.items()
        if name in names
    ]


@pytest.mark.sampled
@pytest.mark.slow
@every_driver
@pytest.mark.parametrize("partitioner", ["slots", "murmur"])
def test_client_finds_its_nodes_through_an_http_token_map_and_fails_over(
    driver: str, partitioner: str
) -> None:
    with FakeCluster(partitioner=partitioner) as cluster:
        pages = {MANAGER: rows(cluster, "node1", "node2")}

        async def program(db: Any) -> None:
            await db.mset({f"key{number}": number for number in range(20)})
            # Nodes with slots know of each other; for the others the map is all there is.
            known = set(cluster.addresses.values())
            told = (
                known if partitioner == "slots" else {cluster.addresses[name] for name in ("node1", "node2")}
            )
            assert set(db.where("key1")) == told
            pages[MANAGER] = rows(cluster, "node2", "node3")
            gone = cluster.addresses["node1"]
            while partitioner == "murmur" and gone in db.where("key1"):
                await db._io.sleep(0.01)
            cluster.kill("node1")
            assert [int(await db.get(f"key{number}")) for number in range(20)] == list(range(20))

        with serving(pages) as server:
            run(driver, f"dyno+http://{server}", program, refresh=0.1)


def test_the_admin_token_is_sent_and_never_shown() -> None:
    with FakeCluster() as cluster, serving({MANAGER: rows(cluster, "node1")}, "Bearer hunter2") as server:
        maps = (f"http://{server}{MANAGER}",)
        assert "401" in read(Options(token_maps=maps))
        assert read(Options(token_maps=maps, admin_token="hunter2\n")) == "admin_token must be a single line"
        options = Options(token_maps=maps, admin_token="hunter2", password="hunter3")
        assert list(read(options).nodes) == [cluster.addresses["node1"]]
    assert "hunter" not in repr(options)


@pytest.mark.slow
@every_driver
def test_a_missing_or_invalid_token_map_gives_an_error_with_the_reason(driver: str) -> None:
    async def program(db: Any) -> None: ...

    with serving({"/list": [1]}) as server:
        for path, why in (("", "404"), ("/list", "no valid token map")):
            with pytest.raises((ConnectionError, ExceptionGroup)) as raised:  # Trio has it in a group
                run(driver, f"dyno+http://{server}{path}", program, timeout=1.5)
            error: BaseException = raised.value
            while isinstance(error, BaseExceptionGroup):
                error = error.exceptions[0]
            assert isinstance(error, ConnectionError)
            assert why in str(error)
