"""Tests skip an optional part that cannot be imported, so a broken part must not pass for an absent one."""

from importlib import import_module

import pytest


def test_compat_can_be_imported_with_redis_py_8() -> None:
    redis = pytest.importorskip("redis", minversion="8")
    assert issubclass(import_module("trio_dynomite.client.compat").Redis, redis.Redis)
