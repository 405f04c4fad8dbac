"""A node's way from its start until it serves, and again whenever it gets ranges.

    `stored.py`: what the last run has left
      → `map/discovery.py`, `recognition.py`, `creation.py`: which cluster this is
      → `histories.py`: what peers know about this node's past
      → `initial_sync.py`: MISSING ranges are copied, unless `obstacles.py` says why they must wait
      → `quorum_check.py`: the node is RECOVERING until it may count for quorums

Three rules keep a write that is on an intact disk: a cluster is created once (`creation.py`), a member is a
name and a disk (`quorum_check.py`), and only an operator gives data up (`losses.py`).

`replica_state.py` has these states and their rules.
"""
