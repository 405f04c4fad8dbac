"""The other nodes: who they are, whether they are up, and how data gets to them and from them.

`roster.py` makes the parts and tells them what happens to a peer; `acceptor.py` answers a peer's connection.
They reach the coordinator above them only through `coordinator.py`. From the bottom to the top:

* `hints/`: the keys that a replica has missed while it was down;
* `links/`: the frames of one connection, and who may open it;
* `liveness/`: what a node knows of a peer, and reports of itself;
* `replication/`: effects on their way to a replica, and into its store;
* `recovery/`: whether this node's data is complete, and the syncs that complete it;
* `map/`: the members, the plan of the ring, and the identity of the cluster;
* `repair/`: what runs in the background: anti-entropy, handoff and the collection of tombstones.

A failover (docs/architecture.md#when-a-node-fails) takes this way:

    `Roster.link_lost`: the peer is in limbo, and its writes become hints
      → `Roster._declare_down`, at a refused connection or after `down_after_s`
      → `Engine.routes_changed`, `coordinator/routing/routes.py`: the next replica is primary
      → `recovery/sync.py`: it reads the other replicas, and learns whether they accept it
      → `Engine.synced`: the route is ready, and its parked requests run

`coordinator/moves/__init__.py` shows the way of a join.
"""
