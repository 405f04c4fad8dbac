"""The specs of the commands on strings.

Flags, arities, key positions and categories are Valkey 9.1's own (its COMMAND INFO).
"""

from functools import partial

from trio_dynomite.commands.extents import outlines
from trio_dynomite.commands.key_places import OVERWRITE, UPDATE
from trio_dynomite.commands.spec import ALL_KEYS, NO_KEYS, TWO_KEYS, Access, Gather, Routing, keys_after, spec
from trio_dynomite.commands.strings import counters, lcs, strings
from trio_dynomite.commands.uses import byte, each, ranks
from trio_dynomite.data.uses import Span

_PLAIN_OPTIONS = frozenset([b"EX", b"PX", b"EXAT", b"PXAT", b"GET"])


def _set_builds(args: list[bytes]) -> bool:
    return not all([word.upper() in _PLAIN_OPTIONS or word.isdigit() for word in args[3:]])


def _set_accesses(args: list[bytes]) -> list[Access]:
    reads = any(argument.upper() == b"GET" for argument in args[3:])
    return [(args[1], UPDATE if reads else OVERWRITE)]


_spec = partial(spec, categories="string")
_replaces = partial(_spec, keys=(1, -1, 2), extents=outlines)
_gets = partial(_spec, uses=each(Span(0, -1), 1, 2), walks=True)

STRING_SPECS = (
    _spec("set", -3, "write denyoom", strings.set_, builds=_set_builds, accesses=_set_accesses),
    _gets("get", 2, "readonly fast", strings.get),
    _gets("getset", 3, "write denyoom fast", strings.getset, builds=False),
    _gets("getdel", 2, "write fast", strings.getdel, builds=False),
    _gets("getex", -2, "write fast", strings.getex, builds=False),
    _spec("setnx", 3, "write denyoom fast", strings.setnx),
    _spec("setex", 4, "write denyoom", strings.setex, builds=False),
    _spec("psetex", 4, "write denyoom", strings.psetex, builds=False),
    _spec(
        "mget",
        -2,
        "readonly fast",
        strings.mget,
        keys=ALL_KEYS,
        routing=Routing.GATHER,
        uses=each(Span(0, -1)),
        walks=True,
    ),
    _replaces("mset", -3, "write denyoom", strings.mset, routing=Routing.SCATTER, builds=False),
    _replaces("msetnx", -3, "write denyoom", strings.msetnx),
    _replaces(
        "msetex", -4, "write denyoom movablekeys", strings.msetex, keys=NO_KEYS, keys_of=keys_after(1, 2)
    ),
    _spec("append", 3, "write denyoom fast", strings.append, uses=each(Span(-1, -1), 1, 2)),
    _spec("strlen", 2, "readonly fast", strings.strlen),
    _spec("setrange", 4, "write denyoom", strings.setrange, uses=byte(unit=1)),
    _spec("getrange", 4, "readonly", strings.getrange, uses=ranks),
    _spec("substr", 4, "readonly", strings.getrange, uses=ranks),
    _spec("incr", 2, "write denyoom fast", counters.incr),
    _spec("decr", 2, "write denyoom fast", counters.decr),
    _spec("incrby", 3, "write denyoom fast", counters.incrby),
    _spec("decrby", 3, "write denyoom fast", counters.decrby),
    _spec("incrbyfloat", 3, "write denyoom fast", counters.incrbyfloat),
    _spec("lcs", -3, "readonly", lcs.lcs, keys=TWO_KEYS, gather=Gather.READS),
    _spec("delifeq", 3, "write fast", strings.delifeq),
)
