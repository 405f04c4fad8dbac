"""Counts, bytes and exceptions in messages."""

from trio_dynomite.wording import counted, quoted_text, reason_of


def test_counted_uses_the_singular_only_for_one() -> None:
    assert [counted(number, "key") for number in (0, 1, 2000)] == ["0 keys", "1 key", "2,000 keys"]
    assert counted(2, "hash", "hashes") == "2 hashes"


def test_bytes_are_quoted_and_escaped() -> None:
    assert quoted_text(b"a\r\n\xff") == r"'a\r\n\xff'"


def test_reason_of_an_exception_without_a_message_is_its_class_name() -> None:
    assert [reason_of(ValueError("too long")), reason_of(EOFError())] == ["too long", "EOFError"]
