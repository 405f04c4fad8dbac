"""SORT and SORT_RO (https://valkey.io/commands/sort/): the elements of a list, set or sorted set in order.

They are ordered by the numbers that they spell, or that other keys hold for them (BY), and by their bytes
where those are equal. ALPHA orders by bytes, whatever the locale. BY a pattern without a star leaves them as
they stand. In Valkey's cluster mode BY and GET are restricted; here they may name any keys of the
sorted key's database.
"""

from collections.abc import Callable

from trio_dynomite.commands.keys.sort_options import SortOptions, patterns, sort_options
from trio_dynomite.commands.keyspace import Keyspace
from trio_dynomite.commands.repeats import ELEMENT_BYTES, REPEATED_MAX, Repeats
from trio_dynomite.commands.sets.intsets import is_intset
from trio_dynomite.commands.sorted_sets.scores import score_argument
from trio_dynomite.data.databases import key_of, name_of, split
from trio_dynomite.data.uses import Uses
from trio_dynomite.protocol.replies import integer, values_reply

_NO_NUMBER = "ERR One or more scores can't be converted into double"
_FREE_PATTERNS = 16
"""Up to this number of short patterns, the work counts as growing only with the sorted key."""


def sort(ks: Keyspace, args: list[bytes]) -> bytes:
    """SORT key [BY pattern] [LIMIT offset count] [GET pattern ...] [ASC | DESC] [ALPHA] [STORE key]."""
    options = sort_options(args, may_store=True)
    values = _values(ks, args[1], options)
    if options.store is None:
        return values_reply(values, ks.resp)
    _store(ks, options.store, [value or b"" for value in values])
    return integer(len(values))


def sort_ro(ks: Keyspace, args: list[bytes]) -> bytes:
    """SORT_RO key [BY pattern] [LIMIT offset count] [GET pattern ...] [ASC | DESC] [ALPHA]."""
    return values_reply(_values(ks, args[1], sort_options(args, may_store=False)), ks.resp)


def _store(ks: Keyspace, key: bytes, values: list[bytes]) -> None:
    """Replace `key` by this list; without values, delete it."""
    ks.check_copy(0, sum(map(len, values)))
    with ks.replacing(key) as existed:
        if values:
            ks.list_at(key).push(values, left=False)
    if ks.wants_events and (values or existed):
        ks.event("sortstore" if values else "del", key)


def _values(ks: Keyspace, key: bytes, options: SortOptions) -> list[bytes | None]:
    """Return the elements that LIMIT selects, or for each of them the values that GET's patterns find."""
    repeats = ks.repeats()
    elements = _chosen(ks, key, options, repeats)
    if not options.gets:
        return list(elements)
    finders = [_finder(ks, key, pattern, repeats) for pattern in options.gets]
    return [find(element) for element in elements for find in finders]


def _lookup_bytes(options: SortOptions, elements: list[bytes]) -> int:
    """Return what it costs to make a name of each pattern with each element, beyond the free patterns."""
    used = options.gets if options.by is None else [options.by, *options.gets]
    for_each = sum([ELEMENT_BYTES + len(pattern) for pattern in used]) - 2 * ELEMENT_BYTES * _FREE_PATTERNS
    further = len(used) - _FREE_PATTERNS
    return max(for_each, 0) * len(elements) + (further * sum(map(len, elements)) if further > 0 else 0)


def _is_page(kind: str | None, options: SortOptions) -> bool:
    """Whether the elements are a slice of the key, and so known without any other key."""
    return options.keeps_order and kind != "set"


def _candidates(ks: Keyspace, key: bytes, kind: str | None, options: SortOptions) -> list[bytes]:
    """Return the elements for which the patterns may be needed."""
    return _slice(ks, key, kind, options) if _is_page(kind, options) else _elements(ks, key, kind)


def _chosen(ks: Keyspace, key: bytes, options: SortOptions, repeats: Repeats) -> list[bytes]:
    kind = ks.kind(key)
    elements = _candidates(ks, key, kind, options)
    repeats.spend(_lookup_bytes(options, elements))
    if _is_page(kind, options):
        return elements
    if not options.keeps_order:
        elements = _ordered(ks, key, elements, options, repeats)
    elif options.store is None and not _is_in_script(ks) and is_intset(elements):
        elements.sort(key=int)
    else:
        # As in Valkey for STORE and scripts. The result must not depend on how a node orders a set.
        elements.sort(reverse=options.descending)
    first, end = options.bounds(len(elements))
    return elements[first:end]


def _is_in_script(ks: Keyspace) -> bool:
    return ks.scripts is not None and ks.scripts.is_running


def _slice(ks: Keyspace, key: bytes, kind: str | None, options: SortOptions) -> list[bytes]:
    """Return what LIMIT selects from a list or sorted set in its own order, or backwards (DESC), without
    reading more."""
    size = len(ks.sorted_set_at(key) if kind == "zset" else ks.list_at(key))
    first, end = options.bounds(size)
    if options.descending:
        first, end = size - end, size - first
    if kind == "zset":
        found = [member for member, _ in ks.sorted_set_at(key).slice(first, end)]
    else:
        found = ks.list_at(key).slice(first, end)
    return found[::-1] if options.descending else found


def _elements(ks: Keyspace, key: bytes, kind: str | None) -> list[bytes]:
    if kind == "set":
        return list(ks.set_at(key))
    if kind == "zset":
        members = ks.sorted_set_at(key)
        return [member for member, _ in members.slice(0, len(members))]
    return list(ks.list_at(key))


def _ordered(
    ks: Keyspace, key: bytes, elements: list[bytes], options: SortOptions, repeats: Repeats
) -> list[bytes]:
    backwards = options.descending
    if options.by is None and options.alpha:
        return sorted(elements, reverse=backwards)
    if options.by is None:
        numbers = [_number(element) for element in elements]
        return _by_number(numbers, elements, backwards)
    find = _finder(ks, key, options.by, repeats)
    weights = [find(element) for element in elements]
    if options.alpha:
        # An element without a weight comes first, before one whose weight is empty.
        order = [(weight is not None, weight or b"") for weight in weights]
        places = sorted(range(len(order)), key=order.__getitem__, reverse=backwards)
        return [elements[place] for place in places]
    return _by_number([0.0 if weight is None else _number(weight) for weight in weights], elements, backwards)


def _by_number(numbers: list[float], elements: list[bytes], backwards: bool) -> list[bytes]:
    return [element for _, element in sorted(zip(numbers, elements, strict=True), reverse=backwards)]


def _number(text: bytes) -> float:
    # Redis reads a C string here, which ends at a zero byte.
    return score_argument(text.partition(b"\0")[0], _NO_NUMBER)


def weight_keys(ks: Keyspace, args: list[bytes]) -> list[bytes]:
    """Return the keys that BY and GET refer to, for `CommandSpec.more_keys`."""
    found = patterns(args)
    with ks.uncounted():
        if not found or (kind := ks.kind(args[1])) not in ("list", "set", "zset"):
            return []
        options = sort_options(args, may_store=True)
        elements = _candidates(ks, args[1], kind, options)
    parts = [_parts(args[1], pattern) for _, pattern in found]
    if _lookup_bytes(options, elements) > REPEATED_MAX:
        return []  # the command is refused before it reads one
    return [name_for(element) for name_for, _ in parts for element in elements]


def lookups(word: bytes, ks: Keyspace, args: list[bytes]) -> tuple[list[bytes], Uses]:
    """Return the keys and fields that the patterns of BY or GET read. Those of GET need the weights, since
    only the elements that LIMIT selects count. Raises CommandError."""
    key = args[1]
    parts = [_parts(key, pattern) for option, pattern in patterns(args) if option == word]
    if not parts:
        return [], ()
    options = sort_options(args, may_store=True)
    is_all = word == b"BY" or (options.offset <= 0 and options.count < 0)
    with ks.uncounted():
        elements = _elements(ks, key, ks.kind(key)) if is_all else _chosen(ks, key, options, Repeats())
    if is_all:
        Repeats().spend(_lookup_bytes(options, elements))
    found = [(name_for(element), field) for name_for, field in parts for element in elements]
    return [name for name, _ in found], ((name, [field]) for name, field in found if field)


def _parts(key: bytes, pattern: bytes) -> tuple[Callable[[bytes], bytes], bytes]:
    """Split a pattern for the elements of `key`: a function from an element to the name of its key, and the
    field if there is one."""
    database = split(key)[0]
    before, _, rest = key_of(pattern).partition(b"*")
    after, _, field = rest.partition(b"->")
    if not field:
        after = rest
    # The whole key is named anew, because an element can complete the prefix of another database.
    return lambda element: name_of(database, before + element + after), field


def _finder(ks: Keyspace, key: bytes, pattern: bytes, repeats: Repeats) -> Callable[[bytes], bytes | None]:
    """A function from an element of `key` to what `pattern` leads to: `#` to itself, `a*b` to the string at
    the key with the element in the star's place, `a*b->field` to that field of the hash there, no star
    nowhere."""
    name_for, field = _parts(key, pattern)

    def itself(element: bytes) -> bytes:
        repeats.note((key, pattern, element), len(element))
        return element

    def find(element: bytes) -> bytes | None:
        name = name_for(element)
        value = _field_at(ks, name, field) if field else _string_at(ks, name)
        if value is not None:
            repeats.note((name, field), len(value))
        return value

    return itself if pattern == b"#" else find if b"*" in pattern else lambda element: None


def _string_at(ks: Keyspace, key: bytes) -> bytes | None:
    return ks.get(key) if ks.kind(key) == "string" else None


def _field_at(ks: Keyspace, key: bytes, field: bytes) -> bytes | None:
    return ks.hash_at(key).get(field) if ks.kind(key) == "hash" else None
