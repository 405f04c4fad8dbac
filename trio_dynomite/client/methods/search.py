"""The methods for a search index, which `ft()` of a client returns."""

from collections.abc import Iterable, Mapping
from functools import partial
from types import SimpleNamespace
from typing import Any

from attrs import frozen

from trio_dynomite.client.commands import Word, lookup
from trio_dynomite.client.converters import raw, text
from trio_dynomite.client.spec import Awaiting, Blocking, Cast, Sender, Words, command_method
from trio_dynomite.client.wire import decoded


class Document(SimpleNamespace):
    """A match. Its attributes are its key as `id`, and its fields; a whole JSON document is `json`."""

    def __getitem__(self, name: str) -> Any:
        return getattr(self, name)


@frozen
class Result:
    """The outcome of a search."""

    total: int
    """The number of all matches."""
    docs: list[Document]
    """The matches within the query's limit."""


def _as_map(reply: Any) -> dict[Any, Any]:
    return reply if isinstance(reply, dict) else dict(zip(reply[::2], reply[1::2], strict=True))


def _info(reply: Any) -> dict[str, Any]:
    return _as_map(decoded(reply, "utf-8", "replace"))


def _result(query: Any, reply: Any) -> Result:
    reply = raw(reply)
    if isinstance(reply, dict):
        return Result(reply[b"total_results"], [_document(query, row) for row in reply[b"results"]])
    # valkey-search replies with a flat array also in RESP3.
    parts = [b"id", *[b"score"] * getattr(query, "_with_scores", False)]
    parts += [b"payload"] * getattr(query, "_with_payloads", False)
    parts += [b"extra_attributes"] * (not getattr(query, "_no_content", False))
    rows = [
        dict(zip(parts, reply[at : at + len(parts)], strict=True)) for at in range(1, len(reply), len(parts))
    ]
    return Result(reply[0], [_document(query, row) for row in rows])


def _document(query: Any, row: dict[bytes, Any]) -> Document:
    encodings, fields = getattr(query, "_return_fields_decode_as", {}), {"payload": text(row.get(b"payload"))}
    for name, value in _as_map(row.get(b"extra_attributes") or []).items():
        encoding = encodings.get(text(name), "utf-8")
        fields["json" if name == b"$" else text(name)] = (
            value if encoding is None else decoded(value, encoding, "replace")
        )
    if b"score" in row:
        fields["score"] = float(row[b"score"])
    return Document(**fields | {"id": text(row[b"id"])})


class SearchMethods:
    """Commands on one index. They take the fields, definitions and queries of `redis.commands.search`."""

    def __init__(self, sender: Sender[Any], index_name: Word) -> None:
        self._sender = sender
        self.index_name = index_name

    def _run(self, name: str, *words: Any, convert: Cast | None = None) -> Any:
        request = (name, self.index_name, *words)
        return self._sender._run(lookup(request), request, None, convert)

    @command_method
    def create_index(
        self, fields: Any, *, stopwords: Iterable[Word] | None = None, definition: Any = None
    ) -> Any:
        """Create the index with one field or a list of them. Without a `definition`, it has all hashes."""
        words: Words = [] if definition is None else [*definition.args]
        if stopwords is not None:
            words += "STOPWORDS", len(listed := [*stopwords]), *listed
        schema = [fields] if hasattr(fields, "redis_args") else fields
        return self._run(
            "FT.CREATE", *words, "SCHEMA", *[word for one in schema for word in one.redis_args()]
        )

    @command_method
    def search(self, query: Any, query_params: Mapping[str, Word] | None = None) -> Result:
        """Run a `Query`, or the text of one for its first 10 matches. `query_params` has each `$name`."""
        words: Words = [query, "DIALECT", 2] if isinstance(query, str | bytes) else [*query.get_args()]
        if query_params:
            words += (
                "PARAMS",
                2 * len(query_params),
                *[word for pair in query_params.items() for word in pair],
            )
        return self._run("FT.SEARCH", *words, convert=partial(_result, query))

    @command_method
    def info(self) -> dict[str, Any]:
        """The definition and the state of the index, such as `num_docs`."""
        return self._run("FT.INFO", convert=_info)

    @command_method
    def dropindex(self, delete_documents: bool = False) -> Any:
        """Remove the index. `delete_documents` also deletes its keys."""
        return self._run("FT.DROPINDEX", *["DD"] * delete_documents)


class AsyncSearch(SearchMethods, Awaiting):
    """Methods that are awaited."""


class SyncSearch(SearchMethods, Blocking):
    """Methods that block."""
