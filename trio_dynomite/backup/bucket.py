"""A destination in S3, or in storage with its interface. boto3 finds the credentials and the endpoint."""

from base64 import b64encode
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from hashlib import md5
from typing import Any

import boto3
from botocore import exceptions
from botocore.config import Config
from botocore.parsers import ResponseParserError
from urllib3.exceptions import HTTPError

from trio_dynomite.backup.destination import ArchivedError, Listed, UnavailableError
from trio_dynomite.backup.patience import Say, repeated
from trio_dynomite.config.backup import BUCKET
from trio_dynomite.errors import BackupError

_CONFIG = Config(
    connect_timeout=5,
    read_timeout=20,
    retries={"mode": "standard", "total_max_attempts": 1},  # boto3 repeats silently, and no broken download
    # Many servers lack the newer checksums. Chunks have their own, and MD5 guards their way there.
    request_checksum_calculation="when_required",
    response_checksum_validation="when_required",
)
_NO_CREDENTIALS = "there are no credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
_EXPIRED = (
    "the credentials have expired: renew them. A process reads those in files again, but needs a restart for"
    " those in its environment"
)
_ARCHIVED = "it is archived: have the bucket retrieve it first"
_ARCHIVES = ("GLACIER", "DEEP_ARCHIVE")
_BROKEN = (
    *(exceptions.ConnectionError, exceptions.HTTPClientError, exceptions.IncompleteReadError),
    *(exceptions.MetadataRetrievalError, ResponseParserError, HTTPError, ConnectionError, TimeoutError),
)
_PASSING_STATUSES = (408, 429, 500, 502, 503, 504, 509)
_PASSING_CODES = (
    "RequestTimeout",
    "SlowDown",
    "Throttling",
    "OperationAborted",
    "IncompleteBody",
    "BadDigest",
)


class Bucket:
    """Implements `Destination`. Each request is repeated as `patience.py` says."""

    def __init__(self, address: str, say: Say) -> None:
        self._address, self._say = address, say
        self._bucket, _, folder = address.removeprefix(BUCKET).partition("/")
        self._prefix = folder and f"{folder}/"
        self._client: Any = None

    def __str__(self) -> str:
        return self._address

    def put(self, name: str, data: bytes) -> None:
        """As in `Destination`."""
        checksum = b64encode(md5(data, usedforsecurity=False).digest()).decode()
        self._ask(name, "written", lambda s3: s3.put_object(**self._at(name), Body=data, ContentMD5=checksum))

    def get(self, name: str) -> bytes | None:
        """As in `Destination`."""

        def read(s3: Any) -> bytes | None:
            try:
                return bytes(s3.get_object(**self._at(name))["Body"].read())
            except s3.exceptions.NoSuchKey:
                return None

        return self._ask(name, "read", read)

    def delete(self, name: str) -> None:
        """As in `Destination`."""

        def delete(s3: Any) -> None:
            with suppress(s3.exceptions.NoSuchKey):  # Google Cloud Storage says so, unlike Amazon's S3
                s3.delete_object(**self._at(name))

        self._ask(name, "deleted", delete)

    def listed(self, folder: str = "") -> dict[str, Listed]:
        """As in `Destination`."""
        which = (
            {"Prefix": f"{self._prefix}{folder}/"} if folder else {"Prefix": self._prefix, "Delimiter": "/"}
        )
        found: dict[str, Listed] = {}

        def has_more(s3: Any) -> bool:
            page = s3.list_objects_v2(Bucket=self._bucket, **which)
            for one in page.get("Contents", ()):
                facts = one["Size"], one["LastModified"].timestamp(), one.get("StorageClass") in _ARCHIVES
                found[one["Key"].removeprefix(self._prefix)] = Listed(*facts)
            if page.get("IsTruncated"):
                which["ContinuationToken"] = page["NextContinuationToken"]
            return bool(page.get("IsTruncated"))

        while self._ask(folder, "read", has_more):
            pass
        return found

    def _at(self, name: str) -> dict[str, str]:
        return {"Bucket": self._bucket, "Key": self._prefix + name}

    def _ask[T](self, name: str, done: str, request: Callable[[Any], T]) -> T:
        what = f"{self}{name and '/'}{name} cannot be {done}"
        return repeated(partial(self._attempt, what, request), self._say)

    def _attempt[T](self, what: str, request: Callable[[Any], T]) -> T:
        is_new = self._client is None
        try:
            if is_new:
                self._client = boto3.Session().client("s3", config=_CONFIG)
            return request(self._client)
        except Exception as error:  # botocore also raises RuntimeError, KeyError and others
            kind, why = _explained(error)
        if kind is BackupError:  # a session keeps its credentials, which may have been replaced meanwhile
            self._client = None
            if not is_new:
                return self._attempt(what, request)
        raise kind(f"{what}: {why}")


def _explained(error: Exception) -> tuple[type[BackupError], str]:
    """Return which kind of failure an exception is, and the reason for an operator."""
    text, code, status = str(error) or repr(error), "", 0
    if isinstance(error, exceptions.ClientError):
        code = error.response.get("Error", {}).get("Code", "")
        status = error.response.get("ResponseMetadata", {}).get("HTTPStatusCode", 0)
        text = text.replace(" (reached max retries: 0)", "")
    if isinstance(error, exceptions.NoCredentialsError):
        return BackupError, _NO_CREDENTIALS
    if code in ("ExpiredToken", "TokenRefreshRequired") or "credentials are still expired" in text:
        return BackupError, _EXPIRED
    if code == "InvalidObjectState":
        return ArchivedError, _ARCHIVED
    is_broken = isinstance(error, _BROKEN) and "CERTIFICATE_VERIFY_FAILED" not in text
    is_passing = is_broken or status in _PASSING_STATUSES or code in _PASSING_CODES
    return UnavailableError if is_passing else BackupError, text
