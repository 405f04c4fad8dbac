"""redis-py. `../program.py` describes the requests."""

import os
import sys
from collections.abc import Callable
from functools import cache
from typing import Any

import redis
from redis.cluster import ClusterNode, LoadBalancingStrategy

HOST, MODE, MASTER = "127.0.0.1", os.environ["MODE"], os.environ["MASTER"]
PORTS = [int(port) for port in os.environ["PORTS"].split()]
PATIENT: dict[str, Any] = {"socket_timeout": 20}
OPTIONS = {"password": os.environ["PASSWORD"] or None, "decode_responses": True, **PATIENT}


@cache
def connect(database: int = 0, *, replicas: bool = False) -> Any:
    if MODE == "cluster":
        strategy = LoadBalancingStrategy.ROUND_ROBIN_REPLICAS if replicas else None
        nodes = [ClusterNode(HOST, port) for port in PORTS]
        return redis.RedisCluster(startup_nodes=nodes, load_balancing_strategy=strategy, **OPTIONS)
    if MODE == "sentinel":
        sentinel = redis.Sentinel([(HOST, port) for port in PORTS], **PATIENT)
        return (sentinel.slave_for if replicas else sentinel.master_for)(MASTER, db=database, **OPTIONS)
    return redis.Redis(HOST, PORTS[0], database, **OPTIONS)


def say(line: str) -> None:
    os.write(1, f"{line}\n".encode())


def subscribe(channel: str, client: Any) -> None:
    listener = client.pubsub()
    listener.subscribe(**{channel: lambda message: say(f"> {message['data']}")})
    listener.run_in_thread(sleep_time=1, daemon=True)


def events(channel: str) -> None:
    for client in [node.redis_connection for node in db.get_primaries()] if MODE == "cluster" else [db]:
        subscribe(channel, client)


db = connect()
REQUESTS: dict[str, Callable[..., object]] = {
    "version": lambda: redis.__version__,
    "set": db.set,
    "get": db.get,
    "mget": lambda *keys: " ".join(db.mget(keys)),
    "transaction": lambda a, b, value: db.pipeline(transaction=True).set(a, value).set(b, value).execute(),
    "script": lambda *keys: db.register_script(os.environ["SCRIPT"])(keys),
    "database": lambda key, value: connect(1).set(key, value),
    "keys": lambda pattern: " ".join(db.scan_iter(pattern)),
    "subscribe": lambda channel: subscribe(channel, db),
    "publish": db.publish,
    "events": events,
    "replica": lambda key: connect(replicas=True).get(key),
}
for line in sys.stdin:
    request, *words = line.split()
    try:
        say(f"= {REQUESTS[request](*words)}")
    except redis.RedisError as error:
        say(f"! {error!r}")
