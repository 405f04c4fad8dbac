"""Parse the query of FT.SEARCH: how its clauses combine.

| Query | Dialect 1 | Dialect 2 |
| --- | --- | --- |
| `a "b" \\| c` | `a ("b" \\| c)` | `(a "b") \\| c` |
| `a b \\| c` | `(a b) \\| c` | the same |
| `-a b` | `-(a b)` | `(-a) b` |
| `@f:a b` | `@f:(a b)` | `(@f:a) b` |
| `@f:a \\| b` | `@f:(a \\| b)` | `(@f:a) \\| b` |

Source: https://redis.io/docs/latest/develop/ai/search-and-query/advanced-concepts/dialects/
"""

import re

from trio_dynomite.errors import CommandError
from trio_dynomite.search.arguments import unsupported
from trio_dynomite.search.clauses import NOTHING, Clauses
from trio_dynomite.search.query import (
    And,
    Everything,
    Nearest,
    Node,
    Not,
    Optional,
    Or,
    Phrase,
    StopWord,
    Word,
)
from trio_dynomite.search.schema import Field

DEPTH_MAX = 100
"""The levels of groups, negations and field scopes."""

type _Scope = tuple[Field, ...] | None
"""The text fields in which words are searched; None: all."""
_EVERYTHING = Everything()
_STAR = re.compile(rb"\s*+(?:\*|\(\s*+\*\s*+\)|\(\s*+\(\s*+\*\s*+\)\s*+\))\s*+(?:=>|\Z)")
_ENDS = frozenset(["end", "close", "knn", "or"])
"""The tokens that end an intersection."""
_REACH = {"not": _ENDS | {"not", "optional", "phrase"}, "optional": _ENDS | {"optional"}}
"""In dialect 1, `-` and `~` apply to everything up to one of these."""


class Parser(Clauses):
    """Has a method for each rule of the grammar. These return None for a part that has only stop words."""

    __slots__ = ()

    def query(self) -> tuple[Node, Nearest | None]:
        """Return the condition and the KNN clause. Raises CommandError."""
        condition: Node | None = None
        if self.kind in ("star", "open") and _STAR.match(self.token.string):
            condition = _EVERYTHING
            while self.kind in ("star", "open", "close"):
                self.advance()
        elif self.kind != "end":
            condition = self._expression(None, 0)
        nearest = self.nearest() if self.kind == "knn" else None
        if self.kind != "end":
            raise self.error()
        return condition or NOTHING, nearest

    def _expression(self, scope: _Scope, depth: int) -> Node | None:
        if self.dialect == 1:
            return self._old_intersection(scope, depth, _ENDS)
        choices = []
        while True:
            parts = [self._operand(scope, depth)]
            while self.kind not in _ENDS:
                parts.append(self._operand(scope, depth))
            choices.append(_joined(And, _without_stop_words(parts)))
            if self.kind != "or":
                return _joined(Or, choices)
            self.advance()

    def _old_intersection(self, scope: _Scope, depth: int, ends: frozenset[str]) -> Node | None:
        parts = [self._old_union(scope, depth)]
        while self.kind not in ends:
            parts.append(self._old_union(scope, depth))
        return _joined(And, parts)

    def _old_union(self, scope: _Scope, depth: int) -> Node | None:
        """In dialect 1, `|` binds more tightly than a space, except between plain words."""
        choices: list[Node | None] = []
        while True:
            is_word = self.kind == "word" and self._is_plain()
            node = self._operand(scope, depth)
            if is_word:
                words = [node]
                while self.kind == "word" and self._is_plain():
                    words.append(self._operand(scope, depth))
                node = _joined(And, words)
            if self.kind != "or":
                return _joined(Or, [*choices, node]) if choices else node
            choices.append(node)
            self.advance()

    def _is_plain(self) -> bool:
        return self.token.group("left", "right") == (None, None)

    def _operand(self, scope: _Scope, depth: int) -> Node | None:
        self.count_terms(1)
        kind = self.kind
        node: Node | None
        if kind == "tags":
            node = self.tags()
        elif kind == "range":
            node = self.range()
        elif kind == "word":
            node = self.word(scope)
        elif kind in ("open", "scope", "not", "optional"):
            if depth == DEPTH_MAX:
                raise CommandError(f"ERR the query is nested more than {DEPTH_MAX} levels deep")
            if kind != "open":
                return self._prefixed(kind, scope, depth + 1)
            self.advance()
            node = self._expression(scope, depth + 1)
            if self.kind != "close":
                raise self.error()
        else:
            node = self._rare_clause(scope)
        self.advance()
        if self.kind == "attributes":
            node = self.with_attributes(node)
            self.advance()
        return node

    def _prefixed(self, kind: str, scope: _Scope, depth: int) -> Node | None:
        if kind == "scope":
            scope = self.scope(scope)
            self.advance()
            return self._old_union(scope, depth) if self.dialect == 1 else self._operand(scope, depth)
        self.advance()
        if self.dialect == 1:
            part = self._old_intersection(scope, depth, _REACH[kind])
        else:
            part = self._operand(scope, depth)
        if part is None:
            return None
        return Not(part) if kind == "not" else Optional(part)

    def _rare_clause(self, scope: _Scope) -> Node | None:
        match self.kind:
            case "phrase":
                return self.phrase(scope)
            case "near":
                return self.near()
            case "comparison":
                return self.comparison()
            case "missing":
                return self.missing()
            case "fuzzy":
                raise unsupported("fuzzy matching (%...%)")
            case "wildcard":
                raise unsupported("wildcard matching (w'...')")
        raise self.error()


def _without_stop_words(parts: list[Node | None]) -> list[Node | None]:
    """Leave out the parameters that are stop words, if other words are searched in their fields.

    Alone, they stay: a parameter is a value, so it must not take a field's condition out of the query."""
    if StopWord not in map(type, parts):
        return parts
    searched = {one.fields for one in parts if isinstance(one, (Word, Phrase)) and type(one) is not StopWord}
    return [one for one in parts if type(one) is not StopWord or one.fields not in searched]


def _joined(junction: type[And | Or], parts: list[Node | None]) -> Node | None:
    """Combine parts, without stop words. Inner junctions of the same kind are merged, for the planner."""
    if len(parts) == 1:
        return parts[0]
    flat: list[Node] = []
    for part in parts:
        if type(part) is junction and part.parts:
            flat += part.parts
        elif part is not None:
            flat.append(part)
    if len(flat) > 1:
        return junction(tuple(flat))
    return flat[0] if flat else None
