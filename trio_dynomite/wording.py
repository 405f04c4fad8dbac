"""Counts, bytes and exceptions as they stand in messages: with right plurals, and not as Python literals."""


def counted(number: int, one: str, several: str = "") -> str:
    """1 key, 2,000 keys. `several` is the plural, if that is more than an added s."""
    return f"{number:,} {one if number == 1 else several or one + 's'}"


def quoted_text(data: bytes) -> str:
    """`data` in quotes, with escapes for what is not printable ASCII."""
    return repr(bytes(data))[1:]


def reason_of(error: BaseException) -> str:
    """The text of an exception, or its name if it has none."""
    return str(error) or type(error).__name__
