"""DEBUG PROTOCOL: an example of every type of both protocols, identical to Valkey's."""

from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import FALSE, NULL, TRUE, array, bulk, integer, mapping, set_of, verbatim

_NUMBERS = [integer(number) for number in range(3)]
_BIG = b"1234567999999999999999999999999999999"
_ATTRIBUTED = bulk(b"Some real reply following the attribute")
_ATTRIBUTE = b"|1\r\n" + bulk(b"key-popularity") + array([bulk(b"key:123"), integer(90)])
_PUSHED = (
    bulk(b"Some real reply following the push reply") + b">2\r\n" + bulk(b"server-cpu-usage") + integer(42)
)


def example(kind: bytes, resp: int) -> bytes:
    """Return the reply of type `kind`. Raises CommandError if it is unknown."""
    examples = {
        b"string": bulk(b"Hello World"),
        b"integer": integer(12345),
        b"double": b",3.141\r\n" if resp == 3 else bulk(b"3.141"),
        b"bignum": b"(%b\r\n" % _BIG if resp == 3 else bulk(_BIG),
        b"null": NULL[resp],
        b"array": array(_NUMBERS),
        b"set": set_of(_NUMBERS, resp),
        b"map": mapping([(number, (FALSE, TRUE)[at == 1][resp]) for at, number in enumerate(_NUMBERS)], resp),
        b"attrib": _ATTRIBUTE + _ATTRIBUTED if resp == 3 else _ATTRIBUTED,
        b"push": _PUSHED,
        b"verbatim": verbatim(b"This is a verbatim\nstring", resp),
        b"true": TRUE[resp],
        b"false": FALSE[resp],
    }
    if kind not in examples:
        names = b"|".join(examples).decode()
        raise CommandError(f"ERR Wrong protocol type name. Please use one of the following: {names}")
    if kind == b"push" and resp < 3:
        raise CommandError("ERR RESP2 is not supported by this command")
    return examples[kind]
