"""`trio-dynomite init`: a configuration to begin with."""

import json
import os
import secrets
import sys
from argparse import ArgumentParser, ArgumentTypeError, Namespace
from pathlib import Path

from trio_dynomite.admin.words import many
from trio_dynomite.cli._ports import FIRST_PORT, free_base
from trio_dynomite.cli._program import suggested
from trio_dynomite.cli._running import CODES, DONE, FAILED, MISUSE, RefusedError

SUMMARY = "write a commented cluster.toml that can be started as it is"

_FILE = "cluster.toml"
_COPIES = 3
_NODES_MAX = 100
_REFERENCE = (Path(__file__).parents[1] / "config" / "reference.toml", Path(__file__).parents[2] / _FILE)
"""Every setting with its default: in an installed package, and in a checkout."""

_HEAD = """\
# A trio-dynomite cluster: {nodes} on this machine. To start it:  {start}
# {more}
"""
_SHORT = """
[cluster]
name = "demo"
# The port for clients of node1; {peer} is for the other nodes, {admin} for HTTP. node2 begins at {second}.
base_port = {port}
seeds = [] # nodes can join and leave (trio-dynomite join, remove); those below introduce them
{primaries}
[consistency] # how many replicas must have a write, or agree on a read, before the client is answered
read = "DC_ONE"
write = "DC_ONE" # DC_QUORUM for both: acknowledged writes survive the loss of a node

[storage]
# "memory" saves a snapshot in "path" at the interval snapshot_every (0: never), and at a clean stop.
# "rocksdb" keeps data on disk, "redis" in a Redis or Valkey for each node; both need snapshot_every = 0.
engine = "memory"
snapshot_every = "1m"
path = "data"

[peers]
secret = {secret} # nodes without this secret cannot join; never publish it
{tls}
# Every rack holds a full copy of the data; the nodes of one rack share it. In a cluster of several machines
# each node has its address, host = "10.0.0.1", every machine gets this file, the secret and cluster.token,
# and clients need a password:
# [access]
# requirepass = "a long one"
"""
_ONE_RACK = """\
# One node is primary for all keys, so they work together at no extra cost. If that node is too busy, or racks
# get more nodes, run:  trio-dynomite rebalance --primaries spread
primaries = "one rack"
"""
_SECRET_BYTES = 32
_SECRET_COMMENTED = '# secret = { file = "cluster.secret" }'
_TLS = """\
tls = "all" # between nodes

[tls] # certificates are made by: trio-dynomite certs init, trio-dynomite certs node
ports = ["client_port", "admin_port"]
"""


def add_arguments(parser: ArgumentParser) -> None:
    """Add the command's arguments."""
    parser.epilog = f"example:\n  trio-dynomite init --port 7100 --nodes 3\n\n{CODES}"
    parser.add_argument("file", metavar="FILE", nargs="?", default=_FILE, help=f"default: {_FILE}")
    parser.add_argument(
        "--port",
        metavar="N",
        type=int,
        help=f"the first port; ten for each node; default: {FIRST_PORT}, or higher where that is taken",
    )
    parser.add_argument("--nodes", metavar="N", type=_count, default=_COPIES, help=f"default: {_COPIES}")
    parser.add_argument("--full", action="store_true", help="include every setting")
    parser.add_argument("--tls", action="store_true", help="encrypt all connections; needs certificates")
    parser.add_argument("--json", action="store_true", help="print JSON")


def _count(text: str) -> int:
    if not text.isdecimal() or not 1 <= int(text) <= _NODES_MAX:
        raise ArgumentTypeError(f"must be from 1 to {_NODES_MAX}, not {text!r}")
    return int(text)


def run(options: Namespace) -> int:
    """Run the command, and return the exit code."""
    from trio_dynomite.config.secrets import TOKEN_FILE

    path = Path(options.file)
    last = options.nodes * 10
    port = options.port or free_base(last)
    if not 1 <= port <= 1 + 0xFFFF - last:
        raise RefusedError(
            f"--port {port}: must be from 1 to {1 + 0xFFFF - last} for {many(options.nodes, 'node')}", MISUSE
        )
    written = Namespace(file=options.file)  # it has the ports
    start = suggested(written)
    if path.exists():
        raise RefusedError(f"{path} exists, and stays as it is. Give another name.", FAILED)
    secret = path.with_suffix(".secret")
    token = path.with_name(TOKEN_FILE)
    try:
        is_new = _keep_or_make(secret)
        _keep_or_make(token)
        with path.open("x", encoding="utf-8") as file:
            made = text(port, options.nodes, start, secret.name, is_full=options.full, has_tls=options.tls)
            file.write(made)
        if options.nodes == 1:
            _note_alone(path.parent / "data" / "node1")
    except OSError as error:
        raise RefusedError(f"{error.filename or path} cannot be written: {error.strerror}", FAILED) from None
    if options.json:
        result = {"file": str(path), "nodes": options.nodes, "port": port, "start": start}
        sys.stdout.write(json.dumps(result | {"secret": str(secret), "is_new_secret": is_new}) + "\n")
        return DONE
    first = [f"  {suggested(written, 'certs', what)}\n" for what in ("init", "node")]
    kept = "" if is_new else "was there before, and stays. It "
    sys.stdout.write(
        f"{path} has {many(options.nodes, 'node')}, from port {port} on. To start:\n"
        f"{''.join(first) if options.tls else ''}  {start}\n"
        f"{secret} {kept}admits nodes to the cluster."
        " Copy it to all machines, and keep it secret.\n"
        f"{token} has the operator's token, which `drain` and `repair now` need. Treat it the same way.\n"
    )
    return DONE


def _note_alone(folder: Path) -> None:
    """Store that a new node has no other members, or it would wait for them as after a loss of its data."""
    from trio_dynomite.membership.stored import encode_members
    from trio_dynomite.storage.members_file import MEMBERS, write_members

    if not folder.exists():
        write_members(folder / MEMBERS, encode_members("demo", folder.name, []))


def _keep_or_make(path: Path) -> bool:
    """Write a new secret, which only its owner can read, unless there is one; whether it was written."""
    try:
        fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
    except FileExistsError:
        return False
    with open(fd, "w", encoding="ascii") as file:
        file.write(secrets.token_hex(_SECRET_BYTES) + "\n")
    return True


def text(
    port: int, nodes: int, start: str, secret: str, *, is_full: bool = False, has_tls: bool = False
) -> str:
    """The file; `secret` is the name of the one beside it."""
    more = "Leave out what you do not change." if is_full else "Every setting: trio-dynomite init --full FILE"
    head = _HEAD.format(nodes=many(nodes, "node"), start=start, more=more)
    given = f"{{ file = {json.dumps(secret)} }}"
    is_small = nodes <= _COPIES
    if is_full:
        sections = _all_settings(port).replace(_SECRET_COMMENTED, f"secret = {given}")
        if not is_small:
            sections = sections.replace('\nprimaries = "one rack"', '\nprimaries = "spread"')
        if has_tls:
            sections = sections.replace('\ntls = "none"', '\ntls = "all"')
            sections = sections.replace("\nports = []", '\nports = ["client_port", "admin_port"]')
    else:
        ports = {"port": port, "peer": port + 1, "admin": port + 2, "second": port + 10}
        primaries = _ONE_RACK if is_small else ""
        sections = _SHORT.format(secret=given, tls=_TLS if has_tls else "", primaries=primaries, **ports)
    racks = min(nodes, _COPIES)
    tables = [f'\n[[nodes]]\nname = "node{at + 1}"\nrack = "rack{at % racks + 1}"\n' for at in range(nodes)]
    return head + sections + "".join(tables)


def _all_settings(port: int) -> str:
    """The sections of the reference, with what it says of nodes as comments."""
    reference = next(path for path in _REFERENCE if path.exists()).read_text(encoding="utf-8")
    sections, _, nodes = reference[reference.index("\n[cluster]") :].partition("\n[[nodes]]\n")
    first = nodes.partition("\n[[nodes]]\n")[0]
    remarks = "".join([f"# {line.removeprefix('# ')}\n" for line in first.strip().splitlines()])
    return sections.replace("\n# base_port = 7100", f"\nbase_port = {port}") + "\n# [[nodes]]\n" + remarks
