"""trio-dynomite: a masterless, replicated, Redis-compatible database on Trio.

Programs use the Python client, `trio_dynomite.client`. The other packages are the database itself.
"""

__all__ = ["__version__"]
__version__ = "0.6.0"
