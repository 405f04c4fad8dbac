"""The node as a Sentinel: its choice of a master, the command SENTINEL, and `sentinel_port`."""
