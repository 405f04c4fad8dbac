"""What `top` shows: a document and what was typed so far become the lines of a screen."""

from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from trio_dynomite.admin import words
from trio_dynomite.cli._document import (
    Document,
    address,
    nodes_by_name,
    printable,
    sentence,
    sign,
    state_phrase,
    state_since,
)
from trio_dynomite.cli._lines import Cell, Column, item, paragraph, table
from trio_dynomite.cli._problems import problems_and_jobs, remaining, sign_of
from trio_dynomite.cli._style import BLOCKS, BUSY, DOWN, SERVES, SIGN_COLOURS, Style

HELP = "q quit   ↑↓ enter one node   r p m sort   / find a key   space pause"
BACK = "q quit   esc all nodes   / find a key   space pause"
_CHART_EDGE = 20
_SPARK = 12
_SLOW_MAX = 4
_LEAST_NODES = 3
SORTS: dict[str, tuple[str, str]] = {
    "r": ("requests/s", "load_per_second"),
    "p": ("p99", "latency_p99_seconds"),
    "m": ("memory", "memory_bytes"),
}
"""By the key that is typed: the column, and the field of a node."""


class View(NamedTuple):
    """The state of the screen that the user controls."""

    sort: str = "r"
    marked: str = ""
    """The node that the cursor is on."""
    is_open: bool = False
    """Whether only that node is shown."""
    typed: str | None = None
    """The search text, while it is being typed."""
    found: Sequence[str] = ()
    """Where the last key is."""
    is_paused: bool = False
    age: float | None = None
    """The age of the document, if no node answers any more."""


def order(document: Document, view: View) -> list[Document]:
    """The nodes as they are listed: the highest first, and those that are down last."""
    field = SORTS[view.sort][1]
    return sorted(document["nodes"], key=lambda node: (sign(node) == DOWN, -(node[field] or 0)))


def screen(document: Document, view: View, width: int, height: int, style: Style) -> list[str]:
    """`height` lines at most."""
    document = printable(document)
    if view.age is not None:
        style = Style()  # old data has no colours
    top = [*_head(document, view, width, style), _brief(document, width, style), ""]
    foot = [words.cut(f"key: {view.typed}", width) if view.typed is not None else _foot(view, width, style)]
    room = height - len(top) - len(foot) - 1
    if view.found:
        body = list(view.found)
    elif view.is_open and view.marked in nodes_by_name(document):
        body = _one(document, view.marked, width, style)
    else:
        body = _all(document, view, width, room, style)
    lines = [*top, *body[: max(0, room)]]
    lines = [*lines, *[""] * (height - len(lines) - len(foot)), *foot][:height]
    return [f"\x1b[2m{line}\x1b[0m" for line in lines] if view.age is not None else lines


def _foot(view: View, width: int, style: Style) -> str:
    text = BACK if view.found or view.is_open else HELP
    return style(
        "dim", words.cut(text.replace("space pause", "space continue") if view.is_paused else text, width)
    )


def _head(document: Document, view: View, width: int, style: Style) -> list[str]:
    """The answer, the time, and who gave it."""
    said = f"{document['cluster']['name']}: {sentence(document, view.age)}"
    who = f"{words.clock(document['time'], document['time'])}  {SERVES} {document['answered_by']}"
    if view.is_paused:
        who = f"paused  {who}"
    if (gap := width - words.columns(said) - words.columns(who)) < 2:
        return paragraph(said, width, colour=document["status"], style=style)
    return [style(document["status"], said) + " " * gap + who]


def _brief(document: Document, width: int, style: Style) -> str:
    """What is wrong and what is under way, on one line."""
    now, nodes = document["time"], nodes_by_name(document)
    said: list[tuple[str, str]] = []
    for problem in document["problems"]:
        node = nodes.get(problem["nodes"][0]) if len(problem["nodes"]) == 1 else None
        if problem["kind"] == "node_warming":
            continue
        if node is not None and node["liveness"] != "up":
            said.append((sign(node), f"{node['name']} {state_since(node, now)}"))
        else:
            said.append((BUSY if problem["severity"] == "notice" else DOWN, problem["text"]))
    for job in document["work"]:
        who = job["node"] if job["kind"] == "warm_up" else ", ".join([job["node"], *job["peers"]])
        said.append((sign_of(job), f"{who} {remaining(job, now)}"))
    parts, room = [], width
    for at, (mark, text) in enumerate(said):
        more = f"and {len(said) - at} more"
        is_last = at == len(said) - 1
        if words.columns(text) + 2 + (0 if is_last else len(more) + 3) > room:
            parts.append(words.cut(more, room))
            break
        parts.append(f"{style.sign(mark)} {style(SIGN_COLOURS[mark], text)}")
        room -= words.columns(text) + 5
    return "   ".join(parts) or words.cut("No problems, and no repair is running.", width)


def _all(document: Document, view: View, width: int, room: int, style: Style) -> list[str]:
    """Load over time, the nodes, and slow commands where there is room."""
    charts = [*_charts(document["nodes"], width, style), ""]
    nodes = order(document, view)
    slow = [_slow(each, document["time"]) for each in document["slow_commands"][:_SLOW_MAX]]
    left = room - len(charts) - 1
    slow = slow[: max(0, left - min(len(nodes), max(_LEAST_NODES, left - _SLOW_MAX - 1)) - 1)]
    shown = _window(nodes, view.marked, left - (len(slow) + 1 if slow else 0))
    lines = table(_columns(view.sort), [_cells(node, document, view) for node in shown], width, style)
    for at, node in enumerate(shown, 1):
        if node["name"] == view.marked:
            lines[at] = style("lost", lines[at])
    return [*charts, *lines, *(["", *_slow_lines(slow, width, style)] if slow else [])]


def _window(nodes: list[Document], marked: str, room: int) -> list[Document]:
    """The nodes that fit around the marked one. Nodes that are down stay visible."""
    if len(nodes) <= room:
        return nodes
    down = [node for node in nodes if sign(node) == DOWN][: max(0, room // 2)]
    others = [node for node in nodes if node not in down]
    room = max(1, room - len(down))
    at = next((at for at, node in enumerate(others) if node["name"] == marked), 0)
    first = max(0, min(at - room // 2, len(others) - room))
    return [*others[first : first + room], *down]


def _columns(sort: str) -> list[Column]:
    def head(name: str) -> str:
        return f"{name} ↓" if SORTS[sort][0] == name else name

    return [
        Column("", 1),
        Column("node", 8),
        Column(head("requests/s"), 13, is_right=True),
        Column("", _SPARK, rank=5),
        Column(head("p99"), 8, is_right=True, rank=1),
        Column("pause", 6, is_right=True, rank=4),
        Column("clients", 7, is_right=True, rank=3),
        Column(head("memory"), 7, is_right=True, rank=2),
    ]


def _cells(node: Document, document: Document, view: View) -> list[Cell]:
    mark = sign(node)
    start = [Cell(mark, SIGN_COLOURS[mark]), Cell(node["name"], SIGN_COLOURS[mark])]
    if mark == DOWN:
        said = state_since(node, document["time"])
        return [*start, Cell(words.UNKNOWN), Cell(said, "bad"), *[Cell("")] * 4]
    most = max([max(_known(each["history"]["load_per_second"]), default=0) for each in document["nodes"]])
    return [
        *start,
        Cell(words.count(node["load_per_second"])),
        Cell(blocks(node["history"]["load_per_second"], _SPARK, most), "load"),
        Cell(words.short_time(node["latency_p99_seconds"])),
        Cell(words.short_time(node["turn_max_seconds"])),
        Cell(words.count(node["clients"])),
        Cell(words.size(node["memory_bytes"])),
    ]


def _known(values: Sequence[float | None]) -> list[float]:
    return [value for value in values if value is not None]


def blocks(values: Sequence[float | None], width: int, most: float) -> str:
    """`values` as `width` blocks, each as high as the highest of those that it stands for."""
    letters = []
    for at in range(width):
        first = at * len(values) // width
        known = _known(values[first : max(first + 1, (at + 1) * len(values) // width)])
        level = int(max(known) / most * len(BLOCKS)) if known and most else 0
        letters.append(BLOCKS[min(level, len(BLOCKS) - 1)] if known else " ")
    return "".join(letters)


def _charts(nodes: Sequence[Document], width: int, style: Style) -> list[str]:
    """The last 15 minutes: requests of all nodes, and the 99th percentile of the slowest."""
    rate = [
        sum(known) if (known := _known(each)) else None for each in _columns_of(nodes, "requests_per_second")
    ]
    slow = [max(_known(each), default=None) for each in _columns_of(nodes, "latency_p99_seconds")]
    now_rate = sum(_known([node["requests_per_second"] for node in nodes]))
    now_slow = max(_known([node["latency_p99_seconds"] for node in nodes]), default=None)
    heads = f"{words.count(now_rate)} requests/s", f"{words.short_time(now_slow)} p99"
    room = max(0, min(width - _CHART_EDGE, max(len(rate), 1)))
    return [
        f" {head}".ljust(_CHART_EDGE) + style("load", blocks(each, room, max(_known(each), default=0)))
        for head, each in zip(heads, (rate, slow), strict=True)
    ]


def _columns_of(nodes: Sequence[Document], field: str) -> list[tuple[float | None, ...]]:
    """The values of all nodes for each point in time."""
    return list(zip(*(node["history"][field] for node in nodes), strict=False))


def _slow(command: Document, now: float) -> list[Cell]:
    text = f"{command['command']} {command['key'] or ''}".strip()
    return [
        Cell(f"{words.short_time(command['duration_seconds'])} "),
        Cell(text),
        Cell(command["node"]),
        Cell(command["client"] or ""),
        Cell(f"{words.span(now - command['time'])} ago"),
    ]


def _slow_lines(slow: list[list[Cell]], width: int, style: Style) -> list[str]:
    columns = [
        Column("", 8, is_right=True),
        Column("", 32),
        Column("", 7, rank=2),
        Column("", 11, rank=3),
        Column("", 10, is_right=True, rank=1),
    ]
    for row in slow:
        row[1] = Cell(words.cut(row[1].text, columns[1].least))
        row[3] = Cell(words.cut(row[3].text, columns[3].least))
    return table(columns, slow, width, style)


def _one(document: Document, name: str, width: int, style: Style) -> list[str]:
    """Everything that is known of one node."""
    node, now = nodes_by_name(document)[name], document["time"]
    mark = sign(node)
    since = "" if node["since"] is None else f", since {words.clock(node['since'], now)}"
    lines = item(mark, f"{name} {state_phrase(node)}{since}", width, style)
    about = [each for each in document["problems"] if name in each["nodes"]]
    found = problems_and_jobs({**document, "problems": about, "work": []}, width, style)
    concerned = [line for each in found for line in each]
    rows = [words.cut(f"  {head:<15}{fact}", width) for head, fact in _facts(document, node)]
    if mark == DOWN:
        return [*(concerned or lines), "", *rows]
    return [*lines, "", *_charts([node], width, style), "", *rows, "", *concerned]


def _facts(document: Document, node: Document) -> list[tuple[str, str]]:
    has_limit = node["memory_limit_bytes"] and node["engine"] != "redis"  # that is for another process
    limit = f" of {words.size(node['memory_limit_bytes'])}" if has_limit else ""
    hints = sum(hint["hints"] for hint in document["hints"] if hint["peer"] == node["name"])
    facts = [("where", f"{node['datacenter']}, rack {node['rack']}")]
    facts += [("address", address(node["host"], node["client_port"]))]
    formats: tuple[tuple[str, str, Callable[[Any], str]], ...] = (
        ("replica of", "owned_ratio", lambda ratio: f"{words.percent(ratio)} of the keys"),
        ("primary for", "led_ratio", words.percent),
        ("keys", "keys", words.count),
        ("memory", "memory_bytes", lambda size: words.size(size) + limit),
        ("clients", "clients", words.count),
        ("proxies", "proxies", words.count),
        ("p50", "latency_p50_seconds", words.short_time),
        ("p99", "latency_p99_seconds", words.short_time),
        ("longest pause", "turn_max_seconds", words.short_time),
        ("clock", "clock_ahead_seconds", _ahead),
        ("version", "version", str),
        ("engine", "engine", str),
    )
    facts += [(head, say(node[field])) for head, field, say in formats if node.get(field) is not None]
    return [*facts, ("hints for it", words.count(hints))]


def _ahead(seconds: float) -> str:
    return f"{words.short_time(abs(seconds))} {'behind' if seconds < 0 else 'ahead'}"
