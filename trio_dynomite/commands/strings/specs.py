"""The specs of the commands on strings.

Flags, arities, key positions and categories are Valkey 9.1's own (its COMMAND INFO).
"""

from trio_dynomite.commands.spec import NO_KEYS, Gather, Routing, keys_after, spec
from trio_dynomite.commands.strings import counters, lcs, strings

STRING_SPECS = (
    spec("set", -3, "write denyoom", "write string slow", strings.set_),
    spec("get", 2, "readonly fast", "read string fast", strings.get),
    spec("getset", 3, "write denyoom fast", "write string fast", strings.getset),
    spec("getdel", 2, "write fast", "write string fast", strings.getdel),
    spec("getex", -2, "write fast", "write string fast", strings.getex),
    spec("setnx", 3, "write denyoom fast", "write string fast", strings.setnx),
    spec("setex", 4, "write denyoom", "write string slow", strings.setex),
    spec("psetex", 4, "write denyoom", "write string slow", strings.psetex),
    spec(
        "mget", -2, "readonly fast", "read string fast", strings.mget, keys=(1, -1, 1), routing=Routing.GATHER
    ),
    spec(
        "mset",
        -3,
        "write denyoom",
        "write string slow",
        strings.mset,
        keys=(1, -1, 2),
        routing=Routing.SCATTER,
    ),
    spec("msetnx", -3, "write denyoom", "write string slow", strings.msetnx, keys=(1, -1, 2)),
    spec(
        "msetex",
        -4,
        "write denyoom movablekeys",
        "write string slow",
        strings.msetex,
        keys=NO_KEYS,
        keys_of=keys_after(1, 2),
    ),
    spec("append", 3, "write denyoom fast", "write string fast", strings.append),
    spec("strlen", 2, "readonly fast", "read string fast", strings.strlen),
    spec("setrange", 4, "write denyoom", "write string slow", strings.setrange),
    spec("getrange", 4, "readonly", "read string slow", strings.getrange),
    spec("substr", 4, "readonly", "read string slow", strings.getrange),
    spec("incr", 2, "write denyoom fast", "write string fast", counters.incr),
    spec("decr", 2, "write denyoom fast", "write string fast", counters.decr),
    spec("incrby", 3, "write denyoom fast", "write string fast", counters.incrby),
    spec("decrby", 3, "write denyoom fast", "write string fast", counters.decrby),
    spec("incrbyfloat", 3, "write denyoom fast", "write string fast", counters.incrbyfloat),
    spec("lcs", -3, "readonly", "read string slow", lcs.lcs, keys=(1, 2, 1), gather=Gather.READS),
    spec("delifeq", 3, "write fast", "write string fast", strings.delifeq),
)
