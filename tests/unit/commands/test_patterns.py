"""Glob patterns, as KEYS and SCAN match them."""

from itertools import product

import pytest

from trio_dynomite.commands import patterns
from trio_dynomite.commands.patterns import matches


@pytest.mark.parametrize(
    ("pattern", "text"),
    [
        ("*", ""),
        ("*", "a\nb"),
        ("h?llo", "hello"),
        ("h[ae]llo", "hallo"),
        ("h[^e]llo", "hallo"),
        ("h[a-c]llo", "hbllo"),
        ("h[c-a]llo", "hbllo"),
        ("a*b*c", "a-b-b-c"),
        ("*aab", "aaab"),
        (r"\*", "*"),
        (r"[\]]", "]"),
        ("[abc", "b"),
        ("trailing\\", "trailing\\"),
        ("a.b", "a.b"),
    ],
)
def test_a_glob_matches_its_texts(pattern: str, text: str) -> None:
    assert matches(pattern.encode(), text.encode())


@pytest.mark.parametrize(
    ("pattern", "text"),
    [
        ("", "a"),
        ("h?llo", "hllo"),
        ("h[^e]llo", "hello"),
        ("a.b", "axb"),
        ("[]", "a"),
        ("a*b", "ab\n"),
        ("A", "a"),
    ],
)
def test_a_glob_does_not_match_other_texts(pattern: str, text: str) -> None:
    assert not matches(pattern.encode(), text.encode())


def test_glob_can_ignore_case() -> None:
    assert matches(b"MAX[a-m]*", b"maxmemory", ignore_case=True)


def test_glob_with_many_stars_does_not_backtrack_exponentially() -> None:
    """With backtracking this pattern would take longer than the age of the universe."""
    assert not matches(b"*a" * 30 + b"*b", b"a" * 10_000)


def test_glob_with_more_than_1000_stars_matches_nothing() -> None:
    assert matches(b"*?" * 1000, b"a" * 1000)
    assert not matches(b"*?" * 1001, b"a" * 1001)


@pytest.mark.parametrize("ignore_case", [False, True])
def test_glob_fast_paths_agree_with_the_regular_expression(ignore_case: bool) -> None:
    texts = [bytes(text) for size in range(4) for text in product(b"aA*\n", repeat=size)]
    for pattern in [*texts, b"aa*aa", b"*aA*"]:
        expression = patterns._expression(pattern, ignore_case=ignore_case)
        found = [text for text in texts if matches(pattern, text, ignore_case=ignore_case)]
        assert found == list(filter(expression.fullmatch, texts)), pattern


@pytest.mark.parametrize("ignore_case", [False, True])
def test_the_automaton_agrees_with_the_regular_expression(ignore_case: bool) -> None:
    texts = [bytes(text) for size in range(5) for text in product(b"aB\n", repeat=size)]
    for parts in product([b"", b"*", b"a", b"?", b"[^b]", b"[]"], repeat=4):
        pattern = b"".join(parts)
        expression = patterns._expression(pattern, ignore_case=ignore_case)
        automaton = patterns._automaton(patterns._split(pattern), ignore_case=ignore_case)
        assert list(filter(automaton, texts)) == list(filter(expression.fullmatch, texts)), pattern


def test_a_long_piece_is_found_in_a_long_text() -> None:
    pattern = b"*" + b"a?" * 2000 + b"b*"
    assert not matches(pattern, b"a" * 100_000)
    assert matches(pattern, b"a" * 100_000 + b"ba")
