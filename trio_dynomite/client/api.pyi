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
        """Appends a string to the value of a key. Creates the key if it doesn't exist."""
    async def bitcount(self, key: K, start: int | None=None, end: int | None=None, mode: str | None=None) -> int:
        """Counts the number of set bits (population counting) in a string."""
    async def bitfield_ro(self, key: K, encoding: str, offset: V, items: list[Any] | None=None) -> list[int]:
        """Performs arbitrary read-only bitfield integer operations on strings."""
    async def bitop(self, operation: str, dest: K, *keys: K) -> int:
        """Performs bitwise operations on multiple strings, and stores the result."""
    async def bitpos(self, key: K, bit: int, start: int | None=None, end: int | None=None, mode: str | None=None) -> int:
        """Finds the first set (1) or clear (0) bit in a string."""
    async def copy(self, source: K, destination: K, destination_db: int | None=None, replace: bool=False) -> bool:
        """Copies the value of a key to a new key."""
    async def decr(self, name: K, amount: int=1) -> int:
        """Decrements the integer value of a key by a number. Uses 0 as initial value if the key doesn't exist."""
    async def decrby(self, name: K, amount: int=1) -> int:
        """Decrements the integer value of a key by a number. Uses 0 as initial value if the key doesn't exist."""
    async def delete(self, *names: K) -> int:
        """Deletes one or more keys."""
    async def dump(self, name: K) -> bytes | None:
        """Returns a serialized representation of the value stored at a key."""
    async def exists(self, *names: K) -> int:
        """Determines whether one or more keys exist."""
    async def expire(self, name: K, time: Seconds, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> bool:
        """Sets the expiration time of a key in seconds."""
    async def expireat(self, name: K, when: When, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> bool:
        """Sets the expiration time of a key to a Unix timestamp."""
    async def expiretime(self, key: K) -> int:
        """Returns the expiration time of a key as a Unix timestamp."""
    async def get(self, name: K) -> S | None:
        """Returns the string value of a key."""
    async def getbit(self, name: K, offset: int) -> int:
        """Returns a bit value by offset."""
    async def getdel(self, name: K) -> S | None:
        """Returns the string value of a key after deleting the key."""
    async def getex(self, name: K, ex: Seconds | None=None, px: Seconds | None=None, exat: When | None=None, pxat: When | None=None, persist: bool=False) -> S | None:
        """Returns the string value of a key after setting its expiration time."""
    async def getrange(self, key: K, start: int, end: int) -> S:
        """Returns a substring of the string stored at a key."""
    async def getset(self, name: K, value: V) -> S | None:
        """Returns the previous string value of a key after setting it to a new value."""
    async def incr(self, name: K, amount: int=1) -> int:
        """Increments the integer value of a key by a number. Uses 0 as initial value if the key doesn't exist."""
    async def incrby(self, name: K, amount: int=1) -> int:
        """Increments the integer value of a key by a number. Uses 0 as initial value if the key doesn't exist."""
    async def incrbyfloat(self, name: K, amount: float=1.0) -> float:
        """Increments the floating point value of a key by a number. Uses 0 as initial value if the key doesn't exist."""
    async def increx(self, name: K, *, byfloat: float | None=None, byint: int | None=None, lbound: V | None=None, ubound: V | None=None, saturate: bool=False, ex: Seconds | None=None, px: Seconds | None=None, exat: When | None=None, pxat: When | None=None, persist: bool=False, enx: bool=False) -> list[Any]:
        """"""
    async def keys(self, pattern: K='*') -> list[S]:
        """Returns all key names that match a pattern."""
    async def lcs(self, key1: K, key2: K, len: bool=False, idx: bool=False, minmatchlen: int=0, withmatchlen: bool=False) -> Any:
        """Finds the longest common substring."""
    async def mget(self, keys: Keys, *args: K) -> list[S | None]:
        """Atomically returns the string values of one or more keys."""
    async def move(self, name: K, db: int) -> bool:
        """Moves a key to another database."""
    async def mset(self, mapping: Pairs) -> bool:
        """Atomically creates or modifies the string values of one or more keys."""
    async def msetex(self, mapping: Pairs, data_persist_option: Any | None=None, ex: Seconds | None=None, px: Seconds | None=None, exat: When | None=None, pxat: When | None=None, keepttl: bool=False) -> int:
        """Atomically creates or modifies the string values of one or more keys, and optionally set their expiration."""
    async def msetnx(self, mapping: Pairs) -> bool:
        """Atomically modifies the string values of one or more keys only when all keys don't exist."""
    async def persist(self, name: K) -> bool:
        """Removes the expiration time of a key."""
    async def pexpire(self, name: K, time: Seconds, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> bool:
        """Sets the expiration time of a key in milliseconds."""
    async def pexpireat(self, name: K, when: When, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> bool:
        """Sets the expiration time of a key to a Unix milliseconds timestamp."""
    async def pexpiretime(self, key: K) -> int:
        """Returns the expiration time of a key as a Unix milliseconds timestamp."""
    async def psetex(self, name: K, time_ms: Seconds, value: V) -> bool:
        """Sets both string value and expiration time in milliseconds of a key. The key is created if it doesn't exist."""
    async def pttl(self, name: K) -> int:
        """Returns the expiration time in milliseconds of a key."""
    async def randomkey(self) -> S | None:
        """Returns a random key name from the database."""
    async def rename(self, src: K, dst: K) -> bool:
        """Renames a key and overwrites the destination."""
    async def renamenx(self, src: K, dst: K) -> bool:
        """Renames a key only when the target key name doesn't exist."""
    async def restore(self, name: K, ttl: float, value: bytes, replace: bool=False, absttl: bool=False, idletime: int | None=None, frequency: int | None=None) -> bool:
        """Creates a key from the serialized representation of a value."""
    async def set(self, name: K, value: V, ex: Seconds | None=None, px: Seconds | None=None, nx: bool=False, xx: bool=False, keepttl: bool=False, get: bool=False, exat: When | None=None, pxat: When | None=None, ifeq: V | None=None, ifne: V | None=None, ifdeq: str | None=None, ifdne: str | None=None) -> Any:
        """Sets the string value of a key, ignoring its type. The key is created if it doesn't exist."""
    async def setbit(self, name: K, offset: int, value: int) -> int:
        """Sets or clears the bit at offset of the string value. Creates the key if it doesn't exist."""
    async def setex(self, name: K, time: Seconds, value: V) -> bool:
        """Sets the string value and expiration time of a key. Creates the key if it doesn't exist."""
    async def setnx(self, name: K, value: V) -> bool:
        """Sets the string value of a key only when the key doesn't exist."""
    async def setrange(self, name: K, offset: int, value: V) -> int:
        """Overwrites a part of a string value with another by an offset. Creates the key if it doesn't exist."""
    async def sort(self, name: K, start: int | None=None, num: int | None=None, by: K | None=None, get: Keys | None=None, desc: bool=False, alpha: bool=False, store: K | None=None, groups: bool=False) -> Any:
        """Sorts the elements in a list, a set, or a sorted set, optionally storing the result."""
    async def sort_ro(self, key: K, start: int | None=None, num: int | None=None, by: K | None=None, get: Keys | None=None, desc: bool=False, alpha: bool=False) -> list[S]:
        """Returns the sorted elements of a list, a set, or a sorted set."""
    async def strlen(self, name: K) -> int:
        """Returns the length of a string value."""
    async def substr(self, name: K, start: int, end: int=-1) -> S:
        """Returns a substring from a string value."""
    async def touch(self, *args: K) -> int:
        """Returns the number of existing keys out of those specified after updating the time they were last accessed."""
    async def ttl(self, name: K) -> int:
        """Returns the expiration time in seconds of a key."""
    async def type(self, name: K) -> S:
        """Determines the type of value stored at a key."""
    async def unlink(self, *names: K) -> int:
        """Asynchronously deletes one or more keys."""
    async def hdel(self, name: K, *keys: K) -> int:
        """Deletes one or more fields and their values from a hash. Deletes the hash if no fields remain."""
    async def hexists(self, name: K, key: K) -> bool:
        """Determines whether a field exists in a hash."""
    async def hexpire(self, name: K, seconds: Seconds, *fields: K, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> list[int]:
        """Sets expiry time on hash fields."""
    async def hexpireat(self, name: K, unix_time_seconds: When, *fields: K, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> list[int]:
        """Sets expiry time on hash fields."""
    async def hexpiretime(self, key: K, *fields: K) -> list[int]:
        """Returns Unix timestamps in seconds since the epoch at which the given key's field(s) will expire."""
    async def hget(self, name: K, key: K) -> S | None:
        """Returns the value of a field in a hash."""
    async def hgetall(self, name: K) -> dict[S, S]:
        """Returns all fields and values in a hash."""
    async def hgetdel(self, name: K, *keys: K) -> list[S | None]:
        """Returns the values of one or more fields and deletes them from a hash."""
    async def hgetex(self, name: K, *keys: K, ex: Seconds | None=None, px: Seconds | None=None, exat: When | None=None, pxat: When | None=None, persist: bool=False) -> list[S | None]:
        """Gets the value of one or more fields of a given hash key, and optionally sets their expiration time or time-to-live (TTL)."""
    async def hincrby(self, name: K, key: K, amount: int=1) -> int:
        """Increments the integer value of a field in a hash by a number. Uses 0 as initial value if the field doesn't exist."""
    async def hincrbyfloat(self, name: K, key: K, amount: float=1.0) -> float:
        """Increments the floating point value of a field by a number. Uses 0 as initial value if the field doesn't exist."""
    async def hkeys(self, name: K) -> list[S]:
        """Returns all fields in a hash."""
    async def hlen(self, name: K) -> int:
        """Returns the number of fields in a hash."""
    async def hmget(self, name: K, keys: Keys, *args: K) -> list[S | None]:
        """Returns the values of all fields in a hash."""
    async def hmset(self, name: K, mapping: Pairs) -> bool:
        """Sets the values of multiple fields."""
    async def hpersist(self, name: K, *fields: K) -> list[int]:
        """Remove the existing expiration on a hash key's field(s)."""
    async def hpexpire(self, name: K, milliseconds: Seconds, *fields: K, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> list[int]:
        """Sets expiry time on hash object."""
    async def hpexpireat(self, name: K, unix_time_milliseconds: When, *fields: K, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> list[int]:
        """Sets expiration time on hash field."""
    async def hpexpiretime(self, key: K, *fields: K) -> list[int]:
        """Returns the Unix timestamp in milliseconds since Unix epoch at which the given key's field(s) will expire."""
    async def hpttl(self, key: K, *fields: K) -> list[int]:
        """Returns the remaining time to live in milliseconds of a hash key's field(s) that have an associated expiration."""
    async def hrandfield(self, key: K, count: int | None=None, withvalues: bool=False) -> Any:
        """Returns one or more random fields from a hash."""
    async def hscan(self, name: K, cursor: int=0, match: K | None=None, count: int | None=None, no_values: bool=False) -> tuple[int, Any]:
        """Iterates over fields and values of a hash."""
    async def hset(self, name: K, key: K | None=None, value: V | None=None, mapping: Pairs | None=None, items: list[V] | None=None) -> int:
        """Creates or modifies the value of a field in a hash."""
    async def hsetex(self, name: K, key: K | None=None, value: V | None=None, mapping: Pairs | None=None, items: list[V] | None=None, ex: Seconds | None=None, px: Seconds | None=None, exat: When | None=None, pxat: When | None=None, data_persist_option: Any | None=None, keepttl: bool=False) -> int:
        """Sets the value of one or more fields of a given hash key, and optionally sets their expiration time."""
    async def hsetnx(self, name: K, key: K, value: V) -> int:
        """Sets the value of a field in a hash only when the field doesn't exist."""
    async def hstrlen(self, name: K, key: K) -> int:
        """Returns the length of the value of a field."""
    async def httl(self, key: K, *fields: K) -> list[int]:
        """Returns the remaining time to live (in seconds) of a hash key's field(s) that have an associated expiration."""
    async def hvals(self, name: K) -> list[S]:
        """Returns all values in a hash."""
    async def blmove(self, first_list: K, second_list: K, timeout: float, src: str='LEFT', dest: str='RIGHT') -> S | None:
        """Pops an element from a list, pushes it to another list and returns it. Blocks until an element is available otherwise. Deletes the list if the last element was moved."""
    async def blmpop(self, timeout: float, numkeys: int, *args: K, direction: str, count: int=1) -> list[Any] | None:
        """Pops the first element from one of multiple lists. Blocks until an element is available otherwise. Deletes the list if the last element was popped."""
    async def blpop(self, keys: Keys, timeout: float=0) -> tuple[S, S] | None:
        """Removes and returns the first element in a list. Blocks until an element is available otherwise. Deletes the list if the last element was popped."""
    async def brpop(self, keys: Keys, timeout: float=0) -> tuple[S, S] | None:
        """Removes and returns the last element in a list. Blocks until an element is available otherwise. Deletes the list if the last element was popped."""
    async def brpoplpush(self, src: K, dst: K, timeout: float=0) -> S | None:
        """Pops an element from a list, pushes it to another list and returns it. Blocks until an element is available otherwise. Deletes the list if the last element was popped."""
    async def lindex(self, name: K, index: int) -> S | None:
        """Returns an element from a list by its index."""
    async def linsert(self, name: K, where: str, refvalue: V, value: V) -> int:
        """Inserts an element before or after another element in a list."""
    async def llen(self, name: K) -> int:
        """Returns the length of a list."""
    async def lmove(self, first_list: K, second_list: K, src: str='LEFT', dest: str='RIGHT') -> S | None:
        """Returns an element after popping it from one list and pushing it to another. Deletes the list if the last element was moved."""
    async def lmpop(self, num_keys: int, *args: K, direction: str, count: int=1) -> list[Any] | None:
        """Returns multiple elements from a list after removing them. Deletes the list if the last element was popped."""
    async def lpop(self, name: K, count: int | None=None) -> Any:
        """Returns and removes one or more elements from the beginning of a list. Deletes the list if the last element was popped."""
    async def lpos(self, name: K, value: V, rank: int | None=None, count: int | None=None, maxlen: int | None=None) -> Any:
        """Returns the index of matching elements in a list."""
    async def lpush(self, name: K, *values: V) -> int:
        """Prepends one or more elements to a list. Creates the key if it doesn't exist."""
    async def lpushx(self, name: K, *values: V) -> int:
        """Prepends one or more elements to a list only when the list exists."""
    async def lrange(self, name: K, start: int, end: int) -> list[S]:
        """Returns a range of elements from a list."""
    async def lrem(self, name: K, count: int, value: V) -> int:
        """Removes elements from a list. Deletes the list if the last element was removed."""
    async def lset(self, name: K, index: int, value: V) -> bool:
        """Sets the value of an element in a list by its index."""
    async def ltrim(self, name: K, start: int, end: int) -> bool:
        """Removes elements from both ends of a list. Deletes the list if all elements were trimmed."""
    async def rpop(self, name: K, count: int | None=None) -> Any:
        """Returns and removes one or more elements from the end of a list. Deletes the list if the last element was popped."""
    async def rpoplpush(self, src: K, dst: K) -> S | None:
        """Returns the last element of a list after removing and pushing it to another list. Deletes the list if the last element was popped."""
    async def rpush(self, name: K, *values: V) -> int:
        """Appends one or more elements to a list. Creates the key if it doesn't exist."""
    async def rpushx(self, name: K, *values: V) -> int:
        """Appends one or more elements to a list only when the list exists."""
    async def sadd(self, name: K, *values: V) -> int:
        """Adds one or more members to a set. Creates the key if it doesn't exist."""
    async def scard(self, name: K) -> int:
        """Returns the number of members in a set."""
    async def sdiff(self, keys: Keys, *args: K) -> builtins.set[S]:
        """Returns the difference of multiple sets."""
    async def sdiffstore(self, dest: K, keys: Keys, *args: K) -> int:
        """Stores the difference of multiple sets in a key."""
    async def sinter(self, keys: Keys, *args: K) -> builtins.set[S]:
        """Returns the intersect of multiple sets."""
    async def sintercard(self, numkeys: int, keys: Keys, limit: int=0) -> int:
        """Returns the number of members of the intersect of multiple sets."""
    async def sinterstore(self, dest: K, keys: Keys, *args: K) -> int:
        """Stores the intersect of multiple sets in a key."""
    async def sismember(self, name: K, value: V) -> int:
        """Determines whether a member belongs to a set."""
    async def smembers(self, name: K) -> builtins.set[S]:
        """Returns all members of a set."""
    async def smismember(self, name: K, values: Keys, *args: V) -> list[int]:
        """Determines whether multiple members belong to a set."""
    async def smove(self, src: K, dst: K, value: V) -> bool:
        """Moves a member from one set to another."""
    async def spop(self, name: K, count: int | None=None) -> Any:
        """Returns one or more random members from a set after removing them. Deletes the set if the last member was popped."""
    async def srandmember(self, name: K, number: int | None=None) -> Any:
        """Gets one or multiple random members from a set."""
    async def srem(self, name: K, *values: V) -> int:
        """Removes one or more members from a set. Deletes the set if the last member was removed."""
    async def sscan(self, name: K, cursor: int=0, match: K | None=None, count: int | None=None) -> tuple[int, list[S]]:
        """Iterates over members of a set."""
    async def sunion(self, keys: Keys, *args: K) -> builtins.set[S]:
        """Returns the union of multiple sets."""
    async def sunionstore(self, dest: K, keys: Keys, *args: K) -> int:
        """Stores the union of multiple sets in a key."""
    async def bzmpop(self, timeout: float, numkeys: int, keys: Keys, min: bool=False, max: bool=False, count: int=1) -> list[Any] | None:
        """Removes and returns a member by score from one or more sorted sets. Blocks until a member is available otherwise. Deletes the sorted set if the last element was popped."""
    async def bzpopmax(self, keys: Keys, timeout: float=0) -> tuple[S, S, float] | None:
        """Removes and returns the member with the highest score from one or more sorted sets. Blocks until a member is available otherwise. Deletes the sorted set if the last element was popped."""
    async def bzpopmin(self, keys: Keys, timeout: float=0) -> tuple[S, S, float] | None:
        """Removes and returns the member with the lowest score from one or more sorted sets. Blocks until a member is available otherwise. Deletes the sorted set if the last element was popped."""
    async def zadd(self, name: K, mapping: Scores, nx: bool=False, xx: bool=False, ch: bool=False, incr: bool=False, gt: bool=False, lt: bool=False) -> Any:
        """Adds one or more members to a sorted set, or updates their scores. Creates the key if it doesn't exist."""
    async def zcard(self, name: K) -> int:
        """Returns the number of members in a sorted set."""
    async def zcount(self, name: K, min: Bound, max: Bound) -> int:
        """Returns the count of members in a sorted set that have scores within a range."""
    async def zdiff(self, keys: Keys, withscores: bool=False) -> list[Any]:
        """Returns the difference between multiple sorted sets."""
    async def zdiffstore(self, dest: K, keys: Keys) -> int:
        """Stores the difference of multiple sorted sets in a key."""
    async def zincrby(self, name: K, amount: float, value: V) -> float:
        """Increments the score of a member in a sorted set."""
    async def zinter(self, keys: Keys, aggregate: str | None=None, withscores: bool=False) -> list[Any]:
        """Returns the intersect of multiple sorted sets."""
    async def zintercard(self, numkeys: int, keys: Keys, limit: int=0) -> int:
        """Returns the number of members of the intersect of multiple sorted sets."""
    async def zinterstore(self, dest: K, keys: Keys, aggregate: str | None=None) -> int:
        """Stores the intersect of multiple sorted sets in a key."""
    async def zlexcount(self, name: K, min: Bound, max: Bound) -> int:
        """Returns the number of members in a sorted set within a lexicographical range."""
    async def zmpop(self, num_keys: int, keys: Keys, min: bool=False, max: bool=False, count: int=1) -> list[Any] | None:
        """Returns the highest- or lowest-scoring members from one or more sorted sets after removing them. Deletes the sorted set if the last member was popped."""
    async def zmscore(self, key: K, members: Keys) -> list[float | None]:
        """Returns the score of one or more members in a sorted set."""
    async def zpopmax(self, name: K, count: int | None=None) -> list[tuple[S, float]]:
        """Returns the highest-scoring members from a sorted set after removing them. Deletes the sorted set if the last member was popped."""
    async def zpopmin(self, name: K, count: int | None=None) -> list[tuple[S, float]]:
        """Returns the lowest-scoring members from a sorted set after removing them. Deletes the sorted set if the last member was popped."""
    async def zrandmember(self, key: K, count: int | None=None, withscores: bool=False) -> Any:
        """Returns one or more random members from a sorted set."""
    async def zrange(self, name: K, start: Bound, end: Bound, desc: bool=False, withscores: bool=False, score_cast_func: Cast=float, byscore: bool=False, bylex: bool=False, offset: int | None=None, num: int | None=None, use_rev: bool=False) -> list[Any]:
        """Returns members in a sorted set within a range of indexes."""
    async def zrangebylex(self, name: K, min: Bound, max: Bound, start: int | None=None, num: int | None=None) -> list[S]:
        """Returns members in a sorted set within a lexicographical range."""
    async def zrangebyscore(self, name: K, min: Bound, max: Bound, start: int | None=None, num: int | None=None, withscores: bool=False, score_cast_func: Cast=float) -> list[Any]:
        """Returns members in a sorted set within a range of scores."""
    async def zrangestore(self, dest: K, name: K, start: Bound, end: Bound, byscore: bool=False, bylex: bool=False, desc: bool=False, offset: int | None=None, num: int | None=None) -> int:
        """Stores a range of members from sorted set in a key."""
    async def zrank(self, name: K, value: V, withscore: bool=False, score_cast_func: Cast=float) -> Any:
        """Returns the index of a member in a sorted set ordered by ascending scores."""
    async def zrem(self, name: K, *values: V) -> int:
        """Removes one or more members from a sorted set. Deletes the sorted set if all members were removed."""
    async def zremrangebylex(self, name: K, min: Bound, max: Bound) -> int:
        """Removes members in a sorted set within a lexicographical range. Deletes the sorted set if all members were removed."""
    async def zremrangebyrank(self, name: K, min: int, max: int) -> int:
        """Removes members in a sorted set within a range of indexes. Deletes the sorted set if all members were removed."""
    async def zremrangebyscore(self, name: K, min: Bound, max: Bound) -> int:
        """Removes members in a sorted set within a range of scores. Deletes the sorted set if all members were removed."""
    async def zrevrange(self, name: K, start: int, end: int, withscores: bool=False, score_cast_func: Cast=float) -> list[Any]:
        """Returns members in a sorted set within a range of indexes in reverse order."""
    async def zrevrangebylex(self, name: K, max: Bound, min: Bound, start: int | None=None, num: int | None=None) -> list[S]:
        """Returns members in a sorted set within a lexicographical range in reverse order."""
    async def zrevrangebyscore(self, name: K, max: Bound, min: Bound, start: int | None=None, num: int | None=None, withscores: bool=False, score_cast_func: Cast=float) -> list[Any]:
        """Returns members in a sorted set within a range of scores in reverse order."""
    async def zrevrank(self, name: K, value: V, withscore: bool=False, score_cast_func: Cast=float) -> Any:
        """Returns the index of a member in a sorted set ordered by descending scores."""
    async def zscan(self, name: K, cursor: int=0, match: K | None=None, count: int | None=None, score_cast_func: Cast=float) -> tuple[int, list[tuple[S, float]]]:
        """Iterates over members and scores of a sorted set."""
    async def zscore(self, name: K, value: V) -> float | None:
        """Returns the score of a member in a sorted set."""
    async def zunion(self, keys: Keys, aggregate: str | None=None, withscores: bool=False, score_cast_func: Cast=float) -> list[Any]:
        """Returns the union of multiple sorted sets."""
    async def zunionstore(self, dest: K, keys: Keys, aggregate: str | None=None) -> int:
        """Stores the union of multiple sorted sets in a key."""
    async def geoadd(self, name: K, values: list[Any], nx: bool=False, xx: bool=False, ch: bool=False) -> int:
        """Adds one or more members to a geospatial index. The key is created if it doesn't exist."""
    async def geodist(self, name: K, place1: V, place2: V, unit: str | None=None) -> float | None:
        """Returns the distance between two members of a geospatial index."""
    async def geohash(self, name: K, *values: V) -> list[str | None]:
        """Returns members from a geospatial index as geohash strings."""
    async def geopos(self, name: K, *values: V) -> list[tuple[float, float] | None]:
        """Returns the longitude and latitude of members from a geospatial index."""
    async def georadius(self, name: K, longitude: float, latitude: float, radius: float, unit: str | None=None, withdist: bool=False, withcoord: bool=False, withhash: bool=False, count: int | None=None, sort: str | None=None, store: K | None=None, store_dist: K | None=None, any: bool=False) -> Any:
        """Queries a geospatial index for members within a distance from a coordinate, optionally stores the result."""
    async def georadiusbymember(self, name: K, member: V, radius: float, unit: str | None=None, withdist: bool=False, withcoord: bool=False, withhash: bool=False, count: int | None=None, sort: str | None=None, store: K | None=None, store_dist: K | None=None, any: bool=False) -> Any:
        """Queries a geospatial index for members within a distance from a member, optionally stores the result."""
    async def geosearch(self, name: K, member: V | None=None, longitude: float | None=None, latitude: float | None=None, unit: str='m', radius: float | None=None, width: float | None=None, height: float | None=None, sort: str | None=None, count: int | None=None, any: bool=False, withcoord: bool=False, withdist: bool=False, withhash: bool=False) -> list[Any]:
        """Queries a geospatial index for members inside an area of a box, circle, or a polygon."""
    async def geosearchstore(self, dest: K, name: K, member: V | None=None, longitude: float | None=None, latitude: float | None=None, unit: str='m', radius: float | None=None, width: float | None=None, height: float | None=None, sort: str | None=None, count: int | None=None, any: bool=False, storedist: bool=False) -> int:
        """Queries a geospatial index for members inside an area of a box, a circle, or a polygon, optionally stores the result."""
    async def pfadd(self, name: K, *values: V) -> int:
        """Adds elements to a HyperLogLog key. Creates the key if it doesn't exist."""
    async def pfcount(self, *sources: K) -> int:
        """Returns the approximated cardinality of the set(s) observed by the HyperLogLog key(s)."""
    async def pfmerge(self, dest: K, *sources: K) -> bool:
        """Merges one or more HyperLogLog values into a single key."""
    async def xack(self, name: K, groupname: K, *ids: Id) -> int:
        """Returns the number of messages that were successfully acknowledged by the consumer group member of a stream."""
    async def xackdel(self, name: K, groupname: K, *ids: Id, ref_policy: str='KEEPREF') -> list[int]:
        """Acknowledges messages of a consumer group and deletes them from the stream."""
    async def xadd(self, name: K, fields: Pairs, id: Id='*', maxlen: int | None=None, approximate: bool=True, nomkstream: bool=False, minid: Id | None=None, limit: int | None=None, ref_policy: str | None=None) -> S | None:
        """Appends a new message to a stream. Creates the key if it doesn't exist."""
    async def xautoclaim(self, name: K, groupname: K, consumername: K, min_idle_time: int, start_id: Id='0-0', count: int | None=None, justid: bool=False) -> list[Any]:
        """Changes, or acquires, ownership of messages in a consumer group, as if the messages were delivered to a consumer group member."""
    async def xclaim(self, name: K, groupname: K, consumername: K, min_idle_time: int, message_ids: Keys, idle: int | None=None, time: int | None=None, retrycount: int | None=None, force: bool=False, justid: bool=False) -> list[Any]:
        """Changes, or acquires, ownership of a message in a consumer group, as if the message was delivered to a consumer group member."""
    async def xdel(self, name: K, *ids: Id) -> int:
        """Returns the number of messages after removing them from a stream."""
    async def xdelex(self, name: K, *ids: Id, ref_policy: str='KEEPREF') -> list[int]:
        """Deletes messages from a stream with control over what consumer groups keep of them."""
    async def xgroup_create(self, name: K, groupname: K, id: Id='$', mkstream: bool=False, entries_read: int | None=None) -> bool:
        """Creates a consumer group."""
    async def xgroup_createconsumer(self, name: K, groupname: K, consumername: K) -> int:
        """Creates a consumer in a consumer group."""
    async def xgroup_delconsumer(self, name: K, groupname: K, consumername: K) -> int:
        """Deletes a consumer from a consumer group."""
    async def xgroup_destroy(self, name: K, groupname: K) -> bool:
        """Destroys a consumer group."""
    async def xgroup_setid(self, name: K, groupname: K, id: Id, entries_read: int | None=None) -> bool:
        """Sets the last-delivered ID of a consumer group."""
    async def xinfo_consumers(self, name: K, groupname: K) -> list[dict[str, Any]]:
        """Returns a list of the consumers in a consumer group."""
    async def xinfo_groups(self, name: K) -> list[dict[str, Any]]:
        """Returns a list of the consumer groups of a stream."""
    async def xinfo_stream(self, name: K, full: bool=False) -> dict[str, Any]:
        """Returns information about a stream."""
    async def xlen(self, name: K) -> int:
        """Returns the number of messages in a stream."""
    async def xpending(self, name: K, groupname: K) -> dict[str, Any]:
        """Returns the information and entries from a stream consumer group's pending entries list."""
    async def xpending_range(self, name: K, groupname: K, min: Id, max: Id, count: int, consumername: K | None=None, idle: int | None=None) -> list[dict[str, Any]]:
        """Returns the information and entries from a stream consumer group's pending entries list."""
    async def xrange(self, name: K, min: Id='-', max: Id='+', count: int | None=None) -> list[tuple[S, dict[S, S]]]:
        """Returns the messages from a stream within a range of IDs."""
    async def xread(self, streams: Streams, count: int | None=None, block: int | None=None, max_count: int | None=None, max_size: int | None=None) -> Any:
        """Returns messages from multiple streams with IDs greater than the ones requested. Blocks until a message is available otherwise."""
    async def xreadgroup(self, groupname: K, consumername: K, streams: Streams, count: int | None=None, block: int | None=None, noack: bool=False, claim_min_idle_time: int | None=None, max_count: int | None=None, max_size: int | None=None) -> Any:
        """Returns new or historical messages from a stream for a consumer in a group. Blocks until a message is available otherwise."""
    async def xrevrange(self, name: K, max: Id='+', min: Id='-', count: int | None=None) -> list[tuple[S, dict[S, S]]]:
        """Returns the messages from a stream within a range of IDs in reverse order."""
    async def xtrim(self, name: K, maxlen: int | None=None, approximate: bool=True, minid: Id | None=None, limit: int | None=None, ref_policy: str | None=None) -> int:
        """Deletes messages from the beginning of a stream."""
    async def eval(self, script: str, numkeys: int, *keys_and_args: V) -> Any:
        """Executes a server-side Lua script."""
    async def eval_ro(self, script: str, numkeys: int, *keys_and_args: V) -> Any:
        """Executes a read-only server-side Lua script."""
    async def evalsha(self, sha: str, numkeys: int, *keys_and_args: V) -> Any:
        """Executes a server-side Lua script by SHA1 digest."""
    async def evalsha_ro(self, sha: str, numkeys: int, *keys_and_args: V) -> Any:
        """Executes a read-only server-side Lua script by SHA1 digest."""
    async def fcall(self, function: str, numkeys: int, *keys_and_args: V) -> Any:
        """Invokes a function."""
    async def fcall_ro(self, function: str, numkeys: int, *keys_and_args: V) -> Any:
        """Invokes a read-only function."""
    async def function_delete(self, library: str) -> bool:
        """Deletes a library and its functions."""
    async def function_dump(self) -> bytes:
        """Dumps all libraries into a serialized binary payload."""
    async def function_flush(self, mode: str='SYNC') -> bool:
        """Deletes all libraries and functions."""
    async def function_kill(self) -> Any:
        """Terminates a function during execution."""
    async def function_list(self, library: str='*', withcode: bool=False) -> list[Any]:
        """Returns information about all libraries."""
    async def function_load(self, code: str, replace: bool=False) -> S:
        """Creates a library."""
    async def function_restore(self, payload: bytes, policy: str='APPEND') -> bool:
        """Restores all libraries from a payload."""
    async def function_stats(self) -> list[Any]:
        """Returns information about a function during execution."""
    async def script_exists(self, *args: str) -> list[bool]:
        """Determines whether server-side Lua scripts exist in the script cache."""
    async def script_flush(self, sync_type: str | None=None) -> bool:
        """Removes all server-side Lua scripts from the script cache."""
    async def script_kill(self) -> bool:
        """Terminates a server-side Lua script during execution."""
    async def script_load(self, script: str) -> str:
        """Loads a server-side Lua script to the script cache."""
    async def acl_cat(self, category: str | None=None) -> list[str]:
        """Lists the ACL categories, or the commands inside a category."""
    async def acl_deluser(self, *username: str) -> int:
        """Deletes ACL users, and terminates their connections."""
    async def acl_dryrun(self, username: str, *args: V) -> S:
        """Simulates the execution of a command by a user, without executing the command."""
    async def acl_genpass(self, bits: int | None=None) -> str:
        """Generates a pseudorandom, secure password that can be used to identify ACL users."""
    async def acl_getuser(self, username: str) -> dict[str, Any] | None:
        """Lists the ACL rules of a user."""
    async def acl_help(self) -> list[str]:
        """Returns helpful text about the different subcommands."""
    async def acl_list(self) -> list[str]:
        """Dumps the effective rules in ACL file format."""
    async def acl_load(self) -> bool:
        """Reloads the rules from the configured ACL file."""
    async def acl_log(self, count: int | None=None) -> list[dict[str, Any]]:
        """Lists recent security events generated due to ACL rules."""
    async def acl_log_reset(self) -> bool:
        """Lists recent security events generated due to ACL rules."""
    async def acl_save(self) -> bool:
        """Saves the effective ACL rules in the configured ACL file."""
    async def acl_setuser(self, username: str, enabled: bool=False, nopass: bool=False, passwords: Keys | None=None, hashed_passwords: Keys | None=None, categories: Keys | None=None, commands: Keys | None=None, keys: Keys | None=None, channels: Keys | None=None, selectors: list[Any] | None=None, reset: bool=False, reset_keys: bool=False, reset_channels: bool=False, reset_passwords: bool=False) -> bool:
        """Creates and modifies an ACL user and its rules."""
    async def acl_users(self) -> list[str]:
        """Lists all ACL users."""
    async def acl_whoami(self) -> str:
        """Returns the authenticated username of the current connection."""
    async def bgrewriteaof(self) -> bool:
        """Asynchronously rewrites the append-only file to disk."""
    async def bgsave(self, schedule: bool=True) -> bool:
        """Asynchronously saves the database(s) to disk."""
    async def client_getname(self) -> str | None:
        """Returns the name of the connection."""
    async def client_id(self) -> int:
        """Returns the unique client ID of the connection."""
    async def client_info(self) -> dict[str, Any]:
        """Returns information about the connection."""
    async def client_kill(self, address: str) -> bool:
        """Terminates open connections."""
    async def client_kill_filter(self, _id: V | None=None, _type: str | None=None, addr: str | None=None, skipme: bool | None=None, laddr: str | None=None, user: str | None=None, maxage: int | None=None) -> int:
        """Terminates open connections."""
    async def client_list(self, _type: str | None=None, client_id: list[Any] | None=None) -> list[dict[str, str]]:
        """Lists open connections."""
    async def client_no_evict(self, mode: str) -> Any:
        """Sets the client eviction mode of the connection."""
    async def client_no_touch(self, mode: str) -> Any:
        """Controls whether commands sent by the client affect the LRU/LFU of accessed keys."""
    async def client_pause(self, timeout: int, all: bool=True) -> bool:
        """Suspends commands processing."""
    async def client_setinfo(self, attr: str, value: str) -> bool:
        """Sets information specific to the client or connection."""
    async def client_setname(self, name: str) -> bool:
        """Sets the connection name."""
    async def client_trackinginfo(self) -> list[Any]:
        """Returns information about server-assisted client-side caching for the connection."""
    async def client_getredir(self) -> int:
        """Returns the client ID to which the connection's tracking notifications are redirected."""
    async def client_unblock(self, client_id: int, error: bool=False) -> bool:
        """Unblocks a client blocked by a blocking command from a different connection."""
    async def client_unpause(self) -> Any:
        """Resumes processing commands from paused clients."""
    async def command(self) -> dict[str, Any]:
        """Returns detailed information about all commands."""
    async def command_count(self) -> int:
        """Returns a count of commands."""
    async def command_getkeys(self, *args: V) -> list[str]:
        """Extracts the key names from an arbitrary command."""
    async def command_getkeysandflags(self, *args: V) -> list[Any]:
        """Extracts the key names and access flags for an arbitrary command."""
    async def command_list(self, module: str | None=None, category: str | None=None, pattern: str | None=None) -> list[S]:
        """Returns a list of command names."""
    async def config_get(self, pattern: str='*', *args: str) -> dict[str, str]:
        """Returns the effective values of configuration parameters."""
    async def config_resetstat(self) -> bool:
        """Resets the server's statistics."""
    async def config_rewrite(self) -> Any:
        """Persists the effective configuration to file."""
    async def config_set(self, name: str, value: V, *args: V) -> bool:
        """Sets configuration parameters in-flight."""
    async def dbsize(self) -> int:
        """Returns the number of keys in the database."""
    async def echo(self, value: V) -> S:
        """Returns the given string."""
    async def flushall(self, asynchronous: bool=False) -> bool:
        """Removes all keys from all databases."""
    async def flushdb(self, asynchronous: bool=False) -> bool:
        """Removes all keys from the current database."""
    async def info(self, section: str | None=None, *args: str) -> dict[str, Any]:
        """Returns information and statistics about the server."""
    async def lastsave(self) -> Any:
        """Returns the Unix timestamp of the last successful save to disk."""
    async def latency_history(self, event: str) -> list[Any]:
        """Returns timestamp-latency samples for an event."""
    async def latency_latest(self) -> list[Any]:
        """Returns the latest latency samples for all events."""
    async def latency_reset(self, *events: str) -> int:
        """Resets the latency data for one or more events."""
    async def lolwut(self, *version_numbers: V) -> S:
        """Displays computer art and the server version."""
    async def memory_malloc_stats(self) -> S:
        """Returns the allocator statistics."""
    async def memory_purge(self) -> bool:
        """Asks the allocator to release memory."""
    async def memory_stats(self) -> dict[str, Any]:
        """Returns details about memory usage."""
    async def memory_usage(self, key: K, samples: int | None=None) -> int | None:
        """Estimates the memory usage of a key."""
    async def module_list(self) -> list[Any]:
        """Returns all loaded modules."""
    async def object(self, infotype: str, key: K) -> Any:
        """A container for object introspection commands."""
    async def ping(self) -> bool:
        """Returns the server's liveliness response."""
    async def publish(self, channel: K, message: V) -> int:
        """Posts a message to a channel."""
    async def pubsub_channels(self, pattern: K='*') -> list[S]:
        """Returns the active channels."""
    async def pubsub_numpat(self) -> int:
        """Returns a count of unique pattern subscriptions."""
    async def pubsub_numsub(self, *args: K) -> list[tuple[S, int]]:
        """Returns a count of subscribers to channels."""
    async def pubsub_shardchannels(self, pattern: K='*') -> list[S]:
        """Returns the active shard channels."""
    async def pubsub_shardnumsub(self, *args: K) -> list[tuple[S, int]]:
        """Returns the count of subscribers of shard channels."""
    async def replicaof(self, *args: V) -> Any:
        """Configures a server as replica of another, or promotes it to a primary."""
    async def role(self) -> list[Any]:
        """Returns the replication role."""
    async def save(self) -> bool:
        """Synchronously saves the database(s) to disk."""
    async def scan(self, cursor: int=0, match: K | None=None, count: int | None=None, _type: str | None=None) -> tuple[int, list[S]]:
        """Iterates over the key names in the database."""
    async def slowlog_get(self, num: int | None=None) -> list[dict[str, Any]]:
        """Returns the slow log's entries."""
    async def slowlog_len(self) -> int:
        """Returns the number of entries in the slow log."""
    async def slowlog_reset(self) -> bool:
        """Clears all entries from the slow log."""
    async def spublish(self, shard_channel: K, message: V) -> int:
        """Posts a message to a shard channel."""
    async def swapdb(self, first: int, second: int) -> bool:
        """Swaps two databases."""
    async def time(self) -> tuple[int, int]:
        """Returns the server time."""
    async def wait(self, num_replicas: int, timeout: int) -> int:
        """Blocks until the asynchronous replication of all preceding write commands sent by the connection is completed."""
    async def waitaof(self, num_local: int, num_replicas: int, timeout: int) -> list[int]:
        """Blocks until all of the preceding write commands sent by the connection are written to the append-only file of the primary and/or replicas."""

class SyncCommands(Commands[S]):
    """Methods that block."""

    def append(self, key: K, value: V) -> int:
        """Appends a string to the value of a key. Creates the key if it doesn't exist."""
    def bitcount(self, key: K, start: int | None=None, end: int | None=None, mode: str | None=None) -> int:
        """Counts the number of set bits (population counting) in a string."""
    def bitfield_ro(self, key: K, encoding: str, offset: V, items: list[Any] | None=None) -> list[int]:
        """Performs arbitrary read-only bitfield integer operations on strings."""
    def bitop(self, operation: str, dest: K, *keys: K) -> int:
        """Performs bitwise operations on multiple strings, and stores the result."""
    def bitpos(self, key: K, bit: int, start: int | None=None, end: int | None=None, mode: str | None=None) -> int:
        """Finds the first set (1) or clear (0) bit in a string."""
    def copy(self, source: K, destination: K, destination_db: int | None=None, replace: bool=False) -> bool:
        """Copies the value of a key to a new key."""
    def decr(self, name: K, amount: int=1) -> int:
        """Decrements the integer value of a key by a number. Uses 0 as initial value if the key doesn't exist."""
    def decrby(self, name: K, amount: int=1) -> int:
        """Decrements the integer value of a key by a number. Uses 0 as initial value if the key doesn't exist."""
    def delete(self, *names: K) -> int:
        """Deletes one or more keys."""
    def dump(self, name: K) -> bytes | None:
        """Returns a serialized representation of the value stored at a key."""
    def exists(self, *names: K) -> int:
        """Determines whether one or more keys exist."""
    def expire(self, name: K, time: Seconds, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> bool:
        """Sets the expiration time of a key in seconds."""
    def expireat(self, name: K, when: When, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> bool:
        """Sets the expiration time of a key to a Unix timestamp."""
    def expiretime(self, key: K) -> int:
        """Returns the expiration time of a key as a Unix timestamp."""
    def get(self, name: K) -> S | None:
        """Returns the string value of a key."""
    def getbit(self, name: K, offset: int) -> int:
        """Returns a bit value by offset."""
    def getdel(self, name: K) -> S | None:
        """Returns the string value of a key after deleting the key."""
    def getex(self, name: K, ex: Seconds | None=None, px: Seconds | None=None, exat: When | None=None, pxat: When | None=None, persist: bool=False) -> S | None:
        """Returns the string value of a key after setting its expiration time."""
    def getrange(self, key: K, start: int, end: int) -> S:
        """Returns a substring of the string stored at a key."""
    def getset(self, name: K, value: V) -> S | None:
        """Returns the previous string value of a key after setting it to a new value."""
    def incr(self, name: K, amount: int=1) -> int:
        """Increments the integer value of a key by a number. Uses 0 as initial value if the key doesn't exist."""
    def incrby(self, name: K, amount: int=1) -> int:
        """Increments the integer value of a key by a number. Uses 0 as initial value if the key doesn't exist."""
    def incrbyfloat(self, name: K, amount: float=1.0) -> float:
        """Increments the floating point value of a key by a number. Uses 0 as initial value if the key doesn't exist."""
    def increx(self, name: K, *, byfloat: float | None=None, byint: int | None=None, lbound: V | None=None, ubound: V | None=None, saturate: bool=False, ex: Seconds | None=None, px: Seconds | None=None, exat: When | None=None, pxat: When | None=None, persist: bool=False, enx: bool=False) -> list[Any]:
        """"""
    def keys(self, pattern: K='*') -> list[S]:
        """Returns all key names that match a pattern."""
    def lcs(self, key1: K, key2: K, len: bool=False, idx: bool=False, minmatchlen: int=0, withmatchlen: bool=False) -> Any:
        """Finds the longest common substring."""
    def mget(self, keys: Keys, *args: K) -> list[S | None]:
        """Atomically returns the string values of one or more keys."""
    def move(self, name: K, db: int) -> bool:
        """Moves a key to another database."""
    def mset(self, mapping: Pairs) -> bool:
        """Atomically creates or modifies the string values of one or more keys."""
    def msetex(self, mapping: Pairs, data_persist_option: Any | None=None, ex: Seconds | None=None, px: Seconds | None=None, exat: When | None=None, pxat: When | None=None, keepttl: bool=False) -> int:
        """Atomically creates or modifies the string values of one or more keys, and optionally set their expiration."""
    def msetnx(self, mapping: Pairs) -> bool:
        """Atomically modifies the string values of one or more keys only when all keys don't exist."""
    def persist(self, name: K) -> bool:
        """Removes the expiration time of a key."""
    def pexpire(self, name: K, time: Seconds, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> bool:
        """Sets the expiration time of a key in milliseconds."""
    def pexpireat(self, name: K, when: When, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> bool:
        """Sets the expiration time of a key to a Unix milliseconds timestamp."""
    def pexpiretime(self, key: K) -> int:
        """Returns the expiration time of a key as a Unix milliseconds timestamp."""
    def psetex(self, name: K, time_ms: Seconds, value: V) -> bool:
        """Sets both string value and expiration time in milliseconds of a key. The key is created if it doesn't exist."""
    def pttl(self, name: K) -> int:
        """Returns the expiration time in milliseconds of a key."""
    def randomkey(self) -> S | None:
        """Returns a random key name from the database."""
    def rename(self, src: K, dst: K) -> bool:
        """Renames a key and overwrites the destination."""
    def renamenx(self, src: K, dst: K) -> bool:
        """Renames a key only when the target key name doesn't exist."""
    def restore(self, name: K, ttl: float, value: bytes, replace: bool=False, absttl: bool=False, idletime: int | None=None, frequency: int | None=None) -> bool:
        """Creates a key from the serialized representation of a value."""
    def set(self, name: K, value: V, ex: Seconds | None=None, px: Seconds | None=None, nx: bool=False, xx: bool=False, keepttl: bool=False, get: bool=False, exat: When | None=None, pxat: When | None=None, ifeq: V | None=None, ifne: V | None=None, ifdeq: str | None=None, ifdne: str | None=None) -> Any:
        """Sets the string value of a key, ignoring its type. The key is created if it doesn't exist."""
    def setbit(self, name: K, offset: int, value: int) -> int:
        """Sets or clears the bit at offset of the string value. Creates the key if it doesn't exist."""
    def setex(self, name: K, time: Seconds, value: V) -> bool:
        """Sets the string value and expiration time of a key. Creates the key if it doesn't exist."""
    def setnx(self, name: K, value: V) -> bool:
        """Sets the string value of a key only when the key doesn't exist."""
    def setrange(self, name: K, offset: int, value: V) -> int:
        """Overwrites a part of a string value with another by an offset. Creates the key if it doesn't exist."""
    def sort(self, name: K, start: int | None=None, num: int | None=None, by: K | None=None, get: Keys | None=None, desc: bool=False, alpha: bool=False, store: K | None=None, groups: bool=False) -> Any:
        """Sorts the elements in a list, a set, or a sorted set, optionally storing the result."""
    def sort_ro(self, key: K, start: int | None=None, num: int | None=None, by: K | None=None, get: Keys | None=None, desc: bool=False, alpha: bool=False) -> list[S]:
        """Returns the sorted elements of a list, a set, or a sorted set."""
    def strlen(self, name: K) -> int:
        """Returns the length of a string value."""
    def substr(self, name: K, start: int, end: int=-1) -> S:
        """Returns a substring from a string value."""
    def touch(self, *args: K) -> int:
        """Returns the number of existing keys out of those specified after updating the time they were last accessed."""
    def ttl(self, name: K) -> int:
        """Returns the expiration time in seconds of a key."""
    def type(self, name: K) -> S:
        """Determines the type of value stored at a key."""
    def unlink(self, *names: K) -> int:
        """Asynchronously deletes one or more keys."""
    def hdel(self, name: K, *keys: K) -> int:
        """Deletes one or more fields and their values from a hash. Deletes the hash if no fields remain."""
    def hexists(self, name: K, key: K) -> bool:
        """Determines whether a field exists in a hash."""
    def hexpire(self, name: K, seconds: Seconds, *fields: K, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> list[int]:
        """Sets expiry time on hash fields."""
    def hexpireat(self, name: K, unix_time_seconds: When, *fields: K, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> list[int]:
        """Sets expiry time on hash fields."""
    def hexpiretime(self, key: K, *fields: K) -> list[int]:
        """Returns Unix timestamps in seconds since the epoch at which the given key's field(s) will expire."""
    def hget(self, name: K, key: K) -> S | None:
        """Returns the value of a field in a hash."""
    def hgetall(self, name: K) -> dict[S, S]:
        """Returns all fields and values in a hash."""
    def hgetdel(self, name: K, *keys: K) -> list[S | None]:
        """Returns the values of one or more fields and deletes them from a hash."""
    def hgetex(self, name: K, *keys: K, ex: Seconds | None=None, px: Seconds | None=None, exat: When | None=None, pxat: When | None=None, persist: bool=False) -> list[S | None]:
        """Gets the value of one or more fields of a given hash key, and optionally sets their expiration time or time-to-live (TTL)."""
    def hincrby(self, name: K, key: K, amount: int=1) -> int:
        """Increments the integer value of a field in a hash by a number. Uses 0 as initial value if the field doesn't exist."""
    def hincrbyfloat(self, name: K, key: K, amount: float=1.0) -> float:
        """Increments the floating point value of a field by a number. Uses 0 as initial value if the field doesn't exist."""
    def hkeys(self, name: K) -> list[S]:
        """Returns all fields in a hash."""
    def hlen(self, name: K) -> int:
        """Returns the number of fields in a hash."""
    def hmget(self, name: K, keys: Keys, *args: K) -> list[S | None]:
        """Returns the values of all fields in a hash."""
    def hmset(self, name: K, mapping: Pairs) -> bool:
        """Sets the values of multiple fields."""
    def hpersist(self, name: K, *fields: K) -> list[int]:
        """Remove the existing expiration on a hash key's field(s)."""
    def hpexpire(self, name: K, milliseconds: Seconds, *fields: K, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> list[int]:
        """Sets expiry time on hash object."""
    def hpexpireat(self, name: K, unix_time_milliseconds: When, *fields: K, nx: bool=False, xx: bool=False, gt: bool=False, lt: bool=False) -> list[int]:
        """Sets expiration time on hash field."""
    def hpexpiretime(self, key: K, *fields: K) -> list[int]:
        """Returns the Unix timestamp in milliseconds since Unix epoch at which the given key's field(s) will expire."""
    def hpttl(self, key: K, *fields: K) -> list[int]:
        """Returns the remaining time to live in milliseconds of a hash key's field(s) that have an associated expiration."""
    def hrandfield(self, key: K, count: int | None=None, withvalues: bool=False) -> Any:
        """Returns one or more random fields from a hash."""
    def hscan(self, name: K, cursor: int=0, match: K | None=None, count: int | None=None, no_values: bool=False) -> tuple[int, Any]:
        """Iterates over fields and values of a hash."""
    def hset(self, name: K, key: K | None=None, value: V | None=None, mapping: Pairs | None=None, items: list[V] | None=None) -> int:
        """Creates or modifies the value of a field in a hash."""
    def hsetex(self, name: K, key: K | None=None, value: V | None=None, mapping: Pairs | None=None, items: list[V] | None=None, ex: Seconds | None=None, px: Seconds | None=None, exat: When | None=None, pxat: When | None=None, data_persist_option: Any | None=None, keepttl: bool=False) -> int:
        """Sets the value of one or more fields of a given hash key, and optionally sets their expiration time."""
    def hsetnx(self, name: K, key: K, value: V) -> int:
        """Sets the value of a field in a hash only when the field doesn't exist."""
    def hstrlen(self, name: K, key: K) -> int:
        """Returns the length of the value of a field."""
    def httl(self, key: K, *fields: K) -> list[int]:
        """Returns the remaining time to live (in seconds) of a hash key's field(s) that have an associated expiration."""
    def hvals(self, name: K) -> list[S]:
        """Returns all values in a hash."""
    def blmove(self, first_list: K, second_list: K, timeout: float, src: str='LEFT', dest: str='RIGHT') -> S | None:
        """Pops an element from a list, pushes it to another list and returns it. Blocks until an element is available otherwise. Deletes the list if the last element was moved."""
    def blmpop(self, timeout: float, numkeys: int, *args: K, direction: str, count: int=1) -> list[Any] | None:
        """Pops the first element from one of multiple lists. Blocks until an element is available otherwise. Deletes the list if the last element was popped."""
    def blpop(self, keys: Keys, timeout: float=0) -> tuple[S, S] | None:
        """Removes and returns the first element in a list. Blocks until an element is available otherwise. Deletes the list if the last element was popped."""
    def brpop(self, keys: Keys, timeout: float=0) -> tuple[S, S] | None:
        """Removes and returns the last element in a list. Blocks until an element is available otherwise. Deletes the list if the last element was popped."""
    def brpoplpush(self, src: K, dst: K, timeout: float=0) -> S | None:
        """Pops an element from a list, pushes it to another list and returns it. Blocks until an element is available otherwise. Deletes the list if the last element was popped."""
    def lindex(self, name: K, index: int) -> S | None:
        """Returns an element from a list by its index."""
    def linsert(self, name: K, where: str, refvalue: V, value: V) -> int:
        """Inserts an element before or after another element in a list."""
    def llen(self, name: K) -> int:
        """Returns the length of a list."""
    def lmove(self, first_list: K, second_list: K, src: str='LEFT', dest: str='RIGHT') -> S | None:
        """Returns an element after popping it from one list and pushing it to another. Deletes the list if the last element was moved."""
    def lmpop(self, num_keys: int, *args: K, direction: str, count: int=1) -> list[Any] | None:
        """Returns multiple elements from a list after removing them. Deletes the list if the last element was popped."""
    def lpop(self, name: K, count: int | None=None) -> Any:
        """Returns and removes one or more elements from the beginning of a list. Deletes the list if the last element was popped."""
    def lpos(self, name: K, value: V, rank: int | None=None, count: int | None=None, maxlen: int | None=None) -> Any:
        """Returns the index of matching elements in a list."""
    def lpush(self, name: K, *values: V) -> int:
        """Prepends one or more elements to a list. Creates the key if it doesn't exist."""
    def lpushx(self, name: K, *values: V) -> int:
        """Prepends one or more elements to a list only when the list exists."""
    def lrange(self, name: K, start: int, end: int) -> list[S]:
        """Returns a range of elements from a list."""
    def lrem(self, name: K, count: int, value: V) -> int:
        """Removes elements from a list. Deletes the list if the last element was removed."""
    def lset(self, name: K, index: int, value: V) -> bool:
        """Sets the value of an element in a list by its index."""
    def ltrim(self, name: K, start: int, end: int) -> bool:
        """Removes elements from both ends of a list. Deletes the list if all elements were trimmed."""
    def rpop(self, name: K, count: int | None=None) -> Any:
        """Returns and removes one or more elements from the end of a list. Deletes the list if the last element was popped."""
    def rpoplpush(self, src: K, dst: K) -> S | None:
        """Returns the last element of a list after removing and pushing it to another list. Deletes the list if the last element was popped."""
    def rpush(self, name: K, *values: V) -> int:
        """Appends one or more elements to a list. Creates the key if it doesn't exist."""
    def rpushx(self, name: K, *values: V) -> int:
        """Appends one or more elements to a list only when the list exists."""
    def sadd(self, name: K, *values: V) -> int:
        """Adds one or more members to a set. Creates the key if it doesn't exist."""
    def scard(self, name: K) -> int:
        """Returns the number of members in a set."""
    def sdiff(self, keys: Keys, *args: K) -> builtins.set[S]:
        """Returns the difference of multiple sets."""
    def sdiffstore(self, dest: K, keys: Keys, *args: K) -> int:
        """Stores the difference of multiple sets in a key."""
    def sinter(self, keys: Keys, *args: K) -> builtins.set[S]:
        """Returns the intersect of multiple sets."""
    def sintercard(self, numkeys: int, keys: Keys, limit: int=0) -> int:
        """Returns the number of members of the intersect of multiple sets."""
    def sinterstore(self, dest: K, keys: Keys, *args: K) -> int:
        """Stores the intersect of multiple sets in a key."""
    def sismember(self, name: K, value: V) -> int:
        """Determines whether a member belongs to a set."""
    def smembers(self, name: K) -> builtins.set[S]:
        """Returns all members of a set."""
    def smismember(self, name: K, values: Keys, *args: V) -> list[int]:
        """Determines whether multiple members belong to a set."""
    def smove(self, src: K, dst: K, value: V) -> bool:
        """Moves a member from one set to another."""
    def spop(self, name: K, count: int | None=None) -> Any:
        """Returns one or more random members from a set after removing them. Deletes the set if the last member was popped."""
    def srandmember(self, name: K, number: int | None=None) -> Any:
        """Gets one or multiple random members from a set."""
    def srem(self, name: K, *values: V) -> int:
        """Removes one or more members from a set. Deletes the set if the last member was removed."""
    def sscan(self, name: K, cursor: int=0, match: K | None=None, count: int | None=None) -> tuple[int, list[S]]:
        """Iterates over members of a set."""
    def sunion(self, keys: Keys, *args: K) -> builtins.set[S]:
        """Returns the union of multiple sets."""
    def sunionstore(self, dest: K, keys: Keys, *args: K) -> int:
        """Stores the union of multiple sets in a key."""
    def bzmpop(self, timeout: float, numkeys: int, keys: Keys, min: bool=False, max: bool=False, count: int=1) -> list[Any] | None:
        """Removes and returns a member by score from one or more sorted sets. Blocks until a member is available otherwise. Deletes the sorted set if the last element was popped."""
    def bzpopmax(self, keys: Keys, timeout: float=0) -> tuple[S, S, float] | None:
        """Removes and returns the member with the highest score from one or more sorted sets. Blocks until a member is available otherwise. Deletes the sorted set if the last element was popped."""
    def bzpopmin(self, keys: Keys, timeout: float=0) -> tuple[S, S, float] | None:
        """Removes and returns the member with the lowest score from one or more sorted sets. Blocks until a member is available otherwise. Deletes the sorted set if the last element was popped."""
    def zadd(self, name: K, mapping: Scores, nx: bool=False, xx: bool=False, ch: bool=False, incr: bool=False, gt: bool=False, lt: bool=False) -> Any:
        """Adds one or more members to a sorted set, or updates their scores. Creates the key if it doesn't exist."""
    def zcard(self, name: K) -> int:
        """Returns the number of members in a sorted set."""
    def zcount(self, name: K, min: Bound, max: Bound) -> int:
        """Returns the count of members in a sorted set that have scores within a range."""
    def zdiff(self, keys: Keys, withscores: bool=False) -> list[Any]:
        """Returns the difference between multiple sorted sets."""
    def zdiffstore(self, dest: K, keys: Keys) -> int:
        """Stores the difference of multiple sorted sets in a key."""
    def zincrby(self, name: K, amount: float, value: V) -> float:
        """Increments the score of a member in a sorted set."""
    def zinter(self, keys: Keys, aggregate: str | None=None, withscores: bool=False) -> list[Any]:
        """Returns the intersect of multiple sorted sets."""
    def zintercard(self, numkeys: int, keys: Keys, limit: int=0) -> int:
        """Returns the number of members of the intersect of multiple sorted sets."""
    def zinterstore(self, dest: K, keys: Keys, aggregate: str | None=None) -> int:
        """Stores the intersect of multiple sorted sets in a key."""
    def zlexcount(self, name: K, min: Bound, max: Bound) -> int:
        """Returns the number of members in a sorted set within a lexicographical range."""
    def zmpop(self, num_keys: int, keys: Keys, min: bool=False, max: bool=False, count: int=1) -> list[Any] | None:
        """Returns the highest- or lowest-scoring members from one or more sorted sets after removing them. Deletes the sorted set if the last member was popped."""
    def zmscore(self, key: K, members: Keys) -> list[float | None]:
        """Returns the score of one or more members in a sorted set."""
    def zpopmax(self, name: K, count: int | None=None) -> list[tuple[S, float]]:
        """Returns the highest-scoring members from a sorted set after removing them. Deletes the sorted set if the last member was popped."""
    def zpopmin(self, name: K, count: int | None=None) -> list[tuple[S, float]]:
        """Returns the lowest-scoring members from a sorted set after removing them. Deletes the sorted set if the last member was popped."""
    def zrandmember(self, key: K, count: int | None=None, withscores: bool=False) -> Any:
        """Returns one or more random members from a sorted set."""
    def zrange(self, name: K, start: Bound, end: Bound, desc: bool=False, withscores: bool=False, score_cast_func: Cast=float, byscore: bool=False, bylex: bool=False, offset: int | None=None, num: int | None=None, use_rev: bool=False) -> list[Any]:
        """Returns members in a sorted set within a range of indexes."""
    def zrangebylex(self, name: K, min: Bound, max: Bound, start: int | None=None, num: int | None=None) -> list[S]:
        """Returns members in a sorted set within a lexicographical range."""
    def zrangebyscore(self, name: K, min: Bound, max: Bound, start: int | None=None, num: int | None=None, withscores: bool=False, score_cast_func: Cast=float) -> list[Any]:
        """Returns members in a sorted set within a range of scores."""
    def zrangestore(self, dest: K, name: K, start: Bound, end: Bound, byscore: bool=False, bylex: bool=False, desc: bool=False, offset: int | None=None, num: int | None=None) -> int:
        """Stores a range of members from sorted set in a key."""
    def zrank(self, name: K, value: V, withscore: bool=False, score_cast_func: Cast=float) -> Any:
        """Returns the index of a member in a sorted set ordered by ascending scores."""
    def zrem(self, name: K, *values: V) -> int:
        """Removes one or more members from a sorted set. Deletes the sorted set if all members were removed."""
    def zremrangebylex(self, name: K, min: Bound, max: Bound) -> int:
        """Removes members in a sorted set within a lexicographical range. Deletes the sorted set if all members were removed."""
    def zremrangebyrank(self, name: K, min: int, max: int) -> int:
        """Removes members in a sorted set within a range of indexes. Deletes the sorted set if all members were removed."""
    def zremrangebyscore(self, name: K, min: Bound, max: Bound) -> int:
        """Removes members in a sorted set within a range of scores. Deletes the sorted set if all members were removed."""
    def zrevrange(self, name: K, start: int, end: int, withscores: bool=False, score_cast_func: Cast=float) -> list[Any]:
        """Returns members in a sorted set within a range of indexes in reverse order."""
    def zrevrangebylex(self, name: K, max: Bound, min: Bound, start: int | None=None, num: int | None=None) -> list[S]:
        """Returns members in a sorted set within a lexicographical range in reverse order."""
    def zrevrangebyscore(self, name: K, max: Bound, min: Bound, start: int | None=None, num: int | None=None, withscores: bool=False, score_cast_func: Cast=float) -> list[Any]:
        """Returns members in a sorted set within a range of scores in reverse order."""
    def zrevrank(self, name: K, value: V, withscore: bool=False, score_cast_func: Cast=float) -> Any:
        """Returns the index of a member in a sorted set ordered by descending scores."""
    def zscan(self, name: K, cursor: int=0, match: K | None=None, count: int | None=None, score_cast_func: Cast=float) -> tuple[int, list[tuple[S, float]]]:
        """Iterates over members and scores of a sorted set."""
    def zscore(self, name: K, value: V) -> float | None:
        """Returns the score of a member in a sorted set."""
    def zunion(self, keys: Keys, aggregate: str | None=None, withscores: bool=False, score_cast_func: Cast=float) -> list[Any]:
        """Returns the union of multiple sorted sets."""
    def zunionstore(self, dest: K, keys: Keys, aggregate: str | None=None) -> int:
        """Stores the union of multiple sorted sets in a key."""
    def geoadd(self, name: K, values: list[Any], nx: bool=False, xx: bool=False, ch: bool=False) -> int:
        """Adds one or more members to a geospatial index. The key is created if it doesn't exist."""
    def geodist(self, name: K, place1: V, place2: V, unit: str | None=None) -> float | None:
        """Returns the distance between two members of a geospatial index."""
    def geohash(self, name: K, *values: V) -> list[str | None]:
        """Returns members from a geospatial index as geohash strings."""
    def geopos(self, name: K, *values: V) -> list[tuple[float, float] | None]:
        """Returns the longitude and latitude of members from a geospatial index."""
    def georadius(self, name: K, longitude: float, latitude: float, radius: float, unit: str | None=None, withdist: bool=False, withcoord: bool=False, withhash: bool=False, count: int | None=None, sort: str | None=None, store: K | None=None, store_dist: K | None=None, any: bool=False) -> Any:
        """Queries a geospatial index for members within a distance from a coordinate, optionally stores the result."""
    def georadiusbymember(self, name: K, member: V, radius: float, unit: str | None=None, withdist: bool=False, withcoord: bool=False, withhash: bool=False, count: int | None=None, sort: str | None=None, store: K | None=None, store_dist: K | None=None, any: bool=False) -> Any:
        """Queries a geospatial index for members within a distance from a member, optionally stores the result."""
    def geosearch(self, name: K, member: V | None=None, longitude: float | None=None, latitude: float | None=None, unit: str='m', radius: float | None=None, width: float | None=None, height: float | None=None, sort: str | None=None, count: int | None=None, any: bool=False, withcoord: bool=False, withdist: bool=False, withhash: bool=False) -> list[Any]:
        """Queries a geospatial index for members inside an area of a box, circle, or a polygon."""
    def geosearchstore(self, dest: K, name: K, member: V | None=None, longitude: float | None=None, latitude: float | None=None, unit: str='m', radius: float | None=None, width: float | None=None, height: float | None=None, sort: str | None=None, count: int | None=None, any: bool=False, storedist: bool=False) -> int:
        """Queries a geospatial index for members inside an area of a box, a circle, or a polygon, optionally stores the result."""
    def pfadd(self, name: K, *values: V) -> int:
        """Adds elements to a HyperLogLog key. Creates the key if it doesn't exist."""
    def pfcount(self, *sources: K) -> int:
        """Returns the approximated cardinality of the set(s) observed by the HyperLogLog key(s)."""
    def pfmerge(self, dest: K, *sources: K) -> bool:
        """Merges one or more HyperLogLog values into a single key."""
    def xack(self, name: K, groupname: K, *ids: Id) -> int:
        """Returns the number of messages that were successfully acknowledged by the consumer group member of a stream."""
    def xackdel(self, name: K, groupname: K, *ids: Id, ref_policy: str='KEEPREF') -> list[int]:
        """Acknowledges messages of a consumer group and deletes them from the stream."""
    def xadd(self, name: K, fields: Pairs, id: Id='*', maxlen: int | None=None, approximate: bool=True, nomkstream: bool=False, minid: Id | None=None, limit: int | None=None, ref_policy: str | None=None) -> S | None:
        """Appends a new message to a stream. Creates the key if it doesn't exist."""
    def xautoclaim(self, name: K, groupname: K, consumername: K, min_idle_time: int, start_id: Id='0-0', count: int | None=None, justid: bool=False) -> list[Any]:
        """Changes, or acquires, ownership of messages in a consumer group, as if the messages were delivered to a consumer group member."""
    def xclaim(self, name: K, groupname: K, consumername: K, min_idle_time: int, message_ids: Keys, idle: int | None=None, time: int | None=None, retrycount: int | None=None, force: bool=False, justid: bool=False) -> list[Any]:
        """Changes, or acquires, ownership of a message in a consumer group, as if the message was delivered to a consumer group member."""
    def xdel(self, name: K, *ids: Id) -> int:
        """Returns the number of messages after removing them from a stream."""
    def xdelex(self, name: K, *ids: Id, ref_policy: str='KEEPREF') -> list[int]:
        """Deletes messages from a stream with control over what consumer groups keep of them."""
    def xgroup_create(self, name: K, groupname: K, id: Id='$', mkstream: bool=False, entries_read: int | None=None) -> bool:
        """Creates a consumer group."""
    def xgroup_createconsumer(self, name: K, groupname: K, consumername: K) -> int:
        """Creates a consumer in a consumer group."""
    def xgroup_delconsumer(self, name: K, groupname: K, consumername: K) -> int:
        """Deletes a consumer from a consumer group."""
    def xgroup_destroy(self, name: K, groupname: K) -> bool:
        """Destroys a consumer group."""
    def xgroup_setid(self, name: K, groupname: K, id: Id, entries_read: int | None=None) -> bool:
        """Sets the last-delivered ID of a consumer group."""
    def xinfo_consumers(self, name: K, groupname: K) -> list[dict[str, Any]]:
        """Returns a list of the consumers in a consumer group."""
    def xinfo_groups(self, name: K) -> list[dict[str, Any]]:
        """Returns a list of the consumer groups of a stream."""
    def xinfo_stream(self, name: K, full: bool=False) -> dict[str, Any]:
        """Returns information about a stream."""
    def xlen(self, name: K) -> int:
        """Returns the number of messages in a stream."""
    def xpending(self, name: K, groupname: K) -> dict[str, Any]:
        """Returns the information and entries from a stream consumer group's pending entries list."""
    def xpending_range(self, name: K, groupname: K, min: Id, max: Id, count: int, consumername: K | None=None, idle: int | None=None) -> list[dict[str, Any]]:
        """Returns the information and entries from a stream consumer group's pending entries list."""
    def xrange(self, name: K, min: Id='-', max: Id='+', count: int | None=None) -> list[tuple[S, dict[S, S]]]:
        """Returns the messages from a stream within a range of IDs."""
    def xread(self, streams: Streams, count: int | None=None, block: int | None=None, max_count: int | None=None, max_size: int | None=None) -> Any:
        """Returns messages from multiple streams with IDs greater than the ones requested. Blocks until a message is available otherwise."""
    def xreadgroup(self, groupname: K, consumername: K, streams: Streams, count: int | None=None, block: int | None=None, noack: bool=False, claim_min_idle_time: int | None=None, max_count: int | None=None, max_size: int | None=None) -> Any:
        """Returns new or historical messages from a stream for a consumer in a group. Blocks until a message is available otherwise."""
    def xrevrange(self, name: K, max: Id='+', min: Id='-', count: int | None=None) -> list[tuple[S, dict[S, S]]]:
        """Returns the messages from a stream within a range of IDs in reverse order."""
    def xtrim(self, name: K, maxlen: int | None=None, approximate: bool=True, minid: Id | None=None, limit: int | None=None, ref_policy: str | None=None) -> int:
        """Deletes messages from the beginning of a stream."""
    def eval(self, script: str, numkeys: int, *keys_and_args: V) -> Any:
        """Executes a server-side Lua script."""
    def eval_ro(self, script: str, numkeys: int, *keys_and_args: V) -> Any:
        """Executes a read-only server-side Lua script."""
    def evalsha(self, sha: str, numkeys: int, *keys_and_args: V) -> Any:
        """Executes a server-side Lua script by SHA1 digest."""
    def evalsha_ro(self, sha: str, numkeys: int, *keys_and_args: V) -> Any:
        """Executes a read-only server-side Lua script by SHA1 digest."""
    def fcall(self, function: str, numkeys: int, *keys_and_args: V) -> Any:
        """Invokes a function."""
    def fcall_ro(self, function: str, numkeys: int, *keys_and_args: V) -> Any:
        """Invokes a read-only function."""
    def function_delete(self, library: str) -> bool:
        """Deletes a library and its functions."""
    def function_dump(self) -> bytes:
        """Dumps all libraries into a serialized binary payload."""
    def function_flush(self, mode: str='SYNC') -> bool:
        """Deletes all libraries and functions."""
    def function_kill(self) -> Any:
        """Terminates a function during execution."""
    def function_list(self, library: str='*', withcode: bool=False) -> list[Any]:
        """Returns information about all libraries."""
    def function_load(self, code: str, replace: bool=False) -> S:
        """Creates a library."""
    def function_restore(self, payload: bytes, policy: str='APPEND') -> bool:
        """Restores all libraries from a payload."""
    def function_stats(self) -> list[Any]:
        """Returns information about a function during execution."""
    def script_exists(self, *args: str) -> list[bool]:
        """Determines whether server-side Lua scripts exist in the script cache."""
    def script_flush(self, sync_type: str | None=None) -> bool:
        """Removes all server-side Lua scripts from the script cache."""
    def script_kill(self) -> bool:
        """Terminates a server-side Lua script during execution."""
    def script_load(self, script: str) -> str:
        """Loads a server-side Lua script to the script cache."""
    def acl_cat(self, category: str | None=None) -> list[str]:
        """Lists the ACL categories, or the commands inside a category."""
    def acl_deluser(self, *username: str) -> int:
        """Deletes ACL users, and terminates their connections."""
    def acl_dryrun(self, username: str, *args: V) -> S:
        """Simulates the execution of a command by a user, without executing the command."""
    def acl_genpass(self, bits: int | None=None) -> str:
        """Generates a pseudorandom, secure password that can be used to identify ACL users."""
    def acl_getuser(self, username: str) -> dict[str, Any] | None:
        """Lists the ACL rules of a user."""
    def acl_help(self) -> list[str]:
        """Returns helpful text about the different subcommands."""
    def acl_list(self) -> list[str]:
        """Dumps the effective rules in ACL file format."""
    def acl_load(self) -> bool:
        """Reloads the rules from the configured ACL file."""
    def acl_log(self, count: int | None=None) -> list[dict[str, Any]]:
        """Lists recent security events generated due to ACL rules."""
    def acl_log_reset(self) -> bool:
        """Lists recent security events generated due to ACL rules."""
    def acl_save(self) -> bool:
        """Saves the effective ACL rules in the configured ACL file."""
    def acl_setuser(self, username: str, enabled: bool=False, nopass: bool=False, passwords: Keys | None=None, hashed_passwords: Keys | None=None, categories: Keys | None=None, commands: Keys | None=None, keys: Keys | None=None, channels: Keys | None=None, selectors: list[Any] | None=None, reset: bool=False, reset_keys: bool=False, reset_channels: bool=False, reset_passwords: bool=False) -> bool:
        """Creates and modifies an ACL user and its rules."""
    def acl_users(self) -> list[str]:
        """Lists all ACL users."""
    def acl_whoami(self) -> str:
        """Returns the authenticated username of the current connection."""
    def bgrewriteaof(self) -> bool:
        """Asynchronously rewrites the append-only file to disk."""
    def bgsave(self, schedule: bool=True) -> bool:
        """Asynchronously saves the database(s) to disk."""
    def client_getname(self) -> str | None:
        """Returns the name of the connection."""
    def client_id(self) -> int:
        """Returns the unique client ID of the connection."""
    def client_info(self) -> dict[str, Any]:
        """Returns information about the connection."""
    def client_kill(self, address: str) -> bool:
        """Terminates open connections."""
    def client_kill_filter(self, _id: V | None=None, _type: str | None=None, addr: str | None=None, skipme: bool | None=None, laddr: str | None=None, user: str | None=None, maxage: int | None=None) -> int:
        """Terminates open connections."""
    def client_list(self, _type: str | None=None, client_id: list[Any] | None=None) -> list[dict[str, str]]:
        """Lists open connections."""
    def client_no_evict(self, mode: str) -> Any:
        """Sets the client eviction mode of the connection."""
    def client_no_touch(self, mode: str) -> Any:
        """Controls whether commands sent by the client affect the LRU/LFU of accessed keys."""
    def client_pause(self, timeout: int, all: bool=True) -> bool:
        """Suspends commands processing."""
    def client_setinfo(self, attr: str, value: str) -> bool:
        """Sets information specific to the client or connection."""
    def client_setname(self, name: str) -> bool:
        """Sets the connection name."""
    def client_trackinginfo(self) -> list[Any]:
        """Returns information about server-assisted client-side caching for the connection."""
    def client_getredir(self) -> int:
        """Returns the client ID to which the connection's tracking notifications are redirected."""
    def client_unblock(self, client_id: int, error: bool=False) -> bool:
        """Unblocks a client blocked by a blocking command from a different connection."""
    def client_unpause(self) -> Any:
        """Resumes processing commands from paused clients."""
    def command(self) -> dict[str, Any]:
        """Returns detailed information about all commands."""
    def command_count(self) -> int:
        """Returns a count of commands."""
    def command_getkeys(self, *args: V) -> list[str]:
        """Extracts the key names from an arbitrary command."""
    def command_getkeysandflags(self, *args: V) -> list[Any]:
        """Extracts the key names and access flags for an arbitrary command."""
    def command_list(self, module: str | None=None, category: str | None=None, pattern: str | None=None) -> list[S]:
        """Returns a list of command names."""
    def config_get(self, pattern: str='*', *args: str) -> dict[str, str]:
        """Returns the effective values of configuration parameters."""
    def config_resetstat(self) -> bool:
        """Resets the server's statistics."""
    def config_rewrite(self) -> Any:
        """Persists the effective configuration to file."""
    def config_set(self, name: str, value: V, *args: V) -> bool:
        """Sets configuration parameters in-flight."""
    def dbsize(self) -> int:
        """Returns the number of keys in the database."""
    def echo(self, value: V) -> S:
        """Returns the given string."""
    def flushall(self, asynchronous: bool=False) -> bool:
        """Removes all keys from all databases."""
    def flushdb(self, asynchronous: bool=False) -> bool:
        """Removes all keys from the current database."""
    def info(self, section: str | None=None, *args: str) -> dict[str, Any]:
        """Returns information and statistics about the server."""
    def lastsave(self) -> Any:
        """Returns the Unix timestamp of the last successful save to disk."""
    def latency_history(self, event: str) -> list[Any]:
        """Returns timestamp-latency samples for an event."""
    def latency_latest(self) -> list[Any]:
        """Returns the latest latency samples for all events."""
    def latency_reset(self, *events: str) -> int:
        """Resets the latency data for one or more events."""
    def lolwut(self, *version_numbers: V) -> S:
        """Displays computer art and the server version."""
    def memory_malloc_stats(self) -> S:
        """Returns the allocator statistics."""
    def memory_purge(self) -> bool:
        """Asks the allocator to release memory."""
    def memory_stats(self) -> dict[str, Any]:
        """Returns details about memory usage."""
    def memory_usage(self, key: K, samples: int | None=None) -> int | None:
        """Estimates the memory usage of a key."""
    def module_list(self) -> list[Any]:
        """Returns all loaded modules."""
    def object(self, infotype: str, key: K) -> Any:
        """A container for object introspection commands."""
    def ping(self) -> bool:
        """Returns the server's liveliness response."""
    def publish(self, channel: K, message: V) -> int:
        """Posts a message to a channel."""
    def pubsub_channels(self, pattern: K='*') -> list[S]:
        """Returns the active channels."""
    def pubsub_numpat(self) -> int:
        """Returns a count of unique pattern subscriptions."""
    def pubsub_numsub(self, *args: K) -> list[tuple[S, int]]:
        """Returns a count of subscribers to channels."""
    def pubsub_shardchannels(self, pattern: K='*') -> list[S]:
        """Returns the active shard channels."""
    def pubsub_shardnumsub(self, *args: K) -> list[tuple[S, int]]:
        """Returns the count of subscribers of shard channels."""
    def replicaof(self, *args: V) -> Any:
        """Configures a server as replica of another, or promotes it to a primary."""
    def role(self) -> list[Any]:
        """Returns the replication role."""
    def save(self) -> bool:
        """Synchronously saves the database(s) to disk."""
    def scan(self, cursor: int=0, match: K | None=None, count: int | None=None, _type: str | None=None) -> tuple[int, list[S]]:
        """Iterates over the key names in the database."""
    def slowlog_get(self, num: int | None=None) -> list[dict[str, Any]]:
        """Returns the slow log's entries."""
    def slowlog_len(self) -> int:
        """Returns the number of entries in the slow log."""
    def slowlog_reset(self) -> bool:
        """Clears all entries from the slow log."""
    def spublish(self, shard_channel: K, message: V) -> int:
        """Posts a message to a shard channel."""
    def swapdb(self, first: int, second: int) -> bool:
        """Swaps two databases."""
    def time(self) -> tuple[int, int]:
        """Returns the server time."""
    def wait(self, num_replicas: int, timeout: int) -> int:
        """Blocks until the asynchronous replication of all preceding write commands sent by the connection is completed."""
    def waitaof(self, num_local: int, num_replicas: int, timeout: int) -> list[int]:
        """Blocks until all of the preceding write commands sent by the connection are written to the append-only file of the primary and/or replicas."""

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
