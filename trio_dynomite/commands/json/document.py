"""The document that a command works on, and the rules for replies that most commands share.

A command changes only its own tree, and stores the new text at its end. So an error changes nothing.
"""

from collections.abc import Sequence
from typing import Any

from trio_dynomite.commands.json.body import DOCUMENT
from trio_dynomite.commands.json.budget import BYTES_A_STEP, FREE_PASSES, UNLIMITED, Budget
from trio_dynomite.commands.json.paths import Path
from trio_dynomite.commands.json.selection import CONTAINERS, Place, select
from trio_dynomite.commands.json.text import check_depth, decoded, parsed, printed
from trio_dynomite.commands.json.trees import TREES
from trio_dynomite.commands.keyspace import Keyspace
from trio_dynomite.commands.numeric import parse_int64
from trio_dynomite.errors import CommandError, WrongTypeError
from trio_dynomite.protocol.replies import NULL, array

NO_KEY = "ERR could not perform this operation on a key that doesn't exist"
OTHER_TYPE = "Existing key has wrong Redis type"
ROOT = b"."
"""The path of a request without one."""
TYPE_NAMES: dict[type, str] = {
    dict: "object",
    list: "array",
    str: "string",
    int: "integer",
    float: "number",
    bool: "boolean",
    type(None): "null",
}
_PARSED_A_STEP = 8
"""How much text one step may print and parse again."""
_SMALL = 16 * 1024
"""The bytes of a document that is replicated whole."""


class Document:
    """A document that a command reads. Its tree is shared, and must not change."""

    __slots__ = ("budget", "passes", "text", "tree")

    def __init__(self, text: bytes, budget: Budget | None = None) -> None:
        self.text = text
        self.tree = self._tree_of(text)
        self.budget = budget or Budget()
        self.budget.allow(len(text))
        self.passes = 0.0

    _tree_of = TREES.share

    def places(self, path: Path) -> list[Place]:
        """Return the matches of a path."""
        self.passes += path.passes
        visits = UNLIMITED if self.passes <= FREE_PASSES else self.budget
        return select((self.tree, 0, None), path.steps, self.budget, visits)

    def values(self, path: Path) -> list[Any]:
        """Return the values that a path matches."""
        return [place[0][place[1]] for place in self.places(path)]

    def first(self, path: Path) -> Any:
        """Return the first of those. Raises CommandError if there is none."""
        places = self.places(path)
        if not places:
            raise no_path(path)
        return places[0][0][places[0][1]]

    def print(self, value: Any) -> bytes:
        """Return the text of a value for a reply."""
        text = printed(value)
        self.budget.spend(len(text) // BYTES_A_STEP)
        return text

    def print_all(self, values: list[Any]) -> bytes:
        """Return the text of an array of matches, each of which may be as large as the document."""
        if len(values) * len(self.text) // BYTES_A_STEP < self.budget.left:
            return self.print(values)
        return b"[%b]" % b",".join([self.print(value) for value in values])


class Draft(Document):
    """A document that a command may change."""

    __slots__ = ("_is_cacheable", "_may_be_deeper")

    _tree_of = TREES.take

    def __init__(self, text: bytes, budget: Budget | None = None) -> None:
        super().__init__(text, budget)
        self._may_be_deeper = False
        self._is_cacheable = True

    def will_add(self, values: Sequence[Any], size: int, copies: int) -> None:
        """Announce that values whose text has `size` bytes go to so many places."""
        if copies > 1:
            self.budget.allow(size)
            self.budget.spend(copies * (len(values) + size // BYTES_A_STEP))
        for value in values:
            if type(value) in CONTAINERS:
                self._may_be_deeper = True
                self._is_cacheable = copies <= 1  # the places share the value

    def remove_member(self, members: dict[str, Any], name: str) -> None:
        """Remove a member that exists.

        RedisJSON moves the last member into the gap. In a large document, that would change, and so
        replicate, all text between the two.
        """
        if len(self.text) <= _SMALL:
            self.budget.spend(len(members) // 16)
            last = members.popitem()
            if last[0] != name:
                pairs = [last if pair[0] == name else pair for pair in members.items()]
                members.clear()
                members.update(pairs)
        else:
            del members[name]

    def separate(self) -> None:
        """Prepare for another change, which must not show in all places that share a value."""
        if not self._is_cacheable:
            text = self.finish()
            self.budget.spend(len(text) // _PARSED_A_STEP)
            self.tree, self._is_cacheable, self._may_be_deeper = [decoded(text)], True, False

    def finish(self) -> bytes:
        """Return the new text, and give up the tree. Raises CommandError if it is too deep."""
        text = printed(self.tree[0])
        if self._may_be_deeper:
            check_depth(text)
        if self._is_cacheable:
            TREES.keep(text, self.tree)
        return text

    def save(self, ks: Keyspace, key: bytes, event: str, *, is_changed: bool = True) -> None:
        """Store the document, if the command has changed it."""
        if is_changed:
            store(ks, key, self.finish(), event)
        else:
            TREES.keep(self.text, self.tree)


def stored_text(ks: Keyspace, key: bytes) -> bytes | None:
    """Return the document at `key`, or None. Raises CommandError, with RedisJSON's text for another type."""
    try:
        return DOCUMENT.get(ks, key)
    except WrongTypeError:
        raise CommandError(OTHER_TYPE) from None


def has_document(ks: Keyspace, key: bytes) -> bool:
    """Like `stored_text`, for a write that replaces the document, which therefore need not be readable."""
    kind = ks.kind(key)
    if kind is not None and kind != DOCUMENT.name:
        raise CommandError(OTHER_TYPE)
    return kind is not None


def store(ks: Keyspace, key: bytes, text: bytes, event: str) -> None:
    """Write a document, and publish the event."""
    DOCUMENT.put(ks, key, text)
    if ks.wants_events:
        ks.event(event, key)


def draft_at(ks: Keyspace, key: bytes) -> Draft:
    """Return the document at `key` for a change. Raises CommandError if there is none."""
    text = stored_text(ks, key)
    if text is None:
        raise CommandError(NO_KEY)
    return Draft(text)


def values_of(arguments: list[bytes]) -> tuple[list[Any], int]:
    """Return the values of arguments, and the bytes of their texts."""
    return [parsed(argument) for argument in arguments], sum(map(len, arguments))


def index_argument(argument: bytes) -> int:
    """Return an index. Raises CommandError with RedisJSON's text."""
    index = parse_int64(argument)
    if index is None:
        raise CommandError("Couldn't parse as integer")
    return index


def no_path(path: Path, or_else: str = "") -> CommandError:
    """Return the error for a legacy path without a match, `or_else` without one of the right type."""
    return CommandError(f"ERR Path '{path.text}' does not exist{' or ' if or_else else ''}{or_else}")


def wrong_type(wanted: type, value: Any) -> CommandError:
    """Return the error for a value of another type."""
    expected, found = TYPE_NAMES[wanted], TYPE_NAMES[type(value)]
    return CommandError(f"WRONGTYPE wrong type of path value - expected {expected} but found {found}")


def each(replies: list[bytes | None], resp: int) -> bytes:
    """Return the reply for a JSONPath. None stands for a match of the wrong type."""
    return array([reply or NULL[resp] for reply in replies])


def last(replies: list[bytes | None], path: Path, or_else: str) -> bytes:
    """Return the reply of a write for a legacy path: that for its last match of the right type."""
    for reply in reversed(replies):
        if reply is not None:
            return reply
    raise no_path(path, or_else)
