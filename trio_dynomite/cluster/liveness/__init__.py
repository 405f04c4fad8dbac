"""Liveness: what a node knows of a peer (`peer.py`), and what it reports of itself (`own_state.py`)."""
