"""Measure trio-dynomite beside Valkey and redis-server, which take turns with it in the same run.

`python -m benchmarks.manual` writes the figures of the manual. `python -m benchmarks` prints some in detail.
"""
