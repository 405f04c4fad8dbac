"""`trio-dynomite certs`: certificates for the nodes of a cluster and its clients, and when they expire."""

import glob
import json
import os
import shlex
import time
from argparse import ArgumentParser, Namespace
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from trio_dynomite.admin import words
from trio_dynomite.cli import _options, _program
from trio_dynomite.cli._lines import paragraph
from trio_dynomite.cli._nodes import settings
from trio_dynomite.cli._running import DONE, FAILED, MISUSE, RefusedError
from trio_dynomite.cli._style import PLAIN
from trio_dynomite.model import PROXY

if TYPE_CHECKING:
    from trio_dynomite.config import Settings
    from trio_dynomite.network.authority import Pair

SUMMARY = "print the CA that clients must trust, or make your own certificates"

SHOW, CA, INIT, NODE, CLIENT = "show", "ca", "init", "node", "client"
AUTHORITY_DAYS, DAYS = 3650, 365
_DAYS_MAX = 36500


def add_arguments(parser: ArgumentParser) -> None:
    """Add the command's arguments."""
    parser.usage = "%(prog)s [ca [FILE]] [init] [node [NAME ...]] [client NAME] [options]"
    codes = "Exit codes: 0 done, 1 it failed or a certificate has expired, 2 wrong usage or configuration."
    _options.add(parser, "trio-dynomite certs ca > ca.pem", codes, has_file=False, has_at=False)
    parser.add_argument(
        "what",
        nargs="?",
        choices=(SHOW, CA, INIT, NODE, CLIENT),
        default=SHOW,
        help="ca prints the certificate authority (CA) that clients must trust; init makes your own CA;"
        " node and client make certificates of that; default: show them",
    )
    parser.add_argument(
        "names",
        metavar="NAME",
        nargs="*",
        help="nodes or clients; default: all nodes in the configuration",
    )
    parser.add_argument("--file", metavar="FILE", help=f"the configuration; default: {_options.FILE}")
    parser.add_argument(
        "--folder", metavar="DIR", help="where certificates are; default: where the configuration has them"
    )
    parser.add_argument(
        "--days",
        metavar="N",
        type=_options.up_to(_DAYS_MAX),
        help=f"valid for N days; default: {DAYS}, a CA {AUTHORITY_DAYS}",
    )
    parser.add_argument(
        "--host",
        metavar="HOST",
        action="append",
        default=[],
        help="another name or address in the certificate, besides those in FILE; may be repeated",
    )
    parser.add_argument("--renew", action="store_true", help="replace existing files")


def run(options: Namespace) -> int:
    """Run the command, and return the exit code."""
    if options.what == CA:
        return _print_ca(options)
    if options.names and options.what in (SHOW, INIT):
        raise RefusedError(f"certs {options.what} {options.names[0]}: takes no names", MISUSE)
    found = _configured(options)
    places = Paths.of(options, found)
    if options.what == SHOW:
        return _show(options, places)
    work = {INIT: _init, NODE: _nodes, CLIENT: _clients}[options.what]
    made = work(options, places, found)
    if options.json:
        _options.write_json({"made": [str(path) for path in made.files], "kept": made.kept})
    else:
        _print(made.messages)
    return DONE


def _print_ca(options: Namespace) -> int:
    from trio_dynomite.cli._authority import read
    from trio_dynomite.errors import ConfigError
    from trio_dynomite.network import issuing
    from trio_dynomite.network.authority import pem

    if len(options.names) + (options.file is not None) > 1:
        raise RefusedError("certs ca: takes one configuration", MISUSE)
    options.file = options.file or next(iter(options.names), _options.FILE)
    found = settings(options.file, base_port=options.port)
    try:
        if found.tls.has_files or options.folder is not None:
            text = pem(read(Paths.of(options, found).ca)).decode()
        else:
            text = issuing.current(found)
    except ConfigError as error:
        raise RefusedError(str(error), FAILED) from None
    if not text and found.peers.secret is not None:
        raise RefusedError(
            f"{options.file}: the CA is derived from peers.secret, which cannot be read", FAILED
        )
    if not text:
        raise RefusedError(
            f"{issuing.file_of(found, found.nodes[0].name)} cannot be read. Without peers.secret, a node"
            " that other machines can reach makes its CA at its first start. Run this as its user, in its"
            " working directory.",
            FAILED,
        )
    if options.json:
        _options.write_json({"ca": text})
    else:
        _options.write(text.splitlines())
    return DONE


def _configured(options: Namespace) -> Settings | None:
    """The configuration; None where there is none, and none is needed."""
    needs_nodes = options.what == NODE and not options.names
    if options.file is None and not needs_nodes and not os.path.exists(_options.FILE):
        return None
    options.file = options.file or _options.FILE
    return settings(options.file, base_port=options.port)


class Paths(NamedTuple):
    """Where certificates are."""

    ca: Path
    cert: str
    """The path of a node's certificate, with {node} for its name, as in `key`."""
    key: str

    @classmethod
    def of(cls, options: Namespace, found: Settings | None) -> Paths:
        """The paths from the options, the configuration, or the defaults."""
        from trio_dynomite.config.security import FILES

        if options.folder is not None:
            ca, cert, key = [os.path.join(options.folder, os.path.basename(one)) for one in FILES.values()]
        elif found is not None and found.tls.has_files:
            ca, cert, key = found.tls.ca, found.tls.cert, found.tls.key
        else:
            ca, cert, key = [os.path.join(os.path.dirname(options.file or ""), one) for one in FILES.values()]
        return cls(Path(ca), cert, key)

    @property
    def ca_key(self) -> Path:
        """The key of the authority."""
        return self.ca.with_suffix(".key")

    def of_node(self, name: str) -> tuple[Path, Path]:
        """Certificate and key of a node. Raises RefusedError."""
        found = Path(self.cert.replace("{node}", name)), Path(self.key.replace("{node}", name))
        return self._checked(name, found)

    def of_client(self, name: str) -> tuple[Path, Path]:
        """Certificate and key of a client. Raises RefusedError."""
        return self._checked(name, (self.ca.parent / f"{name}.pem", self.ca.parent / f"{name}.key"))

    def existing(self) -> list[Path]:
        """The files with certificates that there are, the authorities' first."""
        nodes, keys = [glob.glob(glob.escape(each).replace("{node}", "*")) for each in (self.cert, self.key)]
        skipped = set(map(Path, keys)) if self.key != self.cert else set()
        others = sorted({*map(Path, nodes), *self.ca.parent.glob("*.pem")} - skipped)
        return [path for path in dict.fromkeys([self.ca, *others]) if path.exists()]

    def _checked(self, name: str, found: tuple[Path, Path]) -> tuple[Path, Path]:
        if {*found} & {self.ca, self.ca_key}:
            raise RefusedError(f"{name}: {found[0]} belongs to the CA; choose another name", MISUSE)
        return found


class Made(NamedTuple):
    """What a command has done."""

    files: Sequence[Path]
    kept: Sequence[str]
    """Names of nodes whose certificates stay as they are."""
    messages: Sequence[str]


def _init(options: Namespace, places: Paths, found: Settings | None) -> Made:
    """Make an authority. The old one stays trusted, so that nodes can change one after the other."""
    from trio_dynomite.cli import _authority as authority
    from trio_dynomite.network.authority import new_authority

    _refuse_existing([places.ca, places.ca_key], options)
    old = authority.read(places.ca) if places.ca.exists() else []
    name = "trio-dynomite" if found is None else found.cluster.name
    pair = new_authority(name, options.days or AUTHORITY_DAYS)
    valid = [each for each in old if each.not_valid_after_utc.timestamp() > time.time()]
    authority.write(pair, places.ca, places.ca_key, valid, for_nodes=[places.ca], file=options.file)
    messages = [f"Made a CA: {places.ca}. Keep {places.ca_key} secret: it signs certificates."]
    if valid:
        messages.append(
            f"{places.ca} still has the old CA. Copy the file to all nodes and clients first. Then"
            " renew their certificates. Then remove the old CA from the end of the file."
        )
    renew = " --renew" if valid else ""
    return Made([places.ca, places.ca_key], [], [*messages, "Next:", f"  {_again(options, NODE)}{renew}"])


def _nodes(options: Namespace, places: Paths, found: Settings | None) -> Made:
    from trio_dynomite.cli import _authority as authority
    from trio_dynomite.config.security import HERE

    known = {} if found is None else {node.name: node for node in found.nodes}
    if found is not None and found.cluster.seeds is None:
        _refuse_unknown(options, [*known, PROXY])
    wanted = {name: places.of_node(_name(name)) for name in options.names or known}
    paths = [path for pair in wanted.values() for path in pair]
    if twice := next((path for path in paths if paths.count(path) > 1), None):
        advice = "tls.cert and tls.key must differ, and contain {node} if there are several nodes"
        raise RefusedError(f"{twice} would be written twice: {advice}", MISUSE)
    kept = []
    if options.names:
        _refuse_existing(paths, options)
    elif not options.renew:
        kept = [name for name, pair in wanted.items() if any(path.exists() for path in pair)]
    signer = authority.read_authority(places.ca, places.ca_key)
    files: list[Path] = []
    for name, pair in wanted.items():
        if name in kept:
            continue
        own = found.hosts_of(name) if found and name in known else HERE
        made = _signed(signer, name, [*own, *options.host], options, is_node=True)
        authority.write(made, *pair, for_nodes=pair, file=options.file)
        files += pair
    new = [name for name in wanted if name not in kept]
    messages = [_made_for(new)] if new else []
    if not options.host and (unknown := [name for name in new if name not in (*known, PROXY)]):
        messages += [
            f"Warning: the address of {words.names(unknown)} is unknown, so only clients on the same machine"
            " accept the certificate. To add the address:",
            f"  {_again(options, NODE)} {unknown[0]} --host ADDRESS --renew",
        ]
    if kept:
        messages.append(f"{words.names(kept)}: existing certificates were kept. --renew replaces them.")
    is_spread = found is not None and len({node.announced for node in found.nodes}) > 1
    if is_spread and new:
        messages.append(f"Every node needs its own two files on its machine, and {places.ca}.")
    return Made(files, kept, [*messages, *_next(options, found)])


def _clients(options: Namespace, places: Paths, found: Settings | None) -> Made:
    from trio_dynomite.cli import _authority as authority

    if not options.names:
        raise RefusedError("certs client: needs a name, for example: certs client shop", MISUSE)
    if options.host:
        raise RefusedError("--host: only nodes have hosts", MISUSE)
    nodes = [] if found is None else found.nodes
    taken = {name: node.name for node in nodes for name in (node.name, node.host, node.announced)}
    if name := next((name for name in options.names if name in taken), None):
        # Its owner could claim to be that node.
        raise RefusedError(f"{name} is a node: `certs node {taken[name]}`", MISUSE)
    wanted = {name: places.of_client(_name(name)) for name in options.names}
    files = [path for pair in wanted.values() for path in pair]
    _refuse_existing(files, options)
    signer = authority.read_authority(places.ca, places.ca_key)
    for name, pair in wanted.items():
        made = _signed(signer, name, [], options, is_node=False)
        authority.write(made, *pair)
    cert, key = next(iter(wanted.values()))
    messages = [
        f"{_made_for(list(wanted))} A client needs its two files and {places.ca}:",
        f"  redis-cli --tls --cacert {places.ca} --cert {cert} --key {key}",
    ]
    return Made(files, [], messages)


def _made_for(names: list[str]) -> str:
    return f"Made {'a certificate' if len(names) == 1 else 'certificates'} for {words.names(names)}."


def _signed(signer: Pair, name: str, hosts: Sequence[str], options: Namespace, *, is_node: bool) -> Pair:
    """Make a certificate. Raises RefusedError."""
    from trio_dynomite.network import authority

    uses = authority.NODE if is_node else authority.CLIENT
    try:
        return authority.signed(signer, name, hosts, uses, options.days or DAYS)
    except ValueError as why:
        raise RefusedError(str(why), MISUSE) from None


def _name(name: str) -> str:
    """Check that `name` can be a file name. Raises RefusedError."""
    from trio_dynomite.config import kinds

    try:
        return kinds.name(name)
    except ValueError as why:
        raise RefusedError(f"{name}: {why}", MISUSE) from None


def _refuse_unknown(options: Namespace, known: Sequence[str]) -> None:
    from trio_dynomite.config.kinds import did_you_mean

    if unknown := next((name for name in options.names if name not in known), None):
        hint = did_you_mean(unknown, known) or f"; the nodes are {words.names(known)}"
        raise RefusedError(f"{options.file} has no node {unknown!r}{hint}", MISUSE)


def _refuse_existing(paths: Sequence[Path], options: Namespace) -> None:
    there = next((path for path in paths if path.exists()), None)
    if there is not None and not options.renew:
        raise RefusedError(f"{there} exists, and stays as it is. --renew replaces it.", FAILED)


def _again(options: Namespace, what: str) -> str:
    """The same command with another word."""
    folder = [] if options.folder is None else ["--folder", options.folder]
    return _program.suggested(options, "certs", what, *folder)


def _next(options: Namespace, found: Settings | None) -> list[str]:
    """The user's next steps."""
    from trio_dynomite.config.security import MAKE_SECRET

    if found is None:
        return []
    if any(found.uses_tls(node.name) for node in found.nodes):
        return [
            "Next, start the nodes. Those that run with certificates in files use new ones within seconds:",
            f"  {_program.suggested(options)}",
        ]
    steps, lines = [], ["[peers]", 'tls = "all"', "[tls]", 'ports = ["client_port", "admin_port"]']
    if found.peers.secret is None:
        secret = Path(options.file).with_suffix(".secret")
        lines.insert(1, f"secret = {{ file = {json.dumps(secret.name)} }}")
        if not secret.exists():
            steps = [
                "TLS between nodes needs a peer secret. Create it, and copy it to every machine:",
                f"  (umask 077; {MAKE_SECRET} > {shlex.quote(str(secret))})",
            ]
    return [*steps, f"To use the certificates, set in {options.file}:", *[f"  {line}" for line in lines]]


def _show(options: Namespace, places: Paths) -> int:
    from trio_dynomite.cli import _certificates as certificates

    found = list(certificates.rows(places.existing()))
    if options.json:
        _options.write_json({"certificates": found})
    elif not _options.is_for_people(options):
        _options.write_table(certificates.FIELDS, found)
    elif found:
        _options.write(certificates.lines(found, _options.width(), _options.style(options)))
    else:
        empty = f"There are no certificates in {places.ca.parent}, so nodes issue their own. For their CA:"
        _print([empty, f"  {_again(options, CA)}", "To make your own:", f"  {_again(options, INIT)}"])
    return FAILED if any(each["days_left"] <= 0 for each in found) else DONE


def _print(texts: Iterable[str]) -> None:
    """Print paragraphs; what is indented is to be copied, and stays as it is."""
    for text in texts:
        _options.write([text] if text.startswith(" ") else paragraph(text, _options.width(), style=PLAIN))
