"""The data type of JSON documents. A value is the document's compact text."""

from typing import Any

import msgspec

from trio_dynomite.commands.data_types import DataType
from trio_dynomite.commands.json.rdb import from_cbor, from_fields
from trio_dynomite.commands.json.text import parsed, printed

_CBOR_VALUE_BYTES = 8


def _load(version: int, fields: list[Any]) -> bytes:
    if version == 3 and len(fields) == 1 and type(fields[0]) is bytes:  # hot
        return fields[0]
    match version, fields:
        case 2, [bytes(text), int(), *_]:  # the rest named an index for search
            return text
        case 4, [bytes(data)]:
            return printed(from_cbor(data))
        case 0, _:
            return printed(from_fields(fields))
    raise ValueError(version)


def _elements(version: int, fields: list[Any]) -> int:
    data = fields[0] if fields and type(fields[0]) is bytes else b""
    return (
        len(data) // _CBOR_VALUE_BYTES if version == 4 else data.count(b",") + data.count(b"[") + len(fields)
    )


def _comparable(text: bytes) -> bytes:
    """Leave out what servers do differently: the order of members, and whether 1.5 + 1.5 is 3 or 3.0."""
    tree = msgspec.json.Decoder(float_hook=_whole_if_possible).decode(text)
    return msgspec.json.encode(tree, order="sorted")


def _whole_if_possible(text: str) -> float:
    return int(number) if (number := float(text)).is_integer() else number


DOCUMENT = DataType[bytes](
    name="ReJSON-RL",
    version=3,
    reads_up_to=4,
    save=lambda text: [text],
    load=_load,
    check=lambda text: printed(parsed(text)),
    elements=_elements,
    comparable=_comparable,
    module=("ReJSON", 80000),
)
