# ruff: noqa: E501
"""redis-py's methods, one on each line: its signature, its request, and the function that converts its reply.

`methods.py` turns these lines into functions, and `tests/tidy/test_client_api.py` generates the types in
`api.pyi`. In requests

* `GET` is sent as it is, `name` is the value of that parameter, `*names` are several;
* `NX?nx` is sent if `nx` is true, `EX=ex` is the word and the value unless that is None, `?count` the value
  alone;
* anything else is an expression over the parameters and the functions of `arguments.py`. Those at the end of a
  request, such as `*one_of(…)`, add no word and only check arguments.
"""

METHODS = """
append(key: K, value: V) -> int :: APPEND key value
bitcount(key: K, start: int = None, end: int = None, mode: str = None) -> int :: BITCOUNT key ?start ?end ?mode *needs(end=end,start=start)
bitfield_ro(key: K, encoding: str, offset: V, items: list[Any] = None) -> list[int] :: BITFIELD_RO key GET encoding offset *gets(items)
bitop(operation: str, dest: K, *keys: K) -> int :: BITOP operation dest *keys
bitpos(key: K, bit: int, start: int = None, end: int = None, mode: str = None) -> int :: BITPOS key one_bit(bit) ?start ?end ?mode *needs(end=end,start=start)
copy(source: K, destination: K, destination_db: int = None, replace: bool = False) -> bool :: COPY source destination DB=destination_db REPLACE?replace :: flag
decr(name: K, amount: int = 1) -> int :: DECRBY name amount
decrby(name: K, amount: int = 1) -> int :: DECRBY name amount
delete(*names: K) -> int :: DEL *names
dump(name: K) -> bytes | None :: DUMP name :: raw
exists(*names: K) -> int :: EXISTS *names
expire(name: K, time: Seconds, nx: bool = False, xx: bool = False, gt: bool = False, lt: bool = False) -> bool :: EXPIRE name seconds(time) NX?nx XX?xx GT?gt LT?lt :: flag
expireat(name: K, when: When, nx: bool = False, xx: bool = False, gt: bool = False, lt: bool = False) -> bool :: EXPIREAT name unix(when) NX?nx XX?xx GT?gt LT?lt :: flag
expiretime(key: K) -> int :: EXPIRETIME key
get(name: K) -> S | None :: GET name
getbit(name: K, offset: int) -> int :: GETBIT name offset
getdel(name: K) -> S | None :: GETDEL name
getex(name: K, ex: Seconds = None, px: Seconds = None, exat: When = None, pxat: When = None, persist: bool = False) -> S | None :: GETEX name EX=seconds(ex) PX=milliseconds(px) EXAT=unix(exat) PXAT=unix_ms(pxat) PERSIST?persist *one_of(ex=ex,px=px,exat=exat,pxat=pxat,persist=persist)
getrange(key: K, start: int, end: int) -> S :: GETRANGE key start end
getset(name: K, value: V) -> S | None :: GETSET name value
incr(name: K, amount: int = 1) -> int :: INCRBY name amount
incrby(name: K, amount: int = 1) -> int :: INCRBY name amount
incrbyfloat(name: K, amount: float = 1.0) -> float :: INCRBYFLOAT name amount :: float
increx(name: K, *, byfloat: float = None, byint: int = None, lbound: V = None, ubound: V = None, saturate: bool = False, ex: Seconds = None, px: Seconds = None, exat: When = None, pxat: When = None, persist: bool = False, enx: bool = False) -> list[Any] :: INCREX name BYFLOAT=byfloat BYINT=byint LBOUND=lbound UBOUND=ubound SATURATE?saturate EX=seconds(ex) PX=milliseconds(px) EXAT=unix(exat) PXAT=unix_ms(pxat) PERSIST?persist ENX?enx *one_of(byfloat=byfloat,byint=byint) *one_of(ex=ex,px=px,exat=exat,pxat=pxat,persist=persist) *needs(enx=enx,expiry=[ex,px,exat,pxat]!=[None]*4)
keys(pattern: K = "*") -> list[S] :: KEYS pattern :: list
lcs(key1: K, key2: K, len: bool = False, idx: bool = False, minmatchlen: int = 0, withmatchlen: bool = False) -> Any :: LCS key1 key2 LEN?len IDX?idx MINMATCHLEN minmatchlen WITHMATCHLEN?withmatchlen :: flattened
mget(keys: Keys, *args: K) -> list[S | None] :: MGET *flat(keys,args)
move(name: K, db: int) -> bool :: MOVE name db :: flag
mset(mapping: Pairs) -> bool :: MSET *pairs(mapping) :: ok
msetex(mapping: Pairs, data_persist_option: Any = None, ex: Seconds = None, px: Seconds = None, exat: When = None, pxat: When = None, keepttl: bool = False) -> int :: MSETEX count(mapping) *pairs(mapping) ?value_of(data_persist_option) EX=seconds(ex) PX=milliseconds(px) EXAT=unix(exat) PXAT=unix_ms(pxat) KEEPTTL?keepttl *one_of(ex=ex,px=px,exat=exat,pxat=pxat,keepttl=keepttl)
msetnx(mapping: Pairs) -> bool :: MSETNX *pairs(mapping) :: flag
persist(name: K) -> bool :: PERSIST name :: flag
pexpire(name: K, time: Seconds, nx: bool = False, xx: bool = False, gt: bool = False, lt: bool = False) -> bool :: PEXPIRE name milliseconds(time) NX?nx XX?xx GT?gt LT?lt :: flag
pexpireat(name: K, when: When, nx: bool = False, xx: bool = False, gt: bool = False, lt: bool = False) -> bool :: PEXPIREAT name unix_ms(when) NX?nx XX?xx GT?gt LT?lt :: flag
pexpiretime(key: K) -> int :: PEXPIRETIME key
psetex(name: K, time_ms: Seconds, value: V) -> bool :: PSETEX name milliseconds(time_ms) value :: ok
pttl(name: K) -> int :: PTTL name
randomkey() -> S | None :: RANDOMKEY
rename(src: K, dst: K) -> bool :: RENAME src dst :: ok
renamenx(src: K, dst: K) -> bool :: RENAMENX src dst :: flag
restore(name: K, ttl: float, value: bytes, replace: bool = False, absttl: bool = False, idletime: int = None, frequency: int = None) -> bool :: RESTORE name ttl value REPLACE?replace ABSTTL?absttl IDLETIME=idletime FREQ=frequency :: ok
set(name: K, value: V, ex: Seconds = None, px: Seconds = None, nx: bool = False, xx: bool = False, keepttl: bool = False, get: bool = False, exat: When = None, pxat: When = None, ifeq: V = None, ifne: V = None, ifdeq: str = None, ifdne: str = None) -> Any :: SET name value EX=whole(seconds(ex)) PX=whole(milliseconds(px)) NX?nx XX?xx KEEPTTL?keepttl GET?get EXAT=unix(exat) PXAT=unix_ms(pxat) IFEQ=ifeq IFNE=ifne IFDEQ=ifdeq IFDNE=ifdne *one_of(ex=ex,px=px,exat=exat,pxat=pxat,keepttl=keepttl) *one_of(nx=nx,xx=xx,ifeq=ifeq,ifne=ifne,ifdeq=ifdeq,ifdne=ifdne) :: None if get else ok
setbit(name: K, offset: int, value: int) -> int :: SETBIT name offset as_bit(value)
setex(name: K, time: Seconds, value: V) -> bool :: SETEX name seconds(time) value :: ok
setnx(name: K, value: V) -> bool :: SETNX name value :: flag
setrange(name: K, offset: int, value: V) -> int :: SETRANGE name offset value
sort(name: K, start: int = None, num: int = None, by: K = None, get: Keys = None, desc: bool = False, alpha: bool = False, store: K = None, groups: bool = False) -> Any :: SORT name BY=by *limit(start,num) *each("GET",get) DESC?desc ALPHA?alpha STORE=store *groupable(get,groups) :: grouped(get) if groups else None
sort_ro(key: K, start: int = None, num: int = None, by: K = None, get: Keys = None, desc: bool = False, alpha: bool = False) -> list[S] :: SORT_RO key BY=by *limit(start,num) *each("GET",get) DESC?desc ALPHA?alpha
strlen(name: K) -> int :: STRLEN name
substr(name: K, start: int, end: int = -1) -> S :: SUBSTR name start end
touch(*args: K) -> int :: TOUCH *args
ttl(name: K) -> int :: TTL name
type(name: K) -> S :: TYPE name
unlink(*names: K) -> int :: UNLINK *names

hdel(name: K, *keys: K) -> int :: HDEL name *keys
hexists(name: K, key: K) -> bool :: HEXISTS name key :: flag
hexpire(name: K, seconds: Seconds, *fields: K, nx: bool = False, xx: bool = False, gt: bool = False, lt: bool = False) -> list[int] :: HEXPIRE name in_seconds(seconds) NX?nx XX?xx GT?gt LT?lt FIELDS count(fields) *fields
hexpireat(name: K, unix_time_seconds: When, *fields: K, nx: bool = False, xx: bool = False, gt: bool = False, lt: bool = False) -> list[int] :: HEXPIREAT name unix(unix_time_seconds) NX?nx XX?xx GT?gt LT?lt FIELDS count(fields) *fields
hexpiretime(key: K, *fields: K) -> list[int] :: HEXPIRETIME key FIELDS count(fields) *fields
hget(name: K, key: K) -> S | None :: HGET name key
hgetall(name: K) -> dict[S, S] :: HGETALL name
hgetdel(name: K, *keys: K) -> list[S | None] :: HGETDEL name FIELDS count(keys) *keys *some(keys=keys)
hgetex(name: K, *keys: K, ex: Seconds = None, px: Seconds = None, exat: When = None, pxat: When = None, persist: bool = False) -> list[S | None] :: HGETEX name EX=seconds(ex) PX=milliseconds(px) EXAT=unix(exat) PXAT=unix_ms(pxat) PERSIST?persist FIELDS count(keys) *keys *one_of(ex=ex,px=px,exat=exat,pxat=pxat,persist=persist) *some(keys=keys)
hincrby(name: K, key: K, amount: int = 1) -> int :: HINCRBY name key amount
hincrbyfloat(name: K, key: K, amount: float = 1.0) -> float :: HINCRBYFLOAT name key amount :: float
hkeys(name: K) -> list[S] :: HKEYS name :: list
hlen(name: K) -> int :: HLEN name
hmget(name: K, keys: Keys, *args: K) -> list[S | None] :: HMGET name *flat(keys,args)
hmset(name: K, mapping: Pairs) -> bool :: HMSET name *pairs(mapping) :: ok
hpersist(name: K, *fields: K) -> list[int] :: HPERSIST name FIELDS count(fields) *fields
hpexpire(name: K, milliseconds: Seconds, *fields: K, nx: bool = False, xx: bool = False, gt: bool = False, lt: bool = False) -> list[int] :: HPEXPIRE name in_milliseconds(milliseconds) NX?nx XX?xx GT?gt LT?lt FIELDS count(fields) *fields
hpexpireat(name: K, unix_time_milliseconds: When, *fields: K, nx: bool = False, xx: bool = False, gt: bool = False, lt: bool = False) -> list[int] :: HPEXPIREAT name unix_ms(unix_time_milliseconds) NX?nx XX?xx GT?gt LT?lt FIELDS count(fields) *fields
hpexpiretime(key: K, *fields: K) -> list[int] :: HPEXPIRETIME key FIELDS count(fields) *fields
hpttl(key: K, *fields: K) -> list[int] :: HPTTL key FIELDS count(fields) *fields
hrandfield(key: K, count: int = None, withvalues: bool = False) -> Any :: HRANDFIELD key ?count WITHVALUES?withvalues :: unnested
hscan(name: K, cursor: int = 0, match: K = None, count: int = None, no_values: bool = False) -> tuple[int, Any] :: HSCAN name cursor MATCH=match COUNT=count NOVALUES?no_values :: scanned if no_values else scanned_pairs
hset(name: K, key: K = None, value: V = None, mapping: Pairs = None, items: list[V] = None) -> int :: HSET name *fields_of(key,value,mapping,items)
hsetex(name: K, key: K = None, value: V = None, mapping: Pairs = None, items: list[V] = None, ex: Seconds = None, px: Seconds = None, exat: When = None, pxat: When = None, data_persist_option: Any = None, keepttl: bool = False) -> int :: HSETEX name EX=seconds(ex) PX=milliseconds(px) EXAT=unix(exat) PXAT=unix_ms(pxat) ?value_of(data_persist_option) KEEPTTL?keepttl *counted_fields(fields_of(key,value,mapping,items)) *one_of(ex=ex,px=px,exat=exat,pxat=pxat,keepttl=keepttl)
hsetnx(name: K, key: K, value: V) -> int :: HSETNX name key value
hstrlen(name: K, key: K) -> int :: HSTRLEN name key
httl(key: K, *fields: K) -> list[int] :: HTTL key FIELDS count(fields) *fields
hvals(name: K) -> list[S] :: HVALS name :: list

blmove(first_list: K, second_list: K, timeout: float, src: str = "LEFT", dest: str = "RIGHT") -> S | None :: BLMOVE first_list second_list src dest timeout
blmpop(timeout: float, numkeys: int, *args: K, direction: str, count: int = 1) -> list[Any] | None :: BLMPOP timeout numkeys *args direction COUNT count
blpop(keys: Keys, timeout: float = 0) -> tuple[S, S] | None :: BLPOP *flat(keys) forever(timeout) :: pair
brpop(keys: Keys, timeout: float = 0) -> tuple[S, S] | None :: BRPOP *flat(keys) forever(timeout) :: pair
brpoplpush(src: K, dst: K, timeout: float = 0) -> S | None :: BRPOPLPUSH src dst forever(timeout)
lindex(name: K, index: int) -> S | None :: LINDEX name index
linsert(name: K, where: str, refvalue: V, value: V) -> int :: LINSERT name where refvalue value
llen(name: K) -> int :: LLEN name
lmove(first_list: K, second_list: K, src: str = "LEFT", dest: str = "RIGHT") -> S | None :: LMOVE first_list second_list src dest
lmpop(num_keys: int, *args: K, direction: str, count: int = 1) -> list[Any] | None :: LMPOP num_keys *args direction COUNT count
lpop(name: K, count: int = None) -> Any :: LPOP name ?count
lpos(name: K, value: V, rank: int = None, count: int = None, maxlen: int = None) -> Any :: LPOS name value RANK=rank COUNT=count MAXLEN=maxlen
lpush(name: K, *values: V) -> int :: LPUSH name *values
lpushx(name: K, *values: V) -> int :: LPUSHX name *values
lrange(name: K, start: int, end: int) -> list[S] :: LRANGE name start end
lrem(name: K, count: int, value: V) -> int :: LREM name count value
lset(name: K, index: int, value: V) -> bool :: LSET name index value :: ok
ltrim(name: K, start: int, end: int) -> bool :: LTRIM name start end :: ok
rpop(name: K, count: int = None) -> Any :: RPOP name ?count
rpoplpush(src: K, dst: K) -> S | None :: RPOPLPUSH src dst
rpush(name: K, *values: V) -> int :: RPUSH name *values
rpushx(name: K, *values: V) -> int :: RPUSHX name *values

sadd(name: K, *values: V) -> int :: SADD name *values
scard(name: K) -> int :: SCARD name
sdiff(keys: Keys, *args: K) -> set[S] :: SDIFF *flat(keys,args) :: set
sdiffstore(dest: K, keys: Keys, *args: K) -> int :: SDIFFSTORE dest *flat(keys,args)
sinter(keys: Keys, *args: K) -> set[S] :: SINTER *flat(keys,args) :: set
sintercard(numkeys: int, keys: Keys, limit: int = 0) -> int :: SINTERCARD numkeys *flat(keys) LIMIT limit
sinterstore(dest: K, keys: Keys, *args: K) -> int :: SINTERSTORE dest *flat(keys,args)
sismember(name: K, value: V) -> int :: SISMEMBER name value
smembers(name: K) -> set[S] :: SMEMBERS name :: set
smismember(name: K, values: Keys, *args: V) -> list[int] :: SMISMEMBER name *flat(values,args)
smove(src: K, dst: K, value: V) -> bool :: SMOVE src dst value :: flag
spop(name: K, count: int = None) -> Any :: SPOP name ?count
srandmember(name: K, number: int = None) -> Any :: SRANDMEMBER name ?number
srem(name: K, *values: V) -> int :: SREM name *values
sscan(name: K, cursor: int = 0, match: K = None, count: int = None) -> tuple[int, list[S]] :: SSCAN name cursor MATCH=match COUNT=count :: scanned
sunion(keys: Keys, *args: K) -> set[S] :: SUNION *flat(keys,args) :: set
sunionstore(dest: K, keys: Keys, *args: K) -> int :: SUNIONSTORE dest *flat(keys,args)

bzmpop(timeout: float, numkeys: int, keys: Keys, min: bool = False, max: bool = False, count: int = 1) -> list[Any] | None :: BZMPOP timeout numkeys *flat(keys) end_of(min,max) COUNT count :: popped_from
bzpopmax(keys: Keys, timeout: float = 0) -> tuple[S, S, float] | None :: BZPOPMAX *flat(keys) forever(timeout) :: triple
bzpopmin(keys: Keys, timeout: float = 0) -> tuple[S, S, float] | None :: BZPOPMIN *flat(keys) forever(timeout) :: triple
zadd(name: K, mapping: Scores, nx: bool = False, xx: bool = False, ch: bool = False, incr: bool = False, gt: bool = False, lt: bool = False) -> Any :: ZADD name NX?nx XX?xx GT?gt LT?lt CH?ch INCR?incr *scores(mapping) *one_of(nx=nx,xx=xx) *one_of(nx=nx,gt=gt,lt=lt) *one_of(incr=incr,several_members=len(mapping)>1)
zcard(name: K) -> int :: ZCARD name
zcount(name: K, min: Bound, max: Bound) -> int :: ZCOUNT name min max
zdiff(keys: Keys, withscores: bool = False) -> list[Any] :: ZDIFF count(keys) *keys WITHSCORES?withscores :: flat_scores if withscores else None
zdiffstore(dest: K, keys: Keys) -> int :: ZDIFFSTORE dest count(keys) *keys
zincrby(name: K, amount: float, value: V) -> float :: ZINCRBY name amount value
zinter(keys: Keys, aggregate: str = None, withscores: bool = False) -> list[Any] :: ZINTER count(keys) *keys *weights(keys) AGGREGATE=among(aggregate,"SUM","MIN","MAX","COUNT") WITHSCORES?withscores :: scored if withscores else None
zintercard(numkeys: int, keys: Keys, limit: int = 0) -> int :: ZINTERCARD numkeys *flat(keys) LIMIT limit
zinterstore(dest: K, keys: Keys, aggregate: str = None) -> int :: ZINTERSTORE dest count(keys) *keys *weights(keys) AGGREGATE=among(aggregate,"SUM","MIN","MAX","COUNT")
zlexcount(name: K, min: Bound, max: Bound) -> int :: ZLEXCOUNT name min max
zmpop(num_keys: int, keys: Keys, min: bool = False, max: bool = False, count: int = 1) -> list[Any] | None :: ZMPOP num_keys *flat(keys) end_of(min,max) COUNT count :: popped_from
zmscore(key: K, members: Keys) -> list[float | None] :: ZMSCORE key *members *some(members=members)
zpopmax(name: K, count: int = None) -> list[tuple[S, float]] :: ZPOPMAX name ?count :: popped
zpopmin(name: K, count: int = None) -> list[tuple[S, float]] :: ZPOPMIN name ?count :: popped
zrandmember(key: K, count: int = None, withscores: bool = False) -> Any :: ZRANDMEMBER key ?count WITHSCORES?withscores :: flat_scores if withscores else None
zrange(name: K, start: Bound, end: Bound, desc: bool = False, withscores: bool = False, score_cast_func: Cast = float, byscore: bool = False, bylex: bool = False, offset: int = None, num: int = None, use_rev: bool = False) -> list[Any] :: ZRANGE name start end BYSCORE?byscore BYLEX?bylex REV?desc *limit(offset,num) WITHSCORES?withscores *one_of(byscore=byscore,bylex=bylex) *one_of(bylex=bylex,withscores=withscores) :: cast(score_cast_func) if withscores else None
zrangebylex(name: K, min: Bound, max: Bound, start: int = None, num: int = None) -> list[S] :: ZRANGEBYLEX name min max *limit(start,num)
zrangebyscore(name: K, min: Bound, max: Bound, start: int = None, num: int = None, withscores: bool = False, score_cast_func: Cast = float) -> list[Any] :: ZRANGEBYSCORE name min max *limit(start,num) WITHSCORES?withscores :: cast(score_cast_func) if withscores else None
zrangestore(dest: K, name: K, start: Bound, end: Bound, byscore: bool = False, bylex: bool = False, desc: bool = False, offset: int = None, num: int = None) -> int :: ZRANGESTORE dest name start end BYSCORE?byscore BYLEX?bylex REV?desc *limit(offset,num) *one_of(byscore=byscore,bylex=bylex)
zrank(name: K, value: V, withscore: bool = False, score_cast_func: Cast = float) -> Any :: ZRANK name value WITHSCORE?withscore :: ranked(score_cast_func) if withscore else None
zrem(name: K, *values: V) -> int :: ZREM name *values
zremrangebylex(name: K, min: Bound, max: Bound) -> int :: ZREMRANGEBYLEX name min max
zremrangebyrank(name: K, min: int, max: int) -> int :: ZREMRANGEBYRANK name min max
zremrangebyscore(name: K, min: Bound, max: Bound) -> int :: ZREMRANGEBYSCORE name min max
zrevrange(name: K, start: int, end: int, withscores: bool = False, score_cast_func: Cast = float) -> list[Any] :: ZREVRANGE name start end WITHSCORES?withscores :: cast(score_cast_func) if withscores else None
zrevrangebylex(name: K, max: Bound, min: Bound, start: int = None, num: int = None) -> list[S] :: ZREVRANGEBYLEX name max min *limit(start,num)
zrevrangebyscore(name: K, max: Bound, min: Bound, start: int = None, num: int = None, withscores: bool = False, score_cast_func: Cast = float) -> list[Any] :: ZREVRANGEBYSCORE name max min *limit(start,num) WITHSCORES?withscores :: cast(score_cast_func) if withscores else None
zrevrank(name: K, value: V, withscore: bool = False, score_cast_func: Cast = float) -> Any :: ZREVRANK name value WITHSCORE?withscore :: ranked(score_cast_func) if withscore else None
zscan(name: K, cursor: int = 0, match: K = None, count: int = None, score_cast_func: Cast = float) -> tuple[int, list[tuple[S, float]]] :: ZSCAN name cursor MATCH=match COUNT=count :: scanned_scores(score_cast_func)
zscore(name: K, value: V) -> float | None :: ZSCORE name value
zunion(keys: Keys, aggregate: str = None, withscores: bool = False, score_cast_func: Cast = float) -> list[Any] :: ZUNION count(keys) *keys *weights(keys) AGGREGATE=among(aggregate,"SUM","MIN","MAX","COUNT") WITHSCORES?withscores :: cast(score_cast_func) if withscores else None
zunionstore(dest: K, keys: Keys, aggregate: str = None) -> int :: ZUNIONSTORE dest count(keys) *keys *weights(keys) AGGREGATE=among(aggregate,"SUM","MIN","MAX","COUNT")

geoadd(name: K, values: list[Any], nx: bool = False, xx: bool = False, ch: bool = False) -> int :: GEOADD name NX?nx XX?xx CH?ch *values *one_of(nx=nx,xx=xx) *triples(values)
geodist(name: K, place1: V, place2: V, unit: str = None) -> float | None :: GEODIST name place1 place2 ?distance_unit(unit) :: number
geohash(name: K, *values: V) -> list[str | None] :: GEOHASH name *values :: texts
geopos(name: K, *values: V) -> list[tuple[float, float] | None] :: GEOPOS name *values :: positions
georadius(name: K, longitude: float, latitude: float, radius: float, unit: str = None, withdist: bool = False, withcoord: bool = False, withhash: bool = False, count: int = None, sort: str = None, store: K = None, store_dist: K = None, any: bool = False) -> Any :: GEORADIUS name longitude latitude radius distance_unit(unit,"m") WITHDIST?withdist WITHCOORD?withcoord WITHHASH?withhash COUNT=count ANY?any ?among(sort,"ASC","DESC") STORE=store STOREDIST=store_dist *needs(any=any,count=count) *one_of(store=store,store_dist=store_dist) :: found_places if withcoord or withdist or withhash else None
georadiusbymember(name: K, member: V, radius: float, unit: str = None, withdist: bool = False, withcoord: bool = False, withhash: bool = False, count: int = None, sort: str = None, store: K = None, store_dist: K = None, any: bool = False) -> Any :: GEORADIUSBYMEMBER name member radius distance_unit(unit,"m") WITHDIST?withdist WITHCOORD?withcoord WITHHASH?withhash COUNT=count ANY?any ?among(sort,"ASC","DESC") STORE=store STOREDIST=store_dist *needs(any=any,count=count) *one_of(store=store,store_dist=store_dist) :: found_places if withcoord or withdist or withhash else None
geosearch(name: K, member: V = None, longitude: float = None, latitude: float = None, unit: str = "m", radius: float = None, width: float = None, height: float = None, sort: str = None, count: int = None, any: bool = False, withcoord: bool = False, withdist: bool = False, withhash: bool = False) -> list[Any] :: GEOSEARCH name *area(member,longitude,latitude,unit,radius,width,height) ?among(sort,"ASC","DESC") COUNT=count ANY?any WITHCOORD?withcoord WITHDIST?withdist WITHHASH?withhash *needs(any=any,count=count) :: found_places if withcoord or withdist or withhash else None
geosearchstore(dest: K, name: K, member: V = None, longitude: float = None, latitude: float = None, unit: str = "m", radius: float = None, width: float = None, height: float = None, sort: str = None, count: int = None, any: bool = False, storedist: bool = False) -> int :: GEOSEARCHSTORE dest name *area(member,longitude,latitude,unit,radius,width,height) ?among(sort,"ASC","DESC") COUNT=count ANY?any STOREDIST?storedist *needs(any=any,count=count)

pfadd(name: K, *values: V) -> int :: PFADD name *values
pfcount(*sources: K) -> int :: PFCOUNT *sources
pfmerge(dest: K, *sources: K) -> bool :: PFMERGE dest *sources :: ok

xack(name: K, groupname: K, *ids: Id) -> int :: XACK name groupname *ids
xackdel(name: K, groupname: K, *ids: Id, ref_policy: str = "KEEPREF") -> list[int] :: XACKDEL name groupname policy(ref_policy) IDS count(ids) *ids *some(ids=ids)
xadd(name: K, fields: Pairs, id: Id = "*", maxlen: int = None, approximate: bool = True, nomkstream: bool = False, minid: Id = None, limit: int = None, ref_policy: str = None) -> S | None :: XADD name NOMKSTREAM?nomkstream *trim(maxlen,minid,approximate,limit) ?policy(ref_policy) id *pairs(fields)
xautoclaim(name: K, groupname: K, consumername: K, min_idle_time: int, start_id: Id = "0-0", count: int = None, justid: bool = False) -> list[Any] :: XAUTOCLAIM name groupname consumername natural(min_idle_time) start_id COUNT=natural(count) JUSTID?justid :: claimed_ids if justid else claimed
xclaim(name: K, groupname: K, consumername: K, min_idle_time: int, message_ids: Keys, idle: int = None, time: int = None, retrycount: int = None, force: bool = False, justid: bool = False) -> list[Any] :: XCLAIM name groupname consumername natural(min_idle_time) *flat(message_ids) IDLE=idle TIME=time RETRYCOUNT=retrycount FORCE?force JUSTID?justid *some(message_ids=message_ids) :: None if justid else entries
xdel(name: K, *ids: Id) -> int :: XDEL name *ids
xdelex(name: K, *ids: Id, ref_policy: str = "KEEPREF") -> list[int] :: XDELEX name policy(ref_policy) IDS count(ids) *ids *some(ids=ids)
xgroup_create(name: K, groupname: K, id: Id = "$", mkstream: bool = False, entries_read: int = None) -> bool :: XGROUP CREATE name groupname id MKSTREAM?mkstream ENTRIESREAD=entries_read :: ok
xgroup_createconsumer(name: K, groupname: K, consumername: K) -> int :: XGROUP CREATECONSUMER name groupname consumername
xgroup_delconsumer(name: K, groupname: K, consumername: K) -> int :: XGROUP DELCONSUMER name groupname consumername
xgroup_destroy(name: K, groupname: K) -> bool :: XGROUP DESTROY name groupname :: flag
xgroup_setid(name: K, groupname: K, id: Id, entries_read: int = None) -> bool :: XGROUP SETID name groupname id ENTRIESREAD=entries_read :: ok
xinfo_consumers(name: K, groupname: K) -> list[dict[str, Any]] :: XINFO CONSUMERS name groupname :: facts
xinfo_groups(name: K) -> list[dict[str, Any]] :: XINFO GROUPS name :: facts
xinfo_stream(name: K, full: bool = False) -> dict[str, Any] :: XINFO STREAM name FULL?full :: full_stream_facts if full else stream_facts
xlen(name: K) -> int :: XLEN name
xpending(name: K, groupname: K) -> dict[str, Any] :: XPENDING name groupname :: pending
xpending_range(name: K, groupname: K, min: Id, max: Id, count: int, consumername: K = None, idle: int = None) -> list[dict[str, Any]] :: XPENDING name groupname IDLE=natural(idle) min max natural(count) ?consumername :: pending_entries
xrange(name: K, min: Id = "-", max: Id = "+", count: int = None) -> list[tuple[S, dict[S, S]]] :: XRANGE name min max COUNT=count :: entries
xread(streams: Streams, count: int = None, block: int = None, max_count: int = None, max_size: int = None) -> Any :: XREAD COUNT=count *read_limits(count,max_count,max_size) BLOCK=block STREAMS *streams *streams.values() :: streams_read
xreadgroup(groupname: K, consumername: K, streams: Streams, count: int = None, block: int = None, noack: bool = False, claim_min_idle_time: int = None, max_count: int = None, max_size: int = None) -> Any :: XREADGROUP GROUP groupname consumername COUNT=count *read_limits(count,max_count,max_size) BLOCK=block NOACK?noack CLAIM=natural(claim_min_idle_time) STREAMS *streams *streams.values() :: streams_read
xrevrange(name: K, max: Id = "+", min: Id = "-", count: int = None) -> list[tuple[S, dict[S, S]]] :: XREVRANGE name max min COUNT=count :: entries
xtrim(name: K, maxlen: int = None, approximate: bool = True, minid: Id = None, limit: int = None, ref_policy: str = None) -> int :: XTRIM name *trim(maxlen,minid,approximate,limit) ?policy(ref_policy) *some(maxlen_or_minid=[maxlen,minid]!=[None,None])

eval(script: str, numkeys: int, *keys_and_args: V) -> Any :: EVAL script numkeys *keys_and_args
eval_ro(script: str, numkeys: int, *keys_and_args: V) -> Any :: EVAL_RO script numkeys *keys_and_args
evalsha(sha: str, numkeys: int, *keys_and_args: V) -> Any :: EVALSHA sha numkeys *keys_and_args
evalsha_ro(sha: str, numkeys: int, *keys_and_args: V) -> Any :: EVALSHA_RO sha numkeys *keys_and_args
fcall(function: str, numkeys: int, *keys_and_args: V) -> Any :: FCALL function numkeys *keys_and_args
fcall_ro(function: str, numkeys: int, *keys_and_args: V) -> Any :: FCALL_RO function numkeys *keys_and_args
function_delete(library: str) -> bool :: FUNCTION DELETE library :: ok
function_dump() -> bytes :: FUNCTION DUMP :: raw
function_flush(mode: str = "SYNC") -> bool :: FUNCTION FLUSH mode :: ok
function_kill() -> Any :: FUNCTION KILL
function_list(library: str = "*", withcode: bool = False) -> list[Any] :: FUNCTION LIST LIBRARYNAME library WITHCODE?withcode :: flattened
function_load(code: str, replace: bool = False) -> S :: FUNCTION LOAD REPLACE?replace code
function_restore(payload: bytes, policy: str = "APPEND") -> bool :: FUNCTION RESTORE payload ?policy :: ok
function_stats() -> list[Any] :: FUNCTION STATS :: flattened
script_exists(*args: str) -> list[bool] :: SCRIPT EXISTS *args :: flags
script_flush(sync_type: str = None) -> bool :: SCRIPT FLUSH ?among(sync_type,"SYNC","ASYNC") :: ok
script_kill() -> bool :: SCRIPT KILL :: ok
script_load(script: str) -> str :: SCRIPT LOAD script :: text

acl_cat(category: str = None) -> list[str] :: ACL CAT ?category :: texts
acl_deluser(*username: str) -> int :: ACL DELUSER *username
acl_dryrun(username: str, *args: V) -> S :: ACL DRYRUN username *args
acl_genpass(bits: int = None) -> str :: ACL GENPASS ?natural(bits,4096) :: text
acl_getuser(username: str) -> dict[str, Any] | None :: ACL GETUSER username :: user_facts
acl_help() -> list[str] :: ACL HELP :: texts
acl_list() -> list[str] :: ACL LIST :: texts
acl_load() -> bool :: ACL LOAD :: ok
acl_log(count: int = None) -> list[dict[str, Any]] :: ACL LOG ?natural(count) :: denials
acl_log_reset() -> bool :: ACL LOG RESET :: ok
acl_save() -> bool :: ACL SAVE :: ok
acl_setuser(username: str, enabled: bool = False, nopass: bool = False, passwords: Keys = None, hashed_passwords: Keys = None, categories: Keys = None, commands: Keys = None, keys: Keys = None, channels: Keys = None, selectors: list[Any] = None, reset: bool = False, reset_keys: bool = False, reset_channels: bool = False, reset_passwords: bool = False) -> bool :: ACL SETUSER username RESET?reset RESETKEYS?reset_keys RESETCHANNELS?reset_channels RESETPASS?reset_passwords either(enabled,"on","off") *password_rules(passwords,hashed_passwords,nopass) *rules(categories,commands,keys,channels,selectors) :: ok
acl_users() -> list[str] :: ACL USERS :: texts
acl_whoami() -> str :: ACL WHOAMI :: text
bgrewriteaof() -> bool :: BGREWRITEAOF :: flag
bgsave(schedule: bool = True) -> bool :: BGSAVE SCHEDULE?schedule :: flag
client_getname() -> str | None :: CLIENT GETNAME :: text
client_id() -> int :: CLIENT ID
client_info() -> dict[str, Any] :: CLIENT INFO :: client_facts
client_kill(address: str) -> bool :: CLIENT KILL address :: ok
client_kill_filter(_id: V = None, _type: str = None, addr: str = None, skipme: bool = None, laddr: str = None, user: str = None, maxage: int = None) -> int :: CLIENT KILL TYPE=client_type(_type) SKIPME=yes_or_no(skipme) ID=_id ADDR=addr LADDR=laddr USER=user MAXAGE=maxage *some(filter=[_id,_type,addr,skipme,laddr,user,maxage]!=[None]*7)
client_list(_type: str = None, client_id: list[Any] = None) -> list[dict[str, str]] :: CLIENT LIST TYPE=client_type(_type) *ids_of(client_id) :: client_lines
client_no_evict(mode: str) -> Any :: CLIENT NO-EVICT mode
client_no_touch(mode: str) -> Any :: CLIENT NO-TOUCH mode
client_pause(timeout: int, all: bool = True) -> bool :: CLIENT PAUSE natural(timeout) either(all,"ALL","WRITE") :: ok
client_setinfo(attr: str, value: str) -> bool :: CLIENT SETINFO attr value :: ok
client_setname(name: str) -> bool :: CLIENT SETNAME name :: ok
client_trackinginfo() -> list[Any] :: CLIENT TRACKINGINFO :: flat_texts
client_getredir() -> int :: CLIENT GETREDIR
client_unblock(client_id: int, error: bool = False) -> bool :: CLIENT UNBLOCK client_id ERROR?error :: flag
client_unpause() -> Any :: CLIENT UNPAUSE
command() -> dict[str, Any] :: COMMAND :: command_facts
command_count() -> int :: COMMAND COUNT
command_getkeys(*args: V) -> list[str] :: COMMAND GETKEYS *args :: texts
command_getkeysandflags(*args: V) -> list[Any] :: COMMAND GETKEYSANDFLAGS *args
command_list(module: str = None, category: str = None, pattern: str = None) -> list[S] :: COMMAND LIST *filters(MODULE=module,ACLCAT=category,PATTERN=pattern)
config_get(pattern: str = "*", *args: str) -> dict[str, str] :: CONFIG GET pattern *args :: text_fact
config_resetstat() -> bool :: CONFIG RESETSTAT :: ok
config_rewrite() -> Any :: CONFIG REWRITE
config_set(name: str, value: V, *args: V) -> bool :: CONFIG SET name value *args :: ok
dbsize() -> int :: DBSIZE
echo(value: V) -> S :: ECHO value
flushall(asynchronous: bool = False) -> bool :: FLUSHALL ASYNC?asynchronous :: ok
flushdb(asynchronous: bool = False) -> bool :: FLUSHDB ASYNC?asynchronous :: ok
info(section: str = None, *args: str) -> dict[str, Any] :: INFO ?section *args :: information
lastsave() -> Any :: LASTSAVE :: moment
latency_history(event: str) -> list[Any] :: LATENCY HISTORY event
latency_latest() -> list[Any] :: LATENCY LATEST
latency_reset(*events: str) -> int :: LATENCY RESET *events
lolwut(*version_numbers: V) -> S :: LOLWUT VERSION?version_numbers *version_numbers
memory_malloc_stats() -> S :: MEMORY MALLOC-STATS
memory_purge() -> bool :: MEMORY PURGE :: ok
memory_stats() -> dict[str, Any] :: MEMORY STATS :: memory_facts
memory_usage(key: K, samples: int = None) -> int | None :: MEMORY USAGE key SAMPLES=samples
module_list() -> list[Any] :: MODULE LIST
object(infotype: str, key: K) -> Any :: OBJECT infotype key
ping() -> bool :: PING :: pong
publish(channel: K, message: V) -> int :: PUBLISH channel message
pubsub_channels(pattern: K = "*") -> list[S] :: PUBSUB CHANNELS pattern
pubsub_numpat() -> int :: PUBSUB NUMPAT
pubsub_numsub(*args: K) -> list[tuple[S, int]] :: PUBSUB NUMSUB *args :: counted
pubsub_shardchannels(pattern: K = "*") -> list[S] :: PUBSUB SHARDCHANNELS pattern
pubsub_shardnumsub(*args: K) -> list[tuple[S, int]] :: PUBSUB SHARDNUMSUB *args :: counted
replicaof(*args: V) -> Any :: REPLICAOF *args
role() -> list[Any] :: ROLE
save() -> bool :: SAVE :: ok
scan(cursor: int = 0, match: K = None, count: int = None, _type: str = None) -> tuple[int, list[S]] :: SCAN cursor MATCH=match COUNT=count TYPE=_type :: scanned
slowlog_get(num: int = None) -> list[dict[str, Any]] :: SLOWLOG GET ?num :: slow_commands
slowlog_len() -> int :: SLOWLOG LEN
slowlog_reset() -> bool :: SLOWLOG RESET :: ok
spublish(shard_channel: K, message: V) -> int :: SPUBLISH shard_channel message
swapdb(first: int, second: int) -> bool :: SWAPDB first second :: ok
time() -> tuple[int, int] :: TIME :: integers
wait(num_replicas: int, timeout: int) -> int :: WAIT num_replicas timeout
waitaof(num_local: int, num_replicas: int, timeout: int) -> list[int] :: WAITAOF num_local num_replicas timeout
"""

UNIMPLEMENTED = "command_docs debug_segfault failover hello latency_doctor latency_graph latency_histogram memory_doctor memory_help script_debug"
"""Methods that redis-py has only to raise NotImplementedError."""
CHANGE_A_CONNECTION = "auth client_reply client_tracking client_tracking_off client_tracking_on monitor quit readonly readwrite reset select"
"""Methods of redis-py that are refused, because callers share connections."""
