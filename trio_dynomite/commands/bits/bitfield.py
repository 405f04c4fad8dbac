"""BITFIELD and BITFIELD_RO: integers of any width inside a string (https://valkey.io/commands/bitfield).

All words are read before anything is touched; then the string grows as far as the farthest write reaches,
and the steps run one after the other on the bytes that they concern. Only the changed parts are written.
"""

from attrs import define, field, frozen

from trio_dynomite.commands.bits.bits import field_offset
from trio_dynomite.commands.keyspace import Keyspace, String
from trio_dynomite.commands.numeric import integer_argument, parse_int64
from trio_dynomite.commands.refusals import SYNTAX, check_size
from trio_dynomite.data.long_string import GAP_MAX, LongString
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import NULL, array, integer

_BAD_TYPE = "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is."
_BAD_OVERFLOW = "ERR Invalid OVERFLOW type specified"
_READ_ONLY = "ERR BITFIELD_RO only supports the GET subcommand"
_WIDTH_MAX = {b"i": 64, b"u": 63}
_ARGUMENTS = {b"GET": 2, b"SET": 3, b"INCRBY": 3, b"OVERFLOW": 1}
_UINT64 = 1 << 64
_GAP_MAX, _PATCHES_MAX = 64, 32
"""Changes that are nearer to each other are written as one. So are more, if each may copy the string."""


@frozen
class _Step:
    name: bytes
    """GET, SET or INCRBY."""
    signed: bool
    width: int
    offset: int
    """The index of its first bit."""
    operand: int
    """The value of SET, the increment of INCRBY."""
    overflow: bytes
    """WRAP, SAT or FAIL."""

    @property
    def first_byte(self) -> int:
        return self.offset >> 3

    @property
    def stop_byte(self) -> int:
        return (self.offset + self.width + 7) >> 3


@define
class _Data:
    """A string that is followed by zeros, with the changes so far."""

    value: String
    changes: dict[int, int] = field(factory=dict)
    """Bytes by their index."""

    def read(self, start: int, stop: int) -> bytearray:
        piece, changes = bytearray(self.value[start:stop].ljust(stop - start, b"\0")), self.changes
        for at in range(start, stop) if stop - start < len(changes) else changes:
            if start <= at < stop and at in changes:
                piece[at - start] = changes[at]
        return piece

    def pieces(self) -> list[tuple[int, bytes]]:
        """Return the parts that differ from the value, with their offsets."""
        spans: list[list[int]] = []
        for at, byte in sorted(self.changes.items()):
            if self.value[at : at + 1] == bytes([byte]):
                continue
            if not spans or at > spans[-1][1] + _GAP_MAX:
                spans.append([at, at])
            spans[-1][1] = at + 1
        if len(spans) > _PATCHES_MAX and not isinstance(self.value, LongString):
            spans = [[spans[0][0], spans[-1][1]]]
        return [(start, bytes(self.read(start, stop))) for start, stop in spans]


def bitfield(ks: Keyspace, args: list[bytes]) -> bytes:
    """BITFIELD key [GET type offset | [OVERFLOW how] SET type offset value | INCRBY type offset n ...]."""
    steps = _parse(args[2:])
    writes = [step for step in steps if step.name != b"GET"]
    if not writes:
        return _answer_reads(ks, args[1], steps)
    key = args[1]
    value = ks.string_at(key)
    end = max([step.stop_byte for step in writes])
    check_size(end, ks.string_max)
    data = _Data(value or b"")
    if grew := end > len(data.value):
        data.changes[end - 1] = 0
    replies, changed = [], False
    for step in steps:
        answer, wrote = _run(data, step)
        replies.append(NULL[ks.resp] if answer is None else integer(answer))
        changed |= wrote is not None and (grew or wrote)
    if grew and end > GAP_MAX:  # so that the gaps between the changes are left out, too
        ks.set_range(key, None if value is None else len(value), end - 1, b"\0")
        value = data.value = ks.string_at(key) or b""
    if value is None:
        ks.put_built(key, bytes(data.read(0, end)))
    else:
        for offset, piece in data.pieces():
            ks.patch(key, b"setrange", offset, piece)
    if changed and ks.wants_events:
        ks.event("setbit", key)
    return array(replies)


def bitfield_ro(ks: Keyspace, args: list[bytes]) -> bytes:
    """BITFIELD_RO key [GET type offset ...]."""
    steps = _parse(args[2:])
    if any(step.name != b"GET" for step in steps):
        raise CommandError(_READ_ONLY)
    return _answer_reads(ks, args[1], steps)


def first_bytes(args: list[bytes]) -> list[int]:
    """Return where the fields of a request begin."""
    return [step.first_byte for step in _parse(args[2:])]


def _answer_reads(ks: Keyspace, key: bytes, steps: list[_Step]) -> bytes:
    data = _Data(ks.string_at(key) or b"")
    return array([integer(_read(data, step)) for step in steps])


def _run(data: _Data, step: _Step) -> tuple[int | None, bool | None]:
    """Run `step` and return its result (None: OVERFLOW FAIL prevented it), and whether the field changed
    (None: it did not write)."""
    old = _read(data, step)
    if step.name == b"GET":
        return old, None
    total = old + step.operand if step.name == b"INCRBY" else step.operand
    if step.name == b"SET" and not step.signed:
        total %= _UINT64  # a negative one is above every maximum, not below 0
    new = _fit(total, step)
    if new is None:
        return None, None
    _write(data, step, new)
    return (new if step.name == b"INCRBY" else old), new != old


def _fit(number: int, step: _Step) -> int | None:
    """`number` as the field can hold it; None when it cannot and OVERFLOW is FAIL."""
    least = -(1 << step.width - 1) if step.signed else 0
    most = least + (1 << step.width) - 1
    if least <= number <= most:
        return number
    match step.overflow:
        case b"FAIL":
            return None
        case b"SAT":
            return most if number > most else least
    return (number - least) % (1 << step.width) + least


def _read(data: _Data, step: _Step) -> int:
    piece = data.read(step.first_byte, step.stop_byte)
    number = int.from_bytes(piece, "big") >> step.stop_byte * 8 - step.offset - step.width
    number &= (1 << step.width) - 1
    return number - (1 << step.width) if step.signed and number >> step.width - 1 else number


def _write(data: _Data, step: _Step, number: int) -> None:
    shift = step.stop_byte * 8 - step.offset - step.width
    mask = (1 << step.width) - 1
    old = data.read(step.first_byte, step.stop_byte)
    around = int.from_bytes(old, "big") & ~(mask << shift)
    data.changes.update(enumerate((around | (number & mask) << shift).to_bytes(len(old)), step.first_byte))


def _parse(words: list[bytes]) -> list[_Step]:
    steps, overflow, at = [], b"WRAP", 0
    while at < len(words):
        name = words[at].upper()
        taken = _ARGUMENTS.get(name, len(words))
        arguments = words[at + 1 : at + 1 + taken]
        if len(arguments) < taken:
            raise CommandError(SYNTAX)
        if name == b"OVERFLOW":
            overflow = _overflow(arguments[0])
        else:
            steps.append(_step(name, arguments, overflow))
        at += 1 + taken
    return steps


def _overflow(word: bytes) -> bytes:
    if word.upper() not in (b"WRAP", b"SAT", b"FAIL"):
        raise CommandError(_BAD_OVERFLOW)
    return word.upper()


def _step(name: bytes, arguments: list[bytes], overflow: bytes) -> _Step:
    sign = arguments[0][:1]
    width = parse_int64(arguments[0][1:])
    if width is None or not 1 <= width <= _WIDTH_MAX.get(sign, 0):
        raise CommandError(_BAD_TYPE)
    offset = field_offset(arguments[1], width)
    operand = 0 if name == b"GET" else integer_argument(arguments[2])
    return _Step(name, sign == b"i", width, offset, operand, overflow)
