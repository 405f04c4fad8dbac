"""Replication: effects leave in a batch (`batch.py`), and a replica merges them (`replica.py`)."""
