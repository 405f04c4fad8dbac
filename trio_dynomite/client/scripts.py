"""Call Lua scripts by their hash, and send the source only to nodes that do not have it."""

from __future__ import annotations

from collections.abc import Awaitable, Sequence
from hashlib import sha1
from typing import Any, Protocol

from trio_dynomite.client.errors import NoScriptError


class Evaluator(Protocol):
    """The commands of a client that run scripts."""

    def eval(self, script: str, numkeys: int, /, *words: Any) -> Awaitable[Any]:
        """Run a script by its source."""

    def evalsha(self, sha: str, numkeys: int, /, *words: Any) -> Awaitable[Any]:
        """Run a script by its hash."""


class AsyncScript:
    """A script that is called with keys and arguments."""

    def __init__(self, client: Evaluator, script: str) -> None:
        self._client = client
        self.script = script
        self.sha = sha1(script.encode(), usedforsecurity=False).hexdigest()

    async def __call__(self, keys: Sequence[Any] = (), args: Sequence[Any] = ()) -> Any:
        """Run the script."""
        try:
            return await self._client.evalsha(self.sha, len(keys), *keys, *args)
        except NoScriptError:
            return await self._client.eval(self.script, len(keys), *keys, *args)
