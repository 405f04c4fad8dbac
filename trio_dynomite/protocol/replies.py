"""Encode RESP replies. Commands return encoded replies.

A reply is encoded once, in the protocol version of the client (2 or 3). It reaches the client unchanged, even
from another node. `NULL[resp]` and similar constants are indexed by version. Source:
https://redis.io/docs/latest/develop/reference/protocol-spec/
"""

import re
from collections.abc import Callable, Iterable, Sequence

OK = b"+OK\r\n"
PONG = b"+PONG\r\n"
QUEUED = b"+QUEUED\r\n"
ZERO = b":0\r\n"
ONE = b":1\r\n"
MINUS_ONE = b":-1\r\n"
MINUS_TWO = b":-2\r\n"
EMPTY_BULK = b"$0\r\n\r\n"
EMPTY_ARRAY = b"*0\r\n"
NULL = (b"", b"", b"$-1\r\n", b"_\r\n")
NULL_ARRAY = (b"", b"", b"*-1\r\n", b"_\r\n")
TRUE = (b"", b"", b":1\r\n", b"#t\r\n")
FALSE = (b"", b"", b":0\r\n", b"#f\r\n")

_SMALL_BULK_HEADS = [b"$%d\r\n" % n for n in range(1024)]
_SMALL_INTEGERS = [b":%d\r\n" % n for n in range(1024)]
FAILURES = (b"-NOREPLICAS", b"-UNKNOWN", b"-TIMEOUT", b"-OVERLOADED", b"-MISCONF")
"""Errors that mean that the cluster could not run a request, or does not know whether it did."""
REFUSALS = frozenset([*(word[1:].decode() for word in FAILURES), "SKIPPED"]) - {"UNKNOWN"}
"""The words of the cluster's errors after which nothing was written."""
_FAILURE = re.compile(
    rb"-(NOREPLICAS |MISCONF |OVERLOADED .*\(limits\.|TIMEOUT (DC_|the connection to |.* answer)"
    rb"|UNKNOWN (only a part of the keys |.* (may be kept|may have happened|has the write)\r?$))"
)
_REFUSAL = re.compile(
    rb"-((EXECABORT Transaction discarded because of: )?OOM (command not allowed|allow-oom)"
    rb"|SKIPPED |CROSSSLOT |ERR (internal error; |.* cannot read some keys ))"
)


def is_failure(reply: bytes) -> bool:
    """Whether a reply is one of FAILURES. A script's own error can begin with the same word."""
    return reply.startswith(FAILURES) and _FAILURE.match(reply) is not None


def is_refusal(reply: bytes) -> bool:
    """Whether a reply is a failure, or another error that any node may make without running the command."""
    return reply[:1] == b"-" and (_REFUSAL.match(reply) is not None or is_failure(reply))


def bulk(value: bytes) -> bytes:
    """Encode a bulk string."""
    size = len(value)
    if size < 1024:
        return _SMALL_BULK_HEADS[size] + value + b"\r\n"
    return b"$%d\r\n%b\r\n" % (size, value)


def integer(number: int) -> bytes:
    """Encode a 64-bit integer."""
    if 0 <= number < 1024:
        return _SMALL_INTEGERS[number]
    return b":%d\r\n" % number


def simple(text: str) -> bytes:
    """Encode a simple string; `text` must not contain line breaks."""
    return b"+%b\r\n" % text.encode()


def text_of(data: bytes) -> str:
    """Return a client's bytes for the text of a reply. `bytes_of` restores those that are no UTF-8."""
    return data.decode("utf-8", "surrogateescape")


def bytes_of(text: str) -> bytes:
    """Encode a text that may contain results of `text_of`."""
    return text.encode("utf-8", "surrogateescape")


def error(text: str) -> bytes:
    """Encode an error. The first word is its kind (ERR, WRONGTYPE…). Line breaks become spaces."""
    return b"-%b\r\n" % bytes_of(text.replace("\r", " ").replace("\n", " "))


def array(items: Sequence[bytes]) -> bytes:
    """Encode an array of encoded replies."""
    return b"".join([b"*%d\r\n" % len(items), *items])


def bulk_array(values: Iterable[bytes]) -> bytes:
    """Encode an array of bulk strings."""
    values = list(values)
    return b"*%d\r\n%b" % (len(values), bulk_strings(values)) if values else EMPTY_ARRAY


def _bulk_strings(values: list[bytes]) -> bytes:
    sizes = list(map(len, values))
    count = len(sizes)
    if sizes.count(sizes[0]) == count:
        head = b"$%d\r\n" % sizes[0]
        return b"%b%b\r\n" % (head, (b"\r\n" + head).join(values))
    if max(sizes) >= len(_SMALL_BULK_HEADS):
        return b"".join([bulk(value) for value in values])
    parts = [b"\r\n"] * (3 * count)
    parts[0::3] = [_SMALL_BULK_HEADS[size] for size in sizes]
    parts[1::3] = values
    return b"".join(parts)


bulk_strings: Callable[[list[bytes]], bytes] = _bulk_strings
"""Encodes one or more bulk strings, one after the other. `build_coordinator` replaces it by a function of the
native core."""


def bulks(values: list[bytes]) -> bytes:
    """Encode items of an array of bulk strings."""
    return bulk_strings(values) if values else b""


def mapping(pairs: Sequence[tuple[bytes, bytes]], resp: int) -> bytes:
    """Encode a map of encoded replies: a map in RESP3, a flat array in RESP2."""
    body = b"".join([key + value for key, value in pairs])
    return b"%%%d\r\n%b" % (len(pairs), body) if resp == 3 else b"*%d\r\n%b" % (len(pairs) * 2, body)


def bulk_mapping(portions: Iterable[list[bytes]], resp: int) -> bytes:
    """Encode a map of bulk strings. The portions contain keys and values alternately."""
    count, bodies = 0, []
    for texts in portions:
        if texts:
            count += len(texts)
            bodies.append(bulk_strings(texts))
    head = b"%%%d\r\n" % (count // 2) if resp == 3 else b"*%d\r\n" % count
    return b"".join([head, *bodies])


def set_of(items: Sequence[bytes], resp: int) -> bytes:
    """Encode a set of encoded replies: a set in RESP3, an array in RESP2."""
    return b"%b%d\r\n%b" % (b"~" if resp == 3 else b"*", len(items), b"".join(items))


def verbatim(text: bytes, resp: int) -> bytes:
    """Encode text for people: a verbatim string in RESP3, a bulk string in RESP2."""
    return b"=%d\r\ntxt:%b\r\n" % (len(text) + 4, text) if resp == 3 else bulk(text)


def is_error(reply: bytes) -> bool:
    """Whether an encoded reply is an error."""
    return reply[:1] == b"-" or reply[:1] == b"!"


def values_reply(values: list[bytes | None], resp: int) -> bytes:
    """An array of values, with nulls for those that are absent."""
    parts = [b"*%d\r\n" % len(values)]
    for value in values:
        if value is None:
            parts.append(NULL[resp])
        elif len(value) < len(_SMALL_BULK_HEADS):
            parts.append(bulk(value))
        else:  # so that it is copied only once
            parts += (b"$%d\r\n" % len(value), value, b"\r\n")
    return b"".join(parts)
