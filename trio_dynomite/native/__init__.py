"""The native core runs requests in compiled code. The package also works without it, only slower.

The core takes commands on keys from the bytes of the client's socket to the bytes of the reply. It has native
functions for strings, and calls the Python function of every other command. It has its own representation of
records, which Python code reads and writes like any other (`docs/code.md`).
"""

import os
from functools import cache
from importlib import import_module
from pathlib import Path
from typing import Any

VARIABLE = "TRIO_DYNOMITE_NATIVE"
"""The environment variable that controls the core. 0 disables it, both when the package is built and when
it runs. A path is the directory of another compiled core to use."""
if os.path.isabs(os.environ.get(VARIABLE, "")):
    __path__.insert(0, os.environ[VARIABLE])


def compiled(module: str, name: str, instead: Any) -> Any:
    """Return `name` from a module of the core, or `instead` if the core is not available."""
    return instead if why_missing() else getattr(import_module(f"trio_dynomite.native.{module}"), name)


@cache
def why_missing() -> str | None:
    """Return why the core is not available, or None if it is."""
    if os.environ.get(VARIABLE) == "0":
        return f"{VARIABLE}=0"
    try:
        import_module("trio_dynomite.native.poll")
    except ImportError as error:
        reason = Path(__file__).with_name("missing.txt")  # written by hatch_build.py
        return reason.read_text("utf-8").strip() if reason.exists() else f"it is not compiled ({error})"
    return None


@cache
def lua_bridge(library: str) -> Any:
    """Return `lua.Bridge` for the Lua in this library; None without the core, or if it hides its names."""
    is_linked = compiled("lua", "link", lambda path: False)(os.fsencode(library))
    return compiled("lua", "Bridge", None) if is_linked else None
