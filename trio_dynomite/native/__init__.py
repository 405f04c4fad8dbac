"""The native core runs requests in compiled code. Every node has it, and the client needs none of it.

The core takes commands on keys from the bytes of the client's socket to the bytes of the reply. It has native
functions for the usual forms, and calls the Python function of every other command. It has its own
representation of records, which Python code reads and writes like any other (`docs/code.md`).
"""

import os

# The tests name the directory of a core that was compiled with sanitizers.
if os.path.isabs(_elsewhere := os.environ.get("TRIO_DYNOMITE_NATIVE", "")):
    __path__.insert(0, _elsewhere)
