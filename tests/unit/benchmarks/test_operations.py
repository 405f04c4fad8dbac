"""The table of operations."""

import pytest

from benchmarks.elements import LAYOUTS, SMALL
from benchmarks.load import Load
from benchmarks.operations import GET, STRINGS, Operation
from tests.unit.benchmarks.commands import sent


@pytest.mark.parametrize("each", STRINGS, ids=lambda each: each.name)
def test_every_placeholder_is_replaced(each: Operation) -> None:
    work = each.work("{t5}", 8, 1)
    assert isinstance(work, Load)
    words = [*work.words, *each.fill_for("{t5}", 8).words]
    assert not [word for word in words if "{key}" in word or "{value}" in word]
    assert [word for word in words if word.startswith("{t5}:")]


def test_fill_counts_the_keys_through() -> None:
    fill = GET.fill_for("{t5}", 32)
    buffer, _ = next(fill.buffers(2))
    assert sent(buffer)[1][:2] == [b"SET", b"{t5}:000000000001"]
    assert fill.total == 100_000


def test_layouts_are_a_million_elements_each_and_each_key_has_its_number() -> None:
    for layout in LAYOUTS:
        assert layout.fill.total == 1_000_000
        ((buffer, _),) = [next(layout.fill.buffers(SMALL + 1))]
        keys = {command[1] for command in sent(buffer)}
        assert len(keys) == (2 if layout.fill.keys > 1 else SMALL + 1 if layout.element == "string" else 1)
