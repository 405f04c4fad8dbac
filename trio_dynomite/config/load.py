"""`load`: read, override, structure, check; then settings, or every mistake at once."""

import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any, cast

import attrs

from trio_dynomite.config import checks, implied, ports, processes, secrets, sources
from trio_dynomite.config.addresses import is_loopback
from trio_dynomite.config.admin import check_admin
from trio_dynomite.config.kinds import MEMORY, Text
from trio_dynomite.config.nodes import NodeSettings
from trio_dynomite.config.rocksdb import RocksDB
from trio_dynomite.config.security import FILES, NONE, check_peers, check_tls_ports
from trio_dynomite.config.settings import Access, Settings, Storage
from trio_dynomite.config.sources import Place, Problem
from trio_dynomite.config.structure import structure, unknown
from trio_dynomite.errors import ConfigError, ConfigProblem
from trio_dynomite.wording import RUN_AS


def _keys(section: attrs.Attribute[Any]) -> list[str]:
    table: Any = NodeSettings if section.name == "nodes" else section.type
    return [each.name for each in attrs.fields(table)]


KEYS = {section.name: _keys(section) for section in attrs.fields(Settings)}
"""The sections, and what can be set in each."""
_CHECKOUT = "DYNOMITE_RUN_IN"
"""`./run` names its checkout in this variable if it is called from elsewhere."""


def load(
    path: str | Path,
    env: Mapping[str, str],
    overrides: Iterable[str] = (),
    remark: Callable[[str], object] = sources.ignore,
    base_port: int | None = None,
    folder: Path | None = None,
    *,
    needs_secrets: bool = True,
) -> Settings:
    """The settings in the file at `path`, changed by `env`, changed by `overrides`.

    Args:
        path: The TOML file.
        env: The environment; `TRIO_DYNOMITE__SECTION__KEY` in it sets `section.key`.
        overrides: `section.key=value` each; a node's settings are `nodes.NAME.key`.
        remark: Called with what is no mistake, but may not be meant.
        base_port: Gives all nodes other ports than those in the file.
        folder: Where the files that it names are looked for; None: where it is.
        needs_secrets: False: secrets that cannot be read are no mistake.

    Raises:
        ConfigError: The file cannot be read or anything in it is wrong; it holds every mistake.
    """
    tree = sources.read_file(Path(path), env.get(RUN_AS, "trio-dynomite"))
    folder = Path(path).parent if folder is None else folder
    return load_tree(
        tree, str(path), env, overrides, remark, base_port, folder=folder, needs_secrets=needs_secrets
    )


def stated_in(path: str | Path, env: Mapping[str, str], overrides: Iterable[str]) -> set[str]:
    """The names of the settings that a valid file, `env` and `overrides` give, such as `storage.engine`."""
    tree = sources.read_file(Path(path))
    sources.apply(tree, env, overrides, KEYS)
    return {
        f"{section}.{key}" for section, table in tree.items() if section != sources.NODES for key in table
    }


def load_tree(
    tree: dict[str, Any],
    source: str,
    env: Mapping[str, str],
    overrides: Iterable[str],
    remark: Callable[[str], object] = sources.ignore,
    base_port: int | None = None,
    *,
    folder: Path,
    needs_secrets: bool = True,
) -> Settings:
    """As `load`, for a file that is read already. Errors call it `source`."""
    overrides = list(overrides)
    problems = sources.apply(tree, env, overrides, KEYS, remark)
    origins = processes.multiply(tree, problems)
    problems += ports.fill(tree, base_port)
    _drop_unused_snapshots(tree, remark)
    if _CHECKOUT in env and folder == Path(env[_CHECKOUT]):
        _resolve_data(tree, folder)
    unread = secrets.resolve(tree, env, folder, remark)
    problems += unread if needs_secrets else []
    for visible in secrets.visible(overrides):
        remark(visible)
    _resolve_seeds_file(tree, folder)
    _resolve_certificates(tree, folder)
    settings = settings_of(tree, problems)
    if settings is None:
        raise ConfigError(source, tuple(_report(tree, one) for one in _in_file(problems, origins)))
    return settings


def _drop_unused_snapshots(tree: dict[str, Any], remark: Callable[[str], object]) -> None:
    """The file's snapshots belong to the memory engine, so that changing the engine takes no second edit."""
    storage = tree.get("storage")
    if not isinstance(storage, dict) or isinstance(storage.get("snapshot_every"), Text):
        return
    engines = [table.get("storage", storage.get("engine", MEMORY)) for table in sources.node_tables(tree)]
    if MEMORY in engines or not storage.pop("snapshot_every", None):
        return
    if engines and not any(isinstance(engine, Text) for engine in engines):  # else the file still needs it
        remark(f'storage.snapshot_every has no effect, because no node has the engine "{MEMORY}"')


def _resolve_data(tree: dict[str, Any], folder: Path) -> None:
    """The cluster of a checkout has the same data from every directory."""
    paths = (("storage", "path", Storage().path), ("rocksdb", "backup_path", RocksDB().backup_path))
    for section, name, default in (*paths, ("hints", "path", None), ("backup", "destination", None)):
        table = tree.setdefault(section, {})
        given = table.get(name, default) if isinstance(table, dict) else None
        if isinstance(given, str) and not isinstance(given, Text) and not re.match(r"\w+:", given):
            table[name] = str(folder / given)


def _resolve_seeds_file(tree: dict[str, Any], folder: Path) -> None:
    """A file of seeds is looked for where the configuration is, like files of secrets."""
    cluster = tree.get("cluster")
    seeds = cluster.get("seeds") if isinstance(cluster, dict) else None
    if isinstance(seeds, dict) and isinstance(seeds.get("file"), str):
        seeds["file"] = str(folder / seeds["file"])


def _resolve_certificates(tree: dict[str, Any], folder: Path) -> None:
    """So are certificates and their keys."""
    if isinstance(table := tree.get("tls", {}), dict):
        others = {name: value for name, value in table.items() if name not in FILES}
        tree["tls"] = FILES | table if _has_certificates(tree, table, folder) else others
    for section, names in (("redis", ("tls_ca", "tls_cert", "tls_key")), ("tls", ("ca", "cert", "key"))):
        table = tree.get(section)
        if not isinstance(table, dict):
            continue
        for name in names:
            given = table.get(name)
            if isinstance(given, str) and given:
                path = str(folder / given)
                table[name] = Text(path, given.origin) if isinstance(given, Text) else path


def _access_mistakes(access: Access, nodes: checks.Numbered) -> Iterable[Problem]:
    is_closed = access.requirepass is not None or access.allow_unprotected
    if not access.users and (is_closed or all(is_loopback(node.host) for _, node in nodes)):
        return ()
    from trio_dynomite.config import (
        access as rights,  # which knows every command: a launcher does not need it
    )

    return list(rights.check_access(access)) or rights.check_protection(access, nodes)


def _has_certificates(tree: dict[str, Any], tls: dict[str, Any], folder: Path) -> bool:
    """Whether the operator has made certificates. If only some files are there, the others are missed."""
    if tls.get("client_certificates", NONE) != NONE or any(
        tls.get(one, FILES[one]) != FILES[one] for one in FILES
    ):
        return True
    own = [FILES["cert"].format(node=table.get("name")) for table in sources.node_tables(tree)]
    return any([_may_exist(folder / name) for name in (FILES["ca"], *own)])


def _may_exist(path: Path) -> bool:
    """A file that cannot be reached must not pass for one that nobody has made."""
    try:
        path.lstat()
    except (OSError, ValueError) as error:
        return isinstance(error, PermissionError)
    return True


_CHECKS: tuple[tuple[Callable[..., Iterable[Problem]], tuple[str, ...]], ...] = (
    (checks.check_cluster, ("cluster",)),
    (checks.check_seeds, ("cluster",)),
    (checks.check_tokens, ("nodes", "cluster")),
    (checks.check_timeouts, ("timeouts",)),
    (checks.check_storage, ("storage", "nodes")),
    (checks.check_rocksdb, ("rocksdb",)),
    (checks.check_backups, ("rocksdb", "storage", "redis", "nodes")),
    (checks.check_memory, ("storage", "limits", "nodes")),
    (checks.check_repair, ("repair", "storage", "nodes")),
    (checks.check_servers, ("storage", "redis", "memcached", "nodes")),
    (checks.check_plain, ("redis", "storage", "consistency", "nodes")),
    (checks.check_homes, ("homes", "cluster", "redis", "storage", "nodes")),
    (checks.check_gossip, ("gossip",)),
    (checks.check_nodes, ("nodes",)),
    (check_peers, ("peers", "gossip")),
    (checks.check_secret, ("peers", "access", "cluster", "nodes")),
    (check_tls_ports, ("tls", "nodes")),
    (check_admin, ("admin",)),
    (_access_mistakes, ("access", "nodes")),
)
"""The checks, with the sections that each one needs."""


def settings_of(tree: dict[str, Any], problems: list[Problem]) -> Settings | None:
    """The settings in `tree`; None when `problems` has any, after all that are in the tree were added."""
    problems += [((key,), unknown(key, [*KEYS])) for key in tree if key not in KEYS]
    implied.fill(tree)
    found: dict[str, Any] = {"nodes": _nodes(tree.get("nodes", []), problems)}
    for section in attrs.fields(Settings):
        name, kind = section.name, cast("type[Any]", section.type)
        if name != "nodes":
            found[name] = structure(tree.get(name, {}), kind, (name,), problems)
    for check, names in _CHECKS:
        if all(found[name] is not None for name in names):
            problems += check(*[found[name] for name in names])
    if problems:
        return None
    return Settings(**{**found, "nodes": tuple(node for _, node in found["nodes"])})


def _nodes(tables: object, problems: list[Problem]) -> checks.Numbered:
    if not isinstance(tables, list):
        problems.append((("nodes",), "must be a list of tables: write [[nodes]] above each node"))
        return []
    if not tables:
        problems.append((("nodes",), "at least one [[nodes]] table is needed"))
    read = [(at, structure(table, NodeSettings, ("nodes", at), problems)) for at, table in enumerate(tables)]
    return [(at, node) for at, node in read if node is not None]


def _in_file(problems: list[Problem], origins: Mapping[int, int]) -> Iterator[Problem]:
    """Move the mistakes of further nodes to their table in the file, unless that has one at this place."""
    taken = {place for place, _ in problems}
    for place, message in problems:
        match place:
            case ("nodes", int(index), *rest) if index in origins:
                if (moved := ("nodes", origins[index], *rest)) not in taken:
                    taken.add(moved)
                    yield moved, f"{message} (in a further node of cluster.processes)"
            case _:
                yield place, message


def _report(tree: dict[str, Any], problem: Problem) -> ConfigProblem:
    """A mistake in words: its path, and who gave the value when it was not the file."""
    place, message = problem
    origin = _origin(tree, place)
    return ConfigProblem(_path(place), f"{message} (given by {origin})" if origin else message)


def _path(place: Place) -> str:
    steps = (f"[{step}]" if isinstance(step, int) else f".{step}" for step in place)
    return "".join(steps).removeprefix(".")


def _origin(tree: dict[str, Any], place: Place) -> str | None:
    value: Any = tree
    for step in place:
        if isinstance(value, Text):
            break
        try:
            value = value[step]
        except KeyError, IndexError, TypeError:
            return None
    return value.origin if isinstance(value, Text) else None
