"""Encode requests."""

from typing import Any

import hiredis
from attrs import frozen

from trio_dynomite.client.commands import Word
from trio_dynomite.client.errors import DataError

_TEXT = frozenset([bytes, str])


def pack(*words: bytes | str | int) -> bytes:
    """Encode a request of the client itself."""
    return packed(words)


def packed(words: Any) -> bytes:
    """Encode a caller's request. Raises DataError when a word cannot be sent."""
    # hiredis gets no numbers: it crashes the process if a signal handler raises an exception in their `repr`.
    for word in words:
        if type(word) not in _TEXT:
            words = [one if type(one) in _TEXT else _plain(one) for one in words]
            break
    try:
        return hiredis.pack_command(tuple(words))  # type: ignore[no-any-return]
    except UnicodeEncodeError:
        return packed([_plain(word) for word in words])


def _plain(word: Any) -> bytes:
    """A word as the bytes that are sent."""
    if isinstance(word, int) and word.__class__ is not bool:
        return b"%d" % word
    if isinstance(word, float):
        return b"%r" % float(word)
    if isinstance(word, str):
        return encoded(word)
    if isinstance(word, bytes | bytearray | memoryview):
        return bytes(word)
    raise DataError(f"cannot send {word!r}; convert it to bytes, a string or a number first")


def encoded(text: str, encoding: str = "utf-8", errors: str = "surrogateescape") -> bytes:
    """Text as bytes. Raises DataError if the encoding lacks one of its characters."""
    try:
        return text.encode(encoding, errors)
    except UnicodeEncodeError as error:
        raise DataError(f"cannot send {text[:40]!r}: {error}") from None


@frozen
class Encoder:
    """Converts between text and bytes."""

    encoding: str
    encoding_errors: str
    decode_responses: bool

    @property
    def is_usual(self) -> bool:
        """Whether `packed` encodes text in this way."""
        return self.encoding == "utf-8" and self.encoding_errors in ("strict", "surrogateescape")

    def word(self, word: Any) -> Any:
        """A word of a request, encoded if it is text."""
        return encoded(word, self.encoding, self.encoding_errors) if isinstance(word, str) else word

    def encode(self, value: Any) -> bytes:
        """The bytes that are sent for a value."""
        return _plain(self.word(value))

    def decode(self, reply: Any, force: bool = False) -> Any:
        """A reply as text, if responses are decoded."""
        return (
            decoded(reply, self.encoding, self.encoding_errors) if self.decode_responses or force else reply
        )


def decoded(reply: Any, encoding: str, errors: str) -> Any:
    """A reply with text in place of all bytes."""
    kind = reply.__class__
    if kind is bytes:
        return reply.decode(encoding, errors)
    if kind is list:
        return [decoded(part, encoding, errors) for part in reply]
    if kind is dict:
        return {
            decoded(name, encoding, errors): decoded(part, encoding, errors) for name, part in reply.items()
        }
    return reply


def as_key(word: Word | bytearray) -> bytes:
    """A key in the form that is hashed."""
    if isinstance(word, str):
        return word.encode() if word.isascii() else encoded(word)
    return bytes(word) if isinstance(word, bytes | bytearray | memoryview) else str(word).encode()
