"""Choose the fields that a search returns, and encode its reply."""

from collections.abc import Sequence
from itertools import chain
from typing import Any

from trio_dynomite.commands.json.budget import BYTES_A_STEP
from trio_dynomite.commands.json.document import Document
from trio_dynomite.commands.json.paths import counted_path, is_legacy
from trio_dynomite.commands.sorted_sets.scores import score_reply, text_of
from trio_dynomite.coordinator.limits.room import bytes_in
from trio_dynomite.protocol.calls import Row
from trio_dynomite.protocol.replies import NULL, bulk, bulks, integer
from trio_dynomite.search.found import Content
from trio_dynomite.search.query import Search
from trio_dynomite.search.schema import Definition, Field

_ROOT = b"$"
_FREE_ROW_BYTES = 1024


def returned_fields(definition: Definition, search: Search, row: Row, content: Content) -> list[bytes | None]:
    """Return the names and values of a row in turn. None is JSON's null, and absent fields are left out.

    Raises CommandError if the paths of RETURN need too much work for this document."""
    if search.returned is not None:
        return _named(definition, search.returned, row, content)
    wanted = [(name, name) for name, _ in row.distances]
    by = search.order.by if search.order else None
    if isinstance(by, Field) and (isinstance(content, bytes) or by.name not in content):
        wanted.append((by.name, by.name))
    fields = _named(definition, wanted, row, content) if wanted else []
    if isinstance(content, bytes):
        fields += (_ROOT, content)
        return fields
    if taken := fields[::2]:
        content = {name: value for name, value in content.items() if name not in taken}
    fields += chain.from_iterable(content.items())
    return fields


def repeated_bytes(fields: list[bytes | None], stored: int) -> int:
    """Return what a row repeats, if its document has `stored` bytes. It may have that whole, and in parts."""
    return max(bytes_in(fields) - 2 * stored - _FREE_ROW_BYTES, 0)


def _named(
    definition: Definition, wanted: Sequence[tuple[bytes, bytes]], row: Row, content: Content
) -> list[bytes | None]:
    fields: list[bytes | None] = []
    distances = dict(row.distances)
    document = None
    for asked, name in wanted:
        field = definition.by_name.get(asked)
        source = field.source if field else asked
        if asked in distances:
            fields += (name, b"%.12g" % distances[asked])
        elif not isinstance(content, bytes):
            if source in content:
                fields += (name, content[source])
        elif source == _ROOT:
            fields += (name, content)
        elif field or not is_legacy(source):
            document = document or Document(content)
            if values := document.values(counted_path(source, document.budget)):
                fields += (name, _json_value(document, values[0]))
    return fields


def _json_value(document: Document, value: Any) -> bytes | None:
    """In dialects 1 and 2, strings have no quotes, and booleans are numbers."""
    if isinstance(value, str):
        document.budget.spend(len(value) // BYTES_A_STEP)
        return value.encode()
    if isinstance(value, int):
        return b"%d" % value
    if isinstance(value, float):
        return text_of(value)
    return None if value is None else document.print(value)


def search_reply(search: Search, total: int, rows: list[Row], resp: int) -> bytes:
    """Encode the number of matches, and a page of them."""
    has_content, with_scores = search.returned != (), search.with_scores
    if resp == 3:
        return _map_reply(total, rows, has_content, with_scores)
    parts = [b"*%d\r\n" % (1 + len(rows) * (1 + has_content + with_scores)), integer(total)]
    for row in rows:
        parts.append(bulk(row.key))
        if with_scores:
            parts.append(score_reply(row.score, 2))
        if has_content:
            parts += (b"*%d\r\n" % len(row.fields), _encoded(row.fields, 2))
    return b"".join(parts)


def _map_reply(total: int, rows: list[Row], has_content: bool, with_scores: bool) -> bytes:
    parts = [b"%%5\r\n+attributes\r\n*0\r\n+format\r\n+STRING\r\n+results\r\n*%d\r\n" % len(rows)]
    head = b"%%%d\r\n+id\r\n" % (2 + has_content + with_scores)
    for row in rows:
        parts += (head, bulk(row.key))
        if with_scores:
            parts += (b"+score\r\n", score_reply(row.score, 3))
        if has_content:
            parts += (b"+extra_attributes\r\n%%%d\r\n" % (len(row.fields) // 2), _encoded(row.fields, 3))
        parts.append(b"+values\r\n*0\r\n")
    parts.append(b"+total_results\r\n:%d\r\n+warning\r\n*0\r\n" % total)
    return b"".join(parts)


def _encoded(fields: list[Any], resp: int) -> bytes:
    if all(fields):
        return bulks(fields)
    return b"".join([NULL[resp] if one is None else bulk(one) for one in fields])
