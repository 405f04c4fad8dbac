"""The exit codes of a node and of the supervisor."""

CLEAN = 0
"""It stopped in order, on request."""
FAILED = 1
"""A node crashed too often, did not stop in time, could not write its last snapshot, or took data with it."""
NO_ROOM = 3
"""A disk was full at the start. A restart succeeds once there is space."""
MISUSE = 2
"""The configuration or the command line is invalid, or another program uses the node's ports. A restart
would fail again."""
