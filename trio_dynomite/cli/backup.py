"""`trio-dynomite backup`: back up the cluster (`_cluster_backups.py`), or each node on its own machine."""

import os
import threading
import time
from argparse import ArgumentParser, Namespace
from collections import defaultdict
from collections.abc import Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any

from trio_dynomite.admin import words
from trio_dynomite.cli import _cluster_backups, _options
from trio_dynomite.cli._document import Document, nodes_by_name
from trio_dynomite.cli._http import cluster
from trio_dynomite.cli._lines import Cell, Column, item, paragraph, table
from trio_dynomite.cli._nodes import read_secret, settings
from trio_dynomite.cli._progress import Progress
from trio_dynomite.cli._running import DONE, FAILED, MISUSE, RefusedError
from trio_dynomite.cli._saving import Login, Saved, save
from trio_dynomite.cli._style import DOWN, SERVES, SIGN_COLOURS, Style
from trio_dynomite.storage.backup_names import backups_in

SUMMARY = "back up the cluster, or list and verify its backups"

FIELDS = ("node", "is_made", "seconds", "path", "failure")
PASSWORD = "REDISCLI_AUTH"
"""redis-cli has its password there, too."""
_POLL_S = 0.2


def add_arguments(parser: ArgumentParser) -> None:
    """Add the command's arguments."""
    codes = (
        "Exit codes: 0 all backups succeeded, 1 some failed, 2 wrong usage or configuration,\n"
        "3 no node answered."
    )
    _options.add(parser, "trio-dynomite backup --to s3://bucket/folder", codes)
    parser.add_argument(
        "--to",
        "--from",
        metavar="DESTINATION",
        help="a directory that all nodes share, or s3://BUCKET/FOLDER; default: backup.destination",
    )
    instead = parser.add_mutually_exclusive_group().add_argument
    instead("--list", action="store_true", help="only list the backups there")
    instead("--verify", action="store_true", help="only read them, and check all their checksums")
    local = parser.add_argument_group("Without a destination, each node makes a backup on its own machine")
    local.add_argument("--node", metavar="NAME", action="append", help="only this node; may be repeated")
    local.add_argument("--user", metavar="NAME", help="log in as this user; default: the default user")
    local.add_argument(
        "--password-file", metavar="PATH", help=f"default: {PASSWORD} in the environment, then FILE"
    )


def run(options: Namespace) -> int:
    """Run the command, and return the exit code."""
    if options.node and (options.to is not None or options.list or options.verify):
        raise RefusedError("--node makes a backup on that node's machine, and takes no destination", MISUSE)
    if options.list or options.verify:
        return _cluster_backups.show(options)
    place, document = cluster(options)
    if options.to is not None or (_cluster_backups.configured(document) and not options.node):
        return _cluster_backups.make(options, place)
    nodes = nodes_by_name(document)
    if unknown := [name for name in options.node or () if name not in nodes]:
        raise RefusedError(
            f"there is no node {unknown[0]!r}; the nodes are {', '.join(sorted(nodes))}", MISUSE
        )
    tls, ports = _tls(options)
    login = Login(options.user, password(options), tuple(tls.items()))
    chosen = [nodes[name] for name in options.node or nodes]
    if tls:
        chosen = [{**node, "client_port": ports[node["name"]] or node["client_port"]} for node in chosen]
    saved = save_all(chosen, login)
    paths = folders(options.file, saved, options.port)
    facts = {"time": document["time"], "backups": rows(saved, paths)}
    _options.show(options, facts, partial(lines, saved, paths), FIELDS, facts["backups"])
    return FAILED if any(each.failure for each in saved) else DONE


def password(options: Namespace) -> str | None:
    """The password from `--password-file`, the environment, or the configuration."""
    from trio_dynomite.config.secrets import password_in

    if options.password_file is not None:
        return read_secret("--password-file", options.password_file)
    if given := os.environ.get(PASSWORD):
        return given
    return None if options.user else password_in(options.file, os.environ)


def _tls(options: Namespace) -> tuple[Mapping[str, Any], Mapping[str, int]]:
    """The TLS settings for a client, and each node's TLS port. Both are empty unless all nodes have one."""
    if not os.path.exists(options.file):
        return {}, {}
    from trio_dynomite.config.reaching import client_ports
    from trio_dynomite.network.trust import trust_of

    found = settings(options.file, base_port=options.port)
    if not client_ports(found).has_tls:
        return {}, {}
    # With seeds, the file lists only some nodes; the others are assumed to use the same port.
    ports = {node.name: node.client_tls_port for node in found.nodes}
    tls = trust_of(found, options.file, options.ca or "").for_client
    return tls, defaultdict(lambda: found.nodes[0].client_tls_port, ports)


def save_all(nodes: Sequence[Document], login: Login) -> list[Saved]:
    """Back up the nodes concurrently."""
    done: dict[str, Saved] = {}

    def one(node: Document) -> None:
        done[node["name"]] = save(node, login)

    waiting = [threading.Thread(target=one, args=(node,), daemon=True) for node in nodes]
    for thread in waiting:
        thread.start()
    began_s = time.monotonic()
    with Progress("Interrupted: the backups continue; each node logs when it is done.") as progress:
        while any(thread.is_alive() for thread in waiting):
            text = f"{len(done)} of {len(nodes)} nodes are done, {words.span(time.monotonic() - began_s)}"
            progress.say(text)
            time.sleep(_POLL_S)
    return [done[node["name"]] for node in nodes]


def folders(path: str, saved: Sequence[Saved], base_port: int | None) -> dict[str, str]:
    """Where the newest backup of each node is; as much of that as the configuration tells."""
    if not os.path.exists(path):
        return {}
    found, chosen = {}, settings(path, base_port=base_port)
    for each in saved:
        if each.engine == "rocksdb" or (each.engine == "redis" and chosen.rocksdb.backup_every):
            folder = Path(chosen.rocksdb.backup_path, each.node)
            found[each.node] = str(max(backups_in(folder), default=folder))
        elif not each.failure:
            found[each.node] = str(Path(chosen.storage.path, each.node, "snapshot"))
    return found


def rows(saved: Sequence[Saved], paths: Mapping[str, str]) -> list[Document]:
    """The results as rows for programs."""
    return [
        {
            "node": each.node,
            "is_made": not each.failure,
            "seconds": round(each.seconds, 1),
            "path": None if each.failure else paths.get(each.node),
            "failure": each.failure,
        }
        for each in saved
    ]


def lines(saved: Sequence[Saved], paths: Mapping[str, str], width: int, style: Style) -> list[str]:
    """Each node with its backup, or why it has none."""
    cells, failures = [], []
    for each in saved:
        mark = DOWN if each.failure else SERVES
        if each.failure:
            failures += item(mark, f"{each.node} was not backed up: {each.failure}", width, style)
        else:
            took = words.span(each.seconds)
            cells.append(
                [Cell(mark, SIGN_COLOURS[mark]), Cell(each.node), Cell(took), Cell(paths.get(each.node, ""))]
            )
    columns = [Column("", 1), Column("node", 8), Column("took", 6, is_right=True, rank=1), Column("backup")]
    answer = [
        *failures,
        *([""] if failures and cells else []),
        *(table(columns, cells, width, style) if cells else []),
    ]
    if cells and any(paths.values()):
        is_absolute = all(os.path.isabs(path) for path in paths.values())
        below = "" if is_absolute else ", relative to the node's working directory"
        where = (
            f"Each backup is on the machine of its node{below}. To keep one elsewhere, add --to DESTINATION."
        )
        answer += ["", *paragraph(where, width, style=style)]
    return answer
