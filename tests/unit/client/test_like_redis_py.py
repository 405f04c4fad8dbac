"""redis-py's everyday methods: the same names and arguments, and the same results."""

import inspect
from collections.abc import Iterator
from datetime import timedelta
from types import SimpleNamespace
from typing import Any

import pytest
import redis
from redis.commands.search.field import NumericField, TagField, TextField, VectorField
from redis.commands.search.query import Query

from trio_dynomite.client.api import Commands
from trio_dynomite.client.commands import lookup
from trio_dynomite.client.methods.refused import RefusedMethods
from trio_dynomite.client.methods.search import SearchMethods
from trio_dynomite.client.sync import Dynomite
from trio_dynomite.client.testing import FakeCluster

pytestmark = pytest.mark.skipif(int(redis.__version__.split(".")[0]) < 8, reason="redis-py was different")

OWN_ARGUMENTS = {"set": {"ifeq"}}
"""Arguments that older versions of redis-py do not have."""
SESSION: list[tuple[str, tuple[Any, ...], dict[str, Any]]] = [
    (name, args, options)
    for name, args, options in [
        ("set", ("s", "one"), {"ex": timedelta(seconds=100)}),
        ("set", ("s", "two"), {"nx": True}),
        ("set", ("s", "two"), {"get": True}),
        ("get", ("s",), {}),
        ("get", ("none",), {}),
        ("getrange", ("s", 0, 1), {}),
        ("append", ("s", "!"), {}),
        ("strlen", ("s",), {}),
        ("expire", ("s", 100), {}),
        ("ttl", ("s",), {}),
        ("persist", ("s",), {}),
        ("type", ("s",), {}),
        ("mset", ({"{m}1": 1, "{m}2": 2.5},), {}),
        ("msetnx", ({"{m}1": 1, "{m}3": 2},), {}),
        ("mget", ("{m}1", "{m}2", "{m}none"), {}),
        ("mget", (["{m}1"],), {}),
        ("incr", ("n",), {}),
        ("incr", ("n", 5), {}),
        ("decr", ("n",), {}),
        ("incrbyfloat", ("n", 0.5), {}),
        ("exists", ("n", "s"), {}),
        ("delete", ("n", "none"), {}),
        ("setnx", ("n", 1), {}),
        ("setex", ("n", 100, 2), {}),
        ("getdel", ("n",), {}),
        ("rename", ("s", "s2{s}"), {}),
        ("hset", ("h", "a", 1), {}),
        ("hset", ("h",), {"mapping": {"b": 2, "c": 3}}),
        ("hget", ("h", "a"), {}),
        ("hgetall", ("h",), {}),
        ("hmget", ("h", ["a", "none"]), {}),
        ("hkeys", ("h",), {}),
        ("hvals", ("h",), {}),
        ("hlen", ("h",), {}),
        ("hexists", ("h", "a"), {}),
        ("hincrby", ("h", "a", 2), {}),
        ("hincrbyfloat", ("h", "a", 0.5), {}),
        ("hdel", ("h", "a"), {}),
        ("hscan", ("h",), {}),
        ("hexpire", ("h", 100, "b"), {}),
        ("httl", ("h", "b", "none"), {}),
        ("rpush", ("l", 1, 2, 3), {}),
        ("lpush", ("l", 0), {}),
        ("lrange", ("l", 0, -1), {}),
        ("llen", ("l",), {}),
        ("lindex", ("l", 0), {}),
        ("lpos", ("l", 2), {}),
        ("lset", ("l", 0, "x"), {}),
        ("lrem", ("l", 0, 2), {}),
        ("linsert", ("l", "before", "x", "w"), {}),
        ("lpop", ("l",), {}),
        ("rpop", ("l", 2), {}),
        ("ltrim", ("l", 0, 5), {}),
        ("blpop", ("l", 1), {}),
        ("blpop", ("l", 0.01), {}),
        ("lmove", ("l", "{l}2"), {}),
        ("sadd", ("set", "a", "b"), {}),
        ("smembers", ("set",), {}),
        ("sismember", ("set", "a"), {}),
        ("smismember", ("set", ["a", "z"]), {}),
        ("scard", ("set",), {}),
        ("srem", ("set", "a"), {}),
        ("sinter", ("set",), {}),
        ("sunion", (["set"],), {}),
        ("spop", ("set",), {}),
        ("sscan", ("set",), {}),
        ("zadd", ("z", {"a": 1, "b": 2.5, "c": 3}), {}),
        ("zadd", ("z", {"a": 5}), {"incr": True}),
        ("zrange", ("z", 0, -1), {}),
        ("zrange", ("z", 0, -1), {"withscores": True}),
        ("zrange", ("z", 0, -1), {"desc": True, "withscores": True, "score_cast_func": int}),
        ("zrevrange", ("z", 0, 0), {"withscores": True}),
        ("zrangebyscore", ("z", "-inf", 3), {"withscores": True}),
        ("zrangebyscore", ("z", 0, 10), {"start": 0, "num": 1}),
        ("zscore", ("z", "a"), {}),
        ("zmscore", ("z", ["a", "none"]), {}),
        ("zrank", ("z", "a"), {}),
        ("zcard", ("z",), {}),
        ("zcount", ("z", 0, "+inf"), {}),
        ("zincrby", ("z", 2, "a"), {}),
        ("zscan", ("z",), {}),
        ("zpopmin", ("z",), {}),
        ("zpopmax", ("z", 1), {}),
        ("bzpopmin", ("z", 1), {}),
        ("zrem", ("z", "a"), {}),
        ("xadd", ("x", {"f": "v"}), {"id": "1-1"}),
        ("xadd", ("x", {"f": "w"}), {"id": "2-1", "maxlen": 10}),
        ("xlen", ("x",), {}),
        ("xrange", ("x",), {}),
        ("xrevrange", ("x",), {"count": 1}),
        ("xread", ({"x": "0"},), {}),
        ("xread", ({"x": "9"},), {}),
        ("xgroup_create", ("x", "g", "0"), {}),
        ("xreadgroup", ("g", "c", {"x": ">"}), {"count": 1}),
        ("xpending", ("x", "g"), {}),
        ("xack", ("x", "g", "1-1"), {}),
        ("xautoclaim", ("x", "g", "c", 0), {}),
        ("xinfo_groups", ("x",), {}),
        ("xtrim", ("x", 1), {"approximate": False}),
        ("xdel", ("x", "1-1"), {}),
        ("setbit", ("b", 7, 1), {}),
        ("getbit", ("b", 7), {}),
        ("bitcount", ("b",), {}),
        ("pfadd", ("p", "a", "b"), {}),
        ("pfcount", ("p",), {}),
        ("geoadd", ("g", [13.361389, 38.115556, "Palermo", 15.087269, 37.502669, "Catania"]), {}),
        ("geodist", ("g", "Palermo", "Catania", "km"), {}),
        ("geohash", ("g", "Palermo"), {}),
        ("geopos", ("g", "Palermo", "none"), {}),
        ("geosearch", ("g",), {"longitude": 15, "latitude": 37, "radius": 200, "unit": "km", "sort": "ASC"}),
        (
            "geosearch",
            ("g",),
            {"member": "Palermo", "radius": 1, "unit": "km", "withdist": True, "withcoord": True},
        ),
        ("eval", ("return {KEYS[1], ARGV[1]}", 1, "k", "v"), {}),
        ("sort", ("{m}sort",), {}),
        ("ping", (), {}),
        ("echo", ("hello",), {}),
        ("dbsize", (), {}),
        ("randomkey", (), {}),
        ("flushall", (), {}),
        ("keys", (), {}),
        ("scan", (), {}),
        ("publish", ("channel", "message"), {}),
        ("pubsub_numsub", ("channel",), {}),
        ("script_exists", ("ab" * 20,), {}),
    ]
]


@pytest.fixture(scope="module")
def clients() -> Iterator[tuple[Any, ...]]:
    with FakeCluster(1) as ours, FakeCluster(1) as theirs:
        (host, port), (other_host, other_port) = (
            next(iter(one.addresses.values())) for one in (ours, theirs)
        )
        found = []
        for decodes in (False, True):
            client = Dynomite(host, port, decode_responses=decodes)
            found += [client, redis.Redis(other_host, other_port, decode_responses=decodes)]
        yield tuple(found)
        for client in found:
            client.close()


@pytest.mark.slow
@pytest.mark.parametrize("decodes", [False, True])
def test_client_methods_return_the_same_results_as_redis_py(clients: tuple[Any, ...], decodes: bool) -> None:
    client, model = clients[2 * decodes : 2 * decodes + 2]
    client.flushall(), model.flushall()
    different = []
    for name, args, options in SESSION:
        wanted = getattr(model, name)(*args, **options)
        got = getattr(client, name)(*args, **options)
        if got != wanted or type(got) is not type(wanted):
            different.append(f"{name}{args}: {got!r}, not {wanted!r}")
    assert not different, "\n".join(different)


def test_every_method_has_redis_pys_arguments() -> None:
    different = []
    for name in sorted({*dir(Commands)} - {*dir(RefusedMethods)}):
        if name.startswith("_"):
            continue
        if not hasattr(redis.Redis, name):
            different.append(f"redis-py has no {name}")
            continue
        theirs = inspect.signature(getattr(redis.Redis, name)).parameters
        ours = inspect.signature(getattr(Dynomite, name)).parameters
        for at, (parameter, value) in enumerate(ours.items()):
            if parameter in OWN_ARGUMENTS.get(name, ()):
                continue
            if parameter not in theirs:
                different.append(f"{name}: redis-py has no argument {parameter!r}")
            elif value.kind is not value.KEYWORD_ONLY and list(theirs).index(parameter) != at:
                different.append(f"{name}: {parameter!r} is at another place")
            elif value.default != theirs[parameter].default and (value.default or theirs[parameter].default):
                different.append(f"{name}: {parameter}={value.default!r}, not {theirs[parameter].default!r}")
    assert not different, "\n".join(different)


def json_session(root: str) -> list[tuple[Any, ...]]:
    document = {"n": 1, "s": "é", "t": True, "a": [1, "x"], "o": {"k": None}}
    return [
        *[("set", "{j}", root, document), ("set", "{j}", root, 1, True), ("get", "{j}"), ("get", "none")],
        *[("mset", [("{j}2", root, {"n": 2})]), ("mget", ["{j}", "{j}2", "{j}none"], f"{root}['n']")],
        *[("merge", "{j}", root, {"m": 1}), ("type", "{j}", root), ("type", "none", root)],
        *[(name, "{j}", f"{root}['n']", 2.5) for name in ("numincrby", "nummultby")],
        *[("toggle", "{j}", f"{root}['t']"), ("strappend", "{j}", "!", f"{root}['s']")],
        *[("strlen", "{j}", f"{root}['s']"), ("objkeys", "{j}", root), ("objlen", "{j}", root)],
        *[(name, "{j}", f"{root}['a']", 1, 2) for name in ("arrappend", "arrinsert", "arrindex", "arrtrim")],
        *[(name, "{j}", f"{root}['a']") for name in ("arrlen", "arrpop", "get", "clear", "delete", "forget")],
    ]


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
@pytest.mark.parametrize("root", [".", "$"])
@pytest.mark.parametrize("decodes", [False, True])
def test_json_methods_are_like_redis_pys(clients: tuple[Any, ...], decodes: bool, root: str) -> None:
    client, model = clients[2 * decodes : 2 * decodes + 2]
    session = json_session(root)
    wanted = [getattr(model.json(), name)(*args) for name, *args in session]
    assert repr([getattr(client.json(), name)(*args) for name, *args in session]) == repr(wanted)
    with client.pipeline() as queue:
        for name, *args in session:
            assert getattr(queue.json(), name)(*args) is queue
        assert queue.execute() == wanted


@pytest.mark.parametrize("decodes", [False, True])
def test_search_methods_are_like_redis_pys(clients: tuple[Any, ...], decodes: bool) -> None:
    from redis.commands.search.index_definition import IndexDefinition, IndexType

    vector, space = b"\0\0\x80\xbf", {"TYPE": "FLOAT32", "DIM": 1, "DISTANCE_METRIC": "L2"}
    fields = [TextField("name"), NumericField("price", sortable=True), VectorField("v", "FLAT", space)]
    searches = [
        ("lamp",),
        (Query("*").sort_by("price", asc=False).paging(1, 1).no_content(),),
        (Query("lamp").with_scores().return_field("name", "title").return_field("v", decode_field=False),),
        (Query("*=>[KNN 1 @v $q AS distance]").return_fields("distance"), {"q": vector}),
    ]
    outcomes = []
    for db in clients[2 * decodes : 2 * decodes + 2]:
        db.flushall()
        db.hset("p:1", mapping={"name": "lamp é", "price": 3, "v": vector})
        db.hset("p:2", mapping={"name": "desk", "price": 4})
        db.json().set("j", "$", {"tag": "a"})
        index, on_json = db.ft("products"), IndexDefinition(index_type=IndexType.JSON)
        made = index.create_index(fields, stopwords=["of"], definition=IndexDefinition(prefix=["p:"]))
        db.ft().create_index(TagField("$.tag", as_name="tag"), definition=on_json)
        results = [*[index.search(*args) for args in searches], db.ft().search("@tag:{a}")]
        found = [(one.total, [vars(document) for document in one.docs]) for one in results]
        outcomes.append([made, *found, int(index.info()["num_docs"]), index.dropindex(True), db.dbsize()])
    assert outcomes[0] == outcomes[1]
    with clients[2 * decodes].pipeline() as queue:
        assert queue.ft().search("*").execute()[0].docs[0]["json"] == '{"tag":"a"}'


def test_a_search_may_be_repeated_and_its_reply_may_be_flat() -> None:
    assert [lookup([name]).is_repeatable for name in ("FT.SEARCH", "FT.INFO", "FT.CREATE")] == [
        True,
        True,
        False,
    ]
    server: Any = SimpleNamespace(_run=lambda *sent: sent[-1]([7, "k", "1.5", ["id", "x", "f", "v"]]))
    result = SearchMethods.search(SearchMethods(server, "idx"), Query("*").with_scores())
    assert (result.total, vars(*result.docs)) == (7, {"id": "k", "payload": None, "score": 1.5, "f": "v"})
