"""A destination in S3, or in storage with its interface. boto3 finds the credentials and the endpoint."""

from base64 import b64encode
from collections.abc import Iterator
from contextlib import contextmanager
from hashlib import md5
from typing import Any

import boto3
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError, NoCredentialsError

from trio_dynomite.backup.destination import Listed
from trio_dynomite.config.backup import BUCKET
from trio_dynomite.errors import BackupError

_CONFIG = Config(
    connect_timeout=5,
    read_timeout=30,
    retries={"mode": "standard", "total_max_attempts": 4},
    # Many servers lack the newer checksums. Chunks have their own, and MD5 guards their way there.
    request_checksum_calculation="when_required",
    response_checksum_validation="when_required",
)
_NO_CREDENTIALS = "there are no credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"


class Bucket:
    """Implements `Destination`."""

    def __init__(self, address: str) -> None:
        self._address = address
        self._bucket, _, folder = address.removeprefix(BUCKET).partition("/")
        self._prefix = folder and f"{folder}/"
        with self._failing("", "used"):
            self._client: Any = boto3.Session().client("s3", config=_CONFIG)

    def __str__(self) -> str:
        return self._address

    def put(self, name: str, data: bytes) -> None:
        """As in `Destination`."""
        checksum = b64encode(md5(data, usedforsecurity=False).digest()).decode()
        with self._failing(name, "written"):
            self._client.put_object(**self._place(name), Body=data, ContentMD5=checksum)

    def get(self, name: str) -> bytes | None:
        """As in `Destination`."""
        with self._failing(name, "read"):
            try:
                return bytes(self._client.get_object(**self._place(name))["Body"].read())
            except self._client.exceptions.NoSuchKey:
                return None

    def delete(self, name: str) -> None:
        """As in `Destination`."""
        with self._failing(name, "deleted"):
            self._client.delete_object(**self._place(name))

    def listed(self, folder: str = "") -> dict[str, Listed]:
        """As in `Destination`."""
        which = (
            {"Prefix": f"{self._prefix}{folder}/"} if folder else {"Prefix": self._prefix, "Delimiter": "/"}
        )
        with self._failing(folder, "read"):
            pages = self._client.get_paginator("list_objects_v2").paginate(Bucket=self._bucket, **which)
            return {
                one["Key"].removeprefix(self._prefix): Listed(one["Size"], one["LastModified"].timestamp())
                for page in pages
                for one in page.get("Contents", ())
            }

    def _place(self, name: str) -> dict[str, str]:
        return {"Bucket": self._bucket, "Key": self._prefix + name}

    @contextmanager
    def _failing(self, name: str, done: str) -> Iterator[None]:
        try:
            yield
        except (BotoCoreError, ClientError, ValueError) as error:
            why = _NO_CREDENTIALS if isinstance(error, NoCredentialsError) else error
            raise BackupError(f"{self}{name and '/'}{name} cannot be {done}: {why}") from None
