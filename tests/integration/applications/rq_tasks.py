"""What rq's worker calls."""

from place import outage


def double(number: int) -> int:
    return 2 * number


def interrupted(number: int) -> int:
    outage("rq")
    return number


def fail() -> None:
    raise ValueError("on purpose")
