"""Modes: bits for what must be checked or done around each command of a session.

Most sessions have none, so `Session.run` tests one number. `ClientState.modes` has a client's,
`Connections.modes` those of all clients of the node.
"""

QUIET = 1
"""CLIENT REPLY OFF or SKIP: not every reply is wanted."""
SUBSCRIBED = 2
"""It has subscriptions, which in RESP2 exclude most commands."""
MULTI = 4
"""Its commands are queued for EXEC."""
TRACKING = 8
"""CLIENT TRACKING: the keys that it reads are remembered."""
MONITORING = 16
"""MONITOR: it receives every command of the node."""
GATED = 32
"""Its user has restrictions, so each command is checked."""
SKIPPING = 1024
"""A write has failed, and its next commands may have been sent behind it (`skipping.py`)."""
REDIRECTED = 2048
"""It is a cluster client of a node that is cut off (`leaving.py`)."""
ABANDONED = 4096
"""Its client has left, so of the commands that were received, the reads need not run."""

MONITORED = 64
"""Node: a client uses MONITOR."""
PAUSED = 128
"""Node: CLIENT PAUSE."""
