"""Backups of a whole cluster: the nodes of one rack send their copies to a directory, or to a bucket.

    destination / time, as 20261124T160844.123Z.json     the manifest (`manifest.py`)
    destination / parts / node / SHA-256                 a chunk of one of the node's files

A **part** is what one node sends: a snapshot, or the files of a RocksDB. Backups share equal chunks. The
rules:

1. The first node by name that serves is the **leader** (`leading.py`). It keeps the schedule, and asks a rack
   whose nodes all serve. If one of them fails, it begins again with another rack. It also begins
   again whenever the ring changes, which counts as no failure.
2. Before a node makes its part, it reads so many other replicas that it has each write of a majority
   (`sending.py`).
3. The commit logs are taken before that. So a committed transaction is in them, or on a majority of its keys'
   replicas.
4. The leader writes the manifest last, when it has found all chunks.
5. Only a new backup deletes older ones, and only those of its own cluster (`retention.py`). An empty one
   deletes none that has keys.
6. A cluster makes no backup while it is restored. The leader looks for the restore's key before and after.
7. Each request to a bucket is repeated while that is unavailable (`patience.py`), so no caller repeats one.
"""
