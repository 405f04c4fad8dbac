"""Drafts: the value of a long RESTORE is decoded and built in steps, apart from the keyspace.

A draft has its body and the encoded payload of its effect. Both get their timestamp only when it is put at a
key, which visits no element. Only the core's cells can do that: other hashes, sets and sorted sets are
decoded in steps, and written like those of any RESTORE.
"""

from collections.abc import Generator, Iterator
from itertools import chain, islice
from typing import TYPE_CHECKING, Any

import msgspec
from attrs import define

from trio_dynomite.commands.dump.dump import BUILT, opened
from trio_dynomite.commands.dump.rdb import Reader, require
from trio_dynomite.commands.dump.streams import STREAM_CODES, StreamForm, read_entries
from trio_dynomite.commands.dump.values import WITH_FIELD_EXPIRY, Loaded, checked, read_pages
from trio_dynomite.data.cells import HASH, SET, Cells
from trio_dynomite.data.effect import PUT, WHOLE
from trio_dynomite.data.elements import CELLS
from trio_dynomite.data.record import with_body
from trio_dynomite.data.sequence import LIST, ListBody
from trio_dynomite.data.stamp import NODE_BITS
from trio_dynomite.data.stream import StreamBody
from trio_dynomite.storage.large_records import A_STEP
from trio_dynomite.storage.native_bodies import NativeBodies

if TYPE_CHECKING:
    from trio_dynomite.storage.keyspace import StoreKeyspace

Steps = Generator[None, None, Loaded]
_encode = msgspec.msgpack.Encoder().encode


@define(eq=False)
class Draft:
    """A body that is at no key yet. It can be put once."""

    keyspace: StoreKeyspace
    body: Any
    payload: Any

    def put(self, key: bytes) -> None:
        """Replace whatever is at `key`."""
        ks, body, payload = self.keyspace, self.body, self.payload
        slot, reset = ks.store.slot_of(key), ks.clock.next()
        ks.store.put(slot, key, reset, None, 0)
        ks.add_effect(PUT, slot, key, reset >> NODE_BITS, None, 0)
        stamp = ks.clock.next()
        has_cells = isinstance(body, Cells)
        if has_cells:
            body.stamp_draft(stamp)
        ks.store.set(slot, key, with_body(reset if has_cells else stamp, body))
        if type(ks.effects) is list:  # others read its values
            payload = msgspec.msgpack.decode(_encode(payload))
        ks.add_effect(CELLS if has_cells else WHOLE, slot, key, stamp >> NODE_BITS, payload, 0)


class _Array:
    """An array in MessagePack, encoded page by page."""

    def __init__(self) -> None:
        self._data, self._count = bytearray(b"\xdd\0\0\0\0"), 0

    def extend(self, values: list[Any]) -> None:
        head = 1 if len(values) < 1 << 4 else 3 if len(values) < 1 << 16 else 5
        self._data += _encode(values)[head:]
        self._count += len(values)

    def encoded(self) -> msgspec.Raw:
        self._data[1:5] = self._count.to_bytes(4, "big")
        return msgspec.Raw(self._data)


def decode_in_steps(ks: StoreKeyspace, payload: bytes) -> Steps:
    """Like `dump.decode`, for the payload of a collection. Raises CommandError."""
    reader, code = opened(payload)
    yield
    if code in STREAM_CODES:
        loaded = yield from _stream(ks, reader, StreamForm(code))
    else:
        kind, pages = read_pages(code, reader)
        if kind == LIST:
            loaded = yield from _list(ks, pages)
        elif isinstance(containers := ks.store.containers, NativeBodies) and code not in WITH_FIELD_EXPIRY:
            loaded = yield from _cells(ks, containers.new_cells(kind), pages)
        else:
            loaded = yield from _plain(kind, pages)
    require(reader.at == len(reader.data))
    return loaded


def _stream(ks: StoreKeyspace, reader: Reader, form: StreamForm) -> Steps:
    body, entries = StreamBody(ks.store.containers.entries(), containers=ks.store.containers), _Array()
    for page in read_entries(reader, form, body):
        entries.extend(page)
        yield
    groups = []
    for name, group in sorted(body.groups.items()):
        pending, left = _Array(), group.pack_pending()
        while page := list(islice(left, A_STEP)):
            pending.extend(page)
            yield
        groups.append([name, group.pack_with(pending.encoded())])
    return BUILT, Draft(ks, body, body.pack_with(entries.encoded(), groups))


def _list(ks: StoreKeyspace, pages: Iterator[list[Any]]) -> Steps:
    body, elements = ListBody(ks.store.containers), _Array()
    for page in pages:
        body.items.extend(page)
        elements.extend(page)
        yield
    require(len(body))
    return BUILT, Draft(ks, body, [LIST, elements.encoded()])


def _cells(ks: StoreKeyspace, body: Any, pages: Iterator[list[Any]]) -> Steps:
    payload, count = _Array(), 0
    payload.extend([body.kind])
    for page in pages:
        values = page if body.kind == SET else list(chain.from_iterable(page))
        if body.kind == HASH:
            del values[2::3]  # no field expires
        body.draft(values)
        payload.extend(values)
        count += len(page)
        require(body.live == count)  # each element is there once
        yield
    require(count)
    return BUILT, Draft(ks, body, payload.encoded())


def _plain(kind: str, pages: Iterator[list[Any]]) -> Steps:
    elements: list[Any] = []
    for page in pages:
        elements += page
        yield
    return checked(kind, elements)
