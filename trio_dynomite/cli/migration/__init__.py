"""Migration from another database: of its data (`trio-dynomite import`) and its configuration (`convert`).

Every source returns the items of `entries.py`: keys with their values, in the format of DUMP. `rdb_file.py`
and `aof_file.py` read files without I/O. `server.py`, `scan.py` and `replica.py` read from running servers.
`target.py` writes to a cluster, and `comparison.py` checks the result.
"""
