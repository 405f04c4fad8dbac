"""Read the definitions of search indexes, and create them. The cluster builds each from its own keys."""

from collections.abc import Sequence
from typing import Any

from attrs import evolve

from trio_dynomite.cli.migration.entries import Index
from trio_dynomite.cli.migration.index_info import are_alike, creating_words
from trio_dynomite.cli.migration.server import Server, facts_in, is_error
from trio_dynomite.cli.migration.target import Target
from trio_dynomite.client.errors import ClientError
from trio_dynomite.errors import MigrationError

_GONE = ("no such index", "unknown index", "not found")
"""How the servers say that an index does not exist."""
_NOT_SHOWN = (
    "FT.INFO does not show aliases, PHONETIC, TEMPORARY and SKIPINITIALSCAN. If indexes of the source have"
    " these, their copies lack them"
)


async def indexes_at(servers: Sequence[Server]) -> list[Index] | None:
    """The indexes of all servers; None if these cannot search. Raises MigrationError."""
    found: dict[tuple[int, bytes], Index] | None = None
    for server in servers:
        # valkey-search has indexes in each database. RediSearch lists those of database 0 everywhere.
        has_others = "valkey_version" in server.facts and not server.is_dynomite
        for database in sorted({0, *(server.databases if has_others else ())}):
            if (listed := await _indexes_in(server, database)) is None:
                break
            found = {one.place: one for one in listed} | (found or {})
    return None if found is None else [*found.values()]


async def _indexes_in(server: Server, database: int) -> list[Index] | None:
    (names,) = await server.read(("FT._LIST",), database=database)
    if is_error(names, "NOPERM"):
        (info,) = await server.read(("INFO", "modules"))
        if not is_error(info) and facts_in(info).get("search_number_of_indexes") == "0":
            return []
        return [Index(None, obstacle=f"the source refuses to list them: {names}")]
    if is_error(names):
        return None
    if database:
        why = "the cluster has indexes only in database 0"
        return [Index(name, obstacle=why, database=database) for name in names]
    requests = [(command, name) for name in names for command in ("FT.INFO", "FT.SYNDUMP")]
    replies = await server.read(*requests, database=0) if names else []
    return [
        evolve(_described(name, info, synonyms), caveat="" if server.is_dynomite else _NOT_SHOWN)
        for name, info, synonyms in zip(names, replies[::2], replies[1::2], strict=True)
        if not _is_gone(info)
    ]


def _described(name: bytes, info: Any, synonyms: Any) -> Index:
    if is_error(info):
        return Index(name, obstacle=f"the source refuses to describe it: {info}")
    if is_error(synonyms, "NOPERM"):
        return Index(name, obstacle=f"the source refuses to show its synonyms: {synonyms}")
    if synonyms and not is_error(synonyms):
        return Index(name, obstacle="it has synonyms, which are not copied")
    try:
        return Index(name, creating_words(info))
    except MigrationError as why:
        return Index(name, obstacle=str(why))


def _is_gone(reply: Any) -> bool:
    return isinstance(reply, Exception) and any([words in str(reply).lower() for words in _GONE])


async def create(target: Target, index: Index) -> bool:
    """Create an index unless the cluster has it, or record why not. Returns whether the cluster has it."""
    if why := index.obstacle or await refusal_of(target, index):
        target.refuse(*index.place, why)
        return False
    target.refused.pop(index.place, None)
    if index.caveat:
        target.warn_once(index.caveat)
    return True


async def refusal_of(target: Target, index: Index) -> str:
    """Try to create an index. Returns why the cluster lacks it, or ""."""
    (reply,) = await target.execute(0, [index.request])
    if not isinstance(reply, ClientError):
        return ""
    if "already exists" not in str(reply):
        return str(reply)
    try:
        if are_alike(index.request, creating_words(await target.call(b"FT.INFO", index.request[1]))):
            return ""
    except MigrationError as why:
        return f"the cluster has an index of this name, which cannot be compared: {why}"
    return "the cluster has an index of this name with another definition: drop that, and start again"


async def drop(target: Target, index: Index) -> None:
    """Drop an index without its keys, or record why the cluster still has it."""
    (reply,) = await target.execute(0, [("FT.DROPINDEX", index.request[1])])
    if isinstance(reply, ClientError) and not _is_gone(reply):
        target.refuse(*index.place, f"not dropped: {reply}")
