"""Run `trio-dynomite proxy` in the foreground."""

import os
import sys
from argparse import Namespace
from functools import partial
from pathlib import Path
from typing import Any

import trio

from trio_dynomite import logs, streams
from trio_dynomite.cli._options import FILE
from trio_dynomite.cli._parsers import PROXY_PORT
from trio_dynomite.cli.launch import exits, foreground
from trio_dynomite.config import Settings, sources
from trio_dynomite.config.addresses import host_of, is_loopback
from trio_dynomite.config.load import load_tree
from trio_dynomite.config.proxy import ADJUSTABLE, OWN, SEED
from trio_dynomite.errors import ConfigError, ConfigProblem
from trio_dynomite.node import proxy
from trio_dynomite.wording import RUN_AS


def run(options: Namespace) -> int:
    """Run the command, and return the exit code."""
    try:
        changed, file = _changed(options), _load(options)
    except ConfigError as error:
        print(error, file=sys.stderr)
        return exits.MISUSE
    wish = proxy.Wish(
        port=options.port or (0 if options.socket else PROXY_PORT),
        socket_path=options.socket and os.path.abspath(options.socket),
        admin_port=options.admin_port,
        datacenter=options.datacenter,
        rack=options.rack,
        has_file=options.seeds is None,
        changed=changed,
    )
    name = proxy.new_name()
    streams.use_background()
    logs.configure(name, options.log_level)
    return trio.run(foreground.run, partial(proxy.run, wish=wish), file, name)


def _changed(options: Namespace) -> tuple[str, ...]:
    """Return the settings of the cluster that `--set` overrides."""
    names, sections = [one.partition("=")[0].strip() for one in options.set], sorted([*OWN, *ADJUSTABLE])
    for name in names:
        if name.partition(".")[0] not in sections:
            why = f"a proxy follows the nodes in that; it can change only {', '.join(sections)}"
            raise ConfigError("--set", (ConfigProblem(name, why),))
    return tuple([name for name in names if name.partition(".")[0] in ADJUSTABLE])


def _load(options: Namespace) -> Settings:
    """Read only what a proxy needs, since its machine may lack the other files that the nodes have."""
    path = options.file or (FILE if options.seeds is None else None)
    tree: dict[str, Any] = {}
    if path is not None:
        tree = sources.read_file(Path(path), os.environ.get(RUN_AS, "trio-dynomite"))
        tree = {name: tree[name] for name in ("cluster", "nodes", "peers", "tls") if name in tree}
    if options.seeds is not None:
        tree |= {"cluster": {}, "nodes": [_stand_in(options.seeds)]}
    if options.secret_file is not None:
        tree.setdefault("peers", {})["secret"] = {"file": os.path.abspath(options.secret_file)}
    tree["access"] = {"allow_unprotected": True}  # the nodes have checked theirs
    changes = [*options.set, *([] if options.seeds is None else [f"cluster.seeds={options.seeds}"])]
    return load_tree(tree, path or "the options", os.environ, changes, folder=Path(path or ".").parent)


def _stand_in(seeds: str) -> dict[str, Any]:
    """Return a table for the unknown nodes. The defaults of `[peers]` depend on whether they are here."""
    is_here = all([is_loopback(host_of(seed.strip())) for seed in seeds.split(",")])
    host = "127.0.0.1" if is_here else f"{SEED}.invalid"
    return {"name": SEED, "rack": SEED, "host": host, "client_port": 1, "peer_port": 2}
