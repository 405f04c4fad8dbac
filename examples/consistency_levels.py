"""Consistency levels while nodes fail and return: which requests succeed, and which are refused.

    python examples/consistency_levels.py

The cluster has three racks, so a quorum is two of them. DC_ONE needs only one, so a read right after a write
may return the old value. The level can be set for a connection (DYNO_CONFIG:CONN_CONSISTENCY), for a node
(CONFIG SET read-consistency, write-consistency), or in the configuration (`[consistency]`).
"""

from contextlib import ExitStack

from _shared import attempt, connect

from trio_dynomite.testing.local import LocalCluster, wait_until

LEVELS = ("DC_ONE", "DC_QUORUM", "DC_SAFE_QUORUM", "DC_EACH_SAFE_QUORUM")


def main() -> None:
    """Run the same commands with three nodes, with two, with one, and with all of them again."""
    with ExitStack() as stack:
        cluster = stack.enter_context(LocalCluster({"dc1": [1, 1, 1]}))
        clients = {level: connect(cluster, stack, "node3", level) for level in LEVELS}

        def try_all(value: str) -> None:
            for level, client in clients.items():
                attempt(level, client, "SET", "key", value)
                attempt(level, client, "GET", "key")

        print("All three nodes run:")
        try_all("with-three")
        for name, left in (("node1", "two"), ("node2", "one")):
            cluster[name].kill()
            wait_until(lambda name=name: is_down(cluster, name), f"{name} is detected as down")
            print(f"\n{name} was killed; {left} left:")
            try_all(f"with-{left}")
        print("\nBoth are back, and have copied the data that only one node had:")
        cluster.start()
        attempt("DC_QUORUM", clients["DC_QUORUM"], "GET", "key")
        for name in cluster.nodes:
            attempt(f"DC_ONE at {name}", connect(cluster, stack, name, "DC_ONE"), "GET", "key")


def is_down(cluster: LocalCluster, name: str) -> bool:
    """Whether node3 considers the node down."""
    return "liveness=down" in cluster["node3"].info("dynomite")[f"peer_{name}"]


if __name__ == "__main__":
    main()
