"""The other nodes: links to them, hints for those that are down, and repair of what differs."""
