"""`cluster.processes`: several nodes for each `[[nodes]]` table, since a node uses only one core.

The tables are multiplied before ports are filled in and nodes are checked, so all else sees ordinary nodes.
The first node of a table keeps its name and ports, and with the name its data.
"""

import os
from typing import Any

from trio_dynomite.config import kinds, ports
from trio_dynomite.config.nodes import PORTS
from trio_dynomite.config.sources import NODES, Problem, node_tables
from trio_dynomite.config.structure import structure

_PORTS = (*PORTS, "announce_client_port", "announce_peer_port")


def multiply(tree: dict[str, Any], problems: list[Problem]) -> dict[int, int]:
    """Append the further nodes of each table, and add mistakes to `problems`.

    Returns for the index of each further node the index of its table."""
    tables = node_tables(tree)
    count = _count(tree, tables, problems)
    origins: dict[int, int] = {}
    if count == 1 or tables != tree[NODES]:  # the check of the nodes reports what is no table
        return origins
    # All second nodes come before any third, so that each keeps its ports when the number changes.
    for number in range(1, count):
        for index, table in enumerate(tables):
            origins[len(tree[NODES])] = index
            tree[NODES].append(_further(table, number))
    for index, table in enumerate(tables):
        if "tokens" in table:
            _deal_tokens(tree[NODES][index :: len(tables)], index, problems)
    return origins


def _count(tree: dict[str, Any], tables: list[dict[str, Any]], problems: list[Problem]) -> int:
    cluster = tree.get("cluster")
    if not tables or not isinstance(cluster, dict):
        return 1
    try:
        given = kinds.processes(cluster.get("processes", 1))
    except ValueError:  # the section's own check reports it
        return 1
    if isinstance(given, int):
        return given
    if len({ports.machine(table) for table in tables}) > 1:
        why = "must be a number with nodes on several machines, which cannot count each other's cores"
        problems.append((("cluster", "processes"), why))
        return 1
    return max(1, len(os.sched_getaffinity(0)) // len(tables))


def _further(table: dict[str, Any], number: int) -> dict[str, Any]:
    """A copy of `table` with another name, and with its ports `number` blocks higher."""
    copy = dict(table)
    if isinstance(table.get("name"), str):
        copy["name"] = f"{table['name']}-{number + 1}"
    for name in _PORTS:
        given = table.get(name)
        if str(given).isdecimal() and (port := int(str(given))):
            port += number * ports.BLOCK
            copy[name] = kinds.Text(str(port), given.origin) if isinstance(given, kinds.Text) else port
    return copy


def _deal_tokens(nodes: list[dict[str, Any]], index: int, problems: list[Problem]) -> None:
    """Divide the tokens of the first node among all."""
    place = (NODES, index, "tokens")
    tokens = structure(nodes[0]["tokens"], kinds.Tokens, place, [])
    if tokens is None:  # the check of the nodes reports it
        return
    if len(tokens) < len(nodes):
        problems.append((place, f"needs a token for each of its {len(nodes)} nodes (cluster.processes)"))
    for at, node in enumerate(nodes):
        node["tokens"] = list(tokens[at :: len(nodes)])
