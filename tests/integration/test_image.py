"""The image, built from our Dockerfile, and used as the manual, Compose and the chart use it.

Each test has a network of its own with only a loopback device, so the image's ports stay as they are."""

import os
import signal
import subprocess
from base64 import b64decode
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest
import yaml
from redis import Redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from tests.integration.image import DOCKERFILE, Container, Image, built
from tests.integration.machines import HOSTS, machines, plain_answer
from tests.integration.s3 import BUCKET, environment, minio
from tests.unit.deploy.test_chart import config_of, container_of, render
from trio_dynomite.testing.local import HOST, PATIENCE_S, wait_until

pytestmark = [
    pytest.mark.integration,
    pytest.mark.thorough,
    pytest.mark.needs("buildah", "base-image", "ip"),
    pytest.mark.ends_within(3600),  # the first test builds the image, which compiles the native core
]

FOLDER = "/etc/trio-dynomite"
FILE = f"{FOLDER}/cluster.toml"
USER = 10001
START_S = 3 * PATIENCE_S


@pytest.fixture(scope="module")
def image(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Image]:
    with built(tmp_path_factory.mktemp("image")) as found:
        yield found


@pytest.fixture(autouse=True)
def _own_network(image: Image) -> Iterator[None]:
    """After the build, which installs packages."""
    with machines():
        yield


@pytest.fixture
def single(image: Image, tmp_path: Path) -> Container:
    """That of the manual's `docker run`."""
    volumes = [image.volume("/data", tmp_path / "data"), image.volume(FOLDER, tmp_path / "config")]
    return Container(image, [*volumes, hosts_file(tmp_path, {})], {"REDIS_PASSWORD": "secret"})


def connect(host: str, port: int, **options: Any) -> Redis:
    return Redis(host, port, retry=Retry(NoBackoff(), 0), socket_timeout=PATIENCE_S, **options)


def with_tls(container: Container, file: str) -> dict[str, Any]:
    """The options of a client that trusts the CA which the container prints."""
    ca = container.output("trio-dynomite", "certs", "ca", file)
    password = container.variables["REDIS_PASSWORD"]
    return {"ssl": True, "ssl_ca_data": ca, "ssl_check_hostname": True, "password": password}


def wait_started(process: subprocess.Popen[bytes], has_started: Callable[[], object]) -> None:
    wait_until(lambda: process.poll() is not None or has_started(), "it has started", timeout_s=START_S)
    assert process.poll() is None


def probed(path: str, host: str = HOSTS[0]) -> bytes:
    """The status line that a probe gets from outside the container."""
    try:
        return plain_answer(host, 22222, f"GET {path} HTTP/1.0\r\n\r\n".encode())
    except ConnectionError:
        return b""


def hosts_file(folder: Path, addresses: dict[str, str]) -> str:
    """A volume in place of an engine's DNS."""
    lines = [f"{address} {name}\n" for name, address in {"localhost": HOST, **addresses}.items()]
    (folder / "hosts").write_text("".join(lines))
    return f"{folder / 'hosts'}:/etc/hosts:ro"


def test_the_node_needs_tls_and_keeps_a_write_through_a_kill(single: Container, tmp_path: Path) -> None:
    assert not single.is_healthy()
    with single.running() as process:
        wait_started(process, single.is_healthy)
        options = with_tls(single, FILE)
        with connect("localhost", 8102, **options) as db:
            assert db.set("greeting", "hello")
            assert db.eval("return redis.call('get', KEYS[1])", 1, "greeting") == b"hello"
            pid = db.info()["process_id"]
        assert b"TLS" in plain_answer(HOSTS[0], 8102, b"AUTH secret\r\n")
        assert Path(f"/proc/{pid}").stat().st_uid == USER
        assert "/trio_dynomite/native/core." in Path(f"/proc/{pid}/maps").read_text()
        os.kill(pid, signal.SIGKILL)
        process.wait(PATIENCE_S)
    assert (tmp_path / "config" / "cluster.id").exists()
    assert (tmp_path / "data" / "node1").exists()

    with single.running() as process:
        wait_started(process, single.is_healthy)
        with connect("localhost", 8102, **options) as db:
            assert db.get("greeting") == b"hello"
            os.kill(db.info()["process_id"], signal.Signals[single.image.config["StopSignal"]])
        assert process.wait(PATIENCE_S) == 0


@pytest.mark.needs("minio")
def test_the_image_has_what_backups_in_s3_need(single: Container, tmp_path: Path) -> None:
    variables = {**single.variables, **environment(9000), "TRIO_DYNOMITE__BACKUP__DESTINATION": BUCKET}
    container = Container(single.image, single.volumes, variables | {"TRIO_DYNOMITE__ADMIN__TOKEN": "t" * 16})
    with minio(tmp_path / "minio", 9000), container.running() as process:
        wait_started(process, container.is_healthy)
        with connect("localhost", 8102, **with_tls(container, FILE)) as db:
            db.set("kept", "value")
            container.output("trio-dynomite", "backup", FILE)
            db.flushall()

            container.output("trio-dynomite", "restore", "--cluster", FILE)

            assert db.get("kept") == b"value"


def test_the_services_of_compose_form_a_cluster(image: Image, tmp_path: Path) -> None:
    services = yaml.safe_load(DOCKERFILE.with_name("compose.yaml").read_text(encoding="utf-8"))["services"]
    secret, hosts = services.pop("secret"), dict(zip(services, HOSTS, strict=False))

    def container(service: dict[str, Any], *more: str) -> Container:
        volumes = [*more]
        for source, path, *mode in [one.split(":") for one in service["volumes"]]:
            place = DOCKERFILE.parent / source if source.startswith(".") else tmp_path / source
            if not place.exists():
                image.volume(path, place)
            volumes.append(":".join([str(place), path, *mode]))
        return Container(image, volumes, {})

    container(secret).output(*secret["entrypoint"])
    names = hosts_file(tmp_path, hosts)
    with ExitStack() as stack:
        processes = {}
        for name, service in services.items():
            # These containers share a network, so each listens at its own address.
            own = ["--set", f"nodes.{name}.host={hosts[name]}", "--set", f"admin.host={hosts[name]}"]
            processes[name] = stack.enter_context(
                container(service, names).running(*service["command"], *own)
            )
        for name, process in processes.items():
            wait_started(process, lambda name=name: b" 200 " in probed("/readyz", hosts[name]))

        with connect(hosts["node1"], 8102) as first, connect(hosts["node3"], 8302) as third:
            assert first.set("greeting", "hello")
            assert third.get("greeting") == b"hello"


@pytest.mark.needs("helm")
def test_the_charts_job_creates_the_cluster_of_its_pod(image: Image, tmp_path: Path) -> None:
    objects, name = render(racks=1), "db-rack1-0"
    node, job = container_of(objects), container_of(objects, "Job/db-create")
    (tmp_path / "config").mkdir()
    (tmp_path / "config" / f"{name}.toml").write_text(config_of(objects)["data"][f"{name}.toml"])
    hosts = hosts_file(tmp_path, {f"{name}.db-nodes.default.svc.cluster.local": HOSTS[0]})
    volumes = [hosts, image.volume("/data", tmp_path / "data"), f"{tmp_path / 'config'}:{FOLDER}:ro"]

    def variables(container: dict[str, Any]) -> dict[str, str]:
        secret = {key: b64decode(value).decode() for key, value in objects["Secret/db"]["data"].items()}
        keys = {one["name"]: one.get("valueFrom", {}).get("secretKeyRef") for one in container["env"]}
        stated = {one["name"]: one.get("value", name) for one in container["env"]}
        return stated | {variable: secret[key["key"]] for variable, key in keys.items() if key}

    pod = Container(image, volumes, variables(node))
    alive, ready = (node[probe]["httpGet"]["path"] for probe in ("startupProbe", "readinessProbe"))
    with pod.running(*[word.replace("$(POD_NAME)", name) for word in node["args"]]) as process:
        wait_started(process, lambda: b" 200 " in probed(alive))
        assert b" 503 " in probed(ready)

        Container(image, [hosts], variables(job)).output(*job["command"])

        wait_until(lambda: b" 200 " in probed(ready), "it is ready")
        with connect("localhost", 6379, **with_tls(pod, f"{FOLDER}/{name}.toml")) as db:
            assert db.set("greeting", "hello")
            pid = db.info()["process_id"]
        hook = pod.run(*node["lifecycle"]["preStop"]["exec"]["command"])
        assert (hook.returncode, f"{name} is needed" in hook.stderr) == (0, True), (
            "no other node can take over"
        )
        os.kill(pid, signal.SIGTERM)
        assert process.wait(PATIENCE_S) == 0
