"""Find the entries of a stream that no consumer gets: the cluster alone has them, and a group is past them.

A group has one position. When it reads at the source, it also moves over what applications have added in the
cluster meanwhile.
"""

from trio_dynomite.cli.migration.replacing import Replacer
from trio_dynomite.client.errors import ClientError
from trio_dynomite.commands.dump.dump import decode
from trio_dynomite.commands.streams.ids import id_argument
from trio_dynomite.data.databases import split

_PAGE = 1000
_SKIPPED = "a group at the source has moved past {}, which another client had added in the cluster"


async def report_skipped(replacer: Replacer, name: bytes) -> None:
    """Report a stream if the source's groups have passed an entry that it lacks. Raises MigrationError."""
    entry = replacer.ledger.get(name)
    kind, stream = ("", None) if entry is None else decode(entry.payload)
    if kind != "stream" or stream is None:
        return
    (database, key), start = split(name), b"-"
    position = max([group.last_id for group in stream.groups.values()], default=0)
    while True:
        (page,) = await replacer.target.execute(database, [("XRANGE", key, start, "+", "COUNT", _PAGE)])
        if isinstance(page, ClientError) or not page:
            return
        for text, _ in page:
            if (entry_id := id_argument(text)) > position:
                return
            if entry_id not in stream.entries:
                replacer.report(database, key, _SKIPPED.format(text.decode()))
                return
        start = b"(" + page[-1][0]
