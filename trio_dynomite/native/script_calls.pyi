"""What Python code uses of `script_calls.pyx`."""

from trio_dynomite.native.running import Runner
from trio_dynomite.native.tallies import Tallies

class ScriptCalls:
    def __init__(self, runner: Runner, tallies: Tallies, calls: object) -> None: ...
    def begin(self, keyspace: object, may_write: bool) -> ScriptCalls | None: ...
