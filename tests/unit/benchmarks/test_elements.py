"""The rows of the table of memory."""

from benchmarks.elements import SMALL, layouts
from tests.unit.benchmarks.commands import sent


def test_memory_benchmark_writes_as_many_keys_as_its_table_says() -> None:
    for layout in layouts(100):
        keys = {command[1] for buffer, _ in layout.fill.buffers() for command in sent(buffer)}
        assert layout.held.startswith(f"{len(keys)} " if len(keys) > 1 else "one ")
        assert layout.element == "string" or layout.fill.elements in (SMALL, 100)


def test_memory_benchmark_payload_excludes_the_key_of_a_collection() -> None:
    assert [layout.payload for layout in layouts(100)] == [48, 1016, 50, 50, 19, 19, 19, 19, 32, 32, 37]
