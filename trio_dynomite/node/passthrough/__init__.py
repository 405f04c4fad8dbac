"""The mode without timestamps (`redis.stamps = false`): the server below a node runs all commands.

The node passes requests and replies on as bytes, and sends each write to the other replicas.
"""
