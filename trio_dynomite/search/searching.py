"""Ask the replicas of all ranges about an index, and combine their answers."""

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any

from attrs import define

from trio_dynomite.commands.repeats import TOO_LONG
from trio_dynomite.commands.scripting.shared import INDEX
from trio_dynomite.coordinator.all_keys.walk import Walk, Walks, divided, stretches
from trio_dynomite.coordinator.requests.request import ReplyTo
from trio_dynomite.data.stamp import pack
from trio_dynomite.model import Level
from trio_dynomite.protocol.calls import AskIndex, DescribeIndex, Indexed, Matches, Row, SearchIndex
from trio_dynomite.protocol.replies import error
from trio_dynomite.search.info import info_reply
from trio_dynomite.search.query import Search
from trio_dynomite.search.ranking import merged, summed
from trio_dynomite.search.replies import search_reply
from trio_dynomite.storage.contract import SLOTS

if TYPE_CHECKING:
    from trio_dynomite.search.indexes import Indexes

_OFFSET_MAX = 100
"""Up to this offset, replicas send the fields of the rows before the page, too. That saves a round trip."""
_TOO_LONG = error(TOO_LONG)


@define(eq=False)
class Asking:
    """One client's request on an index that exists."""

    indexes: Indexes
    name: bytes
    level: Level
    resp: int
    readable: list[bytes] | None
    """The patterns of the keys that its user may read; None: all."""

    @property
    def stamp(self) -> int:
        """That of the last creation or deletion of an index with this name."""
        return self.indexes.shared.newest(INDEX + self.name)

    def describe(self, done: Callable[[bytes], None], *, lists_definition: bool) -> None:
        """FT.INFO"""
        definition = self.indexes.known[self.name].definition

        def described(parts: list[Indexed]) -> None:
            done(info_reply(definition, parts, self.resp, lists_definition=lists_definition))

        self._gather(self._call(DescribeIndex), described, done)

    def search(self, args: list[bytes], done: Callable[[bytes], None]) -> None:
        """FT.SEARCH. Raises CommandError."""
        search = self.indexes.parsed(self.indexes.known[self.name].definition, args)
        has_content = search.returned != () and search.offset <= _OFFSET_MAX
        self._find(search, self._call(SearchIndex, args=args), done, has_content=has_content)

    def _find(
        self,
        search: Search,
        call: Callable[..., AskIndex],
        done: Callable[[bytes], None],
        *,
        has_content: bool,
    ) -> None:
        """Find the page. Unless all rows come with their fields, ask for those of the page afterwards."""

        def found(parts: list[Matches]) -> None:
            if (statistics := summed(parts)) is not None:
                self._find(search, partial(call, statistics=statistics), done, has_content=has_content)
                return
            total, page = merged(search, parts)
            if page and search.returned != () and not has_content:
                again = partial(call, has_content=True, limit=len(page), only=[row.key for row in page])
                self._gather(again, partial(filled, total, page), done)
            else:
                done(search_reply(search, total, page, self.resp))

        def filled(total: int, page: list[Row], parts: list[Matches]) -> None:
            rows = {row.key: row for part in parts for row in part.rows}
            done(search_reply(search, total, [rows[one.key] for one in page if one.key in rows], self.resp))

        def failed(failure: bytes) -> None:
            if has_content and failure == _TOO_LONG:  # the rows of the page alone may fit
                self._find(search, call, done, has_content=False)
            else:
                done(failure)

        self._gather(partial(call, has_content=has_content), found, failed)

    def list_keys(
        self, most: int, then: Callable[[list[bytes]], None], fail: Callable[[bytes], None]
    ) -> None:
        """Find the keys of some documents: up to `most` in each range."""
        call = self._call(SearchIndex, args=[b"FT.SEARCH", self.name, b"*"], has_content=False, limit=most)
        self._gather(call, lambda parts: then([row.key for part in parts for row in part.rows]), fail)

    def _call(self, form: type[AskIndex], **fields: Any) -> Callable[..., AskIndex]:
        index: dict[str, Any] = {
            "index": self.name,
            "digest": self.indexes.known[self.name].digest,
            "stamp": pack(self.stamp),
            "readable": self.readable,
        }
        return partial(form, level=self.level, **index, **fields)

    def _gather(
        self,
        call: Callable[[int, int], AskIndex],
        then: Callable[[list[Any]], None],
        fail: Callable[[bytes], None],
    ) -> None:
        """Call `then` with the answers for the whole ring, or else `fail` with an error."""
        coordinator, answers = self.indexes.coordinator, list[Any]()

        def fold(answer: Any) -> bool:
            answers.append(answer)
            return True

        def ended(failure: bytes) -> None:
            if failure:
                fail(failure)
            else:
                then(answers)

        elsewhere = self.indexes.leaves_to_others
        walks = [
            Walk(coordinator.walker, call, iter(part), fold, bytes, self.level, prefers_others=elsewhere)
            for part in divided(stretches(coordinator.table, SLOTS), self.level)
        ]
        if (reply := Walks(walks, bytes).start(lambda: ReplyTo(ended))) is not None:
            ended(reply)
