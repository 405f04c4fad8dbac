"""Recovery: what a node's data has (`data_ring.py`), how it gets the rest (`syncs.py`), and what it must drop
on the way (`horizon.py`)."""
