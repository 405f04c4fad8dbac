"""S3 servers on this machine: rclone and MinIO, each with its data in a directory."""

import socket
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import httpx

from tests.needs import need
from trio_dynomite.testing.local import HOST, PATIENCE_S, held_ports, wait_until

BUCKET = "s3://bucket/folder"
_KEY, _SECRET = "key", "long secret"


@contextmanager
def s3_server(root: Path) -> Iterator[dict[str, str]]:
    """Serve `BUCKET` from `root` with rclone, and give the environment of its clients."""
    (root / "bucket").mkdir(parents=True)
    with held_ports(1) as (port,):
        options = ["--addr", f"{HOST}:{port}", "--auth-key", f"{_KEY},{_SECRET}", "--dir-cache-time", "0s"]
        command = [need("rclone"), "serve", "s3", "--config", "/dev/null", "--quiet", *options, str(root)]
        with subprocess.Popen(command, stdin=subprocess.DEVNULL) as server:
            try:
                wait_until(lambda: _listens(port), "rclone listens")
                yield environment(port)
            finally:
                server.kill()


@contextmanager
def minio(root: Path, port: int) -> Iterator[None]:
    """Serve `BUCKET` from `root` with MinIO. It can be started again with the same arguments."""
    (root / "data" / "bucket").mkdir(parents=True, exist_ok=True)
    variables = {
        "HOME": str(root),
        "MINIO_ROOT_USER": _KEY,
        "MINIO_ROOT_PASSWORD": _SECRET,
        "MINIO_BROWSER": "off",  # its console would listen on all addresses
        "MINIO_UPDATE": "off",  # it would ask its makers for a newer version
    }
    command = [need("minio"), "server", "--quiet", "--address", f"{HOST}:{port}", str(root / "data")]
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, env=variables) as server:
        try:
            wait_until(lambda: _listens(port) and _can_write(port), "MinIO serves")
            yield
        finally:
            server.kill()


def environment(port: int) -> dict[str, str]:
    """The variables of a server's clients.

    They name the credentials and the region, so the library looks for no cloud's metadata service."""
    return {
        "AWS_ENDPOINT_URL": f"http://{HOST}:{port}",
        "AWS_ACCESS_KEY_ID": _KEY,
        "AWS_SECRET_ACCESS_KEY": _SECRET,
        "AWS_DEFAULT_REGION": "us-east-1",
        "AWS_EC2_METADATA_DISABLED": "true",
        "NO_PROXY": HOST,
    }


def _listens(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((HOST, port)) == 0


def _can_write(port: int) -> bool:
    url = f"http://{HOST}:{port}/minio/health/cluster"
    return httpx.get(url, timeout=PATIENCE_S, trust_env=False).is_success
