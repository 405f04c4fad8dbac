"""`trio-dynomite cli`: a small client for people, where there is no redis-cli."""

import json
import os
import re
import sys
from argparse import REMAINDER, ArgumentParser, Namespace
from collections.abc import Iterator, Sequence
from getpass import getpass

from trio_dynomite.cli import _replies as replies
from trio_dynomite.cli._options import FILE
from trio_dynomite.cli._running import CODES, DONE, FAILED, MISUSE, RefusedError
from trio_dynomite.cli._session import LostError, Session
from trio_dynomite.cli._tls import context
from trio_dynomite.errors import ConfigError, ProtocolError
from trio_dynomite.network.trust import Trust, trust_at, trust_of
from trio_dynomite.protocol.inline import split_arguments

SUMMARY = "run one Redis command, or type commands in a shell with history"

_ADDRESS = re.compile(r"(\S+:)?\d{1,5}", re.ASCII)
_AS_TEXT = (
    *((b"info",), (b"cluster", b"info"), (b"cluster", b"nodes"), (b"client", b"list"), (b"client", b"info")),
    *((b"memory", b"doctor"), (b"memory", b"malloc-stats"), (b"latency", b"doctor"), (b"latency", b"graph")),
)
"""Commands whose replies are printed as they are."""
_EXAMPLE = """examples:
  trio-dynomite cli                                  type commands; Tab completes them
  trio-dynomite cli set greeting hello               run one command
  trio-dynomite cli 127.0.0.1:8302 get greeting      on a specific node
  trio-dynomite cli < commands.txt                   one command per line"""


def add_arguments(parser: ArgumentParser) -> None:
    """Add the command's arguments."""
    parser.epilog = f"{_EXAMPLE}\n\n{CODES}\nA command that is answered with an error has failed."
    parser.add_argument("--file", metavar="FILE", default=FILE, help=f"default: {FILE}")
    parser.add_argument("--port", metavar="N", type=int, help="if the nodes were started with --port N")
    parser.add_argument("--user", metavar="NAME", help="log in as NAME; the password is asked for")
    parser.add_argument("--askpass", action="store_true", help="ask for the password; default: REDISCLI_AUTH")
    parser.add_argument("--ca", metavar="PATH", help="use TLS and trust this CA; default: the cluster's")
    parser.add_argument("--cert", metavar="PATH", help="a client certificate, with its key beside it")
    parser.add_argument("--json", action="store_true", help="print replies as JSON, one per line")
    parser.add_argument(
        "words",
        metavar="[HOST:PORT] [COMMAND ...]",
        nargs=REMAINDER,
        help="a node's client port, and a command; without them: any node, and commands as they are typed",
    )


def run(options: Namespace) -> int:
    """Run the command, and return the exit code."""
    words: list[str] = options.words
    if words and _ADDRESS.fullmatch(words[0]):
        typed, words = _place(words[0]), words[1:]
    else:
        typed = None
    places, trust = _nodes(options, typed)
    if trust is not None and options.cert:
        trust = Trust(trust.ca, options.cert)
    trusted = None if trust is None else context(trust)
    session = Session(places, _credentials(options), trusted=trusted, has_maps=options.json)
    if words:
        return _execute(session, [os.fsencode(word) for word in words], as_json=options.json)
    if sys.stdin.isatty():
        from trio_dynomite.cli._shell import type_commands

        return type_commands(session, lambda command: _execute(session, command, as_json=options.json))
    codes = [_execute(session, command, as_json=options.json) for command in _lines()]
    return max(codes, default=DONE)


def _place(text: str) -> tuple[str, int]:
    from trio_dynomite.membership.seeds import split_address

    try:
        return split_address(text if ":" in text else f"127.0.0.1:{text}")
    except ValueError as why:
        raise RefusedError(str(why), MISUSE) from None


def _nodes(options: Namespace, typed: tuple[str, int] | None) -> tuple[list[tuple[str, int]], Trust | None]:
    """The nodes' addresses and the TLS files, from the options or else the configuration."""
    path = options.file
    if typed is not None:
        return [typed], Trust(options.ca) if options.ca else trust_at(typed, path, options.port)
    if not os.path.exists(path):
        raise RefusedError(f"There is no {path} here: name a node, as in 127.0.0.1:8102", MISUSE)
    from trio_dynomite.config import load
    from trio_dynomite.config.reaching import client_ports

    try:
        settings = load(path, os.environ, base_port=options.port, needs_secrets=False)
    except ConfigError as error:
        raise RefusedError(str(error), MISUSE) from None
    ports = client_ports(settings)
    return [*ports.addresses], trust_of(
        settings, path, options.ca or ""
    ) if ports.has_tls or options.ca else None


def _credentials(options: Namespace) -> tuple[bytes, ...]:
    password = os.environ.get("REDISCLI_AUTH")
    if options.askpass or (options.user is not None and password is None):
        password = getpass()
    words = [options.user, password] if password is not None else []
    return tuple([os.fsencode(word) for word in words if word is not None])


def _lines() -> Iterator[list[bytes]]:
    """The commands of standard input."""
    for line in sys.stdin.buffer:
        try:
            words = split_arguments(line)
        except ProtocolError:
            raise RefusedError(f"Unbalanced quotes: {line.decode(errors='replace').strip()}") from None
        if words:
            yield words


def _execute(session: Session, words: Sequence[bytes], *, as_json: bool) -> int:
    """Send a command, print its replies, and return the exit code."""
    code = DONE
    is_text = tuple([word.lower() for word in words[:2]]) in _AS_TEXT or words[0].lower() == b"info"
    try:
        for reply in session.ask(words):
            if _wants_password(reply) and sys.stdin.isatty():
                session.credentials = (os.fsencode(getpass("The cluster wants a password: ")),)
                session.close()
                return _execute(session, words, as_json=as_json)
            code = FAILED if reply.is_error else code
            _print(reply, as_json=as_json, is_text=is_text and not reply.is_error)
    except LostError as error:
        sys.stderr.write(f"{error}\n")
        return FAILED
    return code


def _wants_password(reply: replies.Reply) -> bool:
    return reply.is_error and (reply.text or b"").startswith(b"NOAUTH")


def _print(reply: replies.Reply, *, as_json: bool, is_text: bool) -> None:
    if as_json:
        data = json.dumps(replies.as_json(reply), ensure_ascii=sys.stdout.isatty()).encode()
    elif sys.stdout.isatty():
        data = (replies.harmless(replies.raw(reply)) if is_text else replies.for_people(reply)).encode()
    else:
        data = replies.raw(reply)
    sys.stdout.buffer.write(data + b"\n")
    sys.stdout.buffer.flush()
