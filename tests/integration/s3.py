"""An S3 server on this machine: rclone, serving a directory."""

import socket
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.needs import need
from trio_dynomite.testing.local import HOST, free_ports, wait_until

BUCKET = "s3://bucket/folder"


@contextmanager
def s3_server(root: Path) -> Iterator[dict[str, str]]:
    """Serve `BUCKET` from `root`, and give the environment of its clients.

    That names the credentials and the region, so the library looks for no cloud's metadata service."""
    (root / "bucket").mkdir(parents=True)
    (port,) = free_ports(1)
    options = ["--addr", f"{HOST}:{port}", "--auth-key", "key,secret", "--dir-cache-time", "0s"]
    command = [need("rclone"), "serve", "s3", "--config", "/dev/null", "--quiet", *options, str(root)]
    with subprocess.Popen(command, stdin=subprocess.DEVNULL) as server:
        try:
            wait_until(lambda: _listens(port), "rclone listens")
            yield {
                "AWS_ENDPOINT_URL": f"http://{HOST}:{port}",
                "AWS_ACCESS_KEY_ID": "key",
                "AWS_SECRET_ACCESS_KEY": "secret",
                "AWS_DEFAULT_REGION": "us-east-1",
                "AWS_EC2_METADATA_DISABLED": "true",
                "NO_PROXY": HOST,
            }
        finally:
            server.kill()


def _listens(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((HOST, port)) == 0
