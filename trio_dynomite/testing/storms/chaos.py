"""Random changes of three keys, from all datacenters concurrently.

Their final values are unpredictable, but all replicas must agree on them. The changes replace types, add and
remove elements, set and clear expiry times, rename and copy keys, also between databases. If no other clients
run, everything or one database is flushed at times.
"""

import random
from typing import Any

from attrs import define

from trio_dynomite.data.databases import name_of
from trio_dynomite.model import Level
from trio_dynomite.testing.replies import DURABLE, Request
from trio_dynomite.testing.storms.shared import Shared

_ELEMENTS = [b"a", b"b", b"c"]
_KEYS = 3
_DRAWN = {"{soon}": (b"1", b"300", b"900", b"2000", b"60000"), "{step}": (b"1", b"0.5")}
_WHY = (b"no such key", b"hash value is not an", b"value is not a")
_REFUSALS = (b"-WRONGTYPE", b"-BUSYGROUP", b"-NOGROUP", *(b"-ERR " + why for why in _WHY))


@define(eq=False)
class Chaos(Shared):
    """Three keys with random changes."""

    flushes: bool = False
    number: int = 0

    @property
    def keys(self) -> list[bytes]:
        """The keys, in one slot and two databases."""
        return [name_of(number % 2, b"{%b}%d" % (self.key, number)) for number in range(_KEYS)]

    def act(self, name: str) -> None:
        """Send a random request."""
        rng = self.workload.rng
        self.number += 1
        request: Request = self._any(rng)
        if self.flushes and rng.random() < 0.02:
            request = [b"FLUSHALL" if self.number % 2 else b"FLUSHDB"]
        elif rng.random() < 0.1:
            request = [self._any(rng), self._any(rng)]
        level = rng.choice((Level.DC_ONE, *DURABLE))
        self.workload.ask(name, level, request, lambda reply: None, refusals=_REFUSALS)

    def _any(self, rng: random.Random) -> list[bytes]:
        key, other = rng.sample(self.keys, 2)
        element, value = rng.choice(_ELEMENTS), b"%d" % self.number
        given = {"{key}": key, "{other}": other, "{element}": element, "{value}": value}
        return [
            rng.choice(_DRAWN[word]) if word in _DRAWN else given.get(word, word.encode())
            for word in rng.choice(_COMMANDS).split()
        ]

    def verdict(self, held: Any) -> str | None:
        """Accept any value. The judge compares the replicas."""
        return None


_COMMANDS = (
    "SET {key} {value}",
    "SET {key} {value} PX {soon}",
    "APPEND {key} {element}",
    "SETRANGE {key} 2 {value}",
    "PFADD {key} {element} {value}",
    "INCR {key}",
    "INCRBYFLOAT {key} 0.5",
    "HSET {key} {element} {value}",
    "HSET {key} {element} {value} d {value}",
    "HINCRBY {key} {element} 1",
    "HDEL {key} {element}",
    "HPEXPIRE {key} {soon} FIELDS 2 {element} d",
    "HPERSIST {key} FIELDS 2 {element} d",
    "HSETEX {key} PX {soon} FIELDS 1 {element} {value}",
    "HGETDEL {key} FIELDS 2 {element} d",
    "SADD {key} {element} {value}",
    "SREM {key} {element}",
    "SPOP {key}",
    "ZADD {key} {value} {element}",
    "ZINCRBY {key} {step} {element}",
    "ZREM {key} {element}",
    "ZREMRANGEBYRANK {key} 1 2",
    "GEOADD {key} 13.4 52.5 {element}",
    "RPUSH {key} {value} {element}",
    "LPOP {key}",
    "LREM {key} 0 {element}",
    "LSET {key} -1 {value}",
    "LINSERT {key} AFTER {element} {value}",
    "LTRIM {key} 1 -1",
    "XADD {key} * {element} {value}",
    "XGROUP CREATE {key} {element} 0 MKSTREAM",
    "XREADGROUP GROUP {element} c STREAMS {key} >",
    "XAUTOCLAIM {key} {element} {value} 0 0",
    "XTRIM {key} MAXLEN 1",
    "DEL {key}",
    "PEXPIRE {key} {soon}",
    "PEXPIRE {key} {soon}",
    "PERSIST {key}",
    "RENAME {key} {other}",
    "COPY {key} {other} REPLACE",
    "SUNIONSTORE {other} {other} {key}",
    "ZUNIONSTORE {other} 2 {other} {key}",
    "SORT {key} ALPHA STORE {other}",
    "LMOVE {key} {other} LEFT RIGHT",
    "SMOVE {key} {other} {element}",
)
