"""A bucket that fails briefly, throttles, hangs, archives objects, or whose credentials expire."""

import os
import threading
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from types import SimpleNamespace
from urllib.parse import parse_qs, urlsplit

import pytest
from botocore.config import Config

from tests.unit.backup.test_backup_rules import backup, chunk
from trio_dynomite.backup import bucket, catalog, manifest, patience, retention, uploading
from trio_dynomite.backup.addresses import opened
from trio_dynomite.backup.manifest import Chunk
from trio_dynomite.errors import BackupError

pytestmark = pytest.mark.slow

ADDRESS = "s3://bucket"


class Handler(BaseHTTPRequestHandler):
    """Each request suffers the next of the server's `faults`. A listing has one object in each page."""

    def log_message(self, *_):
        pass

    def do_GET(self):
        s3, url = self.server, urlsplit(self.path)
        name, query = url.path.removeprefix("/bucket").removeprefix("/"), parse_qs(url.query)
        data = self.rfile.read(int(self.headers["Content-Length"] or 0))
        fault = s3.faults.pop(0) if s3.faults else ""
        if f"Credential={s3.key}/" not in self.headers["Authorization"]:
            fault = "400 ExpiredToken"
        if self.command == "GET" and name in s3.archived:
            fault = "403 InvalidObjectState"
        if self.command == "DELETE" and name not in s3.objects:  # as Google Cloud Storage answers
            fault = fault or "404 NoSuchKey"
        if fault == "hang":
            self.rfile.read()
        if fault in ("hang", "close"):
            return
        status, body = 200, b""
        if fault[:3].isdigit():
            status, body = int(fault[:3]), f"<Error><Code>{fault[4:]}</Code></Error>".encode()
        elif self.command == "PUT":
            s3.objects[name] = data
            s3.archived.discard(name)
        elif self.command == "DELETE":
            status = 204
            del s3.objects[name]
        else:
            body = s3.objects[name] if name else self._page(query)
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body[: len(body) // 2] if fault == "cut" else body)

    do_PUT = do_DELETE = do_GET  # noqa: N815

    def _page(self, query):
        s3, after = self.server, query.get("continuation-token", [""])[0]
        names = [one for one in sorted(s3.objects) if one > after and ("/" in one) != ("delimiter" in query)]
        rows = [
            f"<Contents><Key>{one}</Key><Size>{len(s3.objects[one])}</Size>"
            f"<LastModified>2027-01-01T00:00:00Z</LastModified>"
            f"<StorageClass>{'GLACIER' if one in s3.archived else 'STANDARD'}</StorageClass></Contents>"
            f"<IsTruncated>{str(len(names) > 1).lower()}</IsTruncated>"
            f"<NextContinuationToken>{one}</NextContinuationToken>"
            for one in names[:1]
        ]
        return f"<ListBucketResult>{''.join(rows)}</ListBucketResult>".encode()


@pytest.fixture
def s3(monkeypatch, tmp_path):
    """A local server. The environment names it and its credentials, so boto3 looks nowhere else."""
    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    vars(server).update(objects={}, archived=set(), faults=[], key="first", now_s=0.0)
    for name in [name for name in os.environ if name.startswith("AWS_")]:
        monkeypatch.delenv(name)
    variables = {
        "AWS_ENDPOINT_URL": f"http://127.0.0.1:{server.server_port}",
        "AWS_ACCESS_KEY_ID": server.key,
        "AWS_SECRET_ACCESS_KEY": "secret",
        "AWS_DEFAULT_REGION": "us-east-1",
        "AWS_EC2_METADATA_DISABLED": "true",
        "AWS_CONFIG_FILE": os.devnull,
        "AWS_SHARED_CREDENTIALS_FILE": os.devnull,
        "NO_PROXY": "127.0.0.1",
    }
    for name, value in variables.items():
        monkeypatch.setenv(name, value)

    def sleep(seconds):
        server.now_s += seconds

    monkeypatch.setattr(patience, "time", SimpleNamespace(monotonic=lambda: server.now_s, sleep=sleep))
    threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
    with server:
        yield server
        server.shutdown()


def test_each_request_is_repeated_and_says_why(s3, monkeypatch):
    monkeypatch.setattr(bucket, "_CONFIG", bucket._CONFIG.merge(Config(read_timeout=0.5)))
    said, faults = [], ["503 SlowDown", "close", "500 InternalError", "400 RequestTimeout"]
    destination, s3.objects["a"] = opened(ADDRESS, said.append), b"1"

    s3.faults = [*faults]
    destination.put("b", b"value")
    s3.faults = ["cut", "hang", *faults]
    assert destination.get("b") == b"value"
    s3.faults = ["", "cut", *faults]
    assert [*destination.listed()] == ["a", "b"]

    assert said[0].startswith("waits up to 120 s more, since s3://bucket/b cannot be written:")
    assert ("SlowDown" in said[0], said[-1]) == (True, "")


def test_a_verification_ends_after_the_stated_time_and_blames_no_part(s3):
    s3.faults = ["503 ServiceUnavailable"] * 1000

    with pytest.raises(BackupError, match=r"ServiceUnavailable.*tried for 120 s"):
        next(catalog.verified(opened(ADDRESS), {"a": Chunk.of(b"")}))
    assert s3.now_s == pytest.approx(120)


def test_expired_credentials_fail_at_once_and_new_ones_are_used(s3, monkeypatch):
    (destination := opened(ADDRESS)).put("a", b"1")
    s3.key = "second"
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "second")
    assert destination.get("a") == b"1"

    s3.key = "third"
    with pytest.raises(BackupError, match="the credentials have expired"):
        destination.get("a")
    monkeypatch.setenv("AWS_CREDENTIAL_EXPIRATION", "2001-01-01T00:00:00+00:00")  # botocore's RuntimeError
    with pytest.raises(BackupError, match="the credentials have expired"):
        destination.get("a")
    assert s3.now_s == 0


def test_pruning_passes_over_an_object_that_is_already_gone(s3):
    old, new = backup(1, "a", "b", "c"), backup(2, "new")
    s3.objects = {f"{one.name}.json": manifest.encode(one) for one in (old, new)}
    s3.objects |= {chunk(data): data.encode() for data in ("a", "b", "c", "new")}
    del s3.objects[min(old.chunks)]

    retention.prune(opened(ADDRESS), new, ["a"], keep=1)

    assert {*s3.objects} == {f"{new.name}.json", chunk("new")}


def test_a_deletion_fails_if_the_whole_bucket_is_missing(s3):
    s3.faults = ["404 NoSuchBucket"]

    with pytest.raises(BackupError, match=r"cannot be deleted.*NoSuchBucket"):
        opened(ADDRESS).delete("a")


async def test_what_a_failed_backup_has_sent_is_kept_unless_it_is_archived(s3, tmp_path):
    known = uploading.Known()
    for name in "abc":
        (tmp_path / name).write_text(name)

    async def sent():
        upload = uploading.Upload("n", 1 << 30, known)
        with suppress(BackupError):
            await upload.send(tmp_path, ADDRESS, print)
        return upload.sent

    s3.faults = ["", "", "", "", "403 AccessDenied", "403 AccessDenied"]  # two listings, two chunks
    assert [await sent(), await sent()] == [2, 1]
    s3.archived.add(name := Chunk.of(b"a").name_at("n"))
    with pytest.raises(BackupError, match="it is archived"):
        opened(ADDRESS).get(name)
    assert (await sent(), s3.archived) == (1, set())
