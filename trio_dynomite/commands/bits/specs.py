"""The specs of the commands on the bits of strings.

Flags, arities, key positions and categories are Valkey 9.1's own (its COMMAND INFO).
"""

from trio_dynomite.commands.bits import bitfield, bitop, bits
from trio_dynomite.commands.spec import CommandSpec, Gather, spec

BIT_SPECS: tuple[CommandSpec, ...] = (
    spec("setbit", 4, "write denyoom", "write bitmap slow", bits.setbit),
    spec("getbit", 3, "readonly fast", "read bitmap fast", bits.getbit),
    spec("bitcount", -2, "readonly", "read bitmap slow", bits.bitcount),
    spec("bitpos", -3, "readonly", "read bitmap slow", bits.bitpos),
    spec("bitfield", -2, "write denyoom", "write bitmap slow", bitfield.bitfield),
    spec("bitfield_ro", -2, "readonly fast", "read bitmap fast", bitfield.bitfield_ro),
    spec(
        "bitop",
        -4,
        "write denyoom",
        "write bitmap slow",
        bitop.bitop,
        keys=(2, -1, 1),
        gather=Gather.ALL_BUT_FIRST,
    ),
)
