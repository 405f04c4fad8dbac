"""Values of each type that are large enough to be built in steps."""

from typing import Any

from trio_dynomite.commands.dump.values import Loaded
from trio_dynomite.data.cells import PARTS_FROM
from trio_dynomite.data.entry_id import encode as encode_id
from trio_dynomite.data.stream import StreamBody
from trio_dynomite.model import Level
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.simulation import Simulation

FEW = [b"%0500d" % number for number in range(300)]


def value(kind: str) -> Loaded:
    if kind == "set":
        return kind, [b"%020d" % number for number in range(PARTS_FROM + 1)]
    if kind == "stream":
        body = StreamBody()
        for number, text in enumerate(FEW, 1):
            body.add(encode_id(number), [b"field", text], None)
        body.set_group(b"group", encode_id(0), 0)
        body.read(b"group", b"consumer", [encode_id(1)], 5, 1)
        return kind, body
    return {
        "hash": ("hash", [(text, text[-2:], 0) for text in FEW]),
        "expiring": ("hash", [(text, b"", 1 << 45) for text in FEW]),
        "zset": ("zset", [(text, number / 2) for number, text in enumerate(FEW)]),
        "list": ("list", FEW),
    }[kind]


def in_order(loaded: Loaded) -> object:
    return loaded if loaded[0] in ("list", "stream") else sorted(loaded[1])


def sent(simulation: Simulation, name: str, *requests: list[bytes]) -> list[Any]:
    replies: list[Any] = []
    connection = Connection.open(simulation.nodes[name], Level.DC_QUORUM)
    connection.send(list(requests), [replies.append] * len(requests))
    simulation.run_for(0.1)
    return replies
