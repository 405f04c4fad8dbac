"""The coordinator: decides where each request runs, and answers it.

Read `dispatch.py` and `execute.py` first, then the folders in the order of a request's way:

* `requests/`: what every request has;
* `routing/`: which node is primary for a key, and which have copies;
* `forwarding/`: requests that another node serves;
* `replication/`: how a write reaches the replicas, and how reads compare them;
* `once/`: what has become of a forwarded write whose primary has failed;
* `multi_key/`, `all_keys/`, `blocking/`: commands on several or all keys, and those that wait for a key;
* `limits/`: memory, disk and deadlines;
* `remote/`: nodes whose records are on a storage server.

`assembly.py` makes these parts, and `coordinator.py` runs their turns. Each receives what it needs, and
submits commands through `requests/router.py`; only the backends (`requests/backend.py`) know the coordinator
itself. These things happen in one place only:

* `failover.py`: a range gets another primary.
* `adoption.py`: the node begins to use another ring.
* `execute.py`: a command runs in Python, also within a script or transaction.
* `forwarding/group.py`: requests go to another node. `final_reply` decides whether a write without a reply
  may have happened.
* `Forwarder.hold`: a request waits on this node, for a disk, a storage server, a locked key or a long value.
* `forwarding/serving.py`: requests of other nodes are accepted or refused.
* `replication/uncommitted.py`: records wait until their writes are committed. Whatever sends records to a
  peer calls `hold_keys` or `hold_page`; a call between nodes sets `reads_records`.
* `locks/spanning.py`: a request is sent to the transaction coordinator.
* `locks/recalls.py`: a command waits for a locked key. Whatever reads or writes a key without
  `Dispatcher.dispatch_to` asks `are_free`.
* `moves/voting.py`: the cluster map gets its next epoch.
"""
