"""Run a search on the index of one replica."""

from collections.abc import Callable
from typing import Any

from attrs import evolve

from trio_dynomite.data.stamp import STAMP_BYTES
from trio_dynomite.protocol.calls import Matches, Row, Statistics
from trio_dynomite.search import query
from trio_dynomite.search.found import Document, Scope, Sliced
from trio_dynomite.search.index import Index
from trio_dynomite.search.pace import finished
from trio_dynomite.search.plans import (
    All,
    Among,
    AnyTerm,
    Between,
    Complement,
    Intersection,
    Plan,
    Run,
    Sequel,
    Union,
    Within,
    Words,
)
from trio_dynomite.search.query import Nearest, Node, Search
from trio_dynomite.search.ranking import best, rank_of
from trio_dynomite.search.schema import Definition, Field, Kind
from trio_dynomite.search.scoring import Forms, Scoring
from trio_dynomite.search.tags import TagColumn
from trio_dynomite.search.terms import Terms
from trio_dynomite.search.texts import EMPTY, TextColumn
from trio_dynomite.search.words import lowered

SORTED_BYTES = 1024
"""Texts and tags are sorted by their beginnings."""
_STEPS_A_NODE, _STEPS_A_TERM, _STEPS_A_ROW, _STEPS_A_PERMISSION = 64, 12, 24, 48
Distances = list[tuple[bytes, dict[int, float]]]


def find(index: Index, search: Search, scope: Scope) -> Sliced[Matches]:
    """Return the best `offset + limit` matches, or with KNN all its nearest in order of their distances."""
    return _Finding(index, search, scope).matches()


def satisfies(definition: Definition, search: Search, document: Document) -> bool:
    """Whether a document matches the condition of a search, and has the vector for its KNN."""
    index = Index(definition)
    finished(index.put(document))
    nearest = search.nearest and evolve(search.nearest, count=1)
    counting = Search(condition=search.condition, nearest=nearest, limit=0, scorer="DOCSCORE")
    return finished(find(index, counting, Scope())).total > 0


class _Finding(Run):
    """One search."""

    __slots__ = ("_named", "_scope", "_search", "_words")

    def __init__(self, index: Index, search: Search, scope: Scope) -> None:
        super().__init__(index, scope.positions)
        self._search, self._scope = search, scope
        self._words: list[Forms] = []
        """Those that add to the scores, in an order that depends only on the query."""
        self._named: list[tuple[bytes, Within]] = []

    def matches(self) -> Sliced[Matches]:
        search, scope, index = self._search, self._scope, self.index
        plan = yield from self._planned(search.condition)
        count = search.offset + search.limit if search.limit else 0
        if count and self._needs_scores and scope.positions is not None and scope.statistics is None:
            return Matches(0, [], (yield from self._statistics()))
        is_all = type(plan) is All and scope.may_read is None and scope.keys is None
        if search.nearest is not None:
            among = None if is_all else (yield from self._found(plan))
            numbers, nearest = yield from self._nearest(search.nearest, among)
            distances = [*(yield from self._distances(numbers)), (search.nearest.name, nearest)]
            scores: Any = (yield from self._scores(plan, numbers)) if count else None
            return Matches(len(numbers), (yield from self._rows(numbers, scores, distances)))
        if is_all and not count:
            return Matches(index.described(scope.positions, 1).documents, [])
        numbers = yield from self._found(plan)
        total = len(numbers)
        if not count or not total:
            return Matches(total, [])
        distances = (yield from self._distances(numbers)) if self._named else []
        if search.order is None:
            scores = yield from self._scores(plan, numbers)
            ranks_of = None if scores is None else lambda batch: [-scores[number] for number in batch]
            numbers = yield from best(numbers, ranks_of, index.ties, count, self)
        else:
            numbers = yield from self._sorted(numbers, search.order, distances, count)
            scores = (yield from self._scores(plan, numbers)) if search.with_scores else None
        return Matches(total, (yield from self._rows(numbers, scores, distances)))

    def _found(self, plan: Plan) -> Sliced[list[int]]:
        """Return the matches within the scope."""
        index, scope = self.index, self._scope
        if scope.keys is None:
            numbers = yield from plan.listed()
        else:
            known = yield from self.gather(scope.keys, self._numbers_of, _STEPS_A_TERM)
            numbers = yield from plan.kept((yield from self.distinct(known, len(known))))
        numbers = yield from self._held(numbers)
        if (may_read := scope.may_read) is not None:
            ties = index.ties
            numbers = yield from self.gather(
                numbers,
                lambda batch: [n for n in batch if may_read(ties[n][STAMP_BYTES:])],
                _STEPS_A_PERMISSION,
            )
        return numbers

    def _held(self, numbers: list[int]) -> Sliced[list[int]]:
        """Return those documents that still exist, and are in this part of the ring."""
        index, scope = self.index, self._scope
        if index.leaving:
            numbers = yield from self.gather(
                numbers, lambda batch: [n for n in batch if index.is_searched[n]]
            )
        if scope.positions is not None:
            start, stop, at = scope.positions.start, scope.positions.stop, index.positions
            numbers = yield from self.gather(
                numbers, lambda batch: [n for n in batch if start <= at[n] < stop], 2
            )
        return numbers

    def _statistics(self) -> Sliced[Statistics]:
        index, positions, frequencies = self.index, self._scope.positions, []
        for forms in self._words:
            plans = [plan for _, plan in forms if plan.count]
            if positions is None and not index.leaving and sum(len(plan.names) for plan in plans) == 1:
                frequencies.append(plans[0].count)
            else:
                numbers = yield from Union(self, plans).listed()
                held = yield from self._held(numbers)
                frequencies.append(len(held))
        if positions is None:
            return Statistics(index.count, index.length, frequencies)
        start, stop = positions.start, positions.stop
        lengths = yield from self.gather(
            index.lengths.items(), lambda batch: [sum([words for at, words in batch if start <= at < stop])]
        )
        return Statistics(index.described(positions, 1).documents, sum(lengths), frequencies)

    def _numbers_of(self, keys: list[tuple[int, bytes]]) -> list[int]:
        numbers = [self.index.number_of(slot, key) for slot, key in keys]
        return [number for number in numbers if number is not None and self.index.is_searched[number]]

    def _nearest(self, knn: Nearest, among: list[int] | None) -> Sliced[tuple[list[int], dict[int, float]]]:
        vectors = self.index.vectors[knn.field.name]
        if not knn.count:
            return [], {}
        pairs = yield from vectors.nearest(knn.vector, knn.count + 1, among, self.positions)
        distances: dict[int, float] = {}
        if len(pairs) > knn.count and pairs[-1][0] == pairs[-2][0]:
            # Numbers differ between replicas, so stamps must choose among all that are equally far.
            distances = yield from vectors.within(knn.vector, pairs[-1][0], among, self.positions)
        yield from self.gather(pairs, lambda batch: distances.update({n: far for far, n in batch}), 4)
        numbers = yield from self.gather(distances, iter)
        ranks_of = _each(distances.get)
        return (yield from best(numbers, ranks_of, self.index.ties, knn.count, self)), distances

    def _distances(self, numbers: list[int]) -> Sliced[Distances]:
        found = []
        for name, plan in self._named:
            found.append((name, (yield from plan.distances(numbers))))
        return found

    def _scores(self, plan: Plan, numbers: list[int]) -> Sliced[Any]:
        """Return the scores by numbers, or None if nobody needs them or all have that of the definition."""
        if not self._needs_scores:
            return None
        statistics = self._scope.statistics or (yield from self._statistics())
        return (yield from Scoring(self, self._search.scorer, self._words, statistics).scores(plan, numbers))

    @property
    def _needs_scores(self) -> bool:
        search = self._search
        return (
            bool(self._words) and search.scorer != "DOCSCORE" and (search.order is None or search.with_scores)
        )

    def _sorted(
        self, numbers: list[int], order: query.Order, distances: Distances, count: int
    ) -> Sliced[list[int]]:
        values_of, ties = self._sort_values(distances), self.index.ties
        is_text = isinstance(order.by, Field) and order.by.kind is not Kind.NUMERIC

        def descending(batch: list[int]) -> list[Any]:
            if is_text:
                return [rank_of(value, True) for value in values_of(batch)]
            return [value and -value for value in values_of(batch)]

        return best(
            numbers, descending if order.is_descending else values_of, ties, count, self, 32 if is_text else 8
        )

    def _sort_values(self, distances: Distances) -> Callable[[list[int]], list[Any]]:
        """Return the function that finds the values of SORTBY for some numbers."""
        order = self._search.order
        if order is None or not isinstance(order.by, Field):
            return _each(dict(distances).get(order.by if order else None, {}).get)  # type: ignore[arg-type]
        field, column = order.by, self.index.columns.get(order.by.name)
        if column is None:
            return lambda batch: [None] * len(batch)
        values = column.values
        if field.kind is Kind.NUMERIC:
            return (
                _each(lambda n: _first(values[n]))
                if column.arrays
                else lambda batch: [values[n] for n in batch]
            )
        keeps_case = field.is_unnormalized or field.is_case_sensitive or self.index.definition.is_on_json
        fold = lowered if field.is_sortable and not keeps_case else bytes
        return _each(lambda n: (text := _first(values[n])) and fold(text[:SORTED_BYTES]))

    def _rows(self, numbers: list[int], scores: Any, distances: Distances) -> Sliced[list[Row]]:
        ties, score, values_of = self.index.ties, self.index.definition.score, self._sort_values(distances)

        def rows(batch: list[int]) -> list[Row]:
            return [
                Row(
                    ties[n][STAMP_BYTES:],
                    ties[n][:STAMP_BYTES],
                    score if scores is None else scores[n],
                    value,
                    [(name, known[n]) for name, known in distances if n in known] if distances else [],
                )
                for n, value in zip(batch, values_of(batch), strict=True)
            ]

        return self.gather(numbers, rows, _STEPS_A_ROW + 2 * len(distances))

    def _planned(self, node: Node) -> Sliced[Plan]:
        if self.is_due(_STEPS_A_NODE):
            yield
        if isinstance(node, query.Tags):
            return (yield from self._tags(node))
        if isinstance(node, query.Range):
            return Between(self, node)
        if isinstance(node, (query.And, query.Or)):
            parts = []
            for part in node.parts:
                parts.append((yield from self._planned(part)))
            return Intersection(self, parts) if parts and isinstance(node, query.And) else Union(self, parts)
        if isinstance(node, query.Word):
            return (yield from self._word(node))
        if isinstance(node, query.Phrase):
            return (yield from self._phrase(node))
        if isinstance(node, query.Not):
            before = len(self._words)
            plan = yield from self._planned(node.part)
            del self._words[before:]
            return Complement(self, plan)
        if isinstance(node, query.Optional):
            return All(self, (yield from self._planned(node.part)))
        if isinstance(node, query.Missing):
            return Among(self, self.index.missing.get(node.field.name, {}))
        if isinstance(node, query.Near):
            within = Within(self, node)
            if node.name is not None:
                self._named.append((node.name, within))
            return within
        return All(self)

    def _tags(self, node: query.Tags) -> Sliced[Plan]:
        column: TagColumn = self.index.columns[node.field.name]
        names: list[bytes] = []
        for term in node.terms:
            text = column.folded(term.text.encode("utf-8", "surrogateescape"))
            if term.is_open_left or term.is_open_right:
                names += yield from column.terms.expanded(text, term, self)
            elif len(node.terms) == 1:
                return Among(self, column.terms.postings(text))
            else:
                names.append(text)
            if self.is_due(_STEPS_A_TERM):
                yield
        return (yield from self._any_of(column.terms, names))

    def _word(self, node: query.Word) -> Sliced[Plan]:
        term, text, forms = node.term, node.term.text.lower(), []
        for field in node.fields:
            column: TextColumn = self.index.columns[field.name]
            if term.is_open_left or term.is_open_right:
                names = yield from column.terms.expanded(text, term, self)
            else:
                names = column.forms_of(text) if node.is_stemmed else [text]
            forms.append((field.weight, (yield from self._any_of(column.terms, names))))
        self._words.append(forms)
        return Words(self, [plan for _, plan in forms], [forms])

    def _phrase(self, node: query.Phrase) -> Sliced[Plan]:
        stopwords = self.index.definition.stopwords
        words = (
            [word for word in map(str.lower, node.words) if word not in stopwords] if node.words else [EMPTY]
        )
        columns: list[TextColumn] = [self.index.columns[field.name] for field in node.fields] if words else []
        scored: list[Forms] = [[] for _ in words]
        parts = []
        for field, column in zip(node.fields, columns, strict=False):
            for word, forms in zip(words, scored, strict=True):
                forms.append((field.weight, (yield from self._any_of(column.terms, [word]))))
            parts.append(Sequel(self, column, words))
        if not node.words:
            return Union(self, parts)
        self._words += scored
        return Words(self, parts, scored)

    def _any_of(self, terms: Terms[Any], names: list[Any]) -> Sliced[AnyTerm]:
        counts = yield from self.gather(
            names, lambda batch: [sum(map(len, map(terms.postings, batch)))], _STEPS_A_TERM
        )
        return AnyTerm(self, terms, names, sum(counts))


def _each(function: Callable[[int], Any]) -> Callable[[list[int]], list[Any]]:
    return lambda batch: list(map(function, batch))


def _first(value: Any) -> Any:
    return (value[0] if value else None) if type(value) is tuple else value
