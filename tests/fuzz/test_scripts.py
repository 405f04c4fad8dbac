"""Damaged MessagePack, JSON and structures in scripts: decoding gives a value or a Lua error."""

import json
from functools import partial

import hiredis
import msgspec

from tests.fuzz.spoiling import TEMPTING, fuzz, spoil
from tests.keyspace import memory_keyspace
from trio_dynomite.commands.scripting.calls import Calls
from trio_dynomite.commands.scripting.host import ScriptHost
from trio_dynomite.commands.table import lookup
from trio_dynomite.coordinator.execute import Executor
from trio_dynomite.storage.undo import Undo

DECODERS = b"""\
local data, told = ARGV[1], {}
for _, decode in ipairs({
    function() return cmsgpack.pack(cmsgpack.unpack(data)) end,
    function() return cmsgpack.pack(cmsgpack.unpack_limit(data, 2, 1)) end,
    function() return cjson.encode(cjson.decode(data)) end,
    function() return struct.pack(">Bhs", struct.unpack(">Bhs", data)) end,
    function() return struct.size(data) end,
    function() return struct.unpack(data, string.rep(data, 9)) end,
}) do
    local is_done, value = pcall(decode)
    told[#told + 1] = is_done and 1 or 0
end
return told
"""
VALUE = {"list": [1, -5, 1.5, None, True, "text \u00e9"], "map": {"a": {}, "b": [[]], "big": 1 << 60}}
SAMPLES = [
    msgspec.msgpack.encode(VALUE),
    json.dumps(VALUE).encode(),
    b"\x07\xff\x00text\x00",
    b"<!4I2i8 xfdLs",
    b">Bc0c5l",
]
WORDS = [
    *[b"[" * 1200, b'{"a":' * 1200, b"\\ud800", b"\\u0000", b"1e999", b"nan", b"-", b"]", b"}", b'"', b","],
    *[b"c99999999", b"i33", b"!16", b"x" * 300, b"c0", b"s"],
]


def test_a_script_gets_a_value_or_an_error() -> None:
    host = ScriptHost(calls=Calls(lookup), clock=lambda: 0.0, begin_undo=Undo)
    keyspace = Executor(memory_keyspace(scripts=host)).keyspace

    def read(data: bytes) -> None:
        request = [b"EVAL", DECODERS, b"0", data]
        handler = lookup(request).handler
        assert handler is not None
        reader = hiredis.Reader()
        reader.feed(handler(keyspace, request))
        told = reader.gets()
        assert isinstance(told, list)
        assert set(told) <= {0, 1}

    for data in SAMPLES:
        read(data)
    fuzz(read, SAMPLES, partial(spoil, tempting=[*TEMPTING, *WORDS]))
