"""Tests skip an optional part that cannot be imported, so a broken part must not pass for an absent one."""

import os
from importlib import import_module
from importlib.util import find_spec

import pytest

from trio_dynomite.native import VARIABLE, why_missing


def test_a_compiled_core_can_be_imported() -> None:
    if os.environ.get(VARIABLE) == "0" or find_spec("trio_dynomite.native.poll") is None:
        pytest.skip("the native core is off, or not compiled")
    assert why_missing() is None


def test_compat_can_be_imported_with_redis_py_8() -> None:
    redis = pytest.importorskip("redis", minversion="8")
    assert issubclass(import_module("trio_dynomite.client.compat").Redis, redis.Redis)
