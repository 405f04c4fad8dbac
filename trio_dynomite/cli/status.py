"""`trio-dynomite status`: can every key be read and written, and what is wrong."""

import sys
from argparse import ArgumentParser, Namespace
from collections.abc import Container, Iterator, Mapping
from typing import Any

from trio_dynomite.admin import words
from trio_dynomite.cli import _options
from trio_dynomite.cli._document import Document, printable, reserve, sentence, sign, state_since
from trio_dynomite.cli._http import cluster
from trio_dynomite.cli._lines import Cell, Column, item, paragraph, table
from trio_dynomite.cli._problems import problem_line, problems_and_jobs
from trio_dynomite.cli._running import NO_ANSWER
from trio_dynomite.cli._style import BUSY, DOWN, PAIR, SERVES, SIGN_COLOURS, Style
from trio_dynomite.wording import counted

SUMMARY = "show whether every key can be read and written, and any problems"

CODES = {"ok": 0, "warning": 1, "critical": 2}
_LEFT_OUT = ("ranges", "history", "slow_commands", "events")
_MANY_NODES = 20
_MANY_PROBLEMS = 5
FIELDS = (
    *("node", "datacenter", "rack", "liveness", "state", "since", "led_ratio"),
    *("requests_per_second", "latency_p99_seconds", "memory_bytes"),
)
"""Of a node, in a pipe."""
_COLUMNS = (
    Column(""),
    Column("node", 8),
    Column("where", 10, rank=4),
    Column("state", 12),
    Column("primary for", 11, is_right=True, rank=2),
    Column("requests/s", 10, is_right=True, rank=1),
    Column("p99", 6, is_right=True, rank=1),
    Column("memory", 8, is_right=True, rank=3),
)


def add_arguments(parser: ArgumentParser) -> None:
    """Add the command's arguments."""
    codes = (
        "Exit codes, which are those of a check for Nagios or Icinga: 0 all is well, 1 something is wrong,\n"
        "2 keys are unavailable or a certificate is about to expire, 3 no node answered, or wrong usage.\n"
        "In a pipe, the nodes go to standard output, and each problem to standard error."
    )
    _options.add(parser, "trio-dynomite status --at 10.0.0.1:7102", codes)
    parser.add_argument("--all", action="store_true", help="all nodes and problems, however many there are")
    _options.misuse_is(parser, NO_ANSWER)


def run(options: Namespace) -> int:
    """Run the command, and return the exit code."""
    _, document = cluster(options)
    if options.json:
        _options.write_json(without(document, _LEFT_OUT))
    elif _options.is_for_people(options):
        _options.write(lines(document, _options.width(), _options.style(options), has_all=options.all))
    else:
        # Scripts parse each line of standard output as a node. After 2>&1, Nagios shows the first line.
        sys.stderr.write("".join([f"{problem_line(problem)}\n" for problem in document["problems"]]))
        _options.write_table(FIELDS, rows(document))
    return CODES[document["status"]]


def without(part: Any, names: Container[str]) -> Any:
    """`part` of a document without the fields of these names, however deep they are."""
    if isinstance(part, Mapping):
        return {name: without(value, names) for name, value in part.items() if name not in names}
    return [without(value, names) for value in part] if isinstance(part, list) else part


def rows(document: Document) -> Iterator[Document]:
    """The nodes, for programs."""
    return ({**node, "node": node["name"]} for node in document["nodes"])


def lines(document: Document, width: int, style: Style, *, has_all: bool = False) -> list[str]:
    """The answer, what is wrong, what is under way, and the nodes."""
    document = printable(document)
    said = f"{document['cluster']['name']}: {sentence(document)}"
    answer = paragraph(said, width, colour=document["status"], style=style)
    found = problems_and_jobs(document, width, style)
    shown = found if has_all else found[:_MANY_PROBLEMS]
    if len(found) > len(shown):
        shown = [*shown, [f"… and {len(found) - len(shown)} more: --all shows them"]]
    answer += [*paragraph(reserve(document) + _proxies(document), width, style=style), ""]
    for each in shown or calm(document, width, style):
        answer += each
    return [*answer, "", *node_lines(document, width, style, has_all=has_all)]


def _proxies(document: Document) -> str:
    """Each connects to all nodes."""
    most = max([node.get("proxies") or 0 for node in document["nodes"]])
    return f" {words.count(most)} {'proxy is' if most == 1 else 'proxies are'} connected." if most else ""


def calm(document: Document, width: int, style: Style) -> list[list[str]]:
    """What to say where nothing is wrong and nothing under way."""
    nodes = document["nodes"]
    every = "Both" if len(nodes) == 2 else f"All {len(nodes)}"
    serve = f"{every} nodes are serving." if len(nodes) > 1 else f"{nodes[0]['name']} is serving."
    hints = sum(hint["hints"] for hint in document["hints"])
    waiting = f"{words.many(hints, 'hint')} must be delivered" if hints else "no hints are waiting"
    said = [(SERVES, f"{serve} No repair is running, and {waiting}.")]
    slowest = max((node["latency_p99_seconds"] or 0 for node in nodes), default=0)
    if slowest:
        rate = sum(node["requests_per_second"] or 0 for node in nodes)
        failing = sum(node["failed_per_second"] or 0 for node in nodes)
        fail = f"{words.count(failing)} fail{'s' if round(failing) == 1 else ''}" if failing else "None fails"
        took = words.short_time(slowest)
        said.append(
            (PAIR, f"{words.many(round(rate), 'request')} a second. {fail}. 99% take less than {took}.")
        )
    return [item(mark, text, width, style) for mark, text in said]


def node_lines(document: Document, width: int, style: Style, *, has_all: bool) -> list[str]:
    """A table of the nodes, those in trouble first; of many nodes only those."""
    order = {DOWN: 0, BUSY: 1, SERVES: 2}
    nodes = sorted(document["nodes"], key=lambda node: order[sign(node)])
    shown = nodes
    if len(nodes) > _MANY_NODES and not has_all:
        shown = [node for node in nodes if sign(node) != SERVES]
    table_lines = table(_COLUMNS, [_cells(node, document["time"]) for node in shown], width, style)
    if len(shown) == len(nodes):
        return table_lines
    others = counted(len(nodes) - len(shown), "node is", "nodes are")
    last = f"{'The other' if shown else 'All'} {others} serving: --all lists them."
    return [*(table_lines if shown else []), last]


def _cells(node: Document, now: float) -> list[Cell]:
    mark = sign(node)
    return [
        Cell(mark, SIGN_COLOURS[mark]),
        Cell(node["name"]),
        Cell(f"{node['datacenter']} {node['rack']}"),
        Cell(state_since(node, now), SIGN_COLOURS[mark]),
        Cell(words.percent(node["led_ratio"])),
        Cell(words.count(node["load_per_second"])),
        Cell(words.short_time(node["latency_p99_seconds"])),
        Cell(words.size(node["memory_bytes"])),
    ]
