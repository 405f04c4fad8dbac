"""Sockets: the event loop, connections between nodes and what both ends prove first, and asking seeds."""
