"""Commands for advice, which work as they are printed."""

import os
import shlex
import shutil
import sys
from argparse import Namespace
from pathlib import Path

from trio_dynomite import cli
from trio_dynomite.cli._options import FILE
from trio_dynomite.wording import RUN_AS

_FILE_IS_OPTION = ("certs", "cli", "home", "join", "remove", "replace")
_ASK_NO_ADMIN_PORT = ("", "certs", "cli", "config")


def suggested(options: Namespace, *arguments: str) -> str:
    """The command line with these arguments, for the cluster that `options` name.

    Without the name of a command in front, it starts nodes. With a file there, it starts those."""
    first = arguments[0] if arguments and not arguments[0].startswith("-") else ""
    if first and first not in cli.names():
        return f"{typed()} {shlex.join(arguments)}"
    words, given = [*arguments], vars(options)
    if given.get("file") not in (None, FILE, "cluster.toml"):
        words += ["--file", options.file] if first in _FILE_IS_OPTION else [options.file]
    for name in ("port", *(() if first in _ASK_NO_ADMIN_PORT else ("at", "ca", "cert", "token_file"))):
        if given.get(name) is not None:
            words += [f"--{name.replace('_', '-')}", str(given[name])]
    return f"{typed()} {shlex.join(words)}".rstrip()


def typed() -> str:
    """`./run`, `trio-dynomite`, or `python -m trio_dynomite`."""
    if script := os.environ.get(RUN_AS):
        return shlex.quote(script)
    started = Path(sys.argv[0])
    if started.name == "__main__.py":
        return f"{shlex.quote(sys.orig_argv[0])} -m {__package__.partition('.')[0]}"
    found = shutil.which(started.name)
    return started.name if found and Path(found).samefile(started) else shlex.quote(sys.argv[0])
