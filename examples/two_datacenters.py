"""Two datacenters: both accept writes, one fails, and they converge when it returns.

    python examples/two_datacenters.py

DC_QUORUM waits only for the local datacenter; replication to the other one is asynchronous. Keys have
their home in the first datacenter: the west writes the queue, also for clients in the east. The counter is
given no home, so both sides write it, and their increments add up.
"""

from contextlib import ExitStack

from _shared import attempt, connect

from trio_dynomite.testing.local import LocalCluster, wait_until


def main() -> None:
    """Write on both sides, kill one, continue on the other, and restart the first."""
    with ExitStack() as stack:
        homes = {"prefixes": {"visits": "none", "name": "none"}}
        cluster = stack.enter_context(LocalCluster({"west": [1, 1], "east": [1, 1]}, {"homes": homes}))
        west = connect(cluster, stack, "node1", "DC_QUORUM")
        east = connect(cluster, stack, "node3", "DC_QUORUM")

        print("Both datacenters count visits, and the west writes a name:")
        west.incrby("visits", 10)
        east.incrby("visits", 5)
        west.set("name", "Ada")
        wait_until(
            lambda: west.get("visits") == east.get("visits") == "15" and east.get("name"), "they agree"
        )
        attempt("west", west, "GET", "visits")
        attempt("east", east, "GET", "visits")
        attempt("east", east, "GET", "name")

        print("\nBoth use one queue, and no job is lost or taken twice:")
        attempt("west", west, "RPUSH", "jobs", "first")
        attempt("east", east, "RPUSH", "jobs", "second")
        attempt("east", east, "LPOP", "jobs")
        attempt("west", west, "LPOP", "jobs")

        print("\nAll nodes in the east are killed (kill -9). The west continues:")
        for name in ("node3", "node4"):
            cluster[name].kill()
        wait_until(
            lambda: not cluster["node1"].sees("node3") and not cluster["node1"].sees("node4"), "noticed"
        )
        attempt("west, local quorum", west, "INCRBY", "visits", "100")
        attempt("west, local quorum", west, "SET", "name", "Grace")
        each = connect(cluster, stack, "node1", "DC_EACH_SAFE_QUORUM")
        attempt("west, a quorum in each datacenter", each, "SET", "name", "Joan")

        print("\nThe east restarts, and copies the data that it missed:")
        cluster.start()
        east = connect(cluster, stack, "node3", "DC_QUORUM")
        attempt("east", east, "GET", "visits")
        attempt("east", east, "GET", "name")
        attempt("west, a quorum in each datacenter", each, "SET", "name", "Joan")
        attempt("east", east, "GET", "name")


if __name__ == "__main__":
    main()
