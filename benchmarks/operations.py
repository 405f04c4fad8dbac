"""The measured commands on strings and channels, and the data that they need. Others: `workloads.py`."""

from collections.abc import Callable

from attrs import frozen

from benchmarks.fanout import FanOut
from benchmarks.fill import ELEMENT, Fill, value_of
from benchmarks.load import RANDOM, RANDOM_KEYS, Load, Words, Work

KEY = "{key}"
"""Placeholder for the prefix of a scenario's keys."""
VALUE = "{value}"
"""Placeholder for a value of the scenario's size."""
_STRING = f"{KEY}:{RANDOM}"


def _with(words: Words, values: dict[str, str]) -> Words:
    for placeholder, value in values.items():
        words = tuple(word.replace(placeholder, value) for word in words)
    return words


def _benchmark(words: Words, in_flight: int) -> Work:
    return Load(words=words, in_flight=in_flight, random_keys=RANDOM_KEYS)


def _fan_out(words: Words, in_flight: int) -> Work:
    return FanOut(words=words, in_flight=in_flight)


@frozen(kw_only=True)
class Operation:
    """A kind of command, and the command that writes the data it needs."""

    name: str
    words: Words
    fill: Words = ()
    """Empty if it needs no data."""
    load: Callable[[Words, int], Work] = _benchmark
    """Creates the load."""

    def work(self, key: str, value_bytes: int, in_flight: int) -> Work:
        """The load on keys that start with `key`."""
        return self.load(_with(self.words, {KEY: key, VALUE: "x" * value_bytes}), in_flight)

    def fill_for(self, key: str, value_bytes: int) -> Fill:
        """The data for a run. Random numbers are replaced by consecutive ones."""
        places = {KEY: key, VALUE: value_of(value_bytes), RANDOM: ELEMENT}
        return Fill(words=_with(self.fill, places), elements=RANDOM_KEYS)


_PUT = ("SET", _STRING, VALUE)
_COUNT = ("INCR", f"{KEY}:counter:{RANDOM}")
SET = Operation(name="SET", words=_PUT, fill=_PUT)
GET = Operation(name="GET", words=("GET", _STRING), fill=_PUT)
INCR = Operation(name="INCR", words=_COUNT, fill=_COUNT)
STRINGS = (SET, GET, INCR)
"""Measured on every cluster, with every choice of keys."""
PUBLISH = Operation(name="PUBLISH", words=("PUBLISH", f"{KEY}:channel", VALUE), load=_fan_out)
"""Measured on one node and on three racks at a quorum."""
