"""Numbers, durations and names in words."""

import pytest

from trio_dynomite.admin import words


@pytest.mark.parametrize(
    ("seconds", "said"),
    [
        *[(0, "0 s"), (48.4, "48 s"), (99.4, "99 s"), (99.7, "100 s"), (100, "2 min"), (848, "14 min")],
        *[(12_000, "3 h 20 min"), (40_000, "11 h"), (1_000_000, "11 days"), (-3, "0 s")],
    ],
)
def test_durations_are_written_in_words(seconds: float, said: str) -> None:
    assert words.span(seconds) == said


def test_sizes_counts_and_times_are_rounded_for_people() -> None:
    assert [words.size(each) for each in (0, 999, 1000, 1_135_484, 536_400_000, 1_200_000_000)] == [
        *("0 B", "999 B", "1.0 KiB", "1.1 MiB", "512 MiB", "1.1 GiB")
    ]
    assert [words.count(each) for each in (None, 0, 33_688, 1_234_567, 12_345_678)] == [
        *(words.UNKNOWN, "0", "33,688", "1.2 M", "12 M")
    ]
    assert [words.short_time(each) for each in (None, 0.001856, 0.00996, 0.0248, 0.9996)] == [
        *(words.UNKNOWN, "1.9 ms", "10 ms", "25 ms", "1.0 s")
    ]


def test_a_fraction_is_never_rounded_to_all_or_nothing() -> None:
    assert [words.percent(each) for each in (0, 0.001, 0.5, 0.999, 1)] == [
        "0%",
        "< 1%",
        "50%",
        "> 99%",
        "100%",
    ]
    assert [words.share(each) for each in (0.5, 0.334, 0.12, 1)] == ["half", "a third", "12%", "all"]


def test_a_moment_has_its_date_when_it_is_long_ago() -> None:
    assert words.clock(1_797_559_916.2, 1_797_560_764.2) == "02:11:56"
    assert words.clock(1_797_359_916.2, 1_797_560_764.2) == "12-15 18:38"


def test_clean_escapes_terminal_control_characters() -> None:
    assert words.clean("a\x1b[2Jb\nc\tä") == "a\\x1b[2Jb\\nc\\tä"


def test_text_is_measured_in_columns() -> None:
    assert words.columns("日本e\u0301") == 5
    assert words.cut("日本語", 4) == "日…"
    assert words.wrap("one two three 0123456789abc", 9) == ["one two", "three", "012345678", "9abc"]
    assert words.wrap("", 9) == []
