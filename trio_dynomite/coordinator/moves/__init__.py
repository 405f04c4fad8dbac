"""Changes of the ring: agree on the next epoch of the cluster map, copy slots, and take the steps of a move.

    a new node finds its cluster (`cluster/map/discovery.py`), and serves without slots
      → a command (`topology/changes.py`, `lost.py`) or a file (`from_file.py`) asks for a change
      → `proposals.py` → `voting.py`: the next epoch has new targets
      → `learning.py`: the future owners copy
      → `moves.py`, `topology/steps.py`: a further epoch switches one rack
      → `coordinator/adoption.py`, `cluster/bootstrap/initial_sync.py`: the replicas read the last writes
      → the next rack switches; `cluster/repair/handoff.py`: the previous owners delete

Each epoch reaches a node in `Exchanges.hear` (`cluster/map/exchanges.py`). That leads to `Adoption.adopt` if
the owners have changed, and then always to `Moves.follow`.

The rules:

1. In a running cluster, only a new epoch changes the owners. Voters store their votes, so there is one next
   epoch. `lost.py` has the exceptions, for a lost node without which they have no majority.
2. A learner is no replica: it counts for no level, and is never primary.
3. A rack switches when all its learners have copied, and no other rack is switching. So a key has at most one
   new replica.
4. No step takes slots from a node that is down and may have the last copy of a write (`last_copy.py`).
5. Serving never waits for the voters.
"""
