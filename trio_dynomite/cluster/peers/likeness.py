"""Compare a caller's cluster with this node's, where no two ids can show whether they are one.

A cluster keeps calling the addresses of its stopped nodes. The node that answers there may be one of them
that has restarted empty, or belong to a new cluster with the same name and the same node names.
"""

from collections.abc import Collection, Iterable
from itertools import chain, islice

import xxhash

from trio_dynomite.cluster.peers.seeds import Address, address_of
from trio_dynomite.model import Node
from trio_dynomite.protocol.messages import Expectation

_HASHES_MAX = 128
"""A call must fit into `HELLO_MAX`."""


def _hash(value: str | Address) -> int:
    return int(xxhash.xxh32_intdigest((value if isinstance(value, str) else "{} {}".format(*value)).encode()))


def expectation(
    callee: str, seeds: Iterable[Address], away: Iterable[Node], up: Iterable[Node]
) -> Expectation:
    """Describe the caller's cluster."""
    addresses = islice(chain(seeds, map(address_of, away)), _HASHES_MAX)
    running = [(_hash(node.name), _hash(address_of(node))) for node in islice(up, _HASHES_MAX)]
    return Expectation(callee, tuple(set(map(_hash, addresses))), tuple(running))


def knows_seeds(expects: Expectation | None, seeds: Collection[Address]) -> bool:
    """Whether a caller knows at least half of this node's other seeds.

    One address can have passed from another cluster to this one by chance, but hardly the seeds, too."""
    if expects is None or not seeds:
        return False
    known = {*expects.addresses, *[address for _, address in expects.running]}
    return 2 * sum([_hash(seed) in known for seed in seeds]) >= len(seeds)


def find_namesake(expects: Expectation | None, up: Iterable[Node]) -> str | None:
    """The name of a running node of this cluster that runs in the caller's, too, at another address."""
    theirs = {} if expects is None else dict(expects.running)
    return next(
        (node.name for node in up if theirs.get(_hash(node.name)) not in (None, _hash(address_of(node)))),
        None,
    )
