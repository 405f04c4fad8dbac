"""`trio-dynomite init`: a configuration to begin with."""

import json
import os
import re
import secrets
import sys
from argparse import ArgumentParser, ArgumentTypeError, Namespace
from collections.abc import Iterator, Sequence
from ipaddress import ip_address
from pathlib import Path
from textwrap import fill

from trio_dynomite.admin.words import many
from trio_dynomite.cli import _next_steps, _presets
from trio_dynomite.cli._options import up_to
from trio_dynomite.cli._ports import FIRST_PORT, free_base
from trio_dynomite.cli._presets import COPIES, Setup
from trio_dynomite.cli._program import suggested
from trio_dynomite.cli._running import CODES, DONE, FAILED, MISUSE, WIDTH, RefusedError
from trio_dynomite.storage.files import hand_over, sync_file

SUMMARY = "write a cluster.toml: a database, or --for a cache or a queue"

_FILE = "cluster.toml"
_NODES_MAX = 100
_NO_DESTINATION = (
    "Warning: backups have no destination. Each node keeps its own, which are lost with its machine, and"
    " which `restore --cluster` cannot use to undo a FLUSHALL. Set backup.destination in the file, as"
    " `init --backup-to` does (docs/backups.md). Until then, `status` warns."
)
_HOST_NAME = re.compile(r"(?![\d.]+$)\w[\w-]{0,62}(\.\w[\w-]{0,62})*\.?", re.ASCII)
"""Digits and dots alone are a mistyped address."""
_REFERENCE = (Path(__file__).parents[1] / "config" / "reference.toml", Path(__file__).parents[2] / _FILE)
"""Every setting with its default: in an installed package, and in a checkout."""

_HEAD = """\
# A trio-dynomite cluster: {nodes} on this machine. To start it:  {start}
# Leave out what you do not change.
"""
_SECRET_BYTES = 32
_SECRET_COMMENTED = '# secret = { file = "cluster.secret" }'


def add_arguments(parser: ArgumentParser) -> None:
    """Add the command's arguments."""
    examples = ("--hosts 10.0.0.1,10.0.0.2,10.0.0.3", "--for cache", "--port 7100 --nodes 3")
    parser.epilog = "".join(
        ["examples:\n", *(f"  trio-dynomite init {one}\n" for one in examples), "\n", CODES]
    )
    parser.add_argument("file", metavar="FILE", nargs="?", default=_FILE, help=f"default: {_FILE}")
    kind = parser.add_mutually_exclusive_group()
    kind.add_argument(
        "--for",
        dest="purpose",
        choices=_presets.PURPOSES,
        default=_presets.DATABASE,
        help="a setup for this use; default: database",
    )
    kind.add_argument("--full", action="store_true", help="include every setting")
    where = parser.add_mutually_exclusive_group()
    where.add_argument("--hosts", metavar="A,B,C", type=_hosts, default=(), help="one node on each machine")
    where.add_argument(
        "--nodes", metavar="N", type=up_to(_NODES_MAX), help=f"on this machine; default: {COPIES}"
    )
    parser.add_argument(
        "--port",
        metavar="N",
        type=int,
        help=f"the first port; ten for each node; default: {FIRST_PORT}, or higher where that is taken",
    )
    parser.add_argument(
        "--backup-to",
        metavar="DESTINATION",
        type=_destination,
        help="back up daily to s3://BUCKET/FOLDER, or to a directory that all nodes share",
    )
    parser.add_argument(
        "--tls", action="store_true", help="use TLS also on this machine, with certificates from `certs`"
    )
    parser.add_argument("--json", action="store_true", help="print JSON")


def _destination(text: str) -> str:
    from trio_dynomite.config.backup import destination

    try:
        return destination(text)
    except ValueError as why:
        raise ArgumentTypeError(str(why)) from None


def _hosts(text: str) -> tuple[str, ...]:
    from trio_dynomite.config.addresses import is_loopback

    hosts = tuple([_host(part.strip()) for part in text.split(",")])
    if len(hosts) > _NODES_MAX:
        raise ArgumentTypeError(f"must be at most {_NODES_MAX} hosts, not {len(hosts)}")
    if twice := [host for host in hosts if hosts.count(host) > 1]:
        raise ArgumentTypeError(f"{twice[0]} is given twice; for several nodes on this machine, use --nodes")
    if len({is_loopback(host) for host in hosts}) > 1:
        own = next(filter(is_loopback, hosts))
        raise ArgumentTypeError(f"other machines cannot reach {own}; give that machine's network address")
    return hosts


def _host(text: str) -> str:
    """Return a host name or an IP address in one spelling, so that duplicates are found."""
    try:
        address = ip_address(text[1:-1] if text.startswith("[") and text.endswith("]") else text)
    except ValueError:
        if _HOST_NAME.fullmatch(text):
            return text.lower()
        hint = "; give the port with --port" if re.search(r":\d+$", text) else ""
        raise ArgumentTypeError(f"{text!r} is neither a host name nor an IP address{hint}") from None
    if address.is_unspecified or address.is_multicast:
        raise ArgumentTypeError(f"nodes cannot connect to {text}; give the address of a machine")
    return str(address)


def run(options: Namespace) -> int:
    """Run the command, and return the exit code."""
    from trio_dynomite.node.record import record_of

    if (options.hosts or options.backup_to) and options.full:
        option = "--hosts" if options.hosts else "--backup-to"
        raise RefusedError(f"{option} does not go with --full, which describes this machine.", MISUSE)
    if options.backup_to and _is_remote(options.hosts) and not options.backup_to.startswith(("/", "s3://")):
        raise RefusedError(
            "--backup-to: all machines must share the directory, so give its full path.", MISUSE
        )
    path = Path(options.file)
    nodes = len(options.hosts) or options.nodes or COPIES
    last = nodes * 10
    port = options.port or (FIRST_PORT if _is_remote(options.hosts) else free_base(last))
    if not 1 <= port <= 1 + 0xFFFF - last:
        raise RefusedError(
            f"--port {port}: must be from 1 to {1 + 0xFFFF - last} for {many(nodes, 'node')}", MISUSE
        )
    if path.exists():
        other = f"{options.purpose}.toml"
        example = "" if Path(other).exists() else f", such as {other}"
        raise RefusedError(f"{path} exists, and stays as it is. Give another name{example}.", FAILED)
    result = {
        "file": str(path),
        "nodes": nodes,
        "port": port,
        "start": suggested(Namespace(file=options.file)),
    }
    try:
        record_of(path).unlink(missing_ok=True)  # that of a deleted file
        more, said = (_write_full if options.full else _write_preset)(options, nodes, port)
        hand_over([path], path.parent)
    except OSError as error:
        raise RefusedError(f"{error.filename or path} cannot be written: {error.strerror}", FAILED) from None
    sys.stdout.write(json.dumps(result | more) + "\n" if options.json else said)
    return DONE


def _is_remote(hosts: Sequence[str]) -> bool:
    from trio_dynomite.config.addresses import is_loopback

    return not all(map(is_loopback, hosts))


def _write_full(options: Namespace, nodes: int, port: int) -> tuple[dict[str, object], str]:
    """Write the files of `init --full`. Return further fields for programs, and the text for people."""
    from trio_dynomite.config.secrets import ADMIN_TOKEN_FILE

    path, written = Path(options.file), Namespace(file=options.file)  # it has the ports
    secret, start = path.with_suffix(".secret"), suggested(written)
    admin_token = path.with_name(ADMIN_TOKEN_FILE)
    is_new = _keep_or_make(secret)
    _keep_or_make(admin_token)
    with path.open("x", encoding="utf-8") as file:
        file.write(_full_text(port, nodes, start, secret.name, has_tls=options.tls))
    sync_file(path)
    first = [f"  {suggested(written, 'certs', what)}\n" for what in ("init", "node")]
    kept = "" if is_new else "was there before, and stays. It "
    return {"secret": str(secret), "is_new_secret": is_new}, (
        f"{path} has {many(nodes, 'node')}, from port {port} on. To start:\n"
        f"{''.join(first) if options.tls else ''}  {start}\n"
        f"{secret} {kept}admits nodes to the cluster."
        " Copy it to all machines, and keep it secret.\n"
        f"{admin_token} has the operator's token, which `drain` and `repair now` need."
        " Treat it the same way.\n"
    )


def _write_preset(options: Namespace, nodes: int, port: int) -> tuple[dict[str, object], str]:
    """Write the files of a setup. Return further fields for programs, and the text for people."""
    from trio_dynomite.config.secrets import ADMIN_TOKEN_FILE

    path = Path(options.file)
    own = "" if path.name == _FILE else f"-{path.stem}"  # `data` belongs to the cluster.toml beside it
    is_local_database = options.purpose == _presets.DATABASE and not options.hosts
    setup = Setup(
        purpose=options.purpose,
        nodes=nodes,
        hosts=options.hosts,
        port=port,
        has_tls=options.tls,
        secret=f"{path.stem}.secret",
        admin_token=ADMIN_TOKEN_FILE,
        password=f"{path.stem}.password" if options.hosts else None,
        data=f"data{own}",
        backups=f"backups{own}",
        destination=options.backup_to or (f"cluster-backups{own}" if is_local_database else None),
    )
    files = [path.with_name(name) for name in (setup.secret, setup.admin_token, setup.password) if name]
    kept = [file for file in files if not _keep_or_make(file)]
    with path.open("x", encoding="utf-8") as file:
        file.write(_presets.text(setup))
    sync_file(path)
    is_remote = _is_remote(setup.hosts)
    ca = _write_ca(path) if setup.hosts and not setup.has_tls else None
    machines = nodes if is_remote else 1
    losses = _presets.losses(setup.purpose, nodes, machines, has_destination=bool(options.backup_to))
    cautions = [*_presets.cautions(setup.purpose, nodes), *_found_before(setup, kept)]
    cautions += [_NO_DESTINATION] * (setup.purpose == _presets.DATABASE and setup.destination is None)
    where = many(nodes, "machine") if is_remote else f"this machine, from port {port} on"
    lines = [
        f"{path} describes a {setup.purpose} of {many(nodes, 'node')} on {where}.",
        "\nWhat it can lose of acknowledged writes:",
        *(fill(one, WIDTH, initial_indent="  * ", subsequent_indent="    ") for one in losses),
        *(f"\n{fill(one, WIDTH, break_on_hyphens=False, break_long_words=False)}" for one in cautions),
        "",
        *(_next_steps.on_machines(setup, path, ca) if is_remote else _next_steps.here(setup, path)),
    ]
    fields = {
        "secret": str(files[0]),
        "is_new_secret": files[0] not in kept,
        "for": setup.purpose,
        "hosts": setup.hosts,
        "sentinels": _next_steps.sentinels(setup),
        "secrets": [*map(str, files)],
        "ca": ca and str(ca),
        "can_lose": losses,
        "cautions": cautions,
    }
    return fields, "\n".join(lines) + "\n"


def _write_ca(path: Path) -> Path:
    """Write the CA for the clients of a new configuration. That of another cluster stays."""
    from trio_dynomite.cli._nodes import settings
    from trio_dynomite.config.security import CA_FOR_CLIENTS
    from trio_dynomite.network.issuing import current

    found = settings(str(path))
    if found.tls.has_files:
        return Path(found.tls.ca)
    text, file = current(found), path.with_name(CA_FOR_CLIENTS)
    if file.exists() and file.read_bytes() != text.encode():
        file = path.with_name(f"{path.stem}-{CA_FOR_CLIENTS}")
    file.write_text(text, encoding="ascii")
    file.chmod(0o644)
    sync_file(file)
    hand_over([file], path.parent)
    return file


def _found_before(setup: Setup, kept: Sequence[Path]) -> Iterator[str]:
    """Yield a sentence for each file of an earlier cluster that the new one will use."""
    for file in kept:
        warning = " Other users have access: run chmod 600 on it." if file.stat().st_mode & 0o077 else ""
        yield f"{file} was there before, and stays.{warning}"
    if Path(setup.data).exists():
        yield f"The directory {setup.data} was there before. For an empty cluster, move it away first."


def _keep_or_make(path: Path) -> bool:
    """Write a new secret, which only its owner can read, unless there is one; whether it was written."""
    try:
        fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
    except FileExistsError:
        return False
    with open(fd, "w", encoding="ascii") as file:
        file.write(secrets.token_hex(_SECRET_BYTES) + "\n")
    sync_file(path)
    hand_over([path], path.parent)
    return True


def _full_text(port: int, nodes: int, start: str, secret: str, *, has_tls: bool) -> str:
    """The file with every setting; `secret` is the name of the one beside it."""
    from trio_dynomite.config.upgrade import NEW_FILE

    head = _HEAD.format(nodes=many(nodes, "node"), start=start) + f"{NEW_FILE}\n"
    sections = _all_settings(port).replace(_SECRET_COMMENTED, f"secret = {{ file = {json.dumps(secret)} }}")
    if has_tls:
        sections = sections.replace('\n# tls = "all"', '\ntls = "all"')
        sections = sections.replace("\n# ports = []", '\nports = ["client_port", "admin_port"]')
    return head + sections + _presets.node_tables(nodes)


def _all_settings(port: int) -> str:
    """The sections of the reference, with what it says of nodes as comments."""
    reference = next(path for path in _REFERENCE if path.exists()).read_text(encoding="utf-8")
    sections, _, nodes = reference[reference.index("\n[cluster]") :].partition("\n[[nodes]]\n")
    first = nodes.partition("\n[[nodes]]\n")[0]
    remarks = "".join([f"# {line.removeprefix('# ')}\n" for line in first.strip().splitlines()])
    return sections.replace("\n# base_port = 7100", f"\nbase_port = {port}") + "\n# [[nodes]]\n" + remarks
