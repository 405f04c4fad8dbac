"""Long conversations on collections, mostly in the forms that have native functions."""

from collections.abc import Sequence
from hashlib import sha1
from random import Random

CALL = "return redis.pcall(unpack(ARGV))"
UNDONE = "redis.pcall(unpack(ARGV)); redis.pcall(unpack(ARGV)); return string.rep('x', 2^31 - 1)"
"""Is stopped for its memory."""
_WORDS = {
    "H": "h1 h2",
    "S": "s1 s2",
    "Z": "z1 z2",
    "L": "l1 l2 l3",
    "X": "x1",
    "K": "h1 s1 z1 l1 l2 text",
    "e": "a b c d 7 -3 " + "long" * 100,
    "n": "0 1 1 2 -1 -1 -2 5 -100 100 x 9223372036854775807",
    "f": "0 1 2 -1 1.5 -0.0 .25 3. 0.1 1e3 +inf -inf 9007199254740993 nan 1700000000.123456",
    "r": "0 1 (1 2 (2 1.5 -inf +inf (+inf (-inf ( x",
    "side": "left RIGHT",
    "i": " ".join([f"{number}-1" for number in range(1, 12)]),
    "c": "ann bob",
}
_FORMS = """
    HSET H e e; HSET H e e e e; HMSET H e e; HSET H e e e; HGET H e; HMGET H e e; HGETALL H; HEXISTS H e
    HDEL H e e; HINCRBY H e n; HPEXPIRE H 400 FIELDS 1 e; SADD S e e; SREM S e e; SISMEMBER S e; SCARD S
    ZADD Z f e; ZADD Z f e f e; ZADD Z NX f e; ZINCRBY Z n e; ZINCRBY Z f e; ZREM Z e; ZSCORE Z e; ZCARD Z
    ZCOUNT Z r r; ZRANK Z e; ZREVRANK Z e; ZRANGE Z n n; ZRANGE Z n n withscores; ZREVRANGE Z n n WITHSCORES
    ZRANGEBYSCORE Z r r; ZRANGEBYSCORE Z r r WITHSCORES LIMIT n n; ZREMRANGEBYSCORE Z r r
    ZREMRANGEBYRANK Z n n; LPUSH l2 e & BRPOP l2 1.5; HLEN H
    ZPOPMIN Z; LPUSH L e e e; RPUSH L e e e; LPOP L; RPOP L; RPOP L 2; LMOVE L L side side; RPOPLPUSH L L
    LREM L n e; LTRIM L n n; LLEN L; LINDEX L n; LRANGE L n n; RPUSH l1 e & BLPOP L l1 0
    RPUSH l1 e & BLMOVE l1 L side side 0; RPUSH l1 e & BRPOPLPUSH l1 L n; ZADD z1 1 a & BZPOPMIN Z z1 0
    XADD X next e e; XADD X MAXLEN ~ n next e e e e; XADD x2 * e e; XTRIM X MAXLEN ~ n; XLEN X; XACK X g i
    XACK X g i i; XREADGROUP GROUP g c COUNT n STREAMS X >; XREADGROUP GROUP g c STREAMS X 0; XPENDING X g
    XADD X next e e & XREADGROUP GROUP g c BLOCK 0 COUNT 2 STREAMS X >; XINFO STREAM X FULL; XCLAIM X g c 0 i
    XPENDING X g - + 9 c; XAUTOCLAIM X g c 0 i COUNT 1; XGROUP DELCONSUMER X g bob; XACK X g last
    DEL K none K; EXISTS K none K; UNLINK K text
    EXISTS K; DEL K; EXPIRE K n; PEXPIRE K 500; PERSIST K; SET text e; INCR text; HGET K e; LPUSH K e; PING
"""
FORMS = [form.strip() for line in _FORMS.strip().splitlines() for form in line.split(";")]
KEYS = ["h1", "h2", "s1", "s2", "z1", "z2", "l1", "l2", "l3", "x1", "x2"]


def conversation(seed: int, length: int, declared: Sequence[str] = KEYS) -> list[list[str]]:
    """Draw requests, of which some are in scripts with these `declared` keys. None of them blocks."""
    rng, added = Random(seed), 0
    requests = [["SCRIPT", "LOAD", CALL], ["XGROUP", "CREATE", "x1", "g", "0", "MKSTREAM"]]
    frequent = rng.choice(["HS", "Z", "LR", "X"])
    forms = FORMS + [form for form in FORMS if form[0] in frequent] * 5
    for form in rng.choices(forms, k=length):
        added += "next" in form
        words = _WORDS | {"next": f"{added}-1", "last": f"{added}-1"}
        drawn = [
            [rng.choice(words.get(one, one).split()) for one in part.split()] for part in form.split("&")
        ]
        if rng.random() < 0.3:
            script = ["EVAL", UNDONE] if rng.random() < 0.2 else ["EVALSHA", sha1(CALL.encode()).hexdigest()]
            drawn[-1] = [*script, str(len(declared)), *declared, *drawn[-1]]
        requests += drawn
    return requests
