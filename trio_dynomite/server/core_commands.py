"""The commands that the native core takes.

A command is **regular** if its spec says where its keys are. The core then checks the user's rights and names
the keys itself. For the others, it asks Python (`native.py`).
"""

from trio_dynomite.commands.databases import MOVE
from trio_dynomite.commands.memcached import specs as items
from trio_dynomite.commands.spec import CommandSpec, Routing
from trio_dynomite.commands.table import SPECS
from trio_dynomite.coordinator.requests.internal_commands import AS, IN, TRANSACTION
from trio_dynomite.native.table import Command, Commands

_FORMS = (AS, IN, MOVE, TRANSACTION, items.GET, items.SET, items.MG, items.MS)
"""What nodes send each other in the place of a client's requests."""
_OF_SESSIONS = (b"ping", b"multi", b"exec", b"publish", b"unwatch", b"watch")


def is_on_keys(spec: CommandSpec) -> bool:
    """Whether this node's function runs a command, on the keys that it names."""
    if spec.tells_usage:  # other replicas add to its reply
        return False
    is_routed = spec.routing not in (Routing.SESSION, Routing.KEYSPACE) and not spec.is_module
    return is_routed and spec.handler is not None and (spec.first > 0 or spec.keys_of is not None)


def _is_regular(spec: CommandSpec) -> bool:
    has_places = spec.first > 0 and not (spec.keys_of or spec.more_keys or spec.blocking)
    return has_places and not (spec.container or spec.with_names or spec.waits_if)


def core_commands() -> Commands:
    """Make the table of one core."""
    children = [spec for parent in SPECS.values() for spec in parent.subcommands.values() if is_on_keys(spec)]
    others = {*_OF_SESSIONS, *[spec.container.encode() for spec in children]}
    specs = [spec for name, spec in SPECS.items() if is_on_keys(spec) or name in others]
    commands = [
        Command(
            spec,
            is_regular=_is_regular(spec),
            is_internal=False,
            is_quick=spec.is_quick and not spec.container,
        )
        for spec in [*specs, *children]
    ]
    commands += [
        Command(spec, is_regular=spec.has_one_key, is_internal=True, is_quick=False) for spec in _FORMS
    ]
    return Commands(commands)
