"""The tags or words of a field, each with the documents that have it."""

from itertools import takewhile
from typing import Any, AnyStr

from sortedcontainers import SortedList

from trio_dynomite.search.column import ENTRY_BYTES
from trio_dynomite.search.found import Sliced
from trio_dynomite.search.pace import Pace
from trio_dynomite.search.query import Term

Postings = dict[int, Any]
"""The numbers of documents, each with the positions of a word in it, or with None for a tag."""
SHARDS = 64
"""A dictionary grows in one step, which would be long if it had all terms."""
_TERM_BYTES, _PAIR_BYTES, _POSTINGS_BYTES = 90, 56, 140


class Terms[AnyStr: (bytes, str)]:
    """An inverted index. Most terms have one document, so that takes only its number, or a pair."""

    def __init__(self) -> None:
        self._shards: list[dict[AnyStr, Any]] = [{} for _ in range(SHARDS)]
        self._sorted: SortedList[AnyStr] = SortedList()
        self.size = 0

    def add(self, term: AnyStr, number: int, positions: Any = None) -> bool:
        """Enter a document, or replace its positions. Return whether the term is new."""
        shard = self._shards[hash(term) % SHARDS]
        entry = shard.get(term)
        if type(entry) is dict:
            if number not in entry:
                self.size += ENTRY_BYTES
            entry[number] = positions
            return False
        if entry is None:
            self._sorted.add(term)
            self.size += _TERM_BYTES + len(term) + (0 if positions is None else _PAIR_BYTES)
        elif number not in (postings := _postings(entry)):
            postings[number] = positions
            shard[term] = postings
            self.size += _POSTINGS_BYTES + ENTRY_BYTES
            return False
        shard[term] = number if positions is None else (number, positions)
        return entry is None

    def discard(self, term: AnyStr, number: int) -> bool:
        """Take a document out, if it is there. Return whether it was the term's last."""
        shard = self._shards[hash(term) % SHARDS]
        entry = shard.get(term)
        if type(entry) is dict:
            if number in entry:
                del entry[number]
                self.size -= ENTRY_BYTES
                if len(entry) == 1:
                    last = entry.popitem()
                    shard[term] = last[0] if last[1] is None else last
                    self.size -= _POSTINGS_BYTES
            return False
        if number not in _postings(entry):
            return False
        del shard[term]
        self._sorted.remove(term)
        self.size -= _TERM_BYTES + len(term) + (0 if type(entry) is int else _PAIR_BYTES)
        return True

    def postings(self, term: AnyStr) -> Postings:
        """Return the documents of a term. The caller must not change them."""
        entry = self._shards[hash(term) % SHARDS].get(term)
        return entry if type(entry) is dict else _postings(entry)

    def expanded(self, text: AnyStr, ends: Term, pace: Pace) -> Sliced[list[AnyStr]]:
        """Return the terms that `text` matches with the open ends of `ends`."""
        if not ends.is_open_left:
            following = self._sorted.irange(text)
            return pace.gather(takewhile(lambda term: term.startswith(text), following), list, 4)
        if not ends.is_open_right:
            return pace.gather(self._sorted, lambda terms: [term for term in terms if term.endswith(text)], 3)
        return pace.gather(self._sorted, lambda terms: [term for term in terms if term.find(text) >= 0], 4)

    def contents(self, keys: dict[int, bytes]) -> object:
        """Return all terms in order, and their postings with keys in place of numbers."""
        return list(self._sorted), {
            term: {keys[number]: positions for number, positions in self.postings(term).items()}
            for shard in self._shards
            for term in shard
        }


def _postings(entry: int | tuple[int, Any] | None) -> Postings:
    return {} if entry is None else {entry: None} if isinstance(entry, int) else {entry[0]: entry[1]}
