"""Liveness: whether a peer is up (`failure_detector.py`), and how long its answer counts (`leases.py`)."""
