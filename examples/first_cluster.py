"""A first cluster: three racks on this machine, used with plain redis-py.

    python examples/first_cluster.py

Every rack has a full copy of the data, and every node accepts all commands. The others continue when one
fails.
"""

from contextlib import ExitStack

from _shared import connect

from trio_dynomite.testing.local import LocalCluster


def main() -> None:
    """Write on one node, read on the others, kill one, and continue."""
    with ExitStack() as stack:
        cluster = stack.enter_context(LocalCluster({"dc1": [1, 1, 1]}))
        print(
            f"Three nodes run, from this cluster.toml:\n\n{(cluster.directory / 'cluster.toml').read_text()}"
        )
        one, two, three = (connect(cluster, stack, name) for name in cluster.nodes)

        one.set("greeting", "hello")
        two.incr("visits")
        for name, client in zip(cluster.nodes, (one, two, three), strict=True):
            print(f"{name}: greeting={client.get('greeting')} visits={client.get('visits')}")

        cluster["node1"].kill()
        print("\nnode1 was killed (kill -9).")
        print(f"node2 continues: greeting={two.get('greeting')} visits={two.get('visits')}")
        print(f"node3 continues: greeting={three.get('greeting')} visits={three.get('visits')}")

        cluster["node1"].start()
        cluster["node1"].wait_ready()
        back = connect(cluster, stack, "node1", "DC_ONE")
        print("\nnode1 restarted, and copied what it had missed before it served clients:")
        print(f"node1: greeting={back.get('greeting')} visits={back.get('visits')}")


if __name__ == "__main__":
    main()
