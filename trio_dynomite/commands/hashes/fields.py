"""HSETEX, HGETEX and HGETDEL: read or write named fields and set when they expire.

Requests name them as `FIELDS number field [field ...]` after the options. Redis checks the options before the
number, and the number before the key (`hsetexCommand` and its neighbours in Valkey's `t_hash.c`).
"""

from trio_dynomite.commands.keyspace import Hash, Keyspace, removed
from trio_dynomite.commands.numeric import integer_argument
from trio_dynomite.commands.options import GETEX_WORDS, HSETEX_WORDS, parse_options
from trio_dynomite.commands.refusals import SYNTAX
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import ONE, ZERO, values_reply


def hsetex(ks: Keyspace, args: list[bytes]) -> bytes:
    """HSETEX key [NX | XX] [FNX | FXX] [EX s | PX ms | EXAT s | PXAT ms | KEEPTTL] FIELDS n field value …

    All of them are set, or none: NX and XX ask for the key, FNX and FXX for every field. 1 when they are.
    """
    at = fields_at(args, 2)
    options = parse_options(args[:at], 2, HSETEX_WORDS)
    named = named_fields(args, at, width=2)
    key = args[1]
    view = ks.hash_at(key)
    if options.condition and (len(view) == 0) != (options.condition == b"NX"):
        return ZERO
    expires_ms = options.expires_ms(ks.now_ms, "hsetex", least=0)
    if not _fields_fit(view, named[::2], options.field_condition):
        return ZERO
    keeps = options.lifetime == b"KEEPTTL"
    pairs = dict(zip(named[::2], named[1::2], strict=True))
    view.put(list(pairs.items()), None if keeps else expires_ms)
    if ks.wants_events:
        _notify_set(ks, key, expires_ms)
    return ONE


def _fields_fit(view: Hash, fields: list[bytes], condition: bytes) -> bool:
    if not condition:
        return True
    return all((field in view) == (condition == b"FXX") for field in dict.fromkeys(fields))


def _notify_set(ks: Keyspace, key: bytes, expires_ms: int) -> None:
    ks.event("hset", key)
    if expires_ms:
        ks.event("hexpire", key)
        if expires_ms <= ks.now_ms:
            removed(ks, "hexpired", key)


def hgetex(ks: Keyspace, args: list[bytes]) -> bytes:
    """HGETEX key [EX s | PX ms | EXAT s | PXAT ms | PERSIST] FIELDS number field [field ...]."""
    at = fields_at(args, 2)
    options = parse_options(args[:at], 2, GETEX_WORDS)
    fields = named_fields(args, at)
    view = ks.hash_at(args[1])
    expires_ms = options.expires_ms(ks.now_ms, "hgetex", least=0)
    if 0 < expires_ms <= ks.now_ms:
        return _take(ks, args[1], fields, "hexpired")
    reply = values_reply(ks.repeats().values(fields, view.get, args[1]), ks.resp)
    if options.lifetime:
        _move(ks, args[1], view, fields, expires_ms)
    return reply


def _move(ks: Keyspace, key: bytes, view: Hash, fields: list[bytes], expires_ms: int) -> None:
    moved = [
        field for field in dict.fromkeys(fields) if (field in view if expires_ms else view.expires_ms(field))
    ]
    if moved:
        view.expire(moved, expires_ms)
        if ks.wants_events:
            ks.event("hexpire" if expires_ms else "hpersist", key)


def hgetdel(ks: Keyspace, args: list[bytes]) -> bytes:
    """HGETDEL key FIELDS number field [field ...]: the values of fields, which are then removed."""
    return _take(ks, args[1], only_fields(args), "hdel")


def _take(ks: Keyspace, key: bytes, fields: list[bytes], event: str) -> bytes:
    """Return the values of `fields` and remove them; the second time a field is named gives null."""
    view = ks.hash_at(key)
    values = {field: view.get(field) for field in dict.fromkeys(fields)}
    reply = values_reply([values.pop(field, None) for field in fields], ks.resp)
    if view.remove(fields) and ks.wants_events:
        removed(ks, event, key)
    return reply


_BAD_NUMBER = "ERR numfields should be greater than 0 and match the provided number of fields"


def fields_at(args: list[bytes], start: int) -> int:
    """Return the index of the word FIELDS, from `args[start]` on.

    Raises:
        CommandError: it is missing, or the last argument.
    """
    for at in range(start, len(args) - 1):
        if args[at].upper() == b"FIELDS":
            return at
    raise CommandError(_BAD_NUMBER)


def named_fields(args: list[bytes], at: int, *, width: int = 1, refusal: str = _BAD_NUMBER) -> list[bytes]:
    """Return the arguments after FIELDS and its number; each field takes `width` arguments.

    Raises:
        CommandError: the number is invalid, or differs from the fields that follow (`refusal`).
    """
    number = integer_argument(args[at + 1])
    named = args[at + 2 :]
    if number < 1 or number * width != len(named):
        raise CommandError(refusal)
    return named


def only_fields(args: list[bytes], *, refusal: str = _BAD_NUMBER) -> list[bytes]:
    """Return the fields of a command without options. Raises CommandError."""
    if args[2].upper() != b"FIELDS":
        raise CommandError(SYNTAX)
    return named_fields(args, 2, refusal=refusal)
