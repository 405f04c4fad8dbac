"""Our side of the comparisons of scripts: handlers, and what a node answers about scripts and functions."""

import time
from typing import Any

from attrs import define, field

from trio_dynomite.commands.scripting.calls import NOT_ALLOWED, Calls
from trio_dynomite.commands.scripting.function_commands import function_command
from trio_dynomite.commands.scripting.host import ScriptHost
from trio_dynomite.commands.scripting.script_commands import script_command
from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.commands.table import lookup
from trio_dynomite.coordinator.execute import Executor
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import OK, ZERO, error
from trio_dynomite.server.lua import lua_bridge
from trio_dynomite.storage.keyspace import StoreKeyspace
from trio_dynomite.storage.undo import Undo


def beyond(spec: CommandSpec, args: list[bytes], resp: int) -> bytes:
    """What a node answers in a script, as far as the comparison needs it."""
    if spec.name == "publish":
        return ZERO
    if spec.name == "select":
        return OK
    raise CommandError(NOT_ALLOWED)


def make_host(**more: Any) -> ScriptHost:
    """A host that is no part of a cluster, as the server that it is compared with."""
    calls = Calls(lookup, beyond=beyond)
    more.setdefault("make_bridge", lua_bridge())
    return ScriptHost(calls=calls, clock=time.monotonic, begin_undo=Undo, **more)


@define
class ScriptSubject:
    """A node with nothing around it: a keyspace and a host."""

    ks: StoreKeyspace
    host: ScriptHost = field(factory=make_host)
    stamp: int = 0

    def __attrs_post_init__(self) -> None:
        self.ks.scripts = self.host
        Executor(self.ks)

    def __call__(self, *args: bytes) -> bytes:
        try:
            spec = lookup(list(args))
            if spec.handler is not None:
                return spec.handler(self.ks, list(args))
            return self._about_scripts(spec, list(args))
        except CommandError as refusal:
            return error(str(refusal))

    def _about_scripts(self, spec: CommandSpec, args: list[bytes]) -> bytes:
        if spec.name.startswith("script"):
            reply, change = script_command(self.host, args)
        else:
            reply, change = function_command(self.host, args, self.ks.resp)
        self.stamp += 1
        self.host.learn(change, self.stamp)
        return reply
