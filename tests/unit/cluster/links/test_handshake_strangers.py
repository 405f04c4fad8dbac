"""A caller with a foreign protocol at the peer port is refused after a few bytes."""

import pytest

from tests.unit.cluster.peer_subject import said_to
from trio_dynomite.protocol.frames import SHORT_MAX, Kind


@pytest.mark.parametrize(
    "data",
    [b"*1\r\n$4\r\nPING\r\n", SHORT_MAX.to_bytes(4, "big") + b"\x01", (1 << 20).to_bytes(4, "big") + b"\x01"],
    ids=["a client of Redis", "the longest frame", "a megabyte"],
)
def test_oversized_first_frame_closes_the_peer_connection_immediately(data: bytes) -> None:
    _, frames, closed_for = said_to(data)

    assert closed_for is not None
    assert [kind for kind, _ in frames] == [Kind.GOODBYE]
