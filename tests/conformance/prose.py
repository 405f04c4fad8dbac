"""Replies without their sentences, which are our own: what is left must equal Valkey's."""

from collections.abc import Sequence

from tests.conformance.shape import Tree, trees

_SENTENCES = frozenset([b"summary", b"complexity", b"notes"])


def is_help(request: Sequence[bytes]) -> bool:
    """Whether a request is the HELP of a command that has one."""
    containers = (b"COMMAND", b"FUNCTION", b"OBJECT", b"SCRIPT", b"XGROUP", b"XINFO", b"ACL")
    return len(request) == 2 and request[0].upper() in containers and request[1].upper() == b"HELP"


def assert_same_help(ours: bytes, theirs: bytes) -> None:
    """Both are lines of text about one command, and Valkey has each subcommand that we offer."""
    if not theirs.startswith(b"*"):
        assert ours == theirs
        return
    (name, *offered), (their_name, *known) = _first_words(ours), _first_words(theirs)
    assert name == their_name
    assert offered
    assert set(offered) <= set(known)


def _first_words(reply: bytes) -> list[bytes]:
    [(_, lines)] = trees(reply)
    assert {kind for kind, _ in lines} == {b"+"}
    return [text.split()[0] for _, text in lines if not text.startswith(b" ")]


def without_sentences(reply: bytes) -> Tree:
    """A reply to COMMAND INFO or DOCS with each sentence blanked. Its type and place remain."""
    [tree] = trees(reply)
    return _blanked(tree, None)


def _blanked(tree: Tree, before: object) -> Tree:
    kind, inside = tree
    if not isinstance(inside, list):
        return (kind, b"") if isinstance(before, bytes) and before in _SENTENCES else tree
    if before == b"history":
        return kind, [(pair, [version, (text[0], b"")]) for pair, (version, text) in inside]
    return kind, [_blanked(child, inside[at - 1][1] if at % 2 else None) for at, child in enumerate(inside)]
