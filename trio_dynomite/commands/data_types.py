"""Data types beyond Redis's six, such as JSON. `docs/code.md` has the recipe for a new one.

A type says how its value is saved and loaded, as a module of Redis does. What it saves is the DUMP payload,
and that is all that the rest of a node sees (`data/opaque.py`). So a type has no code for replication,
rollback, repair, storage or backups, and a command that fails before `put` has changed nothing.
"""

from collections.abc import Callable, Iterable
from typing import Any

from attrs import Factory, field, frozen

from trio_dynomite.commands.dump.modules import Field, field_pieces, module_id, only_string, read_module
from trio_dynomite.commands.dump.payloads import FOOTER, sealed
from trio_dynomite.commands.dump.rdb import BAD_FORMAT, Reader, require
from trio_dynomite.commands.keyspace import Keyspace
from trio_dynomite.commands.refusals import check_size, quoted
from trio_dynomite.data.databases import key_of
from trio_dynomite.errors import CommandError

_RDB_VERSION = 8
"""That of Redis 4, so every server with the module loads the payload. No such server writes it, so it also
marks the payloads that need no check. Version 0.4.0 and the modules of storage servers store others."""
_MARK, _MARK_AT = _RDB_VERSION.to_bytes(2, "little"), -FOOTER.size
_DAMAGE = (CommandError, TypeError, ValueError, LookupError, OverflowError)


@frozen(kw_only=True)
class DataType[Value]:
    """One type. Its commands name it in their specs, and reach its values by `get` and `put`."""

    name: str
    """As in TYPE: nine letters, digits, `-` or `_`."""
    version: int = 0
    """That of the encoding. Raise it when `save` changes; `load` must go on reading the earlier ones."""
    reads_up_to: int = Factory(lambda self: self.version, takes_self=True)
    """The latest version that `load` understands. Commands refuse values of later ones."""
    save: Callable[[Value], Iterable[Field]]
    """Turns a value into integers, floats and byte strings."""
    load: Callable[[int, list[Any]], Value]
    """Makes a new value from a version and its fields. It may raise TypeError, ValueError or LookupError."""
    check: Callable[[Value], Value] = lambda value: value
    """Like `load`, for what only a value from another program needs. It returns the value to store."""
    comparable: Callable[[Value], object] = lambda value: value
    """Returns something whose `repr` is the same for values that an import should take for equal."""
    elements: Callable[[int, list[Any]], int] = lambda version, fields: len(fields)
    """Estimates how many objects `load` and `check` would make. Compressed fields may hide very many."""
    module: tuple[str, int] | None = None
    """The name and version of the Redis module that has these commands. Programs look for it."""
    _id: bytes = field(init=False)

    @_id.default
    def _make_id(self) -> bytes:
        return module_id(self.name, self.version)

    def get(self, ks: Keyspace, key: bytes) -> Value | None:
        """Return a copy of the value at `key`; None if it is absent. Raises CommandError for another type."""
        payload = ks.opaque(key, self.name)
        if payload is None:
            return None
        try:
            return self.value_in(payload)
        except CommandError:
            raise CommandError(f"{BAD_FORMAT} in the value of '{quoted(key_of(key))}'") from None

    def value_in(self, payload: bytes) -> Value:
        """Return the value in a stored payload. Raises CommandError."""
        if not self.is_own(payload):
            return self.checked_value(payload)
        if (text := only_string(payload, len(self._id), len(payload) + _MARK_AT)) is not None:  # hot: JSON
            return self.load(self.version, [text])
        return self.loaded(payload)

    def put(self, ks: Keyspace, key: bytes, value: Value) -> None:
        """Create or replace the value at `key`. One of this type keeps its expiry time."""
        payload = self.saved(value)
        check_size(len(payload), ks.string_max)
        ks.put_opaque(key, self.name, payload, None)

    def saved(self, value: Value) -> bytes:
        """Return the payload of a value."""
        return sealed(b"".join([self._id, *field_pieces(self.save(value))]), _RDB_VERSION)

    def loaded(self, payload: bytes) -> Value:
        """Return the value in a payload whose checksum is right. Raises CommandError."""
        reader = Reader(payload, 1)
        version, fields = read_module(reader)
        require(reader.at == len(payload) - FOOTER.size and version <= self.reads_up_to)
        try:
            return self.load(version, fields)
        except _DAMAGE:
            raise CommandError(BAD_FORMAT) from None

    def is_own(self, payload: bytes) -> bool:
        """Whether a payload looks like a result of `saved`."""
        return payload.startswith(_MARK, _MARK_AT) and payload.startswith(self._id)

    def checked_value(self, payload: bytes) -> Value:
        """Like `loaded`, for a payload from elsewhere."""
        try:
            return self.check(self.loaded(payload))
        except _DAMAGE:
            raise CommandError(BAD_FORMAT) from None

    def checked(self, payload: bytes) -> bytes:
        """Return a payload from elsewhere as this type writes it. Raises CommandError if it is damaged."""
        return self.saved(self.checked_value(payload))

    def converted(self, payload: bytes) -> bytes:
        """Like `checked`, for a stored payload. One that cannot be read stays as it is."""
        try:
            return payload if self.is_own(payload) else self.checked(payload)
        except CommandError:
            return payload


DATA_TYPES: dict[str, DataType[Any]] = {}
"""Those whose commands are in the table, by name, except where a module has replaced them."""
