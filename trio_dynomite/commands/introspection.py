"""COMMAND: describe the command table to clients (https://valkey.io/commands/command).

Cluster clients use it to find the keys of a request and the nodes to send it to.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any

from trio_dynomite.commands.data_types import DATA_TYPES
from trio_dynomite.commands.help import documented_help
from trio_dynomite.commands.key_places import has_keys, keys_with_flags
from trio_dynomite.commands.patterns import compile_glob, pattern_argument
from trio_dynomite.commands.reference import docs, key_specs, tips
from trio_dynomite.commands.refusals import SYNTAX
from trio_dynomite.commands.repeats import Repeats
from trio_dynomite.commands.spec import Access, CommandSpec
from trio_dynomite.commands.table import SPECS, find, named
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import NULL, array, bulk, bulk_array, integer, mapping, set_of, simple

_FLAG_ORDER = (
    *(
        "pubsub",
        "readonly",
        "write",
        "denyoom",
        "admin",
        "asking",
        "blocking",
        "noscript",
        "loading",
        "stale",
        "skip_monitor",
        "skip_commandlog",
    ),
    *("fast", "no_async_loading", "no_auth", "no_multi", "allow_busy", "no_mandatory_keys", "movablekeys"),
)


def command(args: list[bytes], resp: int) -> bytes:
    """Answer COMMAND and all its subcommands. `lookup` has passed `args`."""
    if len(args) == 1:
        return array([command_info(spec, resp) for spec in SPECS.values()])
    return _ANSWERS[args[1].lower()](args[2:], resp)


def command_info(spec: CommandSpec, resp: int) -> bytes:
    """Return the ten fields of `spec` in the replies to COMMAND and COMMAND INFO."""
    flags = [simple(flag) for flag in _FLAG_ORDER if flag in spec.flags]
    fields = [
        bulk(spec.name.encode()),
        integer(spec.arity),
        set_of(flags, resp),
        integer(spec.first),
        integer(spec.last),
        integer(spec.step),
        set_of([simple(f"@{category}") for category in spec.categories], resp),
        set_of([bulk(tip.encode()) for tip in tips(spec)], resp),
        set_of([encode_tree(key_spec, resp) for key_spec in key_specs(spec)], resp),
        array([command_info(child, resp) for child in spec.subcommands.values()]),
    ]
    return array(fields)


def get_keys(args: list[bytes]) -> list[bytes]:
    """Return the keys of the whole request `args`. Raises CommandError if it is invalid or has no keys."""
    return [key for key, _ in get_keys_and_flags(args)]


def get_keys_and_flags(args: list[bytes]) -> list[Access]:
    """Return each key of the request `args` with its flags. Raises CommandError like `get_keys`."""
    spec = _spec_with_keys(args)
    found = keys_with_flags(spec, args)
    if not found and "no_mandatory_keys" not in spec.flags:
        raise CommandError("ERR Invalid arguments specified for command")
    return found


def command_list(filter: Sequence[bytes], resp: int) -> bytes:
    """COMMAND LIST, with `filter` the words after LIST: nothing, or FILTERBY MODULE | ACLCAT | PATTERN x."""
    if not filter:
        return bulk_array([spec.name.encode() for spec in _everything()])
    if len(filter) != 3 or filter[0].upper() != b"FILTERBY":
        raise CommandError(SYNTAX)
    keep = _filter(filter[1].upper(), filter[2])
    return bulk_array([spec.name.encode() for spec in _everything() if keep(spec)])


def _filter(kind: bytes, value: bytes) -> Callable[[CommandSpec], bool]:
    match kind:
        case b"MODULE":
            name = value.decode("utf-8", "replace").lower()
            types = [one for one in DATA_TYPES.values() if one.module and one.module[0].lower() == name]
            return lambda spec: (
                spec.module == name != ""
                or any([one.data_type in types for one in (spec, *spec.subcommands.values())])
            )
        case b"ACLCAT":
            category = value.decode("utf-8", "replace").lower()
            return lambda spec: category in spec.categories
        case b"PATTERN":
            glob = compile_glob(pattern_argument(value), ignore_case=True)
            return lambda spec: bool(glob(spec.name.encode()))
    raise CommandError(SYNTAX)


def _everything() -> Iterator[CommandSpec]:
    for spec in SPECS.values():
        yield spec
        yield from spec.subcommands.values()


def _spec_with_keys(args: list[bytes]) -> CommandSpec:
    spec = find(args)
    if spec is None:
        raise CommandError("ERR Invalid command specified")
    if not has_keys(spec):
        raise CommandError("ERR The command has no key arguments")
    if not spec.takes(len(args)):
        raise CommandError("ERR Invalid number of arguments specified for command")
    return spec


def _info(names: list[bytes], resp: int) -> bytes:
    if not names:
        return array([command_info(spec, resp) for spec in SPECS.values()])
    infos = _each_once([named(name) for name in names], lambda spec: command_info(spec, resp))
    return array([info or NULL[resp] for info in infos])


def _each_once(
    specs: Sequence[CommandSpec | None], encode: Callable[[CommandSpec], bytes]
) -> list[bytes | None]:
    """Encode each spec, of which a request may name one many times. Raises CommandError."""
    distinct = {spec.name: spec for spec in specs if spec is not None}
    encoded = {name: encode(spec) for name, spec in distinct.items()}
    return Repeats().values(["" if spec is None else spec.name for spec in specs], encoded.get)


def _docs(names: list[bytes], resp: int) -> bytes:
    specs = [named(name) for name in names] if names else SPECS.values()
    return command_docs([spec for spec in specs if spec is not None], resp)


def _keys_and_flags(args: list[bytes], resp: int) -> bytes:
    pairs = get_keys_and_flags(args)
    return array([array([bulk(key), encode_tree(flags, resp, "flags")]) for key, flags in pairs])


_ANSWERS: dict[bytes, Callable[[list[bytes], Any], bytes]] = {
    b"count": lambda args, resp: integer(len(SPECS)),
    b"docs": _docs,
    b"getkeys": lambda args, resp: bulk_array(get_keys(args)),
    b"getkeysandflags": _keys_and_flags,
    b"help": lambda args, resp: documented_help(None, [b"command"]),
    b"info": _info,
    b"list": command_list,
}


_SETS = frozenset(["flags", "history", "doc_flags"])
_SIMPLE = frozenset(["flags", "doc_flags"])


def command_docs(specs: Iterable[CommandSpec], resp: int) -> bytes:
    """The COMMAND DOCS reply for `specs`: a map from name to documentation."""
    pairs = _each_once([*specs], lambda spec: bulk(spec.name.encode()) + encode_tree(docs(spec), resp))
    return mapping([(pair, b"") for pair in pairs if pair], resp)


def encode_tree(tree: Any, resp: int, key: str = "") -> bytes:
    """Encode a tree of maps, lists, texts and numbers. `key` is the name under which the tree stands:
    under some names Valkey sends sets and simple strings instead of arrays and bulk strings."""
    match tree:
        case dict():
            pairs = [(bulk(name.encode()), encode_tree(value, resp, name)) for name, value in tree.items()]
            return mapping(pairs, resp)
        case list():
            inside = key if key in _SIMPLE else ""
            items = [encode_tree(item, resp, inside) for item in tree]
            return set_of(items, resp) if key in _SETS else array(items)
        case int():
            return integer(tree)
    return simple(tree) if key in _SIMPLE else bulk(tree.encode())
