"""The specs of the commands on positions.

Flags, arities, key positions and categories are Valkey 9.1's own (its COMMAND INFO).
"""

from collections.abc import Callable

from trio_dynomite.commands.geo import geo, search
from trio_dynomite.commands.spec import CommandSpec, Gather, spec

_TWO_KEYS = (1, 2, 1)
_READ = "read geo slow"
_WRITE = "write geo slow"
_STORES = (b"STORE", b"STOREDIST")


def _source_and_target(options: int) -> Callable[[list[bytes]], list[bytes]]:
    """Make a `CommandSpec.keys_of` that returns the key to read and the last one to store in, after `options`
    arguments."""

    def keys(args: list[bytes]) -> list[bytes]:
        target: list[bytes] = []
        rest = iter(args[options:])
        for word in rest:
            if word.upper() in _STORES:
                target = [key for key in [next(rest, None)] if key is not None] or target
        return [args[1], *target]

    return keys


GEO_SPECS: tuple[CommandSpec, ...] = (
    spec("geoadd", -5, "write denyoom", _WRITE, geo.geoadd),
    spec("geopos", -2, "readonly", _READ, geo.geopos),
    spec("geohash", -2, "readonly", _READ, geo.geohash),
    spec("geodist", -4, "readonly", _READ, geo.geodist),
    spec("geosearch", -7, "readonly", _READ, search.geosearch),
    spec(
        "geosearchstore",
        -8,
        "write denyoom",
        _WRITE,
        search.geosearchstore,
        keys=_TWO_KEYS,
        gather=Gather.ALL_BUT_FIRST,
    ),
    spec(
        "georadius",
        -6,
        "write denyoom movablekeys",
        _WRITE,
        search.georadius,
        keys_of=_source_and_target(6),
        gather=Gather.ALL_BUT_LAST,
    ),
    spec("georadius_ro", -6, "readonly", _READ, search.georadius_ro),
    spec(
        "georadiusbymember",
        -5,
        "write denyoom movablekeys",
        _WRITE,
        search.georadiusbymember,
        keys_of=_source_and_target(5),
        gather=Gather.ALL_BUT_LAST,
    ),
    spec("georadiusbymember_ro", -5, "readonly", _READ, search.georadiusbymember_ro),
)
