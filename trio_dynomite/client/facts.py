"""How to route each command; `tests/tidy/test_client_facts.py` generates this table.

Importing the table itself would take a quarter of a second and five megabytes."""

GROUPS = {
    "write 1": (
        "set getset getdel getex setnx setex psetex mset msetnx append setrange incr decr incrby decrby "
        "incrbyfloat delifeq del unlink expire pexpire expireat pexpireat persist rename renamenx copy move "
        "restore restore-asking hset hmset hsetnx hdel hincrby hincrbyfloat hsetex hgetex hgetdel hexpire "
        "hpexpire hexpireat hpexpireat hpersist sadd srem smove spop sinterstore sunionstore sdiffstore "
        "zadd zincrby zrem zrangestore zremrangebyrank zremrangebyscore zremrangebylex zpopmin zpopmax "
        "zunionstore zinterstore zdiffstore geoadd geosearchstore georadius georadiusbymember lpush rpush "
        "lpushx rpushx lpop rpop lset ltrim linsert lrem lmove rpoplpush sort xadd xdel xdelex xtrim xsetid "
        "xack xackdel xclaim xautoclaim setbit bitfield pfadd pfmerge json.set json.mset json.merge "
        "json.del json.forget json.clear json.numincrby json.nummultby json.numpowby json.toggle "
        "json.strappend json.arrappend json.arrinsert json.arrpop json.arrtrim"
    ),
    "read 1": (
        "get mget strlen getrange substr lcs exists type touch ttl pttl expiretime pexpiretime dump hget "
        "hmget hexists hlen hstrlen hgetall hkeys hvals hrandfield hscan httl hpttl hexpiretime "
        "hpexpiretime smembers sismember smismember scard srandmember sscan sinter sunion sdiff zscore "
        "zmscore zcard zrank zrevrank zrandmember zscan zcount zlexcount zrange zrevrange zrangebyscore "
        "zrevrangebyscore zrangebylex zrevrangebylex geopos geohash geodist geosearch georadius_ro "
        "georadiusbymember_ro llen lindex lrange lpos sort_ro xlen xrange xrevrange xpending getbit "
        "bitcount bitpos bitfield_ro pfcount json.get json.mget json.type json.strlen json.arrindex "
        "json.arrlen json.objkeys json.objlen json.resp"
    ),
    "write count 1": "msetex zmpop lmpop",
    "other 0": (
        "object object|help xgroup xgroup|help xinfo xinfo|help pfselftest json.debug json.debug|help "
        "script script|debug script|exists script|flush script|help script|kill script|load script|show "
        "function function|dump function|help function|kill function|list function|stats multi exec discard "
        "unwatch subscribe unsubscribe psubscribe punsubscribe publish pubsub pubsub|channels pubsub|help "
        "pubsub|numpat pubsub|numsub pubsub|shardchannels pubsub|shardnumsub acl acl|cat acl|deluser "
        "acl|dryrun acl|genpass acl|getuser acl|help acl|list acl|load acl|log acl|save acl|setuser "
        "acl|users acl|whoami ping echo hello auth select client client|caching client|capa client|getname "
        "client|getredir client|help client|id client|import-source client|info client|kill client|list "
        "client|no-evict client|no-touch client|pause client|reply client|setinfo client|setname "
        "client|tracking client|trackinginfo client|unblock client|unpause command command|count "
        "command|docs command|getkeys command|getkeysandflags command|help command|info command|list info "
        "config config|get config|help config|resetstat config|rewrite config|set quit reset readonly "
        "readwrite asking cluster cluster|count-failure-reports cluster|countkeysinslot cluster|forget "
        "cluster|getkeysinslot cluster|help cluster|info cluster|keyslot cluster|links cluster|meet "
        "cluster|myid cluster|myshardid cluster|nodes cluster|repair cluster|replicas cluster|slaves "
        "cluster|slot-stats cluster|reset cluster|addslots cluster|addslotsrange cluster|delslots "
        "cluster|delslotsrange cluster|flushslots cluster|setslot cluster|migrateslots "
        "cluster|getslotmigrations cluster|cancelslotmigrations cluster|syncslots cluster|bumpepoch "
        "cluster|set-config-epoch cluster|saveconfig cluster|failover cluster|replicate cluster|shards "
        "cluster|slots sentinel time role dyno_config:conn_consistency dyno_config:conn_deadline "
        "dyno_config:members dyno_config:serves slowlog slowlog|get slowlog|help slowlog|len slowlog|reset "
        "commandlog commandlog|get commandlog|help commandlog|len commandlog|reset latency latency|doctor "
        "latency|graph latency|help latency|histogram latency|history latency|latest latency|reset memory "
        "memory|doctor memory|help memory|malloc-stats memory|purge memory|stats module module|help "
        "module|list module|load module|loadex module|unload monitor debug save bgsave bgrewriteaof "
        "lastsave shutdown replicaof slaveof failover replconf psync sync"
    ),
    "read 2": (
        "object|encoding object|freq object|idletime object|refcount xinfo|consumers xinfo|groups "
        "xinfo|stream json.debug|memory memory|usage"
    ),
    "read count 1": "sintercard zunion zinter zdiff zintercard",
    "blocking-write 1": "bzpopmin bzpopmax blpop brpop blmove brpoplpush",
    "blocking-write count 2": "bzmpop blmpop",
    "blocking-read streams": "xread",
    "blocking-write streams": "xreadgroup",
    "write 2": (
        "xgroup|create xgroup|createconsumer xgroup|delconsumer xgroup|destroy xgroup|setid bitop pfdebug"
    ),
    "write 0": (
        "ft.create ft.dropindex flushall flushdb function|delete function|flush function|load "
        "function|restore cluster|flushslot swapdb"
    ),
    "read 0": "ft.search ft.info ft._list keys scan clusterscan dbsize randomkey lolwut",
    "write count 2": "eval evalsha fcall",
    "read count 2": "eval_ro evalsha_ro fcall_ro",
    "other 1": "watch ssubscribe sunsubscribe spublish",
    "blocking-other 0": "wait waitaof",
    "write 3": "migrate",
}
"""Kind of command and position of its first key → names of commands."""
SPREADS = {
    "gather": "mget",
    "scatter": "mset",
    "sum": "del unlink exists touch",
}
"""How to combine the replies for keys on several nodes → names of commands."""
ANNOUNCING = {
    "sorted set": "zadd zincrby",
    "list": "lpush rpush lpushx rpushx linsert lmove rpoplpush blmove brpoplpush",
    "stream": "xadd",
    "message": "publish spublish",
}
"""What a command enqueues to or publishes → names of commands."""
SEVERAL_KEYS = (
    "mget mset msetnx lcs del unlink exists touch rename renamenx copy move smove sinter sunion sdiff "
    "sinterstore sunionstore sdiffstore zrangestore bzpopmin bzpopmax zunionstore zinterstore "
    "zdiffstore geosearchstore georadius georadiusbymember lmove rpoplpush blpop brpop blmove "
    "brpoplpush sort sort_ro bitop pfcount pfmerge json.mset json.mget watch ssubscribe sunsubscribe "
    "spublish migrate "
)
"""Commands that may name keys besides their first argument."""
