"""Turn a reply of FT.INFO into the FT.CREATE that makes the same index. No I/O.

RediSearch, valkey-search and nodes describe an index in different words. Whatever a reply shows is passed on,
also if nodes lack it: the cluster refuses that by name, unless its storage has the module.
"""

from collections import deque
from typing import Any

from attrs import astuple, evolve

from trio_dynomite.cli.migration.recorded import Words
from trio_dynomite.errors import CommandError, MigrationError
from trio_dynomite.search.creating import definition_of
from trio_dynomite.wording import quoted_text

_OF_INDEX = {
    b"key_type": b"ON",
    b"filter": b"FILTER",
    b"default_language": b"LANGUAGE",
    b"language_field": b"LANGUAGE_FIELD",
    b"default_score": b"SCORE",
    b"score_field": b"SCORE_FIELD",
    b"payload_field": b"PAYLOAD_FIELD",
}
"""The facts in `index_definition` that are one word, with their options."""
_FLAGS = (b"NOSTEM", b"CASESENSITIVE", b"WITHSUFFIXTRIE", b"INDEXEMPTY", b"INDEXMISSING")
_LAST_FLAGS = (b"SORTABLE", b"UNF", b"NOINDEX")
"""FT.CREATE wants these after the options of a field's type, and in this order."""
_SPELLINGS = {
    b"NO_STEM": b"NOSTEM",
    b"WITH_SUFFIX_TRIE": b"WITHSUFFIXTRIE",
    b"DIMENSIONS": b"DIM",
    b"DATA_TYPE": b"TYPE",
    b"NAME": b"ALGORITHM",
}
_NO_OPTIONS = (b"SIZE", b"CAPACITY", b"USER_INDEXED_MEMORY", b"SEARCH_MODE")
"""Facts about a field that are no options."""
_OF_VECTORS = (b"ALGORITHM", b"TYPE", b"DIM", b"DISTANCE_METRIC")
_PUNCTUATION = frozenset(b",.<>{}[]\"':;!@#$%^&*()-+=~/\\|?")
_MIN_STEM_SIZE = b"4"
"""These two are the defaults of valkey-search."""


def creating_words(info: Any) -> Words:
    """The request for a reply in RESP2. Raises MigrationError if that would make another index."""
    try:
        facts = _as_map(info)
        definition = _as_map(facts[b"index_definition"])
        is_on_json = definition[b"key_type"].upper() == b"JSON"
        schema = [word for one in facts[b"attributes"] for word in _field(one, is_on_json=is_on_json)]
        options = [*_scope(definition), *_text_options(facts)]
        return [b"FT.CREATE", facts[b"index_name"], *options, b"SCHEMA", *schema]
    except AttributeError, LookupError, TypeError, ValueError:
        raise MigrationError("its FT.INFO has a form that the importer does not know") from None


def are_alike(first: Words, second: Words) -> bool:
    """Whether two requests define an index that gives the same results."""
    try:
        return first == second or _essence(first) == _essence(second)
    except CommandError:
        return False


def _essence(request: Words) -> object:
    """The definition without the tuning of vectors, which changes no result."""
    definition = definition_of(request)
    fields = [evolve(one, space=one.space and evolve(one.space, tuning=())) for one in definition.fields]
    return astuple(evolve(definition, fields=tuple(fields)), recurse=False)


def _scope(definition: dict[bytes, Any]) -> Words:
    """The options that choose the keys, and what the index takes from each."""
    words = []
    for name, value in definition.items():
        if name == b"prefixes":
            words += [b"PREFIX", *_counted(value)] if any(value) else []
        elif name == b"indexes_all":
            words += [] if value == b"false" else [b"INDEXALL", b"ENABLE"]
        elif name not in _OF_INDEX:
            raise _unknown(name)
        elif value not in (b"", None):
            words += _OF_INDEX[name], _word(value)
    return words


def _text_options(facts: dict[bytes, Any]) -> Words:
    flags = facts.get(b"index_options")
    words = [*map(_word, flags)] if isinstance(flags, list) else []  # ElastiCache has a number there
    if (stopwords := facts.get(b"stopwords_list", facts.get(b"stop_words"))) is not None:
        words += b"STOPWORDS", *_counted(stopwords)
    if b"language" in facts:
        words += b"LANGUAGE", facts[b"language"]
    if _word(facts.get(b"with_offsets", 1)) == b"0":
        words.append(b"NOOFFSETS")
    if (size := _word(facts.get(b"min_stem_size", _MIN_STEM_SIZE))) != _MIN_STEM_SIZE:
        words += b"MINSTEMSIZE", size
    if frozenset(facts.get(b"punctuation", _PUNCTUATION)) != _PUNCTUATION:
        words += b"PUNCTUATION", facts[b"punctuation"]
    return words


def _field(described: list[Any], *, is_on_json: bool) -> Words:
    facts, flags = _facts_of_field(described)
    source, name, kind = facts.pop(b"IDENTIFIER"), facts.pop(b"ATTRIBUTE"), facts.pop(b"FIELD_TYPE")
    words = [source, *[b"AS", name] * (name != source), kind]
    if kind == b"VECTOR":
        if not all([one in facts for one in _OF_VECTORS]):
            raise MigrationError(f"FT.INFO does not show the form of the vectors in {quoted_text(name)}")
        words.append(facts.pop(b"ALGORITHM"))
        words += _counted([word for pair in facts.items() for word in pair])
    else:
        for option, value in facts.items():
            if option == b"COORD_SYSTEM":
                words.append(value)
            elif option not in (b"WEIGHT", b"SEPARATOR", b"PHONETIC"):
                raise _unknown(option)
            elif value or not is_on_json:  # no separator is the default there, and cannot be asked for
                words += option, value
    if kind == b"NUMERIC":
        flags.discard(b"UNF")
    return words + [flag for flag in (*_FLAGS, *_LAST_FLAGS) if flag in flags]


def _facts_of_field(described: list[Any]) -> tuple[dict[bytes, bytes], set[bytes]]:
    """The values and the flags, by their names in FT.CREATE.

    RediSearch lists the flags that are set. valkey-search lets 0 or 1 follow, and nests arrays."""
    facts, flags, rest = dict[bytes, bytes](), set[bytes](), deque(described)
    while rest:
        name = rest.popleft().upper()
        name = b"FIELD_TYPE" if name == b"TYPE" and b"FIELD_TYPE" not in facts else _SPELLINGS.get(name, name)
        if name in _FLAGS or name in _LAST_FLAGS:
            if not (rest and rest[0] in (0, 1, b"0", b"1")) or int(rest.popleft()):
                flags.add(name)
        elif not rest:
            raise _unknown(name)
        elif isinstance(value := rest.popleft(), list):
            rest.extendleft(reversed(value))
        elif name in (b"FLAT", b"HNSW"):  # as in FT.CREATE, with the number of the next words
            facts[b"ALGORITHM"] = name
        elif name not in _NO_OPTIONS:
            facts[name] = _word(value)
    return facts, flags


def _unknown(name: bytes) -> MigrationError:
    return MigrationError(f"FT.INFO shows {quoted_text(name)}, which the importer does not know")


def _as_map(reply: list[Any]) -> dict[bytes, Any]:
    return dict(zip(reply[::2], reply[1::2], strict=True))


def _counted(values: list[Any]) -> Words:
    return [_word(len(values)), *map(_word, values)]


def _word(value: bytes | int) -> bytes:
    return value if isinstance(value, bytes) else b"%d" % value
