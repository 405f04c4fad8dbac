"""A parsed FT.SEARCH. Its fields exist and have the right kinds, and parameters have become values."""

from attrs import frozen

from trio_dynomite.search.schema import Field


@frozen
class Term:
    """A word or a tag, without escapes and in its own case. Open ends make it a prefix, suffix or infix."""

    text: str
    is_open_left: bool = False
    is_open_right: bool = False


@frozen
class Everything:
    """`*`"""


@frozen
class Tags:
    """`@field:{a|b*}`: one of these tags."""

    field: Field
    terms: tuple[Term, ...]


@frozen
class Range:
    """`@field:[low high]`, with both ends. An excluded end has become the next float."""

    field: Field
    low: float
    high: float


@frozen
class Word:
    """A word in one of some text fields."""

    fields: tuple[Field, ...]
    term: Term
    is_stemmed: bool = True


@frozen
class StopWord(Word):
    """A parameter's value that no index has, and that so matches nothing."""


@frozen
class Phrase:
    """Words that follow each other in one of some text fields. The empty text is a phrase without words."""

    fields: tuple[Field, ...]
    words: tuple[str, ...]


@frozen
class Missing:
    """`ismissing(@field)`"""

    field: Field


@frozen
class Near:
    """`@field:[VECTOR_RANGE radius $vector]`"""

    field: Field
    vector: bytes
    radius: float
    name: bytes | None = None
    """Under which the reply has the distance."""


@frozen
class And:
    """All parts. Without any, as for a query of stop words, nothing matches."""

    parts: tuple[Node, ...]


@frozen
class Or:
    """One of the parts."""

    parts: tuple[Node, ...]


@frozen
class Not:
    """`-part`"""

    part: Node


@frozen
class Optional:
    """`~part`: it matches everything, and adds to the score of what its part matches."""

    part: Node


Node = Everything | Tags | Range | Word | Phrase | Missing | Near | And | Or | Not | Optional


@frozen
class Nearest:
    """`=>[KNN count @field $vector AS name]`: of the matches, keep those that are nearest."""

    field: Field
    vector: bytes
    count: int
    name: bytes


@frozen
class Order:
    """SORTBY: a field, or the name of a distance."""

    by: Field | bytes
    is_descending: bool = False


@frozen(kw_only=True)
class Search:
    """The whole request."""

    condition: Node
    nearest: Nearest | None = None
    order: Order | None = None
    offset: int = 0
    limit: int = 10
    returned: tuple[tuple[bytes, bytes], ...] | None = None
    """RETURN: a name, field or path, and what the reply calls it. None: everything; empty: NOCONTENT."""
    with_scores: bool = False
    scorer: str = "BM25STD"
    dialect: int = 1
    timeout_ms: int = 0
    """0: the node's."""
