"""Start nodes, check the configuration, and restore backups. Imports are inside the functions, because
they take most of the time of short commands.
"""

import argparse
import os
import shlex
import shutil
import sys
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from functools import cache, partial
from pathlib import Path

from trio_dynomite.cli.launch import exits
from trio_dynomite.config import Settings, kinds, load, upgrade
from trio_dynomite.config.backup import destination_warning
from trio_dynomite.config.checks import check_rocksdict, homes_warning
from trio_dynomite.config.file import ConfigFile, file_of_joined
from trio_dynomite.config.load import stated_in
from trio_dynomite.config.nodes import NodeSettings, listening_address
from trio_dynomite.config.reaching import client_ports
from trio_dynomite.config.security import NO_SECRET
from trio_dynomite.config.text import read_text
from trio_dynomite.errors import ConfigError
from trio_dynomite.storage.folder import is_saving

_LOOK_AGAIN_S = 1.0
_WHOLE_LOG, _PROBLEMS = "info", "warning"


def run(options: argparse.Namespace) -> int:
    """Run the parsed command line, and return the exit code."""
    if options.command == "proxy":
        from trio_dynomite.cli.launch import proxy

        return proxy.run(options)
    if options.command == "restore" and (misuse := _misuse_of_restore(options)):
        print(misuse, file=sys.stderr)
        return exits.MISUSE
    if options.command == "restore" and options.cluster:
        from trio_dynomite.cli.migration import restoring

        return restoring.run(options)
    try:
        remarks: list[str] = []
        settings = load(options.file, os.environ, options.set, remarks.append, options.port)
        successor = None
        if (joined := file_of_joined(options.file, settings, getattr(options, "node", None))) is not None:
            successor, options.file, remarks = (options.file, options.node), joined, []
            settings = load(joined, os.environ, options.set, remarks.append, options.port)
        if getattr(options, "parent_fd", None) is None:  # else the supervisor has printed them
            print("".join([f"{options.file}: {remark}\n" for remark in remarks]), end="", file=sys.stderr)
        check_rocksdict(settings, options.file)
        if options.command == "check":
            for warning in filter(None, (homes_warning(settings), destination_warning(settings.backup))):
                print(f"{options.file}: warning: {warning}", file=sys.stderr)
            return check(settings, options)
        if options.command == "restore":
            return restore_one(settings, options)
        if options.node is not None:
            return run_one(settings, options, successor)
        return run_all(settings, options)
    except ConfigError as error:
        print(error, file=sys.stderr)
        if options.command == "check":
            _check_without_secret(options)
        return exits.MISUSE
    except BrokenPipeError:  # the reader of the pipe has stopped reading: `trio-dynomite check | head`
        os.dup2(os.open(os.devnull, os.O_WRONLY), 1)
        return exits.CLEAN


def check(settings: Settings, options: argparse.Namespace) -> int:
    """Print the ring and the owners of its parts. The configuration is valid if this function is called."""
    from trio_dynomite.topology import describe, partitioner, planner, ring

    chosen = partitioner.make(settings.cluster.partitioner, settings.cluster.hash_tag)
    print(f"cluster {settings.cluster.name}: the configuration is right\n")
    nodes = list(settings.members)
    if not all([node.tokens for node in settings.members]):
        nodes = planner.with_even_shares(nodes, {node.name: node.weight for node in settings.nodes})
        print("The planner divides the racks. A new cluster gets shares like these:\n")
    described = describe.describe(ring.Ring.of(nodes, chosen, spread=settings.cluster.spreads))
    print(described, end="")
    if settings.cluster.seeds is not None and "\nwarning: " in described:
        print("This counts only the nodes of the file. If others have joined, add them to [[nodes]].")
    _print_former_lines(settings, options)
    sys.stdout.flush()
    return exits.CLEAN


def _check_without_secret(options: argparse.Namespace) -> None:
    """If a file lacks only the secret, 0.5.0 has accepted it, so its operator needs the lines, too."""
    with suppress(ConfigError):
        settings = load(
            options.file, os.environ, [*options.set, "peers.strict=false"], base_port=options.port
        )
        if settings.peers.secret is None:
            _print_former_lines(settings, options, unstated={"peers.strict"})


def _print_former_lines(
    settings: Settings, options: argparse.Namespace, unstated: Collection[str] = ()
) -> None:
    if upgrade.NEW_FILE in read_text(Path(options.file)):
        return
    stated = stated_in(options.file, os.environ, options.set).difference(unstated)
    if lines := upgrade.former_lines(settings, stated):
        print("\nIf you upgrade from 0.5.0, these lines keep its behaviour (docs/upgrade.md).")
        print("A rolling upgrade needs those for TLS and access. The others may let a failure lose writes:\n")
        print(upgrade.as_toml(lines), end="")


def _misuse_of_restore(options: argparse.Namespace) -> str:
    """Without its partner, such an option would let everything be restored."""
    if options.keys and not options.cluster:
        return "--keys needs --cluster: a node is restored as a whole"
    return "--db needs --keys, as in --keys '*'" if options.db is not None and not options.keys else ""


def restore_one(settings: Settings, options: argparse.Namespace) -> int:
    """Restore a node's data from a backup."""
    if (problem := _unknown_node(settings, options)) is not None:
        print(problem, file=sys.stderr)
        return exits.MISUSE
    from trio_dynomite.cli.launch.restore import restore

    backup, target = restore(settings, options.node, options.source, options.file)
    print(f"Restored {backup} into {target}. Start {options.node}: it copies newer writes from its peers.")
    return exits.CLEAN


def _unknown_node(settings: Settings, options: argparse.Namespace) -> str | None:
    names = [node.name for node in settings.nodes]
    if options.node in names:
        return None
    hint = kinds.did_you_mean(options.node, names) or f"; the nodes are {', '.join(names)}"
    return f"--node {options.node}: {options.file} has no such node{hint}"


def run_one(settings: Settings, options: argparse.Namespace, successor: tuple[str, str] | None) -> int:
    """Run one node in this process. `successor` is as in `ConfigFile`."""
    if (problem := _unknown_node(settings, options)) is not None:
        print(problem, file=sys.stderr)
        return exits.MISUSE
    import trio
    from attrs import evolve

    from trio_dynomite import descriptors, logs, streams
    from trio_dynomite.cli.launch import foreground
    from trio_dynomite.node import lifecycle
    from trio_dynomite.node.record import Record, record_of
    from trio_dynomite.node.reload import Reload

    streams.use_background()
    logs.configure(options.node, options.log_level or _WHOLE_LOG)
    if options.parent_fd is None:  # else the supervisor has logged it
        warn_unless_strict(settings, [settings.node(options.node)])
    own = descriptors.fitted(settings.of_node(options.node))
    if (fits := own.limits.clients) < settings.limits.clients:
        logs.get_logger().warning(
            "open files allow fewer clients than limits.clients; raise ulimit -n", clients=fits
        )
    file = ConfigFile(options.file, os.environ, options.set, options.port, successor)
    reload = Reload(options.node, own, file.load, file)
    record = Record(record_of(options.file), settings.cluster.name)

    # With this node's engine as the default, it would misjudge which other nodes keep their data.
    shared = evolve(settings, limits=own.limits, rocksdb=own.rocksdb, tls=own.tls)

    async def serve() -> int:
        return await foreground.run(
            partial(lifecycle.run, reload=reload, record=record, asks_for_share=options.ask_for_share),
            shared,
            options.node,
            ready_fd=options.ready_fd,
            parent_fd=options.parent_fd,
            reload=reload.now,
        )

    return trio.run(serve)


def run_all(settings: Settings, options: argparse.Namespace) -> int:
    """Run and supervise all nodes of this machine."""
    import trio

    from trio_dynomite import logs, streams
    from trio_dynomite.cli import _program as program
    from trio_dynomite.cli.launch.supervisor import Supervisor
    from trio_dynomite.cli.launch.welcome import welcome

    for_people = sys.stderr.isatty() and options.log_level is None
    options.log_level = options.log_level or (_PROBLEMS if for_people else _WHOLE_LOG)

    def say(line: str) -> None:
        if for_people:
            print(line, flush=True)

    @cache
    def begin_log() -> None:
        streams.use_background()
        logs.configure("supervisor", options.log_level)

    local = trio.run(_local_nodes, settings, begin_log)
    if local is None:
        return exits.CLEAN
    if not local:
        hosts = ", ".join(f"{node.name} ({node.host})" for node in settings.nodes)
        print(
            f"{options.file}: no node's host is an address of this machine: {hosts}; "
            "correct the host, or start one anyway with --node NAME",
            file=sys.stderr,
        )
        return exits.MISUSE
    if len(local) == len(settings.nodes):
        _check_leftovers(settings, options.file)
    begin_log()
    warn_unless_strict(settings, local)
    say(f"Starting {', '.join([node.name for node in local])}. -v shows the log. Ctrl-C stops.")

    def greet(pids: Mapping[str, int]) -> None:
        has_redis_cli = shutil.which("redis-cli") is not None
        needs_file = client_ports(settings).has_tls  # for the certificates
        cli = program.suggested(options if needs_file else argparse.Namespace(), "cli")
        print(welcome(settings, local, pids, cli=cli, has_redis_cli=has_redis_cli), flush=True)

    supervisor = Supervisor(
        commands={node.name: child_command(options, node.name) for node in local},
        first_options=("--ask-for-share",) if options.ask_for_share else (),
        grace_s=settings.timeouts.stop,
        has_snapshots=lambda name: bool(settings.of_node(name).storage.snapshot_every),
        is_saving=partial(is_saving, settings.storage.path),
        on_all_ready=greet,
        on_ready_again=lambda name, pid: say(f"{name} serves again (process {pid})"),
    )
    code = trio.run(supervisor.run)
    if code == exits.CLEAN:
        say("Stopped.")
    elif code == exits.MISUSE and options.port is None:
        say(f"If another program has the ports, take others:  {on_free_ports(options.typed, len(local))}")
    return code


def on_free_ports(typed: Sequence[str], nodes: int) -> str:
    """Return the command that starts these nodes on ports that are free now."""
    from trio_dynomite.cli import _ports, _program
    from trio_dynomite.config.ports import BLOCK

    return f"{_program.typed()} {shlex.join([*typed, '--port', str(_ports.free_base(nodes * BLOCK))])}"


def _check_leftovers(settings: Settings, file: str) -> None:
    """Raise ConfigError if the nodes would wait for each other forever. With seeds, there may be others."""
    from trio_dynomite.node.leftovers import problem_of_all

    if (problem := problem_of_all(settings)) is None:
        return
    if settings.cluster.seeds is None:
        raise ConfigError(file, (problem,))
    if all([node.may_be_first for node in settings.nodes]):
        print(f"{file}: {problem}\nThe nodes wait for a replica that is not in this file.", file=sys.stderr)


def warn_unless_strict(settings: Settings, nodes: Sequence[NodeSettings]) -> None:
    """Remind the operator of a line that is meant only for a change of the secret or TLS."""
    from trio_dynomite.logs import get_logger

    if not settings.peers.strict and (reachable := [node.name for node in nodes if node.is_reachable]):
        get_logger().warning(
            "every program that reaches a peer_port can join the cluster, and read and change all data",
            nodes=reachable,
            todo=f"remove {NO_SECRET} when all nodes have the same peers.secret (docs/security.md)",
        )


async def _local_nodes(settings: Settings, begin_log: Callable[[], None]) -> tuple[NodeSettings, ...] | None:
    """Return the nodes of this machine, or None if a signal arrived first.

    If there are none, but some hosts cannot be resolved yet, the function waits: one of them may be this
    machine, and names are sometimes available late after booting."""
    import trio

    from trio_dynomite.cli.launch import machine
    from trio_dynomite.cli.launch.foreground import SIGNALS
    from trio_dynomite.logs import get_logger

    is_logged = False
    with trio.open_signal_receiver(*SIGNALS) as signals:
        while True:
            local = await trio.to_thread.run_sync(settings.local_nodes, machine.is_own_address)
            hosts = [listening_address(node) for node in settings.nodes]
            late = [] if local else [host for host in hosts if not machine.resolves(host)]
            if not late:
                return local
            if not is_logged:
                begin_log()
                get_logger().warning("waiting for hosts to resolve: none is this machine yet", hosts=late)
            is_logged = True
            with trio.move_on_after(_LOOK_AGAIN_S):
                async for _ in signals:
                    return None


def child_command(options: argparse.Namespace, name: str) -> list[str]:
    """Return the command that runs node `name` with the same settings as this process."""
    overrides = [part for override in options.set for part in ("--set", override)]
    if options.port is not None:
        overrides += ["--port", str(options.port)]
    command = [sys.executable, "-m", "trio_dynomite", options.file, "--node", name]
    return [*command, "--log-level", options.log_level, *overrides]
