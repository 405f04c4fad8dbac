"""Grow a cluster on this machine and shrink it again, while a client writes and checks keys.

    python examples/grow_and_shrink.py
    python examples/grow_and_shrink.py --nodes 12 --keys 1000000 --engine memory

It types the commands of an operator: `init`, a `join` for each new node, and one `remove`.
"""

import argparse
import json
import os
import random
import socket
import subprocess
import sys
import tempfile
import threading
import time
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Any

from _shared import redis

from trio_dynomite.testing.local import environment, held_ports, wait_until

RACKS, VALUE_BYTES = 3, 100
PROGRAM = (sys.executable, "-m", "trio_dynomite")
PATIENCE_S, NO_ANSWER = 900, 3


class Operator:
    """Runs commands in a folder."""

    def __init__(self, stack: ExitStack, settings: dict[str, str]) -> None:
        self.stack, self.folder = stack, Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.nodes: list[subprocess.Popen[bytes]] = []
        self.variables = environment({f"TRIO_DYNOMITE__{name}": value for name, value in settings.items()})

    def run(self, *words: str) -> Any:
        """Run a command to its end, and return its JSON."""
        command = [*PROGRAM, *words, "--json"]
        run = partial(subprocess.run, command, cwd=self.folder, env=self.variables, capture_output=True)
        while (done := run()).returncode == NO_ANSWER and all(node.poll() is None for node in self.nodes):
            pass  # the machine is busy; these commands can be repeated
        if done.returncode:
            sys.exit(done.stderr.decode())
        return json.loads(done.stdout)

    def start(self, *words: str) -> None:
        """Start a command that runs a node."""
        log = self.stack.enter_context((self.folder / "nodes.log").open("a"))
        node = subprocess.Popen(
            [*PROGRAM, *words], cwd=self.folder, env=self.variables, stdout=log, stderr=log
        )
        self.nodes.append(node)
        self.stack.callback(node.wait)
        self.stack.callback(node.kill)


class Load(threading.Thread):
    """Reads and writes random keys at a quorum, and counts errors and wrong values."""

    def __init__(self, port: int, keys: int) -> None:
        super().__init__(daemon=True)
        self.client, self.versions = connect(port), [0] * keys
        self.requests = self.errors = self.wrong = 0
        self.stop = threading.Event()

    def fill(self) -> None:
        """Write all keys."""
        keys = range(len(self.versions))
        for first in keys[::1000]:
            self.client.mset({f"key:{key}": value(0) for key in keys[first : first + 1000]})

    def run(self) -> None:
        """Check a key and write it, until `stop`."""
        unknown = set[int]()
        while not self.stop.wait(0.005):
            key = random.randrange(len(self.versions))
            self.requests += 2
            try:
                found = self.client.get(f"key:{key}")
                self.wrong += key not in unknown and found != value(self.versions[key])
                self.versions[key] += 1
                self.client.set(f"key:{key}", value(self.versions[key]))
            except redis.RedisError as error:
                print(f"  {error}")
                self.errors += 1
                unknown.add(key)


def value(version: int) -> bytes:
    """The value of a key after so many writes."""
    return (b"%d" % version).ljust(VALUE_BYTES)


def connect(port: int) -> redis.Redis:
    """A client that repeats nothing, so that every error shows."""
    never = redis.retry.Retry(redis.backoff.NoBackoff(), 0)
    return redis.Redis("127.0.0.1", port, retry=never, socket_timeout=PATIENCE_S)


def info(port: int, section: str) -> dict[str, Any]:
    """A section of a node's INFO."""
    with connect(port) as client:
        return client.info(section)


def wait_for(ports: list[int]) -> None:
    """Wait until these nodes accept clients."""
    for port in ports:
        wait_until(partial(is_open, port), f"a node listens at {port}", timeout_s=PATIENCE_S)


def is_open(port: int) -> bool:
    """Whether a port accepts connections."""
    with socket.socket() as probe:
        return not probe.connect_ex(("127.0.0.1", port))


def sent_bytes(ports: list[int]) -> int:
    """What these nodes have sent to other nodes."""
    return sum(info(port, "stats")["total_net_repl_output_bytes"] for port in ports)


def held_keys(ports: list[int]) -> list[int]:
    """The number of keys on each of these nodes."""
    return [info(port, "keyspace").get("db0", {"keys": 0})["keys"] for port in ports]


def report(plan: Any, sent: int) -> None:
    """Print the shares of the first rack."""
    shares = [f"{node['name']} {node['slots']}" for node in plan["nodes"] if node["rack"] == "rack1"]
    print(f"  slots in rack1: {', '.join(shares)}; nodes sent {sent / 1e6:.1f} MB")


def main() -> None:
    """Go from three nodes to more, and back."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--nodes", type=int, default=6)
    parser.add_argument("--keys", type=int, default=5000)
    parser.add_argument("--engine", choices=("rocksdb", "memory"), default="rocksdb")
    parser.add_argument("--timeout", default="2", help="seconds for timeouts.request and timeouts.down_after")
    options = parser.parse_args()
    settings = {"CONSISTENCY__READ": "DC_QUORUM", "CONSISTENCY__WRITE": "DC_QUORUM"}
    settings |= {"STORAGE__ENGINE": options.engine}
    settings |= {"TIMEOUTS__REQUEST": options.timeout, "TIMEOUTS__DOWN_AFTER": options.timeout}
    with ExitStack() as stack:
        ports = stack.enter_context(held_ports(10 * options.nodes))[::10]
        operator = Operator(stack, settings | {"ADMIN__TOKEN": os.urandom(16).hex()})
        operator.run("init", "--port", str(ports[0]))
        for number in range(RACKS):
            operator.start("--node", f"node{number + 1}")
        wait_for(ports[:RACKS])
        load = Load(ports[0], options.keys)
        load.fill()
        load.start()
        print(
            f"3 nodes have {options.keys} keys, and a client uses them. {options.nodes - RACKS} nodes join:"
        )

        before, names = sent_bytes(ports[:RACKS]), []
        for number, port in list(enumerate(ports))[RACKS:]:
            names.append(f"node{number + 1}")
            place = "--rack", f"rack{number % RACKS + 1}", "--name", names[-1], "--base-port", str(port)
            operator.start("join", f"127.0.0.1:{ports[0] + 1}", *place)
        wait_for(ports)
        while len((plan := operator.run("rebalance", "--wait"))["nodes"]) < options.nodes:
            pass
        while sum(held_keys(ports)) > RACKS * options.keys:  # the previous owners free their keys
            time.sleep(0.2)
        report(plan, (grown := sent_bytes(ports)) - before)

        print("They leave again:")
        report(operator.run("remove", *names), sent_bytes(ports) - grown)
        load.stop.set()
        load.join()
        print(f"Keys on each node: {held_keys(ports)}")
        print(
            f"The client had {load.errors} errors and {load.wrong} wrong values in {load.requests} requests."
        )


if __name__ == "__main__":
    main()
