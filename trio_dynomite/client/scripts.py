"""Call Lua scripts by their hash, and send the source only to nodes that do not have it."""

from collections.abc import Sequence
from hashlib import sha1
from typing import Any

from trio_dynomite.client.errors import NoScriptError


class AsyncScript:
    """A Lua script that is sent only to nodes that lack it. `db.register_script(source)` makes one.

    A call takes `keys` and `args`, which the script sees as KEYS and ARGV, and optionally another `client`
    or a pipeline.

    Raises:
        ResponseError: The script has failed, or has returned an error.
        OutcomeUnknown: The reply was lost, so the script may or may not have run.

    Example:
        >>> add = db.register_script("return redis.call('INCRBY', KEYS[1], ARGV[1])")
        >>> await add(keys=["total"], args=[5])
        5
    """

    def __init__(self, client: Any, script: str | bytes) -> None:
        self._client = client
        self.script = script
        self.sha = sha1(client.get_encoder().encode(script), usedforsecurity=False).hexdigest()

    def words(self, keys: Sequence[Any] | None, args: Sequence[Any] | None) -> tuple[Any, ...]:
        """The arguments of EVAL."""
        return self.script, len(keys or ()), *(keys or ()), *(args or ())

    async def __call__(
        self, keys: Sequence[Any] | None = None, args: Sequence[Any] | None = None, client: Any = None
    ) -> Any:
        """Run the script, with another client or in a pipeline if one is given."""
        runner, words = self._client if client is None else client, self.words(keys, args)
        # A pipeline cannot repeat one command in its place, and a second cluster may lack the script.
        if not hasattr(runner, "execute") and runner._extras.shadow is None:
            try:
                return await runner.evalsha(self.sha, *words[1:])
            except NoScriptError:
                pass
        return await runner.eval(*words)
