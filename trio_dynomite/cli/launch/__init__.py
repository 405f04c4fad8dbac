"""Launching: the command line, the supervisor of all nodes on a machine, and the process of one node."""
