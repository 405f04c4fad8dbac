"""What `join` and `replace` share: write the file of a new node, and run it. It asks for its share."""

import os
import socket
import sys
from argparse import ArgumentParser, Namespace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from trio_dynomite.cli import _moves, _program
from trio_dynomite.cli._nodes import settings
from trio_dynomite.cli._ports import FIRST_PORT, are_free
from trio_dynomite.cli._running import DONE, MISUSE, RefusedError

if TYPE_CHECKING:
    from trio_dynomite.config import Settings

_SEEDS_MAX = 5


def add_arguments(parser: ArgumentParser, example: str) -> None:
    """Add the shared arguments."""
    _moves.add_arguments(parser, example, waits=False)
    parser.add_argument("--name", help="default: this machine's name and the port")
    parser.add_argument("--host", help="its address; default: the one from which the first seed is reached")
    parser.add_argument(
        "--base-port", metavar="N", type=int, help="its first port; default: the first free one"
    )
    parser.add_argument(
        "--no-start", action="store_true", help="only write its file, for example to start it with systemd"
    )


def datacenter(options: Namespace) -> str:
    """The one that was typed, or else that of the file's nodes. A wrong one would become a new datacenter."""
    if options.datacenter is not None:
        return str(options.datacenter)
    names = sorted({node.datacenter for node in settings(options.file, base_port=options.port).nodes})
    if len(names) > 1:
        raise RefusedError(f"{options.file} has nodes in {', '.join(names)}: give --datacenter", MISUSE)
    return names[0]


def run(options: Namespace, place: tuple[str, str], more: dict[str, Any]) -> int:
    """Start a node with these further settings in this datacenter and rack, or preview or cancel that."""
    found = settings(options.file, base_port=options.port)
    seeds = _seeds(options.seed, found)
    port = options.base_port or _free_port(found)
    name = options.name or f"{socket.gethostname().partition('.')[0]}-{port}"
    if options.plan or options.cancel:
        names = [name] if "replaces" in more else _names(name, found)
        weights = ",".join([f"{one}={more['weight']}" for one in names if "weight" in more])
        change = {"add": ",".join(names), "datacenter": place[0], "rack": place[1], "weights": weights}
        return _moves.carry_out(options, change | {"replaces": more.get("replaces")})
    node = {
        "name": name,
        "datacenter": place[0],
        "rack": place[1],
        "host": options.host or _own_host(seeds[0]),
    }
    if (engine := _engine(found, place, more.get("replaces"))) != found.storage.engine:
        node["storage"] = engine
    path = Path(options.file).with_name(f"{_checked(name)}.toml")
    may_have_left = path.exists() or name in [node.name for node in found.nodes]
    _write(path, Path(options.file), seeds, node | _ports(found, port) | more, engine)
    _check_certificates(options, settings(str(path)))
    again = _program.suggested(options, str(path))
    if options.no_start:
        units = " ".join([f"trio-dynomite@{node.name}" for node in settings(str(path)).nodes])
        sys.stderr.write(
            f"Wrote {path}. {name} copies its share when you start it:\n  {again}\nWith systemd:\n"
            f"  systemctl enable --now --no-block {units}\n"
        )
        if may_have_left and "replaces" not in more:  # a service must not rejoin each time that it starts
            add = _program.suggested(options, "rebalance", "--add", ",".join(_names(name, found)))
            sys.stderr.write(f"If it has left the cluster before, it gets no share until you run:\n  {add}\n")
        return DONE
    sys.stderr.write(f"{name} starts, and copies its share. To start it again later:  {again}\n")
    sys.stderr.flush()
    which = ["--node", name] if found.cluster.processes == 1 or "replaces" in more else ["--verbose"]
    command = [sys.executable, "-m", "trio_dynomite", str(path), *which, "--ask-for-share"]
    return os.execv(sys.executable, command)


def _check_certificates(options: Namespace, new: Settings) -> None:
    """Refuse nodes without a certificate, and warn if clients would refuse one."""
    from trio_dynomite.errors import ConfigError
    from trio_dynomite.network.certificates import InFiles

    for node in [node for node in new.nodes if new.tls.has_files and new.uses_tls(node.name)]:
        make = _program.suggested(options, "certs", "node", node.name, "--host", node.announced)
        todo = "where the key of the CA is, and copy its two files here"
        try:
            certificates = InFiles(new.tls.of_node(node.name))
        except ConfigError as error:
            raise RefusedError(
                f"{error}\nMake the certificate {todo}. Then try again.\n  {make}", MISUSE
            ) from None
        if new.serves_tls(node.name) and certificates.lacked(node.announced):
            sys.stderr.write(
                f"Warning: the certificate of {node.name} lacks its address, so clients will refuse it. Make"
                f" a new one {todo}:\n  {make} --renew\n"
            )


def _engine(found: Settings, place: tuple[str, str], old: str | None) -> str:
    """That of the replaced node, or else the one that the file gives to its whole rack, or to all nodes."""
    replaced = [node for node in found.nodes if node.name == old]
    models = replaced or [node for node in found.nodes if node.place == place] or found.nodes
    engines = set(map(found.engine_of, models))
    return engines.pop() if len(engines) == 1 else found.storage.engine


def _names(name: str, found: Settings) -> list[str]:
    """The nodes that one new `[[nodes]]` table stands for."""
    from trio_dynomite.config.processes import multiply

    tree: dict[str, Any] = {"cluster": {"processes": found.cluster.processes}, "nodes": [{"name": name}]}
    multiply(tree, [])
    return [table["name"] for table in tree["nodes"]]


def _checked(name: str) -> str:
    from trio_dynomite.config import kinds

    try:
        return kinds.name(name)
    except ValueError as why:
        raise RefusedError(f"--name: {why}", MISUSE) from None


def _seeds(typed: str | None, found: Settings) -> list[tuple[str, int]]:
    """The seed that was typed, then some of the file, so that the node does not depend on one."""
    from trio_dynomite.membership.seeds import ListedSeeds, addresses, parse_seed

    try:
        first = addresses([parse_seed(typed)]) if typed else []
    except ValueError as why:
        raise RefusedError(f"SEED: {why}", MISUSE) from None
    listed = addresses(found.cluster.seeds.seeds) if isinstance(found.cluster.seeds, ListedSeeds) else []
    members = [(node.host, node.peer_port) for node in found.members]
    return list(dict.fromkeys([*first, *listed, *members]))[:_SEEDS_MAX]


def _free_port(found: Settings) -> int:
    from trio_dynomite.config.ports import BLOCK

    taken = {node.client_port for node in found.nodes if node.host.startswith("127.")}
    first = found.cluster.base_port or FIRST_PORT
    for port in range(first, min(first + 1000 * BLOCK, 50_000), BLOCK):
        if port not in taken and are_free(range(port, port + BLOCK)):
            return port
    raise RefusedError(f"no ports are free from {first} on: give --base-port", MISUSE)


def _ports(found: Settings, first: int) -> dict[str, int]:
    """The ports that the first node of the file has, too."""
    from trio_dynomite.config.ports import OFFSETS, OPTIONAL

    return {name: first + at for name, at in (OFFSETS | OPTIONAL).items() if getattr(found.nodes[0], name)}


def _own_host(seed: tuple[str, int]) -> str:
    try:
        family, kind, _, _, address = socket.getaddrinfo(*seed, type=socket.SOCK_DGRAM)[0]
        with socket.socket(family, kind) as probe:
            probe.connect(address)  # sends nothing
            return str(probe.getsockname()[0])
    except OSError as why:
        raise RefusedError(f"the seed {seed[0]} cannot be reached: {why.strerror}", MISUSE) from None


def _of_other_engines(engine: str) -> list[tuple[str, str]]:
    """The settings that a file may have only if it lists a node with another engine."""
    from trio_dynomite.config.kinds import MEMORY, SERVED

    if engine == MEMORY:
        return [("rocksdb", "backup_every")]
    not_on_servers = [("limits", "max_memory"), ("repair", "read_chance")]
    return [("storage", "snapshot_every"), *(not_on_servers if engine in SERVED else [])]


def _write(path: Path, source: Path, seeds: list[tuple[str, int]], node: dict[str, Any], engine: str) -> None:
    """Write the cluster's settings with only this node. A file of an earlier attempt stays."""
    import tomlkit

    from trio_dynomite.config.text import read_text
    from trio_dynomite.config.upgrade import NEW_FILE
    from trio_dynomite.membership.seeds import joined
    from trio_dynomite.storage.files import hand_over, sync_file

    text = read_text(source)
    document, head = tomlkit.parse(text).unwrap(), f"{NEW_FILE}\n\n" if NEW_FILE in text else ""
    document.setdefault("cluster", {})["seeds"] = [joined(*seed) for seed in seeds]
    document.pop("nodes", None)  # the table comes last, from where operators copy it
    document["nodes"] = [node]
    if "replaces" in node:  # one node takes the place of one
        document["cluster"].pop("processes", None)
    for section, name in _of_other_engines(engine):
        document.get(section, {}).pop(name, None)
    try:
        if path.exists():
            if tomlkit.parse(read_text(path)).unwrap().get("nodes") != [node]:
                raise RefusedError(
                    f"{path} describes another node: start that, or give another --name", MISUSE
                )
            return
        with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "w", encoding="utf-8") as file:
            file.write(head + tomlkit.dumps(document))
        sync_file(path)
        hand_over([path], source)
    except (OSError, ValueError) as why:
        raise RefusedError(f"{path} cannot be written: {why}") from None
    try:
        settings(str(path))
    except RefusedError:
        path.unlink()
        raise
