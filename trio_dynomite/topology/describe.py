"""Describe a ring as text: `trio-dynomite check` prints it."""

from collections.abc import Iterator, Sequence

from trio_dynomite.model import Node
from trio_dynomite.topology.ring import Ring, owned_share, primary_share

_TOKENS_SHOWN = 4
_UNEVEN = 1.5
_HEAD = ("node", "tokens", "owns %", "primary %")

CommandSpec = tuple[str, str, str, str]


def describe(ring: Ring) -> str:
    """Return the racks of each datacenter with each node's tokens and shares, the ranges, and warnings.

    "owns" is the fraction of the ring that a node has a replica of, 100 % for a rack together. "primary" is
    the fraction for which it is the preferred primary, 100 % for a datacenter together.
    """
    datacenters = sorted({node.datacenter for node in ring.nodes.values()})
    blocks = [_heading(ring)]
    blocks += [_datacenter(ring, datacenter) for datacenter in datacenters]
    warnings = [warning for datacenter in datacenters for warning in _datacenter_warnings(ring, datacenter)]
    blocks.append("\n".join(f"warning: {warning}" for warning in [*_partitioner_warnings(ring), *warnings]))
    return "\n\n".join(block for block in blocks if block) + "\n"


def _heading(ring: Ring) -> str:
    tag = ring.partitioner.hash_tag or "none"
    nodes, ranges = _count(len(ring.nodes), "node"), _count(len(ring.ranges), "range")
    return f"partitioner {ring.partitioner.name}, hash tag {tag}, epoch {ring.generation}: {nodes}, {ranges}"


def _count(number: int, noun: str) -> str:
    return f"{number} {noun}" if number == 1 else f"{number} {noun}s"


def _racks(ring: Ring, datacenter: str) -> dict[str, list[Node]]:
    """Return the nodes of each rack of the datacenter in the order of their first tokens, racks by name."""
    racks: dict[str, list[Node]] = {}
    for node in sorted(ring.nodes.values(), key=lambda node: (node.rack, sorted(node.tokens), node.name)):
        if node.datacenter == datacenter:
            racks.setdefault(node.rack, []).append(node)
    return racks


def _datacenter(ring: Ring, datacenter: str) -> str:
    owned, led = owned_share(ring, datacenter), primary_share(ring, datacenter)
    racks = {
        rack: [
            (node.name, _tokens(node.tokens), _percent(owned[node.name]), _percent(led[node.name]))
            for node in nodes
        ]
        for rack, nodes in _racks(ring, datacenter).items()
    }
    widths = _widths([_HEAD, *(row for rows in racks.values() for row in rows)])
    lines = [f"datacenter {datacenter}: {_count(len(racks), 'rack')}"]
    for rack, rows in racks.items():
        lines.append(f"  rack {rack}")
        lines += [f"    {_line(row, widths)}" for row in (_HEAD, *rows)]
    return "\n".join(lines)


def _tokens(tokens: Sequence[int]) -> str:
    shown = " ".join(str(token) for token in sorted(tokens)[:_TOKENS_SHOWN])
    return f"{shown} … ({len(tokens)})" if len(tokens) > _TOKENS_SHOWN else shown or "none"


def _percent(share: float) -> str:
    return f"{share * 100:.1f}"


def _widths(rows: Sequence[CommandSpec]) -> list[int]:
    return [max(len(cell) for cell in column) for column in zip(*rows, strict=True)]


def _line(row: CommandSpec, widths: Sequence[int]) -> str:
    name, tokens, owned, led = row
    return f"{name:<{widths[0]}}  {tokens:<{widths[1]}}  {owned:>{widths[2]}}  {led:>{widths[3]}}"


def _partitioner_warnings(ring: Ring) -> Iterator[str]:
    if ring.partitioner.name == "crc32":
        yield (
            "Dynomite's crc32 gives only positions 0 to 32767, so one node of a rack owns almost every key; "
            "crc32a spreads over the whole ring"
        )


def _datacenter_warnings(ring: Ring, datacenter: str) -> Iterator[str]:
    racks = _racks(ring, datacenter)
    copies = sum(any(node.tokens for node in nodes) for nodes in racks.values())
    if copies == 0:
        yield f"datacenter {datacenter}: no node has a token, so it holds no copy of anything"
    elif copies == 1:
        yield f"datacenter {datacenter}: 1 rack, so 1 copy: no redundancy, a lost node loses its keys there"
    elif copies == 2:
        yield f"datacenter {datacenter}: 2 racks: a quorum needs both, so a node down stops it for its keys"
    shares = owned_share(ring, datacenter)
    for rack, nodes in racks.items():
        yield from _rack_warnings(f"datacenter {datacenter}, rack {rack}", nodes, shares)


def _rack_warnings(where: str, nodes: Sequence[Node], shares: dict[str, float]) -> Iterator[str]:
    owners = [node for node in nodes if node.tokens]
    for node in nodes:
        if not node.tokens:
            yield f"{where}: node {node.name} has no token and owns nothing"
        elif shares[node.name] * len(owners) > _UNEVEN:
            yield (
                f"{where}: node {node.name} owns {_percent(shares[node.name])} %, "
                f"far above an even share of {_percent(1 / len(owners))} %; check the rack's tokens"
            )
