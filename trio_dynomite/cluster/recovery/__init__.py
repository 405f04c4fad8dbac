"""Recovery: whether a node's data is complete (`holdings.py`), and how it gets the rest (`sync.py`)."""
