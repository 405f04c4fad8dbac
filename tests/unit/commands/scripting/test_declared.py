"""Which scripts plainly use only their declared keys. A doubt must count as no."""

import pytest

from trio_dynomite.commands.scripting.declared import uses_declared_keys_only


@pytest.mark.parametrize(
    "source",
    [
        b"return 1",
        b"if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end",
        b"local key = KEYS[1]\nredis.call('time') return redis.pcall(\"INCRBY\", key, 2)",
        b"-- KEYS: the user's bucket in redis\nlocal key = KEYS[1] -- key = it\nredis.call('get', key)",
        b"for i in ipairs(KEYS) do local n, t = redis.call('get', KEYS[i]), {} t[KEYS[i]] = n end",
    ],
)
def test_script_that_uses_only_declared_keys_is_recognized(source: bytes) -> None:
    assert uses_declared_keys_only(source)


@pytest.mark.parametrize(
    "source",
    [
        b"return redis.call('get', ARGV[1])",
        b"return redis.call('get', KEYS[1] .. ':x')",
        b"return redis.call('del', KEYS[1], 'other')",
        b"return redis.call(ARGV[1], KEYS[1])",
        b"local call = redis.call return call('get', 'other')",
        b"return redis['call']('get', 'other')",
        b"KEYS[1] = 'other' return redis.call('get', KEYS[1])",
        b"local key = KEYS[1] key = 'other' return redis.call('get', key)",
        b"local key = KEYS[2] or 'other' return redis.call('get', key)",
        b"local key = KEYS[1] for _, key in ipairs(ARGV) do redis.call('del', key) end",
        b"local key = KEYS[1] local function drop(n, key) redis.call('del', key) end drop(1, 'other')",
        b"local key = KEYS[1]; key, n = 'other', 1 return redis.call('get', key)",
        b"local key = KEYS[1] -- the prefix\n .. ARGV[1] return redis.call('get', key)",
        b"local key = KEYS[2] --[[ optional ]] or 'other' return redis.call('get', key)",
        b"local key = KEYS[1] local function get(n, -- unused\n key) redis.call('get', key) end",
        b"local key = KEYS[1] key --[=[ ]] ]=] = 'other' return redis.call('get', key)",
        b"local key = KEYS[1] key, t[f(1)].n = 'other', 1 return redis.call('get', key)",
        b"local key = KEYS[1] local n = 1. key = 'other' return redis.call('get', key)",
        b"KEYS[1], n = 'other', 1 return redis.call('get', KEYS[1])",
        b"local _, keys = ipairs(KEYS) keys[1] = 'other' return redis.call('get', KEYS[1])",
        b"local a, b = '\\'--', [[--]] return redis.call('get', 'other')",
        b"-- it's\nredis.call('get', ARGV[1]) -- it's",
    ],
)
def test_script_with_unclear_key_use_counts_as_using_undeclared_keys(source: bytes) -> None:
    assert not uses_declared_keys_only(source)


def test_long_script_counts_as_using_undeclared_keys() -> None:
    assert not uses_declared_keys_only(b"local key = KEYS[1] " + b"redis.call('incr', key) " * 1000)
