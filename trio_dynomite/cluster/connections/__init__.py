"""The two connections between a node and a peer: each opens one, and sends its requests there.

`outgoing.py` and `incoming.py` are their ends. They only pass frames and events on to the parts that decide.
Both begin with `handshake.py`, and then carry `heartbeats.py`.
"""
