"""MODULE, and the other answers by which programs find out which modules and data types a node serves."""

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING

from trio_dynomite.commands.data_types import DATA_TYPES
from trio_dynomite.commands.dump.modules import module_type
from trio_dynomite.commands.help import documented_help
from trio_dynomite.commands.module_specs import Module
from trio_dynomite.commands.sessions.specs import SEARCH_MODULE
from trio_dynomite.coordinator.remote.modules import ask_if_loads
from trio_dynomite.protocol.replies import EMPTY_ARRAY, array, bulk, integer, mapping
from trio_dynomite.server.answers.answer import Answer, refused
from trio_dynomite.server.deferred import reply_of

if TYPE_CHECKING:
    from trio_dynomite.server.server import Server
    from trio_dynomite.server.session import Session

_NO_LOADING = refused("MODULE command not allowed: only a Redis below a node loads modules (redis.modules)")


def _served(server: Server) -> list[Module]:
    coordinator = server.coordinator
    types = [] if coordinator.roster.types.refusal else DATA_TYPES.values()
    search = [] if coordinator.roster.types.search_refusal else [Module(*SEARCH_MODULE)]
    return [*[Module(*one.module) for one in types if one.module], *search, *coordinator.store.modules]


def modules_reply(server: Server, resp: int) -> bytes:
    """Encode the modules for MODULE LIST and HELLO."""
    return array([_entry(module, resp) for module in _served(server)])


def _entry(module: Module, resp: int) -> bytes:
    values = (bulk(module.name.encode()), integer(module.version), bulk(module.path.encode()), EMPTY_ARRAY)
    return mapping(list(zip(map(bulk, (b"name", b"ver", b"path", b"args")), values, strict=True)), resp)


def module_fields(server: Server) -> dict[str, object]:
    """Return the section of INFO."""
    rest = "api=1,filters=0,usedby=[],using=[],options=[]"
    return {"module": [f"name={one.name},ver={one.version},{rest}" for one in _served(server)]}


def module_list(session: Session, args: list[bytes]) -> bytes:
    """MODULE LIST."""
    return modules_reply(session.server, session.connection.resp)


def serves(session: Session, args: list[bytes]) -> bytes | None:
    """DYNO_CONFIG:SERVES payload: whether commands could use such a value, at least after an upgrade."""
    coordinator, name = session.server.coordinator, module_type(args[1])
    able = coordinator.store.capabilities
    if name is None or name in DATA_TYPES:
        return integer(int(name is None or (able.has_types and able.has_stamps)))

    def ask(done: Callable[[bytes], None]) -> None:
        ask_if_loads(coordinator, args[1], lambda loads: done(integer(int(loads))))

    return reply_of(session.connection, ask)


ANSWERS: Mapping[str, Answer] = {
    "module|help": documented_help,
    "module|list": module_list,
    "module|load": _NO_LOADING,
    "module|loadex": _NO_LOADING,
    "module|unload": _NO_LOADING,
    "dyno_config:serves": serves,
}
