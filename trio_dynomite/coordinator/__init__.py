"""The coordinator: decides where each request runs, and answers it.

Read `engine.py` and `execute.py` first, then the folders in the order of a request's way:

* `requests/`: what every request has;
* `routing/`: which node is primary for a key, and which have copies;
* `forwarding/`: requests that another node serves;
* `replication/`: how a write reaches the replicas, and how reads compare them;
* `multi_key/`, `all_keys/`, `blocking/`: commands on several or all keys, and those that wait for a key;
* `limits/`: memory, disk and deadlines;
* `remote/`: nodes whose records are on a storage server.
"""
