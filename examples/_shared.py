"""Common code of the examples: import redis-py, connect to nodes, print replies."""

import sys
from contextlib import ExitStack

try:
    import redis

    from trio_dynomite.testing.local import LocalCluster
except ModuleNotFoundError as missing:
    sys.exit(
        f"This example needs {missing.name!r}, which is not installed here. In the top directory:\n"
        "    sh scripts/venv.sh test\n"
        f"    .venv/bin/python {sys.argv[0]}"
    )


def connect(cluster: LocalCluster, stack: ExitStack, name: str, level: str | None = None) -> redis.Redis:
    """A redis-py client for one node, optionally with its own consistency level."""
    node = cluster[name]
    client = redis.Redis(
        node.host, node.port, decode_responses=True, single_connection_client=True, socket_timeout=10
    )
    stack.callback(client.close)
    if level is not None:
        client.execute_command("DYNO_CONFIG:CONN_CONSISTENCY", level)
    return client


def attempt(what: str, client: redis.Redis, *command: str) -> None:
    """Run a command, and print its reply or its error."""
    try:
        reply = client.execute_command(*command)
        reply = "OK" if reply is True else reply
    except redis.RedisError as error:
        reply = f"({error})"
    print(f"  {what:<34} {' '.join(command):<22} {reply}")
