"""The commands that write values of any type: JSON.SET, MSET, MERGE, DEL and CLEAR."""

from typing import Any

from attrs import define, evolve, field

from trio_dynomite.commands.json.budget import Budget
from trio_dynomite.commands.json.comparing import NUMBERS
from trio_dynomite.commands.json.document import ROOT, Draft, draft_at, has_document, store, stored_text
from trio_dynomite.commands.json.paths import Path, counted_path, path_argument
from trio_dynomite.commands.json.selection import CONTAINERS, Place, outermost
from trio_dynomite.commands.json.text import TOO_DEEP, parsed, printed
from trio_dynomite.commands.keyspace import Keyspace
from trio_dynomite.commands.refusals import SYNTAX, check_size, wrong_arity
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import NULL, OK, ONE, ZERO, integer

_NOT_AT_ROOT = "ERR new objects must be created at the root"
_REWRITTEN_MAX = 64 << 20
_TOO_MANY_DOCUMENTS = "ERR JSON.MSET can change parts of 64 MB of documents, and has written nothing"
_ROOTS = (b"$", b".")
_NX, _XX = b"NX", b"XX"
_WRAPPING_MAX = 32
"""The bytes that a stored document has beside its text."""
_STEPS_A_CHANGE, _FREE_PATH_BYTES = 4, 256


def set_(ks: Keyspace, args: list[bytes]) -> bytes:
    """JSON.SET key path value [NX | XX]"""
    condition = args[4].upper() if len(args) > 4 else None
    if len(args) > 5 or condition not in (None, _NX, _XX):
        raise CommandError(SYNTAX)
    value, exists = parsed(args[3]), has_document(ks, args[1])
    if not exists and condition == _XX:
        return NULL[ks.resp]
    path = path_argument(args[2])
    if not path.steps:
        if exists and condition == _NX:
            return NULL[ks.resp]
        store(ks, args[1], printed(value), "json.set")
        return OK
    if not exists:
        raise CommandError(_NOT_AT_ROOT)
    draft = draft_at(ks, args[1])
    is_set = _set(draft, path, value, len(args[3]), condition)
    draft.save(ks, args[1], "json.set", is_changed=is_set)
    return OK if is_set else NULL[ks.resp]


def _set(draft: Draft, path: Path, value: Any, size: int, condition: bytes | None = None) -> bool:
    """Put a value at the matches of a path, or else add it as a member. Return whether it went anywhere."""
    places = [] if condition == _NX else draft.places(path)
    if not places and condition != _XX:
        places = _new_member(draft, path)
    draft.will_add((value,), size, len(places))
    for container, key, _ in places:
        container[key] = value
    return bool(places)


def _new_member(draft: Draft, path: Path) -> list[Place]:
    """Return the place of the member that a path would add, if its object exists and lacks it."""
    if not all([isinstance(step, (str, int)) for step in path.steps]):
        raise CommandError("Err wrong static path")
    name = path.steps[-1]
    if isinstance(name, int):
        if draft.places(path):
            return []
        raise CommandError("ERR array index out of range")
    above = draft.places(evolve(path, steps=path.steps[:-1]))
    parents = [(place[0][place[1]], place) for place in above]
    return [(parent, name, place) for parent, place in parents if type(parent) is dict and name not in parent]


def mset(ks: Keyspace, args: list[bytes]) -> bytes:
    """JSON.MSET key path value [key path value …]"""
    if len(args) % 3 != 1:
        raise CommandError(wrong_arity("json.mset"))
    _check_documents(ks, args)
    try:
        texts = _Changes(ks).of(args)
    except RecursionError:  # each path may deepen a document, whose levels are checked after the last
        raise CommandError(TOO_DEEP) from None
    check_size(max(map(len, texts.values()), default=0) + _WRAPPING_MAX, ks.string_max)
    for key, text in texts.items():
        store(ks, key, text, "json.mset")
    return OK


def _check_documents(ks: Keyspace, args: list[bytes]) -> None:
    """Refuse a JSON.MSET whose paths lead into too many bytes, since each such document is rewritten whole.

    Those that it only replaces do not count, and a single document may have any size."""
    keys = dict.fromkeys([args[at] for at in range(1, len(args), 3) if args[at + 1] not in _ROOTS])
    size = 0
    for key in keys if len(keys) > 1 else ():
        size += len(stored_text(ks, key) or b"")
        if size > _REWRITTEN_MAX:
            raise CommandError(_TOO_MANY_DOCUMENTS)


@define
class _Changes:
    """The work of one JSON.MSET. It parses and prints a document once, however many paths it has for it."""

    ks: Keyspace
    _budget: Budget = field(factory=Budget)
    _paths: dict[bytes, Path] = field(factory=dict)
    _drafts: dict[bytes, Draft] = field(factory=dict)
    _texts: dict[bytes, bytes] = field(factory=dict)
    """Those of the changed keys. While a key has a draft, its text is out of date."""

    def of(self, args: list[bytes]) -> dict[bytes, bytes]:
        """Return the new text of each key that the request changes."""
        last = {args[at]: at for at in range(1, len(args), 3)}
        for at in range(1, len(args), 3):
            key = args[at]
            self._apply(key, args[at + 1], args[at + 2])
            if at == last[key] and (draft := self._drafts.pop(key, None)) is not None and key in self._texts:
                self._texts[key] = draft.finish()
        return self._texts

    def _apply(self, key: bytes, argument: bytes, value: bytes) -> None:
        draft = self._drafts.get(key)
        exists = draft is not None or has_document(self.ks, key)
        if draft is None:  # else documents with different short paths could be too many
            self._budget.allow(min(len(argument), _FREE_PATH_BYTES) + _STEPS_A_CHANGE)
        else:
            self._budget.spend(_STEPS_A_CHANGE)
        if (path := self._paths.get(argument)) is None:
            path = self._paths[argument] = counted_path(argument, self._budget)
        if not path.steps:
            self._texts[key] = printed(parsed(value))
            self._drafts.pop(key, None)
            return
        if not exists:
            raise CommandError(_NOT_AT_ROOT)
        if draft is None:
            text = self._texts.get(key) or stored_text(self.ks, key) or b""
            draft = self._drafts[key] = Draft(text, self._budget)
        draft.separate()
        if _set(draft, path, parsed(value), len(value)):
            self._texts.setdefault(key, b"")


def merge(ks: Keyspace, args: list[bytes]) -> bytes:
    """JSON.MERGE key path value"""
    if len(args) > 4:
        raise CommandError(SYNTAX)
    patch, text, path = parsed(args[3]), stored_text(ks, args[1]), path_argument(args[2])
    if text is None:
        if path.steps:
            raise CommandError(_NOT_AT_ROOT)
        store(ks, args[1], printed(patch), "json.merge")
        return OK
    draft = Draft(text)
    if places := draft.places(path):
        draft.budget.allow(len(args[3]))
        draft.will_add((patch,), len(args[3]), len(places))
        for container, key, _ in outermost(places, draft.budget):
            container[key] = _merged(draft, container[key], patch)
    is_merged = bool(places) or _set(draft, path, patch, len(args[3]), _NX)
    draft.save(ks, args[1], "json.merge", is_changed=is_merged)
    return OK if is_merged else NULL[ks.resp]


def _merged(draft: Draft, target: Any, patch: Any) -> Any:
    """Apply a patch as in RFC 7396."""
    if type(patch) is not dict:
        return patch
    draft.budget.spend(len(patch))
    members = target if type(target) is dict else {}
    for name, value in patch.items():
        if value is not None:
            members[name] = _merged(draft, members.get(name), value)
        elif name in members:
            draft.remove_member(members, name)
    return members


def delete(ks: Keyspace, args: list[bytes]) -> bytes:
    """JSON.DEL key [path], and JSON.FORGET"""
    if not has_document(ks, args[1]):
        return ZERO
    path = path_argument(args[2] if len(args) > 2 else ROOT)
    draft = draft_at(ks, args[1]) if path.steps else None
    places = [] if draft is None else outermost(draft.places(path), draft.budget)
    if draft is None or (places and places[0][2] is None):
        ks.delete(args[1])
        ks.event("json.del", args[1])
        return ONE
    _remove(draft, places)
    draft.save(ks, args[1], "json.del", is_changed=bool(places))
    return integer(len(places))


def _remove(draft: Draft, places: list[Place]) -> None:
    groups: dict[int, tuple[Any, set[Any]]] = {}
    for container, key, _ in places:
        groups.setdefault(id(container), (container, set()))[1].add(key)
    for container, keys in groups.values():
        if type(container) is dict:
            for name in sorted(keys):
                draft.remove_member(container, name)
        elif len(keys) == 1:
            del container[keys.pop()]
        else:
            container[:] = [value for index, value in enumerate(container) if index not in keys]


def clear(ks: Keyspace, args: list[bytes]) -> bytes:
    """JSON.CLEAR key [path]"""
    draft, count = draft_at(ks, args[1]), 0
    path = path_argument(args[2] if len(args) > 2 else ROOT)
    for container, key, _ in outermost(draft.places(path), draft.budget):
        kind = type(container[key])
        if container[key] and (kind in CONTAINERS or kind in NUMBERS):
            container[key] = kind() if kind in CONTAINERS else 0
            count += 1
    draft.save(ks, args[1], "json.clear", is_changed=count > 0)
    return integer(count)
