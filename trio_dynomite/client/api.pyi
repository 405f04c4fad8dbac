# fmt: off
"""The types of the methods of clients and pipelines; `tests/tidy/test_client_api.py` writes it."""

import builtins
from collections.abc import Callable, Iterable, Mapping
from datetime import datetime, timedelta
from typing import Any, Generic, Self, TypeVar

from trio_dynomite.client.bit_field import BitField

S = TypeVar("S", str, bytes)
K = bytes | str | int | float | memoryview
V = K
Keys = K | Iterable[K]
Id = bytes | str | int
Bound = K
Seconds = int | timedelta
When = int | datetime
Pairs = Mapping[Any, V]
Scores = Mapping[Any, float]
Streams = Mapping[Any, Id]
Cast = Callable[[Any], Any]

class Commands(Generic[S]):
    """A method for each line of `spec.py`."""

    def _run(self, command: Any, words: Any, key: Any, convert: Any) -> Any: ...
    def bitfield(self, key: K, default_overflow: str | None = None) -> BitField: ...

class AsyncCommands(Commands[S]):
    """Methods that are awaited."""

    async def append(self, key: K, value: V) -> int:
        """Adds bytes at the end of a string, and replies with its new length. A missing key starts empty."""
    async def bitcount(self, key: K, start: int | None=None, end: int | None=None, mode: str | None=None) -> int:
        """Tells how many bits are 1 in a string, or in a range of it."""
    async def bitfield_ro(self, key: K, encoding: str, offset: V, items: list[Any] | None=None) -> list[int]:
        """Reads integers of any width at bit offsets of a string."""
    async def bitop(self, operation: str, dest: K, *keys: K) -> int:
        """Combines strings bit by bit, and writes the outcome to a key."""
    async def bitpos(self, key: K, bit: int, start: int | None=None, end: int | None=None, mode: str | None=None) -> int:
        """Tells the offset at which a string first has a 0, or a 1."""
    async def copy(self, source: K, destination: K, destination_db: int | None=None, replace: bool=False) -> bool:
        """Duplicates a value and its expiry time under another name, or in another database."""
    async def decr(self, name: K, amount: int=1) -> int:
        """Subtracts an amount from the integer at a key, and replies with the outcome."""
    async def decrby(self, name: K, amount: int=1) -> int:
        """Subtracts an amount from the integer at a key, and replies with the outcome."""
    async def delete(self, *names: K) -> int:
        """Removes keys of any type, and tells how many of them existed."""
    async def dump(self, name: K) -> bytes | None:
        """Encodes a value in the binary form that RESTORE reads."""
    async def exists(self, *names: K) -> int:
        """Tells how many of the named keys are present. A repeated name counts again."""
    async def expire(self, name: K, time: Seconds, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> bool:
        """Makes a key expire after a number of seconds."""
    async def expireat(self, name: K, when: When, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> bool:
        """Makes a key expire at a Unix time in seconds."""
    async def expiretime(self, key: K) -> int:
        """Tells when a key expires, in Unix seconds: -1 for never, -2 for a missing key."""
    async def get(self, name: K) -> S | None:
        """Reads a string. A missing key gives nil."""
    async def getbit(self, name: K, offset: int) -> int:
        """Reads one bit of a string. Bits past its end are 0."""
    async def getdel(self, name: K) -> S | None:
        """Reads a string and removes its key in one step."""
    async def getex(self, name: K, ex: Seconds | None=None, px: Seconds | None=None, exat: When | None=None, pxat: When | None=None, persist: bool=False) -> S | None:
        """Reads a string, and can set or remove its expiry time in the same step."""
    async def getrange(self, key: K, start: int, end: int) -> S:
        """Reads the bytes of a string between two offsets, both included."""
    async def getset(self, name: K, value: V) -> S | None:
        """Writes a string, and replies with the one that it replaces."""
    async def incr(self, name: K, amount: int=1) -> int:
        """Adds an amount to the integer at a key, and replies with the sum."""
    async def incrby(self, name: K, amount: int=1) -> int:
        """Adds an amount to the integer at a key, and replies with the sum."""
    async def incrbyfloat(self, name: K, amount: float=1.0) -> float:
        """Adds a decimal number to the number at a key, and replies with the sum."""
    async def increx(self, name: K, *, byfloat: float | None=None, byint: int | None=None, lbound: V | None=None, ubound: V | None=None, saturate: bool=False, ex: Seconds | None=None, px: Seconds | None=None, exat: When | None=None, pxat: When | None=None, persist: bool=False, enx: bool=False) -> list[Any]:
        """"""
    async def keys(self, pattern: K='*') -> list[S]:
        """Lists every key in the cluster whose name fits a glob pattern."""
    async def lcs(self, key1: K, key2: K, len: bool=False, idx: bool=False, minmatchlen: int=0, withmatchlen: bool=False) -> Any:
        """Compares two strings for the longest run of bytes, with gaps allowed, that both have in order."""
    async def mget(self, keys: Keys, *args: K) -> list[S | None]:
        """Reads several strings, with nil for each key that holds none."""
    async def move(self, name: K, db: int) -> bool:
        """Takes a key out of this database and into another, unless the name is taken there."""
    async def mset(self, mapping: Pairs) -> bool:
        """Writes several strings. Keys of different primaries are written in separate steps."""
    async def msetex(self, mapping: Pairs, data_persist_option: Any | None=None, ex: Seconds | None=None, px: Seconds | None=None, exat: When | None=None, pxat: When | None=None, keepttl: bool=False) -> int:
        """Writes several strings with one expiry time, under an optional condition."""
    async def msetnx(self, mapping: Pairs) -> bool:
        """Writes several strings if none of the keys is present, and otherwise nothing."""
    async def persist(self, name: K) -> bool:
        """Makes a key stay, by removing its expiry time."""
    async def pexpire(self, name: K, time: Seconds, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> bool:
        """Makes a key expire after a number of milliseconds."""
    async def pexpireat(self, name: K, when: When, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> bool:
        """Makes a key expire at a Unix time in milliseconds."""
    async def pexpiretime(self, key: K) -> int:
        """Tells when a key expires, in Unix milliseconds: -1 for never, -2 for a missing key."""
    async def psetex(self, name: K, time_ms: Seconds, value: V) -> bool:
        """Writes a string that expires after a number of milliseconds."""
    async def pttl(self, name: K) -> int:
        """Tells how many milliseconds a key has left: -1 without a limit, -2 for a missing key."""
    async def randomkey(self) -> S | None:
        """Picks the name of one key in the cluster by chance."""
    async def rename(self, src: K, dst: K) -> bool:
        """Gives a key another name, and replaces whatever had that name."""
    async def renamenx(self, src: K, dst: K) -> bool:
        """Gives a key another name, unless that name is taken."""
    async def restore(self, name: K, ttl: float, value: bytes, replace: bool=False, absttl: bool=False, idletime: int | None=None, frequency: int | None=None) -> bool:
        """Writes a value that DUMP has encoded, with an optional expiry time."""
    async def set(self, name: K, value: V, ex: Seconds | None=None, px: Seconds | None=None, nx: bool=False, xx: bool=False, keepttl: bool=False, get: bool=False, exat: When | None=None, pxat: When | None=None, ifeq: V | None=None, ifne: V | None=None, ifdeq: str | None=None, ifdne: str | None=None) -> Any:
        """Writes a string over whatever the key held. Options add conditions and an expiry time."""
    async def setbit(self, name: K, offset: int, value: int) -> int:
        """Writes one bit of a string, which grows as needed, and replies with the old bit."""
    async def setex(self, name: K, time: Seconds, value: V) -> bool:
        """Writes a string that expires after a number of seconds."""
    async def setnx(self, name: K, value: V) -> bool:
        """Writes a string unless the key is present, and replies 1 if it did."""
    async def setrange(self, name: K, offset: int, value: V) -> int:
        """Writes bytes into a string from an offset on. A gap is filled with zero bytes."""
    async def sort(self, name: K, start: int | None=None, num: int | None=None, by: K | None=None, get: Keys | None=None, desc: bool=False, alpha: bool=False, store: K | None=None, groups: bool=False) -> Any:
        """Orders a list, set or sorted set by its elements or by other keys, and can write the outcome."""
    async def sort_ro(self, key: K, start: int | None=None, num: int | None=None, by: K | None=None, get: Keys | None=None, desc: bool=False, alpha: bool=False) -> list[S]:
        """Works like SORT, without STORE."""
    async def strlen(self, name: K) -> int:
        """Tells how many bytes a string has. A missing key has 0."""
    async def substr(self, name: K, start: int, end: int=-1) -> S:
        """Is the older name of GETRANGE."""
    async def touch(self, *args: K) -> int:
        """Marks keys as just used, on one replica, and tells how many are present."""
    async def ttl(self, name: K) -> int:
        """Tells how many seconds a key has left: -1 without a limit, -2 for a missing key."""
    async def type(self, name: K) -> S:
        """Names the kind of value at a key, or replies none."""
    async def unlink(self, *names: K) -> int:
        """Is another name of DEL."""
    async def hdel(self, name: K, *keys: K) -> int:
        """Removes fields from a hash, and tells how many existed. An empty hash disappears."""
    async def hexists(self, name: K, key: K) -> bool:
        """Replies 1 if a hash has a field, and otherwise 0."""
    async def hexpire(self, name: K, seconds: Seconds, *fields: K, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> list[int]:
        """Makes fields of a hash expire after a number of seconds."""
    async def hexpireat(self, name: K, unix_time_seconds: When, *fields: K, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> list[int]:
        """Makes fields of a hash expire at a Unix time in seconds."""
    async def hexpiretime(self, key: K, *fields: K) -> list[int]:
        """Tells when fields of a hash expire, in Unix seconds."""
    async def hget(self, name: K, key: K) -> S | None:
        """Reads one field of a hash. A missing field gives nil."""
    async def hgetall(self, name: K) -> dict[S, S]:
        """Reads a whole hash, each field with its value."""
    async def hgetdel(self, name: K, *keys: K) -> list[S | None]:
        """Reads fields of a hash and removes them in one step."""
    async def hgetex(self, name: K, *keys: K, ex: Seconds | None=None, px: Seconds | None=None, exat: When | None=None, pxat: When | None=None, persist: bool=False) -> list[S | None]:
        """Reads fields of a hash, and can set or remove their expiry times in the same step."""
    async def hincrby(self, name: K, key: K, amount: int=1) -> int:
        """Adds an integer to a field of a hash, and replies with the sum. A missing field counts as 0."""
    async def hincrbyfloat(self, name: K, key: K, amount: float=1.0) -> float:
        """Adds a decimal number to a field of a hash, and replies with the sum."""
    async def hkeys(self, name: K) -> list[S]:
        """Names the fields of a hash, without their values."""
    async def hlen(self, name: K) -> int:
        """Tells how many fields a hash has."""
    async def hmget(self, name: K, keys: Keys, *args: K) -> list[S | None]:
        """Reads the named fields of a hash, with nil for each missing one."""
    async def hmset(self, name: K, mapping: Pairs) -> bool:
        """Works like HSET, but replies OK."""
    async def hpersist(self, name: K, *fields: K) -> list[int]:
        """Makes fields of a hash stay, by removing their expiry times."""
    async def hpexpire(self, name: K, milliseconds: Seconds, *fields: K, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> list[int]:
        """Makes fields of a hash expire after a number of milliseconds."""
    async def hpexpireat(self, name: K, unix_time_milliseconds: When, *fields: K, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> list[int]:
        """Makes fields of a hash expire at a Unix time in milliseconds."""
    async def hpexpiretime(self, key: K, *fields: K) -> list[int]:
        """Tells when fields of a hash expire, in Unix milliseconds."""
    async def hpttl(self, key: K, *fields: K) -> list[int]:
        """Tells how many milliseconds fields of a hash have left."""
    async def hrandfield(self, key: K, count: int | None=None, withvalues: bool=False) -> Any:
        """Picks fields of a hash by chance. A negative count allows repeats."""
    async def hscan(self, name: K, cursor: int=0, match: K | None=None, count: int | None=None, no_values: bool=False) -> tuple[int, Any]:
        """Pages through a hash with a cursor, which works on any replica."""
    async def hset(self, name: K, key: K | None=None, value: V | None=None, mapping: Pairs | None=None, items: list[V] | None=None) -> int:
        """Writes fields of a hash, and tells how many of them are new."""
    async def hsetex(self, name: K, key: K | None=None, value: V | None=None, mapping: Pairs | None=None, items: list[V] | None=None, ex: Seconds | None=None, px: Seconds | None=None, exat: When | None=None, pxat: When | None=None, data_persist_option: Any | None=None, keepttl: bool=False) -> int:
        """Writes fields of a hash together with an expiry time, under optional conditions."""
    async def hsetnx(self, name: K, key: K, value: V) -> int:
        """Writes a field of a hash unless the hash already has it."""
    async def hstrlen(self, name: K, key: K) -> int:
        """Tells how many bytes the value of a hash's field has."""
    async def httl(self, key: K, *fields: K) -> list[int]:
        """Tells how many seconds fields of a hash have left."""
    async def hvals(self, name: K) -> list[S]:
        """Reads the values of a hash, without their fields."""
    async def blmove(self, first_list: K, second_list: K, timeout: float, src: str='LEFT', dest: str='RIGHT') -> S | None:
        """Works like LMOVE, but waits up to a timeout while the source is empty."""
    async def blmpop(self, timeout: float, numkeys: int, *args: K, direction: str, count: int=1) -> list[Any] | None:
        """Works like LMPOP, but waits up to a timeout while all the lists are empty."""
    async def blpop(self, keys: Keys, timeout: float=0) -> tuple[S, S] | None:
        """Takes the head of the first list that has one, and waits up to a timeout if none has."""
    async def brpop(self, keys: Keys, timeout: float=0) -> tuple[S, S] | None:
        """Takes the tail of the first list that has one, and waits up to a timeout if none has."""
    async def brpoplpush(self, src: K, dst: K, timeout: float=0) -> S | None:
        """Works like RPOPLPUSH, but waits up to a timeout while the source is empty."""
    async def lindex(self, name: K, index: int) -> S | None:
        """Reads the element at a position of a list. Negative positions count from the tail."""
    async def linsert(self, name: K, where: str, refvalue: V, value: V) -> int:
        """Puts an element into a list, next to the first one that equals a pivot."""
    async def llen(self, name: K) -> int:
        """Tells how many elements a list has."""
    async def lmove(self, first_list: K, second_list: K, src: str='LEFT', dest: str='RIGHT') -> S | None:
        """Takes an element from one end of a list, and puts it at an end of another or the same list."""
    async def lmpop(self, num_keys: int, *args: K, direction: str, count: int=1) -> list[Any] | None:
        """Takes elements from one end of the first list that has any."""
    async def lpop(self, name: K, count: int | None=None) -> Any:
        """Takes one element, or several, from the head of a list. An empty list disappears."""
    async def lpos(self, name: K, value: V, rank: int | None=None, count: int | None=None, maxlen: int | None=None) -> Any:
        """Searches a list for an element, and tells at which positions it stands."""
    async def lpush(self, name: K, *values: V) -> int:
        """Puts elements at the head of a list, and replies with its new length."""
    async def lpushx(self, name: K, *values: V) -> int:
        """Works like LPUSH, but does nothing to a missing key."""
    async def lrange(self, name: K, start: int, end: int) -> list[S]:
        """Reads the elements of a list between two positions, both included."""
    async def lrem(self, name: K, count: int, value: V) -> int:
        """Takes the elements that equal a value out of a list, all or up to a count."""
    async def lset(self, name: K, index: int, value: V) -> bool:
        """Replaces the element at a position of a list."""
    async def ltrim(self, name: K, start: int, end: int) -> bool:
        """Cuts a list down to the part between two positions."""
    async def rpop(self, name: K, count: int | None=None) -> Any:
        """Takes one element, or several, from the tail of a list. An empty list disappears."""
    async def rpoplpush(self, src: K, dst: K) -> S | None:
        """Takes the tail of a list, and makes it the head of another or the same list."""
    async def rpush(self, name: K, *values: V) -> int:
        """Puts elements at the tail of a list, and replies with its new length."""
    async def rpushx(self, name: K, *values: V) -> int:
        """Works like RPUSH, but does nothing to a missing key."""
    async def sadd(self, name: K, *values: V) -> int:
        """Puts members into a set, and tells how many of them are new."""
    async def scard(self, name: K) -> int:
        """Tells how many members a set has."""
    async def sdiff(self, keys: Keys, *args: K) -> builtins.set[S]:
        """Lists the members of the first set that none of the others has."""
    async def sdiffstore(self, dest: K, keys: Keys, *args: K) -> int:
        """Works like SDIFF, but writes the members to a key and counts them."""
    async def sinter(self, keys: Keys, *args: K) -> builtins.set[S]:
        """Lists the members that all the sets have in common."""
    async def sintercard(self, numkeys: int, keys: Keys, limit: int=0) -> int:
        """Counts the members that all the sets have in common, up to an optional limit."""
    async def sinterstore(self, dest: K, keys: Keys, *args: K) -> int:
        """Works like SINTER, but writes the members to a key and counts them."""
    async def sismember(self, name: K, value: V) -> int:
        """Replies 1 if a set has a member, and otherwise 0."""
    async def smembers(self, name: K) -> builtins.set[S]:
        """Reads a whole set, in no particular order."""
    async def smismember(self, name: K, values: Keys, *args: V) -> list[int]:
        """Works like SISMEMBER for several members, with a reply for each."""
    async def smove(self, src: K, dst: K, value: V) -> bool:
        """Takes a member out of one set and puts it into another, in one step."""
    async def spop(self, name: K, count: int | None=None) -> Any:
        """Takes members out of a set by chance, and replies with them."""
    async def srandmember(self, name: K, number: int | None=None) -> Any:
        """Picks members of a set by chance, and leaves them in it. A negative count allows repeats."""
    async def srem(self, name: K, *values: V) -> int:
        """Takes members out of a set, and tells how many it had. An empty set disappears."""
    async def sscan(self, name: K, cursor: int=0, match: K | None=None, count: int | None=None) -> tuple[int, list[S]]:
        """Pages through a set with a cursor, which works on any replica."""
    async def sunion(self, keys: Keys, *args: K) -> builtins.set[S]:
        """Lists the members that at least one of the sets has."""
    async def sunionstore(self, dest: K, keys: Keys, *args: K) -> int:
        """Works like SUNION, but writes the members to a key and counts them."""
    async def bzmpop(self, timeout: float, numkeys: int, keys: Keys, min: bool=False, max: bool=False, count: int=1) -> list[Any] | None:
        """Works like ZMPOP, but waits up to a timeout while all the sorted sets are empty."""
    async def bzpopmax(self, keys: Keys, timeout: float=0) -> tuple[S, S, float] | None:
        """Takes the top-scored member of the first sorted set that has one, or waits up to a timeout."""
    async def bzpopmin(self, keys: Keys, timeout: float=0) -> tuple[S, S, float] | None:
        """Takes the bottom-scored member of the first sorted set that has one, or waits up to a timeout."""
    async def zadd(self, name: K, mapping: Scores, nx: bool=False, xx: bool=False, ch: bool=False, incr: bool=False, gt: bool=False, lt: bool=False) -> Any:
        """Puts members with scores into a sorted set, or gives them new scores. Options add conditions."""
    async def zcard(self, name: K) -> int:
        """Tells how many members a sorted set has."""
    async def zcount(self, name: K, min: Bound, max: Bound) -> int:
        """Tells how many members of a sorted set score between two bounds."""
    async def zdiff(self, keys: Keys, withscores: bool=False) -> list[Any]:
        """Lists the members of the first sorted set that none of the others has."""
    async def zdiffstore(self, dest: K, keys: Keys) -> int:
        """Works like ZDIFF, but writes the members to a key and counts them."""
    async def zincrby(self, name: K, amount: float, value: V) -> float:
        """Adds an amount to a member's score, and replies with the sum. A new member starts at 0."""
    async def zinter(self, keys: Keys, aggregate: str | None=None, withscores: bool=False) -> list[Any]:
        """Lists the members that all the sorted sets have in common, with their scores combined."""
    async def zintercard(self, numkeys: int, keys: Keys, limit: int=0) -> int:
        """Counts the members that all the sorted sets have in common, up to an optional limit."""
    async def zinterstore(self, dest: K, keys: Keys, aggregate: str | None=None) -> int:
        """Works like ZINTER, but writes the members to a key and counts them."""
    async def zlexcount(self, name: K, min: Bound, max: Bound) -> int:
        """Tells how many members lie between two names, in a sorted set with equal scores."""
    async def zmpop(self, num_keys: int, keys: Keys, min: bool=False, max: bool=False, count: int=1) -> list[Any] | None:
        """Takes members from the bottom or the top of the first sorted set that has any."""
    async def zmscore(self, key: K, members: Keys) -> list[float | None]:
        """Works like ZSCORE for several members, with a reply for each."""
    async def zpopmax(self, name: K, count: int | None=None) -> list[tuple[S, float]]:
        """Takes members from the top of a sorted set, and replies with them and their scores."""
    async def zpopmin(self, name: K, count: int | None=None) -> list[tuple[S, float]]:
        """Takes members from the bottom of a sorted set, and replies with them and their scores."""
    async def zrandmember(self, key: K, count: int | None=None, withscores: bool=False) -> Any:
        """Picks members of a sorted set by chance. A negative count allows repeats."""
    async def zrange(self, name: K, start: Bound, end: Bound, desc: bool=False, withscores: bool=False, score_cast_func: Cast=float, byscore: bool=False, bylex: bool=False, offset: int | None=None, num: int | None=None, use_rev: bool=False) -> list[Any]:
        """Reads a part of a sorted set, chosen by rank, score or name, in either direction."""
    async def zrangebylex(self, name: K, min: Bound, max: Bound, start: int | None=None, num: int | None=None) -> list[S]:
        """Reads the members between two names, from a sorted set with equal scores."""
    async def zrangebyscore(self, name: K, min: Bound, max: Bound, start: int | None=None, num: int | None=None, withscores: bool=False, score_cast_func: Cast=float) -> list[Any]:
        """Reads the members that score between two bounds, lowest first."""
    async def zrangestore(self, dest: K, name: K, start: Bound, end: Bound, byscore: bool=False, bylex: bool=False, desc: bool=False, offset: int | None=None, num: int | None=None) -> int:
        """Works like ZRANGE, but writes the members to a key and counts them."""
    async def zrank(self, name: K, value: V, withscore: bool=False, score_cast_func: Cast=float) -> Any:
        """Tells a member's position in a sorted set, where the lowest score has 0."""
    async def zrem(self, name: K, *values: V) -> int:
        """Takes members out of a sorted set, and tells how many it had. An empty one disappears."""
    async def zremrangebylex(self, name: K, min: Bound, max: Bound) -> int:
        """Drops the members between two names, from a sorted set with equal scores."""
    async def zremrangebyrank(self, name: K, min: int, max: int) -> int:
        """Drops the members between two positions of a sorted set."""
    async def zremrangebyscore(self, name: K, min: Bound, max: Bound) -> int:
        """Drops the members of a sorted set that score between two bounds."""
    async def zrevrange(self, name: K, start: int, end: int, withscores: bool=False, score_cast_func: Cast=float) -> list[Any]:
        """Reads the members between two positions, counted from the highest score."""
    async def zrevrangebylex(self, name: K, max: Bound, min: Bound, start: int | None=None, num: int | None=None) -> list[S]:
        """Works like ZRANGEBYLEX, from the last name to the first."""
    async def zrevrangebyscore(self, name: K, max: Bound, min: Bound, start: int | None=None, num: int | None=None, withscores: bool=False, score_cast_func: Cast=float) -> list[Any]:
        """Reads the members that score between two bounds, highest first."""
    async def zrevrank(self, name: K, value: V, withscore: bool=False, score_cast_func: Cast=float) -> Any:
        """Tells a member's position in a sorted set, where the highest score has 0."""
    async def zscan(self, name: K, cursor: int=0, match: K | None=None, count: int | None=None, score_cast_func: Cast=float) -> tuple[int, list[tuple[S, float]]]:
        """Pages through a sorted set with a cursor, which works on any replica."""
    async def zscore(self, name: K, value: V) -> float | None:
        """Reads one member's score. A missing member gives nil."""
    async def zunion(self, keys: Keys, aggregate: str | None=None, withscores: bool=False, score_cast_func: Cast=float) -> list[Any]:
        """Lists the members that at least one of the sorted sets has, with their scores combined."""
    async def zunionstore(self, dest: K, keys: Keys, aggregate: str | None=None) -> int:
        """Works like ZUNION, but writes the members to a key and counts them."""
    async def geoadd(self, name: K, values: list[Any], nx: bool=False, xx: bool=False, ch: bool=False) -> int:
        """Puts named places into a sorted set, by longitude and latitude."""
    async def geodist(self, name: K, place1: V, place2: V, unit: str | None=None) -> float | None:
        """Measures how far apart two places are."""
    async def geohash(self, name: K, *values: V) -> list[str | None]:
        """Encodes the positions of places as geohashes of 11 characters."""
    async def geopos(self, name: K, *values: V) -> list[tuple[float, float] | None]:
        """Tells where places are, as longitude and latitude."""
    async def georadius(self, name: K, longitude: float, latitude: float, radius: float, unit: str | None=None, withdist: bool=False, withcoord: bool=False, withhash: bool=False, count: int | None=None, sort: str | None=None, store: K | None=None, store_dist: K | None=None, any: bool=False) -> Any:
        """Finds the places in a circle around a point, and can write them to a key."""
    async def georadiusbymember(self, name: K, member: V, radius: float, unit: str | None=None, withdist: bool=False, withcoord: bool=False, withhash: bool=False, count: int | None=None, sort: str | None=None, store: K | None=None, store_dist: K | None=None, any: bool=False) -> Any:
        """Finds the places in a circle around another place, and can write them to a key."""
    async def geosearch(self, name: K, member: V | None=None, longitude: float | None=None, latitude: float | None=None, unit: str='m', radius: float | None=None, width: float | None=None, height: float | None=None, sort: str | None=None, count: int | None=None, any: bool=False, withcoord: bool=False, withdist: bool=False, withhash: bool=False) -> list[Any]:
        """Finds the places that lie in a circle, a rectangle or a polygon."""
    async def geosearchstore(self, dest: K, name: K, member: V | None=None, longitude: float | None=None, latitude: float | None=None, unit: str='m', radius: float | None=None, width: float | None=None, height: float | None=None, sort: str | None=None, count: int | None=None, any: bool=False, storedist: bool=False) -> int:
        """Works like GEOSEARCH, but writes the places to a key and counts them."""
    async def pfadd(self, name: K, *values: V) -> int:
        """Counts items in a HyperLogLog, and replies 1 if that has changed it."""
    async def pfcount(self, *sources: K) -> int:
        """Estimates how many different items some HyperLogLogs have seen between them."""
    async def pfmerge(self, dest: K, *sources: K) -> bool:
        """Folds HyperLogLogs into a destination, which then counts the items of all."""
    async def xack(self, name: K, groupname: K, *ids: Id) -> int:
        """Marks entries as done for a consumer group, so that they are no longer pending."""
    async def xackdel(self, name: K, groupname: K, *ids: Id, ref_policy: str='KEEPREF') -> list[int]:
        """Works like XACK and XDELEX in one step."""
    async def xadd(self, name: K, fields: Pairs, id: Id='*', maxlen: int | None=None, approximate: bool=True, nomkstream: bool=False, minid: Id | None=None, limit: int | None=None, ref_policy: str | None=None) -> S | None:
        """Puts an entry at the end of a stream, and replies with its id. It can trim the stream, too."""
    async def xautoclaim(self, name: K, groupname: K, consumername: K, min_idle_time: int, start_id: Id='0-0', count: int | None=None, justid: bool=False) -> list[Any]:
        """Searches a group for entries that have been pending too long, and hands them to a consumer."""
    async def xclaim(self, name: K, groupname: K, consumername: K, min_idle_time: int, message_ids: Keys, idle: int | None=None, time: int | None=None, retrycount: int | None=None, force: bool=False, justid: bool=False) -> list[Any]:
        """Hands the named pending entries to another consumer, if they have been idle long enough."""
    async def xdel(self, name: K, *ids: Id) -> int:
        """Removes entries from a stream by id, and tells how many it had."""
    async def xdelex(self, name: K, *ids: Id, ref_policy: str='KEEPREF') -> list[int]:
        """Works like XDEL, with a choice of what happens to entries that groups still need."""
    async def xgroup_create(self, name: K, groupname: K, id: Id='$', mkstream: bool=False, entries_read: int | None=None) -> bool:
        """Adds a group that reads after an id, or after the last entry for $. MKSTREAM allows a new key."""
    async def xgroup_createconsumer(self, name: K, groupname: K, consumername: K) -> int:
        """Adds a consumer to a group before its first read."""
    async def xgroup_delconsumer(self, name: K, groupname: K, consumername: K) -> int:
        """Removes a consumer with its pending entries, and tells how many those were."""
    async def xgroup_destroy(self, name: K, groupname: K) -> bool:
        """Removes a group with its consumers and pending entries."""
    async def xgroup_setid(self, name: K, groupname: K, id: Id, entries_read: int | None=None) -> bool:
        """Moves the place after which a group reads next."""
    async def xinfo_consumers(self, name: K, groupname: K) -> list[dict[str, Any]]:
        """Describes each consumer of a group: its pending entries and how long it has been idle."""
    async def xinfo_groups(self, name: K) -> list[dict[str, Any]]:
        """Describes each group of a stream: how far it has read, and what is pending."""
    async def xinfo_stream(self, name: K, full: bool=False) -> dict[str, Any]:
        """Describes a stream's length, ids and ends. FULL adds entries, groups and consumers."""
    async def xlen(self, name: K) -> int:
        """Tells how many entries a stream has."""
    async def xpending(self, name: K, groupname: K) -> dict[str, Any]:
        """Sums up or lists the entries that a group has got and not yet acknowledged."""
    async def xpending_range(self, name: K, groupname: K, min: Id, max: Id, count: int, consumername: K | None=None, idle: int | None=None) -> list[dict[str, Any]]:
        """Sums up or lists the entries that a group has got and not yet acknowledged."""
    async def xrange(self, name: K, min: Id='-', max: Id='+', count: int | None=None) -> list[tuple[S, dict[S, S]]]:
        """Reads the entries of a stream between two ids, oldest first."""
    async def xread(self, streams: Streams, count: int | None=None, block: int | None=None, max_count: int | None=None, max_size: int | None=None) -> Any:
        """Reads the entries after given ids from streams. With BLOCK, it waits for some."""
    async def xreadgroup(self, groupname: K, consumername: K, streams: Streams, count: int | None=None, block: int | None=None, noack: bool=False, claim_min_idle_time: int | None=None, max_count: int | None=None, max_size: int | None=None) -> Any:
        """Gives a consumer its group's next entries, or its own pending ones. With BLOCK, it waits for some."""
    async def xrevrange(self, name: K, max: Id='+', min: Id='-', count: int | None=None) -> list[tuple[S, dict[S, S]]]:
        """Reads the entries of a stream between two ids, newest first."""
    async def xtrim(self, name: K, maxlen: int | None=None, approximate: bool=True, minid: Id | None=None, limit: int | None=None, ref_policy: str | None=None) -> int:
        """Drops the oldest entries of a stream, down to a length or up to an id."""
    async def eval(self, script: str, numkeys: int, *keys_and_args: V) -> Any:
        """Runs Lua source with keys and arguments, as one atomic step."""
    async def eval_ro(self, script: str, numkeys: int, *keys_and_args: V) -> Any:
        """Works like EVAL, but the script may not write."""
    async def evalsha(self, sha: str, numkeys: int, *keys_and_args: V) -> Any:
        """Works like EVAL on a script that is already loaded, named by its SHA-1."""
    async def evalsha_ro(self, sha: str, numkeys: int, *keys_and_args: V) -> Any:
        """Works like EVALSHA, but the script may not write."""
    async def fcall(self, function: str, numkeys: int, *keys_and_args: V) -> Any:
        """Runs a function of a loaded library with keys and arguments, as one atomic step."""
    async def fcall_ro(self, function: str, numkeys: int, *keys_and_args: V) -> Any:
        """Works like FCALL, for a function with the flag no-writes."""
    async def function_delete(self, library: str) -> bool:
        """Removes one library with all that it has registered."""
    async def function_dump(self) -> bytes:
        """Encodes all libraries in the binary form that FUNCTION RESTORE reads."""
    async def function_flush(self, mode: str='SYNC') -> bool:
        """Removes every library. SYNC and ASYNC do the same."""
    async def function_kill(self) -> Any:
        """Always answers NOTBUSY: a node stops a function that runs too long by itself."""
    async def function_list(self, library: str='*', withcode: bool=False) -> list[Any]:
        """Describes the libraries and their functions. WITHCODE adds the source."""
    async def function_load(self, code: str, replace: bool=False) -> S:
        """Adds a library from its Lua source. REPLACE allows a name that is in use."""
    async def function_restore(self, payload: bytes, policy: str='APPEND') -> bool:
        """Adds the libraries of a FUNCTION DUMP. A name in use fails, unless REPLACE or FLUSH clears it."""
    async def function_stats(self) -> list[Any]:
        """Counts the libraries and their functions."""
    async def script_exists(self, *args: str) -> list[bool]:
        """Replies 1 for each SHA-1 whose script is loaded, and 0 for the others."""
    async def script_flush(self, sync_type: str | None=None) -> bool:
        """Makes all nodes forget their scripts. SYNC and ASYNC do the same."""
    async def script_kill(self) -> bool:
        """Always answers NOTBUSY: a node stops a script that runs too long by itself."""
    async def script_load(self, script: str) -> str:
        """Makes a script known to all nodes, and replies with its SHA-1 for EVALSHA."""
    async def acl_cat(self, category: str | None=None) -> list[str]:
        """Names the permission categories, or the commands that one of them covers."""
    async def acl_deluser(self, *username: str) -> int:
        """Removes users on all nodes, and closes their connections."""
    async def acl_dryrun(self, username: str, *args: V) -> S:
        """Tells whether a user may send a request, which does not run."""
    async def acl_genpass(self, bits: int | None=None) -> str:
        """Makes a random password in hexadecimal digits, of 256 bits by default."""
    async def acl_getuser(self, username: str) -> dict[str, Any] | None:
        """Shows one user's flags, password hashes and permissions."""
    async def acl_help(self) -> list[str]:
        """Lists the subcommands that work here, with their arguments."""
    async def acl_list(self) -> list[str]:
        """Describes each user in one line of rules."""
    async def acl_load(self) -> bool:
        """Is refused: users come from the cluster's settings, not from an ACL file."""
    async def acl_log(self, count: int | None=None) -> list[dict[str, Any]]:
        """Shows the requests and logins that this node has refused, or forgets them."""
    async def acl_log_reset(self) -> bool:
        """Shows the requests and logins that this node has refused, or forgets them."""
    async def acl_save(self) -> bool:
        """Is refused: CONFIG REWRITE stores the users instead."""
    async def acl_setuser(self, username: str, enabled: bool=False, nopass: bool=False, passwords: Keys | None=None, hashed_passwords: Keys | None=None, categories: Keys | None=None, commands: Keys | None=None, keys: Keys | None=None, channels: Keys | None=None, selectors: list[Any] | None=None, reset: bool=False, reset_keys: bool=False, reset_channels: bool=False, reset_passwords: bool=False) -> bool:
        """Applies rules to a user on all nodes. An unknown name makes a new user."""
    async def acl_users(self) -> list[str]:
        """Names the cluster's users."""
    async def acl_whoami(self) -> str:
        """Tells as which user this connection is logged in."""
    async def bgrewriteaof(self) -> bool:
        """Is refused: a node has no append-only file to rewrite."""
    async def bgsave(self, schedule: bool=True) -> bool:
        """Starts a snapshot or backup of this node, and replies without waiting for it."""
    async def client_getname(self) -> str | None:
        """Tells the label that CLIENT SETNAME gave this connection."""
    async def client_id(self) -> int:
        """Tells the number that identifies this connection."""
    async def client_info(self) -> dict[str, Any]:
        """Describes this connection in one line, as CLIENT LIST does."""
    async def client_kill(self, address: str) -> bool:
        """Disconnects clients of this node, or by their ids those of any node."""
    async def client_kill_filter(self, _id: V | None=None, _type: str | None=None, addr: str | None=None, skipme: bool | None=None, laddr: str | None=None, user: str | None=None, maxage: int | None=None) -> int:
        """Disconnects clients of this node, or by their ids those of any node."""
    async def client_list(self, _type: str | None=None, client_id: list[Any] | None=None) -> list[dict[str, str]]:
        """Describes the clients of all nodes, or at a shard_port those of this node."""
    async def client_no_evict(self, mode: str) -> Any:
        """Sets a flag that CLIENT LIST shows. No client is evicted either way."""
    async def client_no_touch(self, mode: str) -> Any:
        """Sets a flag that CLIENT LIST shows. Reads count as access either way."""
    async def client_pause(self, timeout: int, all: bool=True) -> bool:
        """Holds back the writes, or all requests, of this node's clients for a time."""
    async def client_setinfo(self, attr: str, value: str) -> bool:
        """Records the name or version of the client library, for CLIENT LIST."""
    async def client_setname(self, name: str) -> bool:
        """Labels this connection, for CLIENT LIST and the slow log."""
    async def client_trackinginfo(self) -> list[Any]:
        """Shows the options with which this connection tracks keys."""
    async def client_getredir(self) -> int:
        """Tells which connection gets this one's invalidations: its id, 0 for itself, -1 without tracking."""
    async def client_unblock(self, client_id: int, error: bool=False) -> bool:
        """Ends another connection's wait in a blocking command, as a timeout or with an error."""
    async def client_unpause(self) -> Any:
        """Ends a CLIENT PAUSE of this node early."""
    async def command(self) -> dict[str, Any]:
        """Describes every command: its arity, flags and the places of its keys."""
    async def command_count(self) -> int:
        """Tells how many commands this node knows."""
    async def command_getkeys(self, *args: V) -> list[str]:
        """Picks out the keys of a request, which does not run."""
    async def command_getkeysandflags(self, *args: V) -> list[Any]:
        """Picks out the keys of a request, and says how it would use each."""
    async def command_list(self, module: str | None=None, category: str | None=None, pattern: str | None=None) -> list[S]:
        """Names the commands and subcommands, or those that pass a filter."""
    async def config_get(self, pattern: str='*', *args: str) -> dict[str, str]:
        """Shows the settings whose names match patterns, with their values."""
    async def config_resetstat(self) -> bool:
        """Sets this node's counters in INFO back to zero."""
    async def config_rewrite(self) -> Any:
        """Saves the changed settings and users, so that they outlast a restart."""
    async def config_set(self, name: str, value: V, *args: V) -> bool:
        """Changes settings while the node runs. Most apply to this node only."""
    async def dbsize(self) -> int:
        """Counts the keys of the selected database in the whole cluster."""
    async def echo(self, value: V) -> S:
        """Replies with its argument."""
    async def flushall(self, asynchronous: bool=False) -> bool:
        """Empties every database in the whole cluster."""
    async def flushdb(self, asynchronous: bool=False) -> bool:
        """Empties the selected database in the whole cluster."""
    async def info(self, section: str | None=None, *args: str) -> dict[str, Any]:
        """Reports the state and counters of this node as text, in sections."""
    async def lastsave(self) -> Any:
        """Tells when this node last wrote a snapshot, or else when it started, in Unix seconds."""
    async def latency_history(self, event: str) -> list[Any]:
        """Lists the recent spikes of an event, each with its time and its milliseconds."""
    async def latency_latest(self) -> list[Any]:
        """Shows the last spike and the longest one of each event."""
    async def latency_reset(self, *events: str) -> int:
        """Forgets the spikes of the named events, or of all."""
    async def lolwut(self, *version_numbers: V) -> S:
        """Draws the ring with its primaries, or another picture, above the version."""
    async def memory_malloc_stats(self) -> S:
        """Only says that this node's allocator keeps no statistics."""
    async def memory_purge(self) -> bool:
        """Runs the garbage collector. The node answers nobody meanwhile."""
    async def memory_stats(self) -> dict[str, Any]:
        """Gives figures on this node's memory, keys and buffers."""
    async def memory_usage(self, key: K, samples: int | None=None) -> int | None:
        """Tells about how many bytes a key takes. SAMPLES 0 looks at every element."""
    async def module_list(self) -> list[Any]:
        """Replies with an empty list, because a node itself loads no modules."""
    async def object(self, infotype: str, key: K) -> Any:
        """Groups the subcommands that tell how a key is kept and used."""
    async def ping(self) -> bool:
        """Replies PONG, or with its argument, to show that the node answers."""
    async def publish(self, channel: K, message: V) -> int:
        """Sends a message to a channel's subscribers on all nodes, and counts them."""
    async def pubsub_channels(self, pattern: K='*') -> list[S]:
        """Names the channels with a subscriber on any node, or those that fit a pattern."""
    async def pubsub_numpat(self) -> int:
        """Tells how many different patterns have a subscriber on any node."""
    async def pubsub_numsub(self, *args: K) -> list[tuple[S, int]]:
        """Counts each named channel's subscribers on all nodes, without those of patterns."""
    async def pubsub_shardchannels(self, pattern: K='*') -> list[S]:
        """Works like PUBSUB CHANNELS, for the channels of SSUBSCRIBE."""
    async def pubsub_shardnumsub(self, *args: K) -> list[tuple[S, int]]:
        """Works like PUBSUB NUMSUB, for the channels of SSUBSCRIBE."""
    async def replicaof(self, *args: V) -> Any:
        """Accepts only NO ONE, without effect: the ring decides who copies what."""
    async def role(self) -> list[Any]:
        """Tells which part this node plays, in the terms of Redis's replication."""
    async def save(self) -> bool:
        """Writes a snapshot or backup of this node. Only this connection waits for it."""
    async def scan(self, cursor: int=0, match: K | None=None, count: int | None=None, _type: str | None=None) -> tuple[int, list[S]]:
        """Pages through the selected database's key names with a cursor, which works on any node."""
    async def slowlog_get(self, num: int | None=None) -> list[dict[str, Any]]:
        """Shows the newest slow commands with their microseconds and clients: 10 by default, all for -1."""
    async def slowlog_len(self) -> int:
        """Tells how many slow commands this node remembers."""
    async def slowlog_reset(self) -> bool:
        """Makes this node forget its slow commands."""
    async def spublish(self, shard_channel: K, message: V) -> int:
        """Works like PUBLISH, for the subscribers of SSUBSCRIBE."""
    async def swapdb(self, first: int, second: int) -> bool:
        """Is refused: databases cannot trade their numbers."""
    async def time(self) -> tuple[int, int]:
        """Reads this node's clock, as Unix seconds and microseconds."""
    async def wait(self, num_replicas: int, timeout: int) -> int:
        """Waits until enough other replicas in this datacenter have the writes so far, and counts them."""
    async def waitaof(self, num_local: int, num_replicas: int, timeout: int) -> list[int]:
        """Replies 0 0 at once, because there is no append-only file. It fails unless numlocal is 0."""

class SyncCommands(Commands[S]):
    """Methods that block."""

    def append(self, key: K, value: V) -> int:
        """Adds bytes at the end of a string, and replies with its new length. A missing key starts empty."""
    def bitcount(self, key: K, start: int | None=None, end: int | None=None, mode: str | None=None) -> int:
        """Tells how many bits are 1 in a string, or in a range of it."""
    def bitfield_ro(self, key: K, encoding: str, offset: V, items: list[Any] | None=None) -> list[int]:
        """Reads integers of any width at bit offsets of a string."""
    def bitop(self, operation: str, dest: K, *keys: K) -> int:
        """Combines strings bit by bit, and writes the outcome to a key."""
    def bitpos(self, key: K, bit: int, start: int | None=None, end: int | None=None, mode: str | None=None) -> int:
        """Tells the offset at which a string first has a 0, or a 1."""
    def copy(self, source: K, destination: K, destination_db: int | None=None, replace: bool=False) -> bool:
        """Duplicates a value and its expiry time under another name, or in another database."""
    def decr(self, name: K, amount: int=1) -> int:
        """Subtracts an amount from the integer at a key, and replies with the outcome."""
    def decrby(self, name: K, amount: int=1) -> int:
        """Subtracts an amount from the integer at a key, and replies with the outcome."""
    def delete(self, *names: K) -> int:
        """Removes keys of any type, and tells how many of them existed."""
    def dump(self, name: K) -> bytes | None:
        """Encodes a value in the binary form that RESTORE reads."""
    def exists(self, *names: K) -> int:
        """Tells how many of the named keys are present. A repeated name counts again."""
    def expire(self, name: K, time: Seconds, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> bool:
        """Makes a key expire after a number of seconds."""
    def expireat(self, name: K, when: When, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> bool:
        """Makes a key expire at a Unix time in seconds."""
    def expiretime(self, key: K) -> int:
        """Tells when a key expires, in Unix seconds: -1 for never, -2 for a missing key."""
    def get(self, name: K) -> S | None:
        """Reads a string. A missing key gives nil."""
    def getbit(self, name: K, offset: int) -> int:
        """Reads one bit of a string. Bits past its end are 0."""
    def getdel(self, name: K) -> S | None:
        """Reads a string and removes its key in one step."""
    def getex(self, name: K, ex: Seconds | None=None, px: Seconds | None=None, exat: When | None=None, pxat: When | None=None, persist: bool=False) -> S | None:
        """Reads a string, and can set or remove its expiry time in the same step."""
    def getrange(self, key: K, start: int, end: int) -> S:
        """Reads the bytes of a string between two offsets, both included."""
    def getset(self, name: K, value: V) -> S | None:
        """Writes a string, and replies with the one that it replaces."""
    def incr(self, name: K, amount: int=1) -> int:
        """Adds an amount to the integer at a key, and replies with the sum."""
    def incrby(self, name: K, amount: int=1) -> int:
        """Adds an amount to the integer at a key, and replies with the sum."""
    def incrbyfloat(self, name: K, amount: float=1.0) -> float:
        """Adds a decimal number to the number at a key, and replies with the sum."""
    def increx(self, name: K, *, byfloat: float | None=None, byint: int | None=None, lbound: V | None=None, ubound: V | None=None, saturate: bool=False, ex: Seconds | None=None, px: Seconds | None=None, exat: When | None=None, pxat: When | None=None, persist: bool=False, enx: bool=False) -> list[Any]:
        """"""
    def keys(self, pattern: K='*') -> list[S]:
        """Lists every key in the cluster whose name fits a glob pattern."""
    def lcs(self, key1: K, key2: K, len: bool=False, idx: bool=False, minmatchlen: int=0, withmatchlen: bool=False) -> Any:
        """Compares two strings for the longest run of bytes, with gaps allowed, that both have in order."""
    def mget(self, keys: Keys, *args: K) -> list[S | None]:
        """Reads several strings, with nil for each key that holds none."""
    def move(self, name: K, db: int) -> bool:
        """Takes a key out of this database and into another, unless the name is taken there."""
    def mset(self, mapping: Pairs) -> bool:
        """Writes several strings. Keys of different primaries are written in separate steps."""
    def msetex(self, mapping: Pairs, data_persist_option: Any | None=None, ex: Seconds | None=None, px: Seconds | None=None, exat: When | None=None, pxat: When | None=None, keepttl: bool=False) -> int:
        """Writes several strings with one expiry time, under an optional condition."""
    def msetnx(self, mapping: Pairs) -> bool:
        """Writes several strings if none of the keys is present, and otherwise nothing."""
    def persist(self, name: K) -> bool:
        """Makes a key stay, by removing its expiry time."""
    def pexpire(self, name: K, time: Seconds, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> bool:
        """Makes a key expire after a number of milliseconds."""
    def pexpireat(self, name: K, when: When, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> bool:
        """Makes a key expire at a Unix time in milliseconds."""
    def pexpiretime(self, key: K) -> int:
        """Tells when a key expires, in Unix milliseconds: -1 for never, -2 for a missing key."""
    def psetex(self, name: K, time_ms: Seconds, value: V) -> bool:
        """Writes a string that expires after a number of milliseconds."""
    def pttl(self, name: K) -> int:
        """Tells how many milliseconds a key has left: -1 without a limit, -2 for a missing key."""
    def randomkey(self) -> S | None:
        """Picks the name of one key in the cluster by chance."""
    def rename(self, src: K, dst: K) -> bool:
        """Gives a key another name, and replaces whatever had that name."""
    def renamenx(self, src: K, dst: K) -> bool:
        """Gives a key another name, unless that name is taken."""
    def restore(self, name: K, ttl: float, value: bytes, replace: bool=False, absttl: bool=False, idletime: int | None=None, frequency: int | None=None) -> bool:
        """Writes a value that DUMP has encoded, with an optional expiry time."""
    def set(self, name: K, value: V, ex: Seconds | None=None, px: Seconds | None=None, nx: bool=False, xx: bool=False, keepttl: bool=False, get: bool=False, exat: When | None=None, pxat: When | None=None, ifeq: V | None=None, ifne: V | None=None, ifdeq: str | None=None, ifdne: str | None=None) -> Any:
        """Writes a string over whatever the key held. Options add conditions and an expiry time."""
    def setbit(self, name: K, offset: int, value: int) -> int:
        """Writes one bit of a string, which grows as needed, and replies with the old bit."""
    def setex(self, name: K, time: Seconds, value: V) -> bool:
        """Writes a string that expires after a number of seconds."""
    def setnx(self, name: K, value: V) -> bool:
        """Writes a string unless the key is present, and replies 1 if it did."""
    def setrange(self, name: K, offset: int, value: V) -> int:
        """Writes bytes into a string from an offset on. A gap is filled with zero bytes."""
    def sort(self, name: K, start: int | None=None, num: int | None=None, by: K | None=None, get: Keys | None=None, desc: bool=False, alpha: bool=False, store: K | None=None, groups: bool=False) -> Any:
        """Orders a list, set or sorted set by its elements or by other keys, and can write the outcome."""
    def sort_ro(self, key: K, start: int | None=None, num: int | None=None, by: K | None=None, get: Keys | None=None, desc: bool=False, alpha: bool=False) -> list[S]:
        """Works like SORT, without STORE."""
    def strlen(self, name: K) -> int:
        """Tells how many bytes a string has. A missing key has 0."""
    def substr(self, name: K, start: int, end: int=-1) -> S:
        """Is the older name of GETRANGE."""
    def touch(self, *args: K) -> int:
        """Marks keys as just used, on one replica, and tells how many are present."""
    def ttl(self, name: K) -> int:
        """Tells how many seconds a key has left: -1 without a limit, -2 for a missing key."""
    def type(self, name: K) -> S:
        """Names the kind of value at a key, or replies none."""
    def unlink(self, *names: K) -> int:
        """Is another name of DEL."""
    def hdel(self, name: K, *keys: K) -> int:
        """Removes fields from a hash, and tells how many existed. An empty hash disappears."""
    def hexists(self, name: K, key: K) -> bool:
        """Replies 1 if a hash has a field, and otherwise 0."""
    def hexpire(self, name: K, seconds: Seconds, *fields: K, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> list[int]:
        """Makes fields of a hash expire after a number of seconds."""
    def hexpireat(self, name: K, unix_time_seconds: When, *fields: K, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> list[int]:
        """Makes fields of a hash expire at a Unix time in seconds."""
    def hexpiretime(self, key: K, *fields: K) -> list[int]:
        """Tells when fields of a hash expire, in Unix seconds."""
    def hget(self, name: K, key: K) -> S | None:
        """Reads one field of a hash. A missing field gives nil."""
    def hgetall(self, name: K) -> dict[S, S]:
        """Reads a whole hash, each field with its value."""
    def hgetdel(self, name: K, *keys: K) -> list[S | None]:
        """Reads fields of a hash and removes them in one step."""
    def hgetex(self, name: K, *keys: K, ex: Seconds | None=None, px: Seconds | None=None, exat: When | None=None, pxat: When | None=None, persist: bool=False) -> list[S | None]:
        """Reads fields of a hash, and can set or remove their expiry times in the same step."""
    def hincrby(self, name: K, key: K, amount: int=1) -> int:
        """Adds an integer to a field of a hash, and replies with the sum. A missing field counts as 0."""
    def hincrbyfloat(self, name: K, key: K, amount: float=1.0) -> float:
        """Adds a decimal number to a field of a hash, and replies with the sum."""
    def hkeys(self, name: K) -> list[S]:
        """Names the fields of a hash, without their values."""
    def hlen(self, name: K) -> int:
        """Tells how many fields a hash has."""
    def hmget(self, name: K, keys: Keys, *args: K) -> list[S | None]:
        """Reads the named fields of a hash, with nil for each missing one."""
    def hmset(self, name: K, mapping: Pairs) -> bool:
        """Works like HSET, but replies OK."""
    def hpersist(self, name: K, *fields: K) -> list[int]:
        """Makes fields of a hash stay, by removing their expiry times."""
    def hpexpire(self, name: K, milliseconds: Seconds, *fields: K, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> list[int]:
        """Makes fields of a hash expire after a number of milliseconds."""
    def hpexpireat(self, name: K, unix_time_milliseconds: When, *fields: K, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> list[int]:
        """Makes fields of a hash expire at a Unix time in milliseconds."""
    def hpexpiretime(self, key: K, *fields: K) -> list[int]:
        """Tells when fields of a hash expire, in Unix milliseconds."""
    def hpttl(self, key: K, *fields: K) -> list[int]:
        """Tells how many milliseconds fields of a hash have left."""
    def hrandfield(self, key: K, count: int | None=None, withvalues: bool=False) -> Any:
        """Picks fields of a hash by chance. A negative count allows repeats."""
    def hscan(self, name: K, cursor: int=0, match: K | None=None, count: int | None=None, no_values: bool=False) -> tuple[int, Any]:
        """Pages through a hash with a cursor, which works on any replica."""
    def hset(self, name: K, key: K | None=None, value: V | None=None, mapping: Pairs | None=None, items: list[V] | None=None) -> int:
        """Writes fields of a hash, and tells how many of them are new."""
    def hsetex(self, name: K, key: K | None=None, value: V | None=None, mapping: Pairs | None=None, items: list[V] | None=None, ex: Seconds | None=None, px: Seconds | None=None, exat: When | None=None, pxat: When | None=None, data_persist_option: Any | None=None, keepttl: bool=False) -> int:
        """Writes fields of a hash together with an expiry time, under optional conditions."""
    def hsetnx(self, name: K, key: K, value: V) -> int:
        """Writes a field of a hash unless the hash already has it."""
    def hstrlen(self, name: K, key: K) -> int:
        """Tells how many bytes the value of a hash's field has."""
    def httl(self, key: K, *fields: K) -> list[int]:
        """Tells how many seconds fields of a hash have left."""
    def hvals(self, name: K) -> list[S]:
        """Reads the values of a hash, without their fields."""
    def blmove(self, first_list: K, second_list: K, timeout: float, src: str='LEFT', dest: str='RIGHT') -> S | None:
        """Works like LMOVE, but waits up to a timeout while the source is empty."""
    def blmpop(self, timeout: float, numkeys: int, *args: K, direction: str, count: int=1) -> list[Any] | None:
        """Works like LMPOP, but waits up to a timeout while all the lists are empty."""
    def blpop(self, keys: Keys, timeout: float=0) -> tuple[S, S] | None:
        """Takes the head of the first list that has one, and waits up to a timeout if none has."""
    def brpop(self, keys: Keys, timeout: float=0) -> tuple[S, S] | None:
        """Takes the tail of the first list that has one, and waits up to a timeout if none has."""
    def brpoplpush(self, src: K, dst: K, timeout: float=0) -> S | None:
        """Works like RPOPLPUSH, but waits up to a timeout while the source is empty."""
    def lindex(self, name: K, index: int) -> S | None:
        """Reads the element at a position of a list. Negative positions count from the tail."""
    def linsert(self, name: K, where: str, refvalue: V, value: V) -> int:
        """Puts an element into a list, next to the first one that equals a pivot."""
    def llen(self, name: K) -> int:
        """Tells how many elements a list has."""
    def lmove(self, first_list: K, second_list: K, src: str='LEFT', dest: str='RIGHT') -> S | None:
        """Takes an element from one end of a list, and puts it at an end of another or the same list."""
    def lmpop(self, num_keys: int, *args: K, direction: str, count: int=1) -> list[Any] | None:
        """Takes elements from one end of the first list that has any."""
    def lpop(self, name: K, count: int | None=None) -> Any:
        """Takes one element, or several, from the head of a list. An empty list disappears."""
    def lpos(self, name: K, value: V, rank: int | None=None, count: int | None=None, maxlen: int | None=None) -> Any:
        """Searches a list for an element, and tells at which positions it stands."""
    def lpush(self, name: K, *values: V) -> int:
        """Puts elements at the head of a list, and replies with its new length."""
    def lpushx(self, name: K, *values: V) -> int:
        """Works like LPUSH, but does nothing to a missing key."""
    def lrange(self, name: K, start: int, end: int) -> list[S]:
        """Reads the elements of a list between two positions, both included."""
    def lrem(self, name: K, count: int, value: V) -> int:
        """Takes the elements that equal a value out of a list, all or up to a count."""
    def lset(self, name: K, index: int, value: V) -> bool:
        """Replaces the element at a position of a list."""
    def ltrim(self, name: K, start: int, end: int) -> bool:
        """Cuts a list down to the part between two positions."""
    def rpop(self, name: K, count: int | None=None) -> Any:
        """Takes one element, or several, from the tail of a list. An empty list disappears."""
    def rpoplpush(self, src: K, dst: K) -> S | None:
        """Takes the tail of a list, and makes it the head of another or the same list."""
    def rpush(self, name: K, *values: V) -> int:
        """Puts elements at the tail of a list, and replies with its new length."""
    def rpushx(self, name: K, *values: V) -> int:
        """Works like RPUSH, but does nothing to a missing key."""
    def sadd(self, name: K, *values: V) -> int:
        """Puts members into a set, and tells how many of them are new."""
    def scard(self, name: K) -> int:
        """Tells how many members a set has."""
    def sdiff(self, keys: Keys, *args: K) -> builtins.set[S]:
        """Lists the members of the first set that none of the others has."""
    def sdiffstore(self, dest: K, keys: Keys, *args: K) -> int:
        """Works like SDIFF, but writes the members to a key and counts them."""
    def sinter(self, keys: Keys, *args: K) -> builtins.set[S]:
        """Lists the members that all the sets have in common."""
    def sintercard(self, numkeys: int, keys: Keys, limit: int=0) -> int:
        """Counts the members that all the sets have in common, up to an optional limit."""
    def sinterstore(self, dest: K, keys: Keys, *args: K) -> int:
        """Works like SINTER, but writes the members to a key and counts them."""
    def sismember(self, name: K, value: V) -> int:
        """Replies 1 if a set has a member, and otherwise 0."""
    def smembers(self, name: K) -> builtins.set[S]:
        """Reads a whole set, in no particular order."""
    def smismember(self, name: K, values: Keys, *args: V) -> list[int]:
        """Works like SISMEMBER for several members, with a reply for each."""
    def smove(self, src: K, dst: K, value: V) -> bool:
        """Takes a member out of one set and puts it into another, in one step."""
    def spop(self, name: K, count: int | None=None) -> Any:
        """Takes members out of a set by chance, and replies with them."""
    def srandmember(self, name: K, number: int | None=None) -> Any:
        """Picks members of a set by chance, and leaves them in it. A negative count allows repeats."""
    def srem(self, name: K, *values: V) -> int:
        """Takes members out of a set, and tells how many it had. An empty set disappears."""
    def sscan(self, name: K, cursor: int=0, match: K | None=None, count: int | None=None) -> tuple[int, list[S]]:
        """Pages through a set with a cursor, which works on any replica."""
    def sunion(self, keys: Keys, *args: K) -> builtins.set[S]:
        """Lists the members that at least one of the sets has."""
    def sunionstore(self, dest: K, keys: Keys, *args: K) -> int:
        """Works like SUNION, but writes the members to a key and counts them."""
    def bzmpop(self, timeout: float, numkeys: int, keys: Keys, min: bool=False, max: bool=False, count: int=1) -> list[Any] | None:
        """Works like ZMPOP, but waits up to a timeout while all the sorted sets are empty."""
    def bzpopmax(self, keys: Keys, timeout: float=0) -> tuple[S, S, float] | None:
        """Takes the top-scored member of the first sorted set that has one, or waits up to a timeout."""
    def bzpopmin(self, keys: Keys, timeout: float=0) -> tuple[S, S, float] | None:
        """Takes the bottom-scored member of the first sorted set that has one, or waits up to a timeout."""
    def zadd(self, name: K, mapping: Scores, nx: bool=False, xx: bool=False, ch: bool=False, incr: bool=False, gt: bool=False, lt: bool=False) -> Any:
        """Puts members with scores into a sorted set, or gives them new scores. Options add conditions."""
    def zcard(self, name: K) -> int:
        """Tells how many members a sorted set has."""
    def zcount(self, name: K, min: Bound, max: Bound) -> int:
        """Tells how many members of a sorted set score between two bounds."""
    def zdiff(self, keys: Keys, withscores: bool=False) -> list[Any]:
        """Lists the members of the first sorted set that none of the others has."""
    def zdiffstore(self, dest: K, keys: Keys) -> int:
        """Works like ZDIFF, but writes the members to a key and counts them."""
    def zincrby(self, name: K, amount: float, value: V) -> float:
        """Adds an amount to a member's score, and replies with the sum. A new member starts at 0."""
    def zinter(self, keys: Keys, aggregate: str | None=None, withscores: bool=False) -> list[Any]:
        """Lists the members that all the sorted sets have in common, with their scores combined."""
    def zintercard(self, numkeys: int, keys: Keys, limit: int=0) -> int:
        """Counts the members that all the sorted sets have in common, up to an optional limit."""
    def zinterstore(self, dest: K, keys: Keys, aggregate: str | None=None) -> int:
        """Works like ZINTER, but writes the members to a key and counts them."""
    def zlexcount(self, name: K, min: Bound, max: Bound) -> int:
        """Tells how many members lie between two names, in a sorted set with equal scores."""
    def zmpop(self, num_keys: int, keys: Keys, min: bool=False, max: bool=False, count: int=1) -> list[Any] | None:
        """Takes members from the bottom or the top of the first sorted set that has any."""
    def zmscore(self, key: K, members: Keys) -> list[float | None]:
        """Works like ZSCORE for several members, with a reply for each."""
    def zpopmax(self, name: K, count: int | None=None) -> list[tuple[S, float]]:
        """Takes members from the top of a sorted set, and replies with them and their scores."""
    def zpopmin(self, name: K, count: int | None=None) -> list[tuple[S, float]]:
        """Takes members from the bottom of a sorted set, and replies with them and their scores."""
    def zrandmember(self, key: K, count: int | None=None, withscores: bool=False) -> Any:
        """Picks members of a sorted set by chance. A negative count allows repeats."""
    def zrange(self, name: K, start: Bound, end: Bound, desc: bool=False, withscores: bool=False, score_cast_func: Cast=float, byscore: bool=False, bylex: bool=False, offset: int | None=None, num: int | None=None, use_rev: bool=False) -> list[Any]:
        """Reads a part of a sorted set, chosen by rank, score or name, in either direction."""
    def zrangebylex(self, name: K, min: Bound, max: Bound, start: int | None=None, num: int | None=None) -> list[S]:
        """Reads the members between two names, from a sorted set with equal scores."""
    def zrangebyscore(self, name: K, min: Bound, max: Bound, start: int | None=None, num: int | None=None, withscores: bool=False, score_cast_func: Cast=float) -> list[Any]:
        """Reads the members that score between two bounds, lowest first."""
    def zrangestore(self, dest: K, name: K, start: Bound, end: Bound, byscore: bool=False, bylex: bool=False, desc: bool=False, offset: int | None=None, num: int | None=None) -> int:
        """Works like ZRANGE, but writes the members to a key and counts them."""
    def zrank(self, name: K, value: V, withscore: bool=False, score_cast_func: Cast=float) -> Any:
        """Tells a member's position in a sorted set, where the lowest score has 0."""
    def zrem(self, name: K, *values: V) -> int:
        """Takes members out of a sorted set, and tells how many it had. An empty one disappears."""
    def zremrangebylex(self, name: K, min: Bound, max: Bound) -> int:
        """Drops the members between two names, from a sorted set with equal scores."""
    def zremrangebyrank(self, name: K, min: int, max: int) -> int:
        """Drops the members between two positions of a sorted set."""
    def zremrangebyscore(self, name: K, min: Bound, max: Bound) -> int:
        """Drops the members of a sorted set that score between two bounds."""
    def zrevrange(self, name: K, start: int, end: int, withscores: bool=False, score_cast_func: Cast=float) -> list[Any]:
        """Reads the members between two positions, counted from the highest score."""
    def zrevrangebylex(self, name: K, max: Bound, min: Bound, start: int | None=None, num: int | None=None) -> list[S]:
        """Works like ZRANGEBYLEX, from the last name to the first."""
    def zrevrangebyscore(self, name: K, max: Bound, min: Bound, start: int | None=None, num: int | None=None, withscores: bool=False, score_cast_func: Cast=float) -> list[Any]:
        """Reads the members that score between two bounds, highest first."""
    def zrevrank(self, name: K, value: V, withscore: bool=False, score_cast_func: Cast=float) -> Any:
        """Tells a member's position in a sorted set, where the highest score has 0."""
    def zscan(self, name: K, cursor: int=0, match: K | None=None, count: int | None=None, score_cast_func: Cast=float) -> tuple[int, list[tuple[S, float]]]:
        """Pages through a sorted set with a cursor, which works on any replica."""
    def zscore(self, name: K, value: V) -> float | None:
        """Reads one member's score. A missing member gives nil."""
    def zunion(self, keys: Keys, aggregate: str | None=None, withscores: bool=False, score_cast_func: Cast=float) -> list[Any]:
        """Lists the members that at least one of the sorted sets has, with their scores combined."""
    def zunionstore(self, dest: K, keys: Keys, aggregate: str | None=None) -> int:
        """Works like ZUNION, but writes the members to a key and counts them."""
    def geoadd(self, name: K, values: list[Any], nx: bool=False, xx: bool=False, ch: bool=False) -> int:
        """Puts named places into a sorted set, by longitude and latitude."""
    def geodist(self, name: K, place1: V, place2: V, unit: str | None=None) -> float | None:
        """Measures how far apart two places are."""
    def geohash(self, name: K, *values: V) -> list[str | None]:
        """Encodes the positions of places as geohashes of 11 characters."""
    def geopos(self, name: K, *values: V) -> list[tuple[float, float] | None]:
        """Tells where places are, as longitude and latitude."""
    def georadius(self, name: K, longitude: float, latitude: float, radius: float, unit: str | None=None, withdist: bool=False, withcoord: bool=False, withhash: bool=False, count: int | None=None, sort: str | None=None, store: K | None=None, store_dist: K | None=None, any: bool=False) -> Any:
        """Finds the places in a circle around a point, and can write them to a key."""
    def georadiusbymember(self, name: K, member: V, radius: float, unit: str | None=None, withdist: bool=False, withcoord: bool=False, withhash: bool=False, count: int | None=None, sort: str | None=None, store: K | None=None, store_dist: K | None=None, any: bool=False) -> Any:
        """Finds the places in a circle around another place, and can write them to a key."""
    def geosearch(self, name: K, member: V | None=None, longitude: float | None=None, latitude: float | None=None, unit: str='m', radius: float | None=None, width: float | None=None, height: float | None=None, sort: str | None=None, count: int | None=None, any: bool=False, withcoord: bool=False, withdist: bool=False, withhash: bool=False) -> list[Any]:
        """Finds the places that lie in a circle, a rectangle or a polygon."""
    def geosearchstore(self, dest: K, name: K, member: V | None=None, longitude: float | None=None, latitude: float | None=None, unit: str='m', radius: float | None=None, width: float | None=None, height: float | None=None, sort: str | None=None, count: int | None=None, any: bool=False, storedist: bool=False) -> int:
        """Works like GEOSEARCH, but writes the places to a key and counts them."""
    def pfadd(self, name: K, *values: V) -> int:
        """Counts items in a HyperLogLog, and replies 1 if that has changed it."""
    def pfcount(self, *sources: K) -> int:
        """Estimates how many different items some HyperLogLogs have seen between them."""
    def pfmerge(self, dest: K, *sources: K) -> bool:
        """Folds HyperLogLogs into a destination, which then counts the items of all."""
    def xack(self, name: K, groupname: K, *ids: Id) -> int:
        """Marks entries as done for a consumer group, so that they are no longer pending."""
    def xackdel(self, name: K, groupname: K, *ids: Id, ref_policy: str='KEEPREF') -> list[int]:
        """Works like XACK and XDELEX in one step."""
    def xadd(self, name: K, fields: Pairs, id: Id='*', maxlen: int | None=None, approximate: bool=True, nomkstream: bool=False, minid: Id | None=None, limit: int | None=None, ref_policy: str | None=None) -> S | None:
        """Puts an entry at the end of a stream, and replies with its id. It can trim the stream, too."""
    def xautoclaim(self, name: K, groupname: K, consumername: K, min_idle_time: int, start_id: Id='0-0', count: int | None=None, justid: bool=False) -> list[Any]:
        """Searches a group for entries that have been pending too long, and hands them to a consumer."""
    def xclaim(self, name: K, groupname: K, consumername: K, min_idle_time: int, message_ids: Keys, idle: int | None=None, time: int | None=None, retrycount: int | None=None, force: bool=False, justid: bool=False) -> list[Any]:
        """Hands the named pending entries to another consumer, if they have been idle long enough."""
    def xdel(self, name: K, *ids: Id) -> int:
        """Removes entries from a stream by id, and tells how many it had."""
    def xdelex(self, name: K, *ids: Id, ref_policy: str='KEEPREF') -> list[int]:
        """Works like XDEL, with a choice of what happens to entries that groups still need."""
    def xgroup_create(self, name: K, groupname: K, id: Id='$', mkstream: bool=False, entries_read: int | None=None) -> bool:
        """Adds a group that reads after an id, or after the last entry for $. MKSTREAM allows a new key."""
    def xgroup_createconsumer(self, name: K, groupname: K, consumername: K) -> int:
        """Adds a consumer to a group before its first read."""
    def xgroup_delconsumer(self, name: K, groupname: K, consumername: K) -> int:
        """Removes a consumer with its pending entries, and tells how many those were."""
    def xgroup_destroy(self, name: K, groupname: K) -> bool:
        """Removes a group with its consumers and pending entries."""
    def xgroup_setid(self, name: K, groupname: K, id: Id, entries_read: int | None=None) -> bool:
        """Moves the place after which a group reads next."""
    def xinfo_consumers(self, name: K, groupname: K) -> list[dict[str, Any]]:
        """Describes each consumer of a group: its pending entries and how long it has been idle."""
    def xinfo_groups(self, name: K) -> list[dict[str, Any]]:
        """Describes each group of a stream: how far it has read, and what is pending."""
    def xinfo_stream(self, name: K, full: bool=False) -> dict[str, Any]:
        """Describes a stream's length, ids and ends. FULL adds entries, groups and consumers."""
    def xlen(self, name: K) -> int:
        """Tells how many entries a stream has."""
    def xpending(self, name: K, groupname: K) -> dict[str, Any]:
        """Sums up or lists the entries that a group has got and not yet acknowledged."""
    def xpending_range(self, name: K, groupname: K, min: Id, max: Id, count: int, consumername: K | None=None, idle: int | None=None) -> list[dict[str, Any]]:
        """Sums up or lists the entries that a group has got and not yet acknowledged."""
    def xrange(self, name: K, min: Id='-', max: Id='+', count: int | None=None) -> list[tuple[S, dict[S, S]]]:
        """Reads the entries of a stream between two ids, oldest first."""
    def xread(self, streams: Streams, count: int | None=None, block: int | None=None, max_count: int | None=None, max_size: int | None=None) -> Any:
        """Reads the entries after given ids from streams. With BLOCK, it waits for some."""
    def xreadgroup(self, groupname: K, consumername: K, streams: Streams, count: int | None=None, block: int | None=None, noack: bool=False, claim_min_idle_time: int | None=None, max_count: int | None=None, max_size: int | None=None) -> Any:
        """Gives a consumer its group's next entries, or its own pending ones. With BLOCK, it waits for some."""
    def xrevrange(self, name: K, max: Id='+', min: Id='-', count: int | None=None) -> list[tuple[S, dict[S, S]]]:
        """Reads the entries of a stream between two ids, newest first."""
    def xtrim(self, name: K, maxlen: int | None=None, approximate: bool=True, minid: Id | None=None, limit: int | None=None, ref_policy: str | None=None) -> int:
        """Drops the oldest entries of a stream, down to a length or up to an id."""
    def eval(self, script: str, numkeys: int, *keys_and_args: V) -> Any:
        """Runs Lua source with keys and arguments, as one atomic step."""
    def eval_ro(self, script: str, numkeys: int, *keys_and_args: V) -> Any:
        """Works like EVAL, but the script may not write."""
    def evalsha(self, sha: str, numkeys: int, *keys_and_args: V) -> Any:
        """Works like EVAL on a script that is already loaded, named by its SHA-1."""
    def evalsha_ro(self, sha: str, numkeys: int, *keys_and_args: V) -> Any:
        """Works like EVALSHA, but the script may not write."""
    def fcall(self, function: str, numkeys: int, *keys_and_args: V) -> Any:
        """Runs a function of a loaded library with keys and arguments, as one atomic step."""
    def fcall_ro(self, function: str, numkeys: int, *keys_and_args: V) -> Any:
        """Works like FCALL, for a function with the flag no-writes."""
    def function_delete(self, library: str) -> bool:
        """Removes one library with all that it has registered."""
    def function_dump(self) -> bytes:
        """Encodes all libraries in the binary form that FUNCTION RESTORE reads."""
    def function_flush(self, mode: str='SYNC') -> bool:
        """Removes every library. SYNC and ASYNC do the same."""
    def function_kill(self) -> Any:
        """Always answers NOTBUSY: a node stops a function that runs too long by itself."""
    def function_list(self, library: str='*', withcode: bool=False) -> list[Any]:
        """Describes the libraries and their functions. WITHCODE adds the source."""
    def function_load(self, code: str, replace: bool=False) -> S:
        """Adds a library from its Lua source. REPLACE allows a name that is in use."""
    def function_restore(self, payload: bytes, policy: str='APPEND') -> bool:
        """Adds the libraries of a FUNCTION DUMP. A name in use fails, unless REPLACE or FLUSH clears it."""
    def function_stats(self) -> list[Any]:
        """Counts the libraries and their functions."""
    def script_exists(self, *args: str) -> list[bool]:
        """Replies 1 for each SHA-1 whose script is loaded, and 0 for the others."""
    def script_flush(self, sync_type: str | None=None) -> bool:
        """Makes all nodes forget their scripts. SYNC and ASYNC do the same."""
    def script_kill(self) -> bool:
        """Always answers NOTBUSY: a node stops a script that runs too long by itself."""
    def script_load(self, script: str) -> str:
        """Makes a script known to all nodes, and replies with its SHA-1 for EVALSHA."""
    def acl_cat(self, category: str | None=None) -> list[str]:
        """Names the permission categories, or the commands that one of them covers."""
    def acl_deluser(self, *username: str) -> int:
        """Removes users on all nodes, and closes their connections."""
    def acl_dryrun(self, username: str, *args: V) -> S:
        """Tells whether a user may send a request, which does not run."""
    def acl_genpass(self, bits: int | None=None) -> str:
        """Makes a random password in hexadecimal digits, of 256 bits by default."""
    def acl_getuser(self, username: str) -> dict[str, Any] | None:
        """Shows one user's flags, password hashes and permissions."""
    def acl_help(self) -> list[str]:
        """Lists the subcommands that work here, with their arguments."""
    def acl_list(self) -> list[str]:
        """Describes each user in one line of rules."""
    def acl_load(self) -> bool:
        """Is refused: users come from the cluster's settings, not from an ACL file."""
    def acl_log(self, count: int | None=None) -> list[dict[str, Any]]:
        """Shows the requests and logins that this node has refused, or forgets them."""
    def acl_log_reset(self) -> bool:
        """Shows the requests and logins that this node has refused, or forgets them."""
    def acl_save(self) -> bool:
        """Is refused: CONFIG REWRITE stores the users instead."""
    def acl_setuser(self, username: str, enabled: bool=False, nopass: bool=False, passwords: Keys | None=None, hashed_passwords: Keys | None=None, categories: Keys | None=None, commands: Keys | None=None, keys: Keys | None=None, channels: Keys | None=None, selectors: list[Any] | None=None, reset: bool=False, reset_keys: bool=False, reset_channels: bool=False, reset_passwords: bool=False) -> bool:
        """Applies rules to a user on all nodes. An unknown name makes a new user."""
    def acl_users(self) -> list[str]:
        """Names the cluster's users."""
    def acl_whoami(self) -> str:
        """Tells as which user this connection is logged in."""
    def bgrewriteaof(self) -> bool:
        """Is refused: a node has no append-only file to rewrite."""
    def bgsave(self, schedule: bool=True) -> bool:
        """Starts a snapshot or backup of this node, and replies without waiting for it."""
    def client_getname(self) -> str | None:
        """Tells the label that CLIENT SETNAME gave this connection."""
    def client_id(self) -> int:
        """Tells the number that identifies this connection."""
    def client_info(self) -> dict[str, Any]:
        """Describes this connection in one line, as CLIENT LIST does."""
    def client_kill(self, address: str) -> bool:
        """Disconnects clients of this node, or by their ids those of any node."""
    def client_kill_filter(self, _id: V | None=None, _type: str | None=None, addr: str | None=None, skipme: bool | None=None, laddr: str | None=None, user: str | None=None, maxage: int | None=None) -> int:
        """Disconnects clients of this node, or by their ids those of any node."""
    def client_list(self, _type: str | None=None, client_id: list[Any] | None=None) -> list[dict[str, str]]:
        """Describes the clients of all nodes, or at a shard_port those of this node."""
    def client_no_evict(self, mode: str) -> Any:
        """Sets a flag that CLIENT LIST shows. No client is evicted either way."""
    def client_no_touch(self, mode: str) -> Any:
        """Sets a flag that CLIENT LIST shows. Reads count as access either way."""
    def client_pause(self, timeout: int, all: bool=True) -> bool:
        """Holds back the writes, or all requests, of this node's clients for a time."""
    def client_setinfo(self, attr: str, value: str) -> bool:
        """Records the name or version of the client library, for CLIENT LIST."""
    def client_setname(self, name: str) -> bool:
        """Labels this connection, for CLIENT LIST and the slow log."""
    def client_trackinginfo(self) -> list[Any]:
        """Shows the options with which this connection tracks keys."""
    def client_getredir(self) -> int:
        """Tells which connection gets this one's invalidations: its id, 0 for itself, -1 without tracking."""
    def client_unblock(self, client_id: int, error: bool=False) -> bool:
        """Ends another connection's wait in a blocking command, as a timeout or with an error."""
    def client_unpause(self) -> Any:
        """Ends a CLIENT PAUSE of this node early."""
    def command(self) -> dict[str, Any]:
        """Describes every command: its arity, flags and the places of its keys."""
    def command_count(self) -> int:
        """Tells how many commands this node knows."""
    def command_getkeys(self, *args: V) -> list[str]:
        """Picks out the keys of a request, which does not run."""
    def command_getkeysandflags(self, *args: V) -> list[Any]:
        """Picks out the keys of a request, and says how it would use each."""
    def command_list(self, module: str | None=None, category: str | None=None, pattern: str | None=None) -> list[S]:
        """Names the commands and subcommands, or those that pass a filter."""
    def config_get(self, pattern: str='*', *args: str) -> dict[str, str]:
        """Shows the settings whose names match patterns, with their values."""
    def config_resetstat(self) -> bool:
        """Sets this node's counters in INFO back to zero."""
    def config_rewrite(self) -> Any:
        """Saves the changed settings and users, so that they outlast a restart."""
    def config_set(self, name: str, value: V, *args: V) -> bool:
        """Changes settings while the node runs. Most apply to this node only."""
    def dbsize(self) -> int:
        """Counts the keys of the selected database in the whole cluster."""
    def echo(self, value: V) -> S:
        """Replies with its argument."""
    def flushall(self, asynchronous: bool=False) -> bool:
        """Empties every database in the whole cluster."""
    def flushdb(self, asynchronous: bool=False) -> bool:
        """Empties the selected database in the whole cluster."""
    def info(self, section: str | None=None, *args: str) -> dict[str, Any]:
        """Reports the state and counters of this node as text, in sections."""
    def lastsave(self) -> Any:
        """Tells when this node last wrote a snapshot, or else when it started, in Unix seconds."""
    def latency_history(self, event: str) -> list[Any]:
        """Lists the recent spikes of an event, each with its time and its milliseconds."""
    def latency_latest(self) -> list[Any]:
        """Shows the last spike and the longest one of each event."""
    def latency_reset(self, *events: str) -> int:
        """Forgets the spikes of the named events, or of all."""
    def lolwut(self, *version_numbers: V) -> S:
        """Draws the ring with its primaries, or another picture, above the version."""
    def memory_malloc_stats(self) -> S:
        """Only says that this node's allocator keeps no statistics."""
    def memory_purge(self) -> bool:
        """Runs the garbage collector. The node answers nobody meanwhile."""
    def memory_stats(self) -> dict[str, Any]:
        """Gives figures on this node's memory, keys and buffers."""
    def memory_usage(self, key: K, samples: int | None=None) -> int | None:
        """Tells about how many bytes a key takes. SAMPLES 0 looks at every element."""
    def module_list(self) -> list[Any]:
        """Replies with an empty list, because a node itself loads no modules."""
    def object(self, infotype: str, key: K) -> Any:
        """Groups the subcommands that tell how a key is kept and used."""
    def ping(self) -> bool:
        """Replies PONG, or with its argument, to show that the node answers."""
    def publish(self, channel: K, message: V) -> int:
        """Sends a message to a channel's subscribers on all nodes, and counts them."""
    def pubsub_channels(self, pattern: K='*') -> list[S]:
        """Names the channels with a subscriber on any node, or those that fit a pattern."""
    def pubsub_numpat(self) -> int:
        """Tells how many different patterns have a subscriber on any node."""
    def pubsub_numsub(self, *args: K) -> list[tuple[S, int]]:
        """Counts each named channel's subscribers on all nodes, without those of patterns."""
    def pubsub_shardchannels(self, pattern: K='*') -> list[S]:
        """Works like PUBSUB CHANNELS, for the channels of SSUBSCRIBE."""
    def pubsub_shardnumsub(self, *args: K) -> list[tuple[S, int]]:
        """Works like PUBSUB NUMSUB, for the channels of SSUBSCRIBE."""
    def replicaof(self, *args: V) -> Any:
        """Accepts only NO ONE, without effect: the ring decides who copies what."""
    def role(self) -> list[Any]:
        """Tells which part this node plays, in the terms of Redis's replication."""
    def save(self) -> bool:
        """Writes a snapshot or backup of this node. Only this connection waits for it."""
    def scan(self, cursor: int=0, match: K | None=None, count: int | None=None, _type: str | None=None) -> tuple[int, list[S]]:
        """Pages through the selected database's key names with a cursor, which works on any node."""
    def slowlog_get(self, num: int | None=None) -> list[dict[str, Any]]:
        """Shows the newest slow commands with their microseconds and clients: 10 by default, all for -1."""
    def slowlog_len(self) -> int:
        """Tells how many slow commands this node remembers."""
    def slowlog_reset(self) -> bool:
        """Makes this node forget its slow commands."""
    def spublish(self, shard_channel: K, message: V) -> int:
        """Works like PUBLISH, for the subscribers of SSUBSCRIBE."""
    def swapdb(self, first: int, second: int) -> bool:
        """Is refused: databases cannot trade their numbers."""
    def time(self) -> tuple[int, int]:
        """Reads this node's clock, as Unix seconds and microseconds."""
    def wait(self, num_replicas: int, timeout: int) -> int:
        """Waits until enough other replicas in this datacenter have the writes so far, and counts them."""
    def waitaof(self, num_local: int, num_replicas: int, timeout: int) -> list[int]:
        """Replies 0 0 at once, because there is no append-only file. It fails unless numlocal is 0."""

class PipelineCommands(Commands[S]):
    """Methods that queue a command."""

    def append(self, key: K, value: V) -> Self: ...
    def bitcount(self, key: K, start: int | None=None, end: int | None=None, mode: str | None=None) -> Self: ...
    def bitfield_ro(self, key: K, encoding: str, offset: V, items: list[Any] | None=None) -> Self: ...
    def bitop(self, operation: str, dest: K, *keys: K) -> Self: ...
    def bitpos(self, key: K, bit: int, start: int | None=None, end: int | None=None, mode: str | None=None) -> Self: ...
    def copy(self, source: K, destination: K, destination_db: int | None=None, replace: bool=False) -> Self: ...
    def decr(self, name: K, amount: int=1) -> Self: ...
    def decrby(self, name: K, amount: int=1) -> Self: ...
    def delete(self, *names: K) -> Self: ...
    def dump(self, name: K) -> Self: ...
    def exists(self, *names: K) -> Self: ...
    def expire(self, name: K, time: Seconds, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> Self: ...
    def expireat(self, name: K, when: When, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> Self: ...
    def expiretime(self, key: K) -> Self: ...
    def get(self, name: K) -> Self: ...
    def getbit(self, name: K, offset: int) -> Self: ...
    def getdel(self, name: K) -> Self: ...
    def getex(self, name: K, ex: Seconds | None=None, px: Seconds | None=None, exat: When | None=None, pxat: When | None=None, persist: bool=False) -> Self: ...
    def getrange(self, key: K, start: int, end: int) -> Self: ...
    def getset(self, name: K, value: V) -> Self: ...
    def incr(self, name: K, amount: int=1) -> Self: ...
    def incrby(self, name: K, amount: int=1) -> Self: ...
    def incrbyfloat(self, name: K, amount: float=1.0) -> Self: ...
    def increx(self, name: K, *, byfloat: float | None=None, byint: int | None=None, lbound: V | None=None, ubound: V | None=None, saturate: bool=False, ex: Seconds | None=None, px: Seconds | None=None, exat: When | None=None, pxat: When | None=None, persist: bool=False, enx: bool=False) -> Self: ...
    def keys(self, pattern: K='*') -> Self: ...
    def lcs(self, key1: K, key2: K, len: bool=False, idx: bool=False, minmatchlen: int=0, withmatchlen: bool=False) -> Self: ...
    def mget(self, keys: Keys, *args: K) -> Self: ...
    def move(self, name: K, db: int) -> Self: ...
    def mset(self, mapping: Pairs) -> Self: ...
    def msetex(self, mapping: Pairs, data_persist_option: Any | None=None, ex: Seconds | None=None, px: Seconds | None=None, exat: When | None=None, pxat: When | None=None, keepttl: bool=False) -> Self: ...
    def msetnx(self, mapping: Pairs) -> Self: ...
    def persist(self, name: K) -> Self: ...
    def pexpire(self, name: K, time: Seconds, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> Self: ...
    def pexpireat(self, name: K, when: When, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> Self: ...
    def pexpiretime(self, key: K) -> Self: ...
    def psetex(self, name: K, time_ms: Seconds, value: V) -> Self: ...
    def pttl(self, name: K) -> Self: ...
    def randomkey(self) -> Self: ...
    def rename(self, src: K, dst: K) -> Self: ...
    def renamenx(self, src: K, dst: K) -> Self: ...
    def restore(self, name: K, ttl: float, value: bytes, replace: bool=False, absttl: bool=False, idletime: int | None=None, frequency: int | None=None) -> Self: ...
    def set(self, name: K, value: V, ex: Seconds | None=None, px: Seconds | None=None, nx: bool=False, xx: bool=False, keepttl: bool=False, get: bool=False, exat: When | None=None, pxat: When | None=None, ifeq: V | None=None, ifne: V | None=None, ifdeq: str | None=None, ifdne: str | None=None) -> Self: ...
    def setbit(self, name: K, offset: int, value: int) -> Self: ...
    def setex(self, name: K, time: Seconds, value: V) -> Self: ...
    def setnx(self, name: K, value: V) -> Self: ...
    def setrange(self, name: K, offset: int, value: V) -> Self: ...
    def sort(self, name: K, start: int | None=None, num: int | None=None, by: K | None=None, get: Keys | None=None, desc: bool=False, alpha: bool=False, store: K | None=None, groups: bool=False) -> Self: ...
    def sort_ro(self, key: K, start: int | None=None, num: int | None=None, by: K | None=None, get: Keys | None=None, desc: bool=False, alpha: bool=False) -> Self: ...
    def strlen(self, name: K) -> Self: ...
    def substr(self, name: K, start: int, end: int=-1) -> Self: ...
    def touch(self, *args: K) -> Self: ...
    def ttl(self, name: K) -> Self: ...
    def type(self, name: K) -> Self: ...
    def unlink(self, *names: K) -> Self: ...
    def hdel(self, name: K, *keys: K) -> Self: ...
    def hexists(self, name: K, key: K) -> Self: ...
    def hexpire(self, name: K, seconds: Seconds, *fields: K, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> Self: ...
    def hexpireat(self, name: K, unix_time_seconds: When, *fields: K, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> Self: ...
    def hexpiretime(self, key: K, *fields: K) -> Self: ...
    def hget(self, name: K, key: K) -> Self: ...
    def hgetall(self, name: K) -> Self: ...
    def hgetdel(self, name: K, *keys: K) -> Self: ...
    def hgetex(self, name: K, *keys: K, ex: Seconds | None=None, px: Seconds | None=None, exat: When | None=None, pxat: When | None=None, persist: bool=False) -> Self: ...
    def hincrby(self, name: K, key: K, amount: int=1) -> Self: ...
    def hincrbyfloat(self, name: K, key: K, amount: float=1.0) -> Self: ...
    def hkeys(self, name: K) -> Self: ...
    def hlen(self, name: K) -> Self: ...
    def hmget(self, name: K, keys: Keys, *args: K) -> Self: ...
    def hmset(self, name: K, mapping: Pairs) -> Self: ...
    def hpersist(self, name: K, *fields: K) -> Self: ...
    def hpexpire(self, name: K, milliseconds: Seconds, *fields: K, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> Self: ...
    def hpexpireat(self, name: K, unix_time_milliseconds: When, *fields: K, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> Self: ...
    def hpexpiretime(self, key: K, *fields: K) -> Self: ...
    def hpttl(self, key: K, *fields: K) -> Self: ...
    def hrandfield(self, key: K, count: int | None=None, withvalues: bool=False) -> Self: ...
    def hscan(self, name: K, cursor: int=0, match: K | None=None, count: int | None=None, no_values: bool=False) -> Self: ...
    def hset(self, name: K, key: K | None=None, value: V | None=None, mapping: Pairs | None=None, items: list[V] | None=None) -> Self: ...
    def hsetex(self, name: K, key: K | None=None, value: V | None=None, mapping: Pairs | None=None, items: list[V] | None=None, ex: Seconds | None=None, px: Seconds | None=None, exat: When | None=None, pxat: When | None=None, data_persist_option: Any | None=None, keepttl: bool=False) -> Self: ...
    def hsetnx(self, name: K, key: K, value: V) -> Self: ...
    def hstrlen(self, name: K, key: K) -> Self: ...
    def httl(self, key: K, *fields: K) -> Self: ...
    def hvals(self, name: K) -> Self: ...
    def blmove(self, first_list: K, second_list: K, timeout: float, src: str='LEFT', dest: str='RIGHT') -> Self: ...
    def blmpop(self, timeout: float, numkeys: int, *args: K, direction: str, count: int=1) -> Self: ...
    def blpop(self, keys: Keys, timeout: float=0) -> Self: ...
    def brpop(self, keys: Keys, timeout: float=0) -> Self: ...
    def brpoplpush(self, src: K, dst: K, timeout: float=0) -> Self: ...
    def lindex(self, name: K, index: int) -> Self: ...
    def linsert(self, name: K, where: str, refvalue: V, value: V) -> Self: ...
    def llen(self, name: K) -> Self: ...
    def lmove(self, first_list: K, second_list: K, src: str='LEFT', dest: str='RIGHT') -> Self: ...
    def lmpop(self, num_keys: int, *args: K, direction: str, count: int=1) -> Self: ...
    def lpop(self, name: K, count: int | None=None) -> Self: ...
    def lpos(self, name: K, value: V, rank: int | None=None, count: int | None=None, maxlen: int | None=None) -> Self: ...
    def lpush(self, name: K, *values: V) -> Self: ...
    def lpushx(self, name: K, *values: V) -> Self: ...
    def lrange(self, name: K, start: int, end: int) -> Self: ...
    def lrem(self, name: K, count: int, value: V) -> Self: ...
    def lset(self, name: K, index: int, value: V) -> Self: ...
    def ltrim(self, name: K, start: int, end: int) -> Self: ...
    def rpop(self, name: K, count: int | None=None) -> Self: ...
    def rpoplpush(self, src: K, dst: K) -> Self: ...
    def rpush(self, name: K, *values: V) -> Self: ...
    def rpushx(self, name: K, *values: V) -> Self: ...
    def sadd(self, name: K, *values: V) -> Self: ...
    def scard(self, name: K) -> Self: ...
    def sdiff(self, keys: Keys, *args: K) -> Self: ...
    def sdiffstore(self, dest: K, keys: Keys, *args: K) -> Self: ...
    def sinter(self, keys: Keys, *args: K) -> Self: ...
    def sintercard(self, numkeys: int, keys: Keys, limit: int=0) -> Self: ...
    def sinterstore(self, dest: K, keys: Keys, *args: K) -> Self: ...
    def sismember(self, name: K, value: V) -> Self: ...
    def smembers(self, name: K) -> Self: ...
    def smismember(self, name: K, values: Keys, *args: V) -> Self: ...
    def smove(self, src: K, dst: K, value: V) -> Self: ...
    def spop(self, name: K, count: int | None=None) -> Self: ...
    def srandmember(self, name: K, number: int | None=None) -> Self: ...
    def srem(self, name: K, *values: V) -> Self: ...
    def sscan(self, name: K, cursor: int=0, match: K | None=None, count: int | None=None) -> Self: ...
    def sunion(self, keys: Keys, *args: K) -> Self: ...
    def sunionstore(self, dest: K, keys: Keys, *args: K) -> Self: ...
    def bzmpop(self, timeout: float, numkeys: int, keys: Keys, min: bool=False, max: bool=False, count: int=1) -> Self: ...
    def bzpopmax(self, keys: Keys, timeout: float=0) -> Self: ...
    def bzpopmin(self, keys: Keys, timeout: float=0) -> Self: ...
    def zadd(self, name: K, mapping: Scores, nx: bool=False, xx: bool=False, ch: bool=False, incr: bool=False, gt: bool=False, lt: bool=False) -> Self: ...
    def zcard(self, name: K) -> Self: ...
    def zcount(self, name: K, min: Bound, max: Bound) -> Self: ...
    def zdiff(self, keys: Keys, withscores: bool=False) -> Self: ...
    def zdiffstore(self, dest: K, keys: Keys) -> Self: ...
    def zincrby(self, name: K, amount: float, value: V) -> Self: ...
    def zinter(self, keys: Keys, aggregate: str | None=None, withscores: bool=False) -> Self: ...
    def zintercard(self, numkeys: int, keys: Keys, limit: int=0) -> Self: ...
    def zinterstore(self, dest: K, keys: Keys, aggregate: str | None=None) -> Self: ...
    def zlexcount(self, name: K, min: Bound, max: Bound) -> Self: ...
    def zmpop(self, num_keys: int, keys: Keys, min: bool=False, max: bool=False, count: int=1) -> Self: ...
    def zmscore(self, key: K, members: Keys) -> Self: ...
    def zpopmax(self, name: K, count: int | None=None) -> Self: ...
    def zpopmin(self, name: K, count: int | None=None) -> Self: ...
    def zrandmember(self, key: K, count: int | None=None, withscores: bool=False) -> Self: ...
    def zrange(self, name: K, start: Bound, end: Bound, desc: bool=False, withscores: bool=False, score_cast_func: Cast=float, byscore: bool=False, bylex: bool=False, offset: int | None=None, num: int | None=None, use_rev: bool=False) -> Self: ...
    def zrangebylex(self, name: K, min: Bound, max: Bound, start: int | None=None, num: int | None=None) -> Self: ...
    def zrangebyscore(self, name: K, min: Bound, max: Bound, start: int | None=None, num: int | None=None, withscores: bool=False, score_cast_func: Cast=float) -> Self: ...
    def zrangestore(self, dest: K, name: K, start: Bound, end: Bound, byscore: bool=False, bylex: bool=False, desc: bool=False, offset: int | None=None, num: int | None=None) -> Self: ...
    def zrank(self, name: K, value: V, withscore: bool=False, score_cast_func: Cast=float) -> Self: ...
    def zrem(self, name: K, *values: V) -> Self: ...
    def zremrangebylex(self, name: K, min: Bound, max: Bound) -> Self: ...
    def zremrangebyrank(self, name: K, min: int, max: int) -> Self: ...
    def zremrangebyscore(self, name: K, min: Bound, max: Bound) -> Self: ...
    def zrevrange(self, name: K, start: int, end: int, withscores: bool=False, score_cast_func: Cast=float) -> Self: ...
    def zrevrangebylex(self, name: K, max: Bound, min: Bound, start: int | None=None, num: int | None=None) -> Self: ...
    def zrevrangebyscore(self, name: K, max: Bound, min: Bound, start: int | None=None, num: int | None=None, withscores: bool=False, score_cast_func: Cast=float) -> Self: ...
    def zrevrank(self, name: K, value: V, withscore: bool=False, score_cast_func: Cast=float) -> Self: ...
    def zscan(self, name: K, cursor: int=0, match: K | None=None, count: int | None=None, score_cast_func: Cast=float) -> Self: ...
    def zscore(self, name: K, value: V) -> Self: ...
    def zunion(self, keys: Keys, aggregate: str | None=None, withscores: bool=False, score_cast_func: Cast=float) -> Self: ...
    def zunionstore(self, dest: K, keys: Keys, aggregate: str | None=None) -> Self: ...
    def geoadd(self, name: K, values: list[Any], nx: bool=False, xx: bool=False, ch: bool=False) -> Self: ...
    def geodist(self, name: K, place1: V, place2: V, unit: str | None=None) -> Self: ...
    def geohash(self, name: K, *values: V) -> Self: ...
    def geopos(self, name: K, *values: V) -> Self: ...
    def georadius(self, name: K, longitude: float, latitude: float, radius: float, unit: str | None=None, withdist: bool=False, withcoord: bool=False, withhash: bool=False, count: int | None=None, sort: str | None=None, store: K | None=None, store_dist: K | None=None, any: bool=False) -> Self: ...
    def georadiusbymember(self, name: K, member: V, radius: float, unit: str | None=None, withdist: bool=False, withcoord: bool=False, withhash: bool=False, count: int | None=None, sort: str | None=None, store: K | None=None, store_dist: K | None=None, any: bool=False) -> Self: ...
    def geosearch(self, name: K, member: V | None=None, longitude: float | None=None, latitude: float | None=None, unit: str='m', radius: float | None=None, width: float | None=None, height: float | None=None, sort: str | None=None, count: int | None=None, any: bool=False, withcoord: bool=False, withdist: bool=False, withhash: bool=False) -> Self: ...
    def geosearchstore(self, dest: K, name: K, member: V | None=None, longitude: float | None=None, latitude: float | None=None, unit: str='m', radius: float | None=None, width: float | None=None, height: float | None=None, sort: str | None=None, count: int | None=None, any: bool=False, storedist: bool=False) -> Self: ...
    def pfadd(self, name: K, *values: V) -> Self: ...
    def pfcount(self, *sources: K) -> Self: ...
    def pfmerge(self, dest: K, *sources: K) -> Self: ...
    def xack(self, name: K, groupname: K, *ids: Id) -> Self: ...
    def xackdel(self, name: K, groupname: K, *ids: Id, ref_policy: str='KEEPREF') -> Self: ...
    def xadd(self, name: K, fields: Pairs, id: Id='*', maxlen: int | None=None, approximate: bool=True, nomkstream: bool=False, minid: Id | None=None, limit: int | None=None, ref_policy: str | None=None) -> Self: ...
    def xautoclaim(self, name: K, groupname: K, consumername: K, min_idle_time: int, start_id: Id='0-0', count: int | None=None, justid: bool=False) -> Self: ...
    def xclaim(self, name: K, groupname: K, consumername: K, min_idle_time: int, message_ids: Keys, idle: int | None=None, time: int | None=None, retrycount: int | None=None, force: bool=False, justid: bool=False) -> Self: ...
    def xdel(self, name: K, *ids: Id) -> Self: ...
    def xdelex(self, name: K, *ids: Id, ref_policy: str='KEEPREF') -> Self: ...
    def xgroup_create(self, name: K, groupname: K, id: Id='$', mkstream: bool=False, entries_read: int | None=None) -> Self: ...
    def xgroup_createconsumer(self, name: K, groupname: K, consumername: K) -> Self: ...
    def xgroup_delconsumer(self, name: K, groupname: K, consumername: K) -> Self: ...
    def xgroup_destroy(self, name: K, groupname: K) -> Self: ...
    def xgroup_setid(self, name: K, groupname: K, id: Id, entries_read: int | None=None) -> Self: ...
    def xinfo_consumers(self, name: K, groupname: K) -> Self: ...
    def xinfo_groups(self, name: K) -> Self: ...
    def xinfo_stream(self, name: K, full: bool=False) -> Self: ...
    def xlen(self, name: K) -> Self: ...
    def xpending(self, name: K, groupname: K) -> Self: ...
    def xpending_range(self, name: K, groupname: K, min: Id, max: Id, count: int, consumername: K | None=None, idle: int | None=None) -> Self: ...
    def xrange(self, name: K, min: Id='-', max: Id='+', count: int | None=None) -> Self: ...
    def xread(self, streams: Streams, count: int | None=None, block: int | None=None, max_count: int | None=None, max_size: int | None=None) -> Self: ...
    def xreadgroup(self, groupname: K, consumername: K, streams: Streams, count: int | None=None, block: int | None=None, noack: bool=False, claim_min_idle_time: int | None=None, max_count: int | None=None, max_size: int | None=None) -> Self: ...
    def xrevrange(self, name: K, max: Id='+', min: Id='-', count: int | None=None) -> Self: ...
    def xtrim(self, name: K, maxlen: int | None=None, approximate: bool=True, minid: Id | None=None, limit: int | None=None, ref_policy: str | None=None) -> Self: ...
    def eval(self, script: str, numkeys: int, *keys_and_args: V) -> Self: ...
    def eval_ro(self, script: str, numkeys: int, *keys_and_args: V) -> Self: ...
    def evalsha(self, sha: str, numkeys: int, *keys_and_args: V) -> Self: ...
    def evalsha_ro(self, sha: str, numkeys: int, *keys_and_args: V) -> Self: ...
    def fcall(self, function: str, numkeys: int, *keys_and_args: V) -> Self: ...
    def fcall_ro(self, function: str, numkeys: int, *keys_and_args: V) -> Self: ...
    def function_delete(self, library: str) -> Self: ...
    def function_dump(self) -> Self: ...
    def function_flush(self, mode: str='SYNC') -> Self: ...
    def function_kill(self) -> Self: ...
    def function_list(self, library: str='*', withcode: bool=False) -> Self: ...
    def function_load(self, code: str, replace: bool=False) -> Self: ...
    def function_restore(self, payload: bytes, policy: str='APPEND') -> Self: ...
    def function_stats(self) -> Self: ...
    def script_exists(self, *args: str) -> Self: ...
    def script_flush(self, sync_type: str | None=None) -> Self: ...
    def script_kill(self) -> Self: ...
    def script_load(self, script: str) -> Self: ...
    def acl_cat(self, category: str | None=None) -> Self: ...
    def acl_deluser(self, *username: str) -> Self: ...
    def acl_dryrun(self, username: str, *args: V) -> Self: ...
    def acl_genpass(self, bits: int | None=None) -> Self: ...
    def acl_getuser(self, username: str) -> Self: ...
    def acl_help(self) -> Self: ...
    def acl_list(self) -> Self: ...
    def acl_load(self) -> Self: ...
    def acl_log(self, count: int | None=None) -> Self: ...
    def acl_log_reset(self) -> Self: ...
    def acl_save(self) -> Self: ...
    def acl_setuser(self, username: str, enabled: bool=False, nopass: bool=False, passwords: Keys | None=None, hashed_passwords: Keys | None=None, categories: Keys | None=None, commands: Keys | None=None, keys: Keys | None=None, channels: Keys | None=None, selectors: list[Any] | None=None, reset: bool=False, reset_keys: bool=False, reset_channels: bool=False, reset_passwords: bool=False) -> Self: ...
    def acl_users(self) -> Self: ...
    def acl_whoami(self) -> Self: ...
    def bgrewriteaof(self) -> Self: ...
    def bgsave(self, schedule: bool=True) -> Self: ...
    def client_getname(self) -> Self: ...
    def client_id(self) -> Self: ...
    def client_info(self) -> Self: ...
    def client_kill(self, address: str) -> Self: ...
    def client_kill_filter(self, _id: V | None=None, _type: str | None=None, addr: str | None=None, skipme: bool | None=None, laddr: str | None=None, user: str | None=None, maxage: int | None=None) -> Self: ...
    def client_list(self, _type: str | None=None, client_id: list[Any] | None=None) -> Self: ...
    def client_no_evict(self, mode: str) -> Self: ...
    def client_no_touch(self, mode: str) -> Self: ...
    def client_pause(self, timeout: int, all: bool=True) -> Self: ...
    def client_setinfo(self, attr: str, value: str) -> Self: ...
    def client_setname(self, name: str) -> Self: ...
    def client_trackinginfo(self) -> Self: ...
    def client_getredir(self) -> Self: ...
    def client_unblock(self, client_id: int, error: bool=False) -> Self: ...
    def client_unpause(self) -> Self: ...
    def command(self) -> Self: ...
    def command_count(self) -> Self: ...
    def command_getkeys(self, *args: V) -> Self: ...
    def command_getkeysandflags(self, *args: V) -> Self: ...
    def command_list(self, module: str | None=None, category: str | None=None, pattern: str | None=None) -> Self: ...
    def config_get(self, pattern: str='*', *args: str) -> Self: ...
    def config_resetstat(self) -> Self: ...
    def config_rewrite(self) -> Self: ...
    def config_set(self, name: str, value: V, *args: V) -> Self: ...
    def dbsize(self) -> Self: ...
    def echo(self, value: V) -> Self: ...
    def flushall(self, asynchronous: bool=False) -> Self: ...
    def flushdb(self, asynchronous: bool=False) -> Self: ...
    def info(self, section: str | None=None, *args: str) -> Self: ...
    def lastsave(self) -> Self: ...
    def latency_history(self, event: str) -> Self: ...
    def latency_latest(self) -> Self: ...
    def latency_reset(self, *events: str) -> Self: ...
    def lolwut(self, *version_numbers: V) -> Self: ...
    def memory_malloc_stats(self) -> Self: ...
    def memory_purge(self) -> Self: ...
    def memory_stats(self) -> Self: ...
    def memory_usage(self, key: K, samples: int | None=None) -> Self: ...
    def module_list(self) -> Self: ...
    def object(self, infotype: str, key: K) -> Self: ...
    def ping(self) -> Self: ...
    def publish(self, channel: K, message: V) -> Self: ...
    def pubsub_channels(self, pattern: K='*') -> Self: ...
    def pubsub_numpat(self) -> Self: ...
    def pubsub_numsub(self, *args: K) -> Self: ...
    def pubsub_shardchannels(self, pattern: K='*') -> Self: ...
    def pubsub_shardnumsub(self, *args: K) -> Self: ...
    def replicaof(self, *args: V) -> Self: ...
    def role(self) -> Self: ...
    def save(self) -> Self: ...
    def scan(self, cursor: int=0, match: K | None=None, count: int | None=None, _type: str | None=None) -> Self: ...
    def slowlog_get(self, num: int | None=None) -> Self: ...
    def slowlog_len(self) -> Self: ...
    def slowlog_reset(self) -> Self: ...
    def spublish(self, shard_channel: K, message: V) -> Self: ...
    def swapdb(self, first: int, second: int) -> Self: ...
    def time(self) -> Self: ...
    def wait(self, num_replicas: int, timeout: int) -> Self: ...
    def waitaof(self, num_local: int, num_replicas: int, timeout: int) -> Self: ...
