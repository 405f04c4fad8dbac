"""A mistaken argument is refused, since a fault that misses its node would let any test pass."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster


@pytest.mark.parametrize(
    ("method", "arguments", "message"),
    [
        ("isolate", ["a1,b1"], "there is no node 'a1,b1'"),
        ("isolate", [""], "name the nodes"),
        ("cut", ["a1", "b9"], "there is no node 'b9'"),
        ("cut", ["a1", "a1"], "two different nodes"),
        ("delay", ["a9", "b1", 1], "there is no node 'a9'"),
        ("reset_connections", ["a1 b9"], "there is no node 'b9'"),
        ("redirect", ["host", "a9"], "there is no node 'a9'"),
        ("kill", [["a1"]], "in one string"),
        ("wait", [-1], "cannot go back"),
        ("connect", ["a1", "QUORUM"], "DC_QUORUM"),
        ("admin", ["a1", "/api/nope"], "/api/plan"),
    ],
)
def test_a_mistaken_argument_is_refused(method: str, arguments: list[object], message: str) -> None:
    with pytest.raises(AssertionError, match=message):
        getattr(SimCluster(), method)(*arguments)
