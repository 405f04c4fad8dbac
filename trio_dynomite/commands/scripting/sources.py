"""The Lua part of the sandbox, in the files of `lua/`.

Each source is a chunk that receives one table, `box`, with the results of the earlier ones, and adds its own.
"""

from importlib.resources import files

PLACE = b"=sandbox"
"""The name of these sources in Lua's errors and debugger."""

_ORDER = (
    "guard",
    "patterns",
    "searches",
    "numbers",
    "random",
    "replies",
    "commands",
    "bit",
    "cjson_encode",
    "cjson_decode",
    "cjson",
    "cmsgpack",
    "struct",
    "globals",
    "machine",
    "library",
)

SOURCES = tuple([(files(__package__) / "lua" / f"{name}.lua").read_bytes() for name in _ORDER])
"""The chunks in the order in which they run."""
