"""A method for each command, with redis-py's name, arguments and result; a module for each family.

`api.py` puts them together for all clients and pipelines, and `spec.py` has their types.
"""
