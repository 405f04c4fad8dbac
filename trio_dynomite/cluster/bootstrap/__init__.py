"""A node's way from its start until it serves, and again whenever it gets ranges.

    `stored.py`: what the last run has left
      → `map/discovery.py`, `recognition.py`, `founders.py`: which cluster this is
      → `histories.py`: what peers know about this node's past
      → `initial_sync.py`: MISSING ranges are copied, unless `obstacles.py` says why they must wait
      → `quorum_check.py`: the node is RECOVERING until it may count for quorums

`replica_state.py` has these states and their rules.
"""
