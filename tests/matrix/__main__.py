"""Run client libraries against three racks of two nodes, and print the table of docs/client-libraries.md.

Ends with 1 if a client does not work or could not be run."""

import argparse
import os
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path

from tests.integration import forking
from tests.matrix.checks import Verdict, judge
from tests.matrix.clients import CLIENTS, MissingError, command_for
from tests.matrix.modes import COLUMNS, MODES, Mode, cluster_for
from tests.released import check_out
from tests.tidy import pages
from tests.tidy.source import ROOT

PAGE = "client-libraries.md"


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m tests.matrix", description=__doc__)
    parser.add_argument("clients", nargs="*", metavar="CLIENT", help=f"default: {', '.join(CLIENTS)}")
    parser.add_argument("--mode", action="append", choices=MODES, help=f"default: {', '.join(COLUMNS)}")
    parser.add_argument("--release", metavar="COMMIT", help="run the nodes with the code of this commit")
    parser.add_argument("--write", action="store_true", help="write the results into the manual")
    options = parser.parse_args()
    if unknown := [name for name in options.clients if name not in CLIENTS]:
        parser.error(f"there is no program for {', '.join(unknown)}; choose from {', '.join(CLIENTS)}")
    if options.write and (options.release or not {*(options.mode or ())} <= {*COLUMNS}):
        parser.error(f"the manual shows only this checkout, in the modes {', '.join(COLUMNS)}")
    return options


def install(names: Sequence[str]) -> dict[str, list[str]]:
    """The commands of those clients that can be had."""
    commands = {}
    for name in names:
        try:
            commands[name] = command_for(name)
        except MissingError as error:
            print(f"{name} is not run: {error}", file=sys.stderr)
    return commands


def column(mode: Mode, commands: Mapping[str, list[str]], release: Path | None) -> dict[str, Verdict]:
    verdicts = {}
    with forking.for_nodes(), cluster_for(mode, release) as cluster:
        for name, command in commands.items():
            cluster.start()  # the node that was killed for the client before
            verdict = verdicts[name] = judge(name, command, mode, cluster)
            print(f"{name}, {mode.title}: {verdict}", *verdict.details(), sep="\n    ", file=sys.stderr)
    return verdicts


def row(name: str, columns: Sequence[Mapping[str, Verdict]]) -> list[str]:
    verdicts = [each[name] for each in columns if name in each]
    version = max((verdict.version for verdict in verdicts), default="")
    return [f"{name} {version}".strip(), *(str(each.get(name, "not run")) for each in columns)]


def write(modes: Sequence[str], rows: Sequence[Sequence[str]]) -> None:
    """Put results into the manual's table. Cells that were not asked for stay."""
    table = {name: [name, *["not run"] * len(COLUMNS)] for name in CLIENTS}
    text = (ROOT / "docs" / PAGE).read_text(encoding="utf-8")
    for line in text[text.index("<!-- matrix begin") : text.index("<!-- matrix end")].splitlines()[3:]:
        cells = line.strip("| ").split(" | ")
        table[cells[0].split()[0]] = cells
    for title, *results in rows:
        cells = table[title.split()[0]]
        cells[0] = title
        for mode, result in zip(modes, results, strict=True):
            cells[1 + COLUMNS.index(mode)] = result
    os.environ["REWRITE_DOCS"] = "1"
    head = ["Client", *(MODES[mode].title for mode in COLUMNS)]
    pages.check(PAGE, "matrix", pages.table(head, [table[name] for name in CLIENTS]))


def main() -> int:
    options = parse()
    names = options.clients or list(CLIENTS)
    modes = [MODES[name] for name in options.mode or COLUMNS]
    release = check_out(options.release) if options.release else None
    if options.release and not release:
        sys.exit(f"This checkout has no commit {options.release}.")
    commands = install(names)
    columns = [column(mode, commands, release) if commands else {} for mode in modes]
    rows = [row(name, columns) for name in names]
    print(pages.table(["Client", *(mode.title for mode in modes)], rows), end="")
    if options.write:
        write(options.mode or COLUMNS, rows)
    return int(any(name not in each or each[name].faults for each in columns for name in names))


if __name__ == "__main__":
    sys.exit(main())
