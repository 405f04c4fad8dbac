"""Links: the frames of one connection to a peer, and who may open it. Start with `link.py`."""
