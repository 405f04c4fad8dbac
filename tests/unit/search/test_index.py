"""What an index takes from documents, how it scores them, and what that costs."""

import gc
import math
import tracemalloc

import pytest
from attrs import evolve
from hypothesis import given
from hypothesis import strategies as st

from trio_dynomite.protocol.calls import Matches, Row
from trio_dynomite.search import query as q
from trio_dynomite.search.found import Document, Scope
from trio_dynomite.search.index import Index
from trio_dynomite.search.matching import find
from trio_dynomite.search.pace import finished
from trio_dynomite.search.ranking import merged
from trio_dynomite.search.schema import Definition, Field, Kind, Metric, Space
from trio_dynomite.search.words import STOPWORDS, pieces_of, words_in

TAG = Field(b"tag", b"tag", Kind.TAG, separator=b",")
NUMBER = Field(b"number", b"number", Kind.NUMERIC)
TEXT = Field(b"text", b"text", Kind.TEXT)
VECTOR = Field(b"v", b"v", Kind.VECTOR, space=Space("INT8", 1, Metric.L2))


def document(number, content, due_ms=0):
    return Document(b"k%d" % number, number % 16384, number % 16384, number + 1, due_ms, content)


def index_of(fields, contents, *, is_on_json=False):
    index = Index(Definition(b"i", is_on_json, (b"",), tuple(fields), STOPWORDS))
    for number, content in enumerate(contents):
        finished(index.put(document(number, content)))
    return index


def rows_of(index, condition, **options):
    return finished(find(index, q.Search(condition=condition, **options), Scope())).rows


def keys_of(index, condition, **options):
    return [row.key for row in rows_of(index, condition, **options)]


def tag(text, field=TAG):
    return q.Tags(field, (q.Term(text),))


def word(text):
    return q.Word((TEXT,), q.Term(text))


def test_words_are_split_at_separators_unless_these_are_escaped():
    assert words_in(r"Foo-bar.BAZ...a_b hello\-world Éa") == ["foo", "bar", "baz", "a_b", "hello-world", "éa"]


@given(st.text("aé\\- ", min_size=1, max_size=12), st.integers(0, 9))
def test_pieces_have_the_words_of_the_whole_text(part, shift):
    text = "x" * shift + (part + "a ") * 600
    assert [word for piece in pieces_of(text.encode()) for word in words_in(piece)] == words_in(text)


def test_a_very_long_word_is_cut_between_its_characters():
    assert "".join(pieces_of(("漢" * 2000).encode())) == "漢" * 2000


def test_tags_may_be_any_bytes():
    exact = evolve(TAG, name=b"exact", is_case_sensitive=True)
    index = index_of([TAG, exact, evolve(TEXT, source=b"tag")], [{b"tag": b"\xffA\xc3\x89 , b c"}])
    assert keys_of(index, tag("\udcffaé")) == keys_of(index, tag("B c")) == [b"k0"]
    assert keys_of(index, tag("\udcffAÉ", exact)) == keys_of(index, word("\udcffaé")) == [b"k0"]
    assert keys_of(index, tag("B c", exact)) == []


@pytest.mark.parametrize("text", [b"", b"x", b"nan", b"1_0", b"1 ", b"\xff"])
def test_a_wrong_number_leaves_a_hash_out_until_it_is_mended(text):
    index = index_of([NUMBER], [{b"number": text}])
    assert keys_of(index, q.Everything()) == []
    assert list(index.keys_in(0)) == [b"k0"]
    assert index.described(None, 1).last_failure[1].startswith(b"Invalid numeric value")
    finished(index.put(document(0, {b"number": b"-inf"})))
    assert keys_of(index, q.Range(NUMBER, -math.inf, 0)) == [b"k0"]
    assert index.described(None, 1).failures == 0


@pytest.mark.parametrize(
    ("field", "path", "text", "fits"),
    [
        (TAG, b"$.a", b'{"a":[true,null,"x"]}', True),
        (TAG, b"$.a", b"[1]", True),
        (TAG, b"$.a", b'{"a":1}', False),
        (TAG, b"$.a", b'{"a":{}}', False),
        (TAG, b"$.a[*]", b'{"a":[["x"],["y"]]}', False),
        (TEXT, b"$.a", b'{"a":true}', False),
        (TEXT, b"$.a[?(@.n==$.n)].x", b'{"a":[{"n":1,"x":2}],"n":1}', False),
        (NUMBER, b"$..a", b'{"a":1,"b":{"a":null}}', True),
        (NUMBER, b"$.a", b'{"a":"1"}', False),
        (NUMBER, b"$.a", b'{"a":false}', False),
        (VECTOR, b"$.a", b'{"a":null}', True),
        (VECTOR, b"$.a", b'{"a":"x"}', False),
        (VECTOR, b"$.a", b'{"a":[1,2]}', False),
        (VECTOR, b"$.a[*]", b'{"a":[[1],[2]]}', False),
    ],
)
def test_json_must_have_the_type_of_its_field(field, path, text, fits):
    described = index_of([evolve(field, source=path)], [text], is_on_json=True).described(None, 1)
    assert (described.documents, described.failures) == (fits, not fits)


def test_sortable_texts_of_hashes_lose_their_case():
    sortable = evolve(TEXT, name=b"sortable", is_sortable=True, is_indexed=False)
    index = index_of([TEXT, sortable], [{}, {b"text": b"B"}, {b"text": b"a"}, {b"text": b"a\0"}])
    assert keys_of(index, q.Everything(), order=q.Order(TEXT)) == [b"k1", b"k2", b"k3", b"k0"]
    assert keys_of(index, q.Everything(), order=q.Order(sortable, True)) == [b"k1", b"k3", b"k2", b"k0"]


def test_rows_have_the_distances_of_ranges_before_that_of_knn():
    index = index_of([VECTOR, TAG], [{b"v": b"\1"}, {b"v": b"\2"}, {b"v": b"\7", b"tag": b"a"}])
    near = q.Or((tag("a"), q.Near(VECTOR, b"\0", 4, b"range")))
    assert keys_of(index, near, order=q.Order(b"range", True)) == [b"k1", b"k0", b"k2"]
    rows = rows_of(index, near, nearest=q.Nearest(VECTOR, b"\5", 2, b"knn"), order=q.Order(b"knn"))
    assert [(row.value, row.distances) for row in rows] == [
        (4, [(b"knn", 4)]),
        (9, [(b"range", 4), (b"knn", 9)]),
    ]


BM25 = math.log(2) * 2.2 * sum(times / (times + 1.2 * (0.25 + 0.75 * 6 / 4)) for times in (1, 2))


@pytest.mark.parametrize(
    ("scorer", "score"),
    [
        ("BM25STD", BM25),
        ("BM25", BM25),
        ("BM25STD.TANH", math.tanh(BM25 / 4)),
        ("TFIDF", math.log2(3) * 3 / 3),
        ("TFIDF.DOCNORM", math.log2(3) * 3 / 6),
        ("DISMAX", 2),
        ("DOCSCORE", 1),
    ],
)
def test_scorers(scorer, score):
    index = index_of([TEXT], [{b"text": b"oak lamp lamps x x x"}, {b"text": b"the red desk"}])
    [row] = rows_of(index, q.Or((word("oak"), word("lamp"))), scorer=scorer)
    assert row.score == pytest.approx(score)


def test_long_values_take_many_slices_and_leave_nothing_behind():
    index = index_of([TAG, TEXT], [{b"text": b"lamp"}])
    before, many = index.contents(), b",".join(b"%d lamp" % number for number in range(3000))
    long = document(1, {b"tag": many, b"text": many})
    assert len(list(index.put(long))) > 20
    assert list(index.put(long)) == []
    assert keys_of(index, q.And((tag("2999 lamp"), q.Phrase((TEXT,), ("lamp", "2999", "lamp"))))) == [b"k1"]
    index.remove(1, b"k1")
    assert len(list(index.sweep(1))) > 20
    assert keys_of(index, word("lamp")) == [b"k0"]
    assert index.contents() == before


def test_new_expiry_times_replace_the_old_ones():
    index = index_of([TAG], [])
    sizes = set()
    for due_ms in range(1, 200):
        finished(index.put(document(0, {}, due_ms)))
        sizes.add(index.size)
    assert len(sizes) == 1
    assert [index.take_due(now_ms) for now_ms in (198, 199, 200)] == [[], [b"k0"], []]
    finished(index.put(document(0, {}, 199)))
    assert index.take_due(200) == [b"k0"]


def many_hashes():
    for number in range(4000):
        text = b"w%d lamps of w%d and oak" % (number, number // 3)
        yield {b"tag": b"all,t%d,u%d" % (number // 10, number), b"number": b"%d" % number, b"text": text}


def tracked_objects():
    """Other than dictionaries: Python tracks each of those, and a node's collector freezes them."""
    gc.collect()
    return sum(type(one) is not dict for one in gc.get_objects())


def test_the_size_is_near_the_truth_and_documents_add_only_dictionaries_to_the_collector():
    index_of([TEXT], [{b"text": b"lamp"}])
    objects = tracked_objects()
    tracemalloc.start()
    index = index_of([TAG, NUMBER, TEXT], many_hashes())
    used, _ = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    assert index.size == pytest.approx(used, rel=0.3)
    assert tracked_objects() - objects < 400


def test_an_intersection_starts_from_its_smallest_part():
    index = index_of([TAG, NUMBER, TEXT], many_hashes())
    large = (tag("all"), q.Not(tag("u71")), q.Range(NUMBER, 0, 9999), word("lamp"), q.Not(q.Not(tag("all"))))
    search = q.Search(condition=q.And((*large, tag("t7"))), order=q.Order(NUMBER))
    assert list(find(index, search, Scope())) == []
    assert finished(find(index, search, Scope())).total == 9
    deep = q.Search(condition=q.And(large), order=q.Order(NUMBER, True), offset=3000, limit=1)
    assert len(list(find(index, deep, Scope()))) > 10
    assert merged(deep, [finished(find(index, deep, Scope()))])[1][0].key == b"k999"


@given(st.lists(st.integers(0, 3), max_size=300), st.integers(0, 300))
def test_a_deep_page_is_merged_from_parts_of_any_lengths(owners, offset):
    rows = [Row(b"k", b"%03d" % number, 1.0, None, []) for number in range(len(owners))]
    lists = [[row for row, owner in zip(rows, owners, strict=True) if owner == part] for part in range(4)]
    search = q.Search(condition=q.Everything(), offset=offset)
    assert merged(search, [Matches(len(one), one) for one in lists]) == (len(rows), rows[offset:][:10])
