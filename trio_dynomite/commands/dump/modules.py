"""The type of a module's value in a payload (Redis's `moduleTypeNameFromID`).

A 64-bit id follows the type code: nine characters of six bits each, and a version of the encoding. The rest
is the module's own.
"""

from trio_dynomite.commands.dump.rdb import Reader, require
from trio_dynomite.errors import CommandError

MODULE = 7
"""The type code of a module's value."""
_END, _SIGNED, _UNSIGNED, _FLOAT, _DOUBLE, _STRING = range(6)
"""The codes of the values after the id, until the end."""
_LETTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
_NAME_SIZE, _VERSION_BITS = 9, 10
_LETTERS_OF_BYTES = frozenset(_LETTERS.lower().encode())


def module_type(body: bytes) -> str | None:
    """Return the name of the module type in `body`, a payload without its footer; None for other types."""
    reader = Reader(body)
    try:
        if reader.number(1) != MODULE:
            return None
        number = reader.length() >> _VERSION_BITS
    except CommandError:
        return None
    places = range(6 * (_NAME_SIZE - 1), -1, -6)
    return "".join([_LETTERS[number >> place & 63] for place in places])


def skip_module(reader: Reader) -> None:
    """Skip a module's value, from its id to its end. Raises CommandError if it is damaged."""
    reader.length()
    skip_module_values(reader)


def skip_module_values(reader: Reader) -> None:
    """Skip what a module has written, up to the end code. Raises CommandError if it is damaged."""
    while (code := reader.length()) != _END:
        require(code <= _STRING)
        if code in (_SIGNED, _UNSIGNED):
            reader.length()
        elif code == _STRING:
            reader.string()
        else:
            reader.take(4 if code == _FLOAT else 8)


def may_be_module_type(name: bytes) -> bool:
    """Whether `name`, in any case, is a valid name of a module type."""
    return len(name) == _NAME_SIZE and _LETTERS_OF_BYTES.issuperset(name.lower())
