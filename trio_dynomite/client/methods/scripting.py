"""The methods for Lua scripts and functions."""

from typing import Any

from trio_dynomite.client.arguments import among
from trio_dynomite.client.commands import COMMANDS
from trio_dynomite.client.converters import flags, flattened, ok, raw, text
from trio_dynomite.client.spec import Sender, Value, Words, command_method


class ScriptMethods[S: (str, bytes)](Sender[S]):
    """Commands on Lua scripts and functions."""

    @command_method
    def eval(self, script: str, numkeys: int, *keys_and_args: Value) -> Any:
        """Run Lua source atomically, and return its result. `register_script` avoids sending it each time.

        Args:
            numkeys: How many of the following arguments are keys (`KEYS`). The others are `ARGV`.

        Raises:
            ResponseError: The script has failed, or has returned an error.
            OutcomeUnknown: The reply was lost, so the script may or may not have run.

        Example:
            >>> db.eval("return redis.call('INCRBY', KEYS[1], ARGV[1])", 1, "total", 5)
            5
        """
        command = COMMANDS["eval"]
        words = (b"EVAL", script, numkeys, *keys_and_args)
        return self._run(command, words, command.key_of(words), None)

    @command_method
    def eval_ro(self, script: str, numkeys: int, *keys_and_args: Value) -> Any:
        """As `eval`, for a script that only reads. The client may repeat it on another replica."""
        command = COMMANDS["eval_ro"]
        words = (b"EVAL_RO", script, numkeys, *keys_and_args)
        return self._run(command, words, command.key_of(words), None)

    @command_method
    def evalsha(self, sha: str, numkeys: int, *keys_and_args: Value) -> Any:
        """As `eval`, with the hash from `script_load`. Raises NoScriptError if the server lacks it."""
        command = COMMANDS["evalsha"]
        words = (b"EVALSHA", sha, numkeys, *keys_and_args)
        return self._run(command, words, command.key_of(words), None)

    @command_method
    def evalsha_ro(self, sha: str, numkeys: int, *keys_and_args: Value) -> Any:
        """As `evalsha`, for a script that only reads."""
        command = COMMANDS["evalsha_ro"]
        words = (b"EVALSHA_RO", sha, numkeys, *keys_and_args)
        return self._run(command, words, command.key_of(words), None)

    @command_method
    def script_load(self, script: str) -> str:
        """Let the servers keep a script, without running it. Returns its hash for `evalsha`."""
        return self._run(COMMANDS["script|load"], (b"SCRIPT", b"LOAD", script), None, text)

    @command_method
    def script_exists(self, *args: str) -> list[bool]:
        """For each hash, whether the servers have that script."""
        return self._run(COMMANDS["script|exists"], (b"SCRIPT", b"EXISTS", *args), None, flags)

    @command_method
    def script_flush(self, sync_type: str | None = None) -> bool:
        """Let the servers forget all scripts. `sync_type` is "SYNC" or "ASYNC". Returns True."""
        words: Words = [b"SCRIPT", b"FLUSH"]
        if sync_type is not None:
            words.append(among(sync_type, "SYNC", "ASYNC"))
        return self._run(COMMANDS["script|flush"], words, None, ok)

    @command_method
    def script_kill(self) -> bool:
        """Stop a running script that has not written. Raises ResponseError if there is none."""
        return self._run(COMMANDS["script|kill"], (b"SCRIPT", b"KILL"), None, ok)

    @command_method
    def fcall(self, function: str, numkeys: int, *keys_and_args: Value) -> Any:
        """Run a function from `function_load`, with keys and arguments as in `eval`."""
        command = COMMANDS["fcall"]
        words = (b"FCALL", function, numkeys, *keys_and_args)
        return self._run(command, words, command.key_of(words), None)

    @command_method
    def fcall_ro(self, function: str, numkeys: int, *keys_and_args: Value) -> Any:
        """As `fcall`, for a function with the flag `no-writes`."""
        command = COMMANDS["fcall_ro"]
        words = (b"FCALL_RO", function, numkeys, *keys_and_args)
        return self._run(command, words, command.key_of(words), None)

    @command_method
    def function_load(self, code: str, replace: bool = False) -> S:
        """Install a library of Lua functions, and return its name. `replace` allows a new version."""
        words: Words = [b"FUNCTION", b"LOAD"]
        if replace:
            words.append(b"REPLACE")
        words.append(code)
        return self._run(COMMANDS["function|load"], words, None, None)

    @command_method
    def function_delete(self, library: str) -> bool:
        """Remove a library with all its functions. Returns True."""
        return self._run(COMMANDS["function|delete"], (b"FUNCTION", b"DELETE", library), None, ok)

    @command_method
    def function_flush(self, mode: str = "SYNC") -> bool:
        """Remove all libraries. `mode` is "SYNC" or "ASYNC". Returns True."""
        return self._run(COMMANDS["function|flush"], (b"FUNCTION", b"FLUSH", mode), None, ok)

    @command_method
    def function_list(self, library: str = "*", withcode: bool = False) -> list[Any]:
        """The libraries whose names fit a glob pattern, with their functions; `withcode` adds source."""
        words: Words = [b"FUNCTION", b"LIST", b"LIBRARYNAME", library]
        if withcode:
            words.append(b"WITHCODE")
        return self._run(COMMANDS["function|list"], words, None, flattened)

    @command_method
    def function_dump(self) -> bytes:
        """All libraries as bytes for `function_restore`."""
        return self._run(COMMANDS["function|dump"], (b"FUNCTION", b"DUMP"), None, raw)

    @command_method
    def function_restore(self, payload: bytes, policy: str = "APPEND") -> bool:
        """Install the libraries from `function_dump`. Returns True.

        Args:
            policy: "APPEND" refuses a name that exists, "REPLACE" overwrites it, "FLUSH" first removes all.
        """
        words: Words = [b"FUNCTION", b"RESTORE", payload]
        if policy is not None:
            words.append(policy)
        return self._run(COMMANDS["function|restore"], words, None, ok)

    @command_method
    def function_kill(self) -> Any:
        """Stop a running function that has not written. Raises ResponseError if there is none."""
        return self._run(COMMANDS["function|kill"], (b"FUNCTION", b"KILL"), None, None)

    @command_method
    def function_stats(self) -> list[Any]:
        """The function that runs now, and how many are installed, as a list of names and values."""
        return self._run(COMMANDS["function|stats"], (b"FUNCTION", b"STATS"), None, flattened)
