"""Patch compiled Lua 5.1 so that functions of the sandbox are never called as tail calls.

Redis's API is C, and a C function leaves its caller on the stack even after `return redis.call(…)`. The
functions here are Lua, and a tail call would remove the frame that an error has to name ("on
@user_script:1"). So OP_TAILCALL becomes OP_CALL if the callee comes from a global (`tonumber`), a field of
one (`redis.call`), a local variable that may hold one, or a guarded method of strings. Callees in upvalues
and other methods stay tail calls, so that recursion at the end of a function goes as deep as in Redis. The
following OP_RETURN returns all results in both cases.

Format: Lua 5.1's `ldump.c`, as it writes on this machine (little-endian, 64 bits).
"""

import struct

from attrs import define

_HEADER_SIZE = 12
_MOVE, _GETGLOBAL, _GETTABLE, _SELF, _CALL, _TAILCALL = 0, 5, 6, 11, 28, 29
_GUARDED_METHODS = frozenset([b"find", b"match", b"gmatch", b"gfind", b"gsub", b"rep"])
"""Those of `box.guard_string` that can fail."""
_FIRST_CONSTANT = 256
"""Operands from this number on are constants."""
_LOADERS = frozenset([0, 1, 2, 3, 4, 5, 6, 10, 11, 36])
"""The instructions that load register A: MOVE LOADK LOADBOOL LOADNIL GETUPVAL GETGLOBAL GETTABLE NEWTABLE
SELF CLOSURE."""
_CONSTANT_SIZES = {0: 0, 1: 1, 3: 8}
_STRING = 4
_FIXED_FIELDS_SIZE = 8
_FLAGS_SIZE = 4


@define
class _Reader:
    code: bytearray
    at: int = _HEADER_SIZE

    def number(self) -> int:
        self.at += 4
        return int(struct.unpack_from("<i", self.code, self.at - 4)[0])

    def skip_string(self) -> None:
        size: int = struct.unpack_from("<Q", self.code, self.at)[0]
        self.at += 8 + size


def keep_callers(dumped: bytes) -> bytes:
    """Return a function from `string.dump` with calls instead of tail calls."""
    reader = _Reader(bytearray(dumped))
    _change_function(reader)
    return bytes(reader.code)


def _change_function(reader: _Reader) -> None:
    reader.skip_string()
    reader.at += _FIXED_FIELDS_SIZE + _FLAGS_SIZE
    count, start = reader.number(), reader.at
    reader.at += 4 * count
    constants = [_constant(reader) for _ in range(reader.number())]
    methods = {at for at, name in enumerate(constants, _FIRST_CONSTANT) if name in _GUARDED_METHODS}
    _change_instructions(reader.code, start, count, methods)
    for _ in range(reader.number()):
        _change_function(reader)
    _skip_debug_information(reader)


def _change_instructions(code: bytearray, start: int, count: int, methods: set[int]) -> None:
    instructions = list(struct.unpack_from(f"<{count}I", code, start))
    for at, instruction in enumerate(instructions):
        if instruction & 63 == _TAILCALL and _may_be_native(instructions, at, methods):
            instructions[at] = instruction & ~63 | _CALL
    struct.pack_into(f"<{count}I", code, start, *instructions)


def _may_be_native(instructions: list[int], at: int, methods: set[int]) -> bool:
    """Whether the callee of the tail call at `at` may be a function of the sandbox."""
    loader = _last_load(instructions, at, _a(instructions[at]))
    if loader < 0:
        return False
    opcode = instructions[loader] & 63
    if opcode == _SELF:
        return instructions[loader] >> 14 & 511 in methods
    if opcode == _GETTABLE:
        table = instructions[loader] >> 23
        loader = _last_load(instructions, loader, table)
        return loader >= 0 and instructions[loader] & 63 == _GETGLOBAL
    return opcode in (_MOVE, _GETGLOBAL)


def _last_load(instructions: list[int], before: int, register: int) -> int:
    """Return the index where `register` was last loaded, or -1."""
    for at in range(before - 1, -1, -1):
        if instructions[at] & 63 in _LOADERS and _a(instructions[at]) == register:
            return at
    return -1


def _a(instruction: int) -> int:
    return instruction >> 6 & 255


def _constant(reader: _Reader) -> bytes | None:
    """Read a constant, and return it if it is a string."""
    kind = reader.code[reader.at]
    reader.at += 1
    if kind != _STRING:
        reader.at += _CONSTANT_SIZES[kind]
        return None
    start = reader.at + 8
    reader.skip_string()
    return bytes(reader.code[start : reader.at - 1])


def _skip_debug_information(reader: _Reader) -> None:
    lines = reader.number()
    reader.at += 4 * lines
    for _ in range(reader.number()):
        reader.skip_string()
        reader.at += 8
    for _ in range(reader.number()):
        reader.skip_string()
