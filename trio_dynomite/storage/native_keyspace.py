"""The keyspace of a store with the native core, whose views of collections and strings are compiled."""

from collections.abc import Callable
from functools import partial
from typing import Any

from attrs import define, field

from trio_dynomite.native.usage import Usage
from trio_dynomite.native.views import Access
from trio_dynomite.storage.in_core import InCore
from trio_dynomite.storage.keyspace import StoreKeyspace
from trio_dynomite.storage.reads import NOT_READ
from trio_dynomite.storage.sequences import ListView, StreamView
from trio_dynomite.storage.store import Store
from trio_dynomite.storage.usage import HotKeys
from trio_dynomite.storage.views import HashView, SetView, SortedSetView

_VIEWS = (HashView, SetView, SortedSetView, ListView, StreamView)
_OPENERS = ("hash_at", "set_at", "sorted_set_at", "list_at", "stream_at", "string_at", "opaque", "put_opaque")


@define(repr=False, eq=False)
class NativeKeyspace(StoreKeyspace):
    """These fields replace methods by the core's, which call the replaced ones in unusual cases."""

    hash_at: Callable[..., Any] = field(init=False)
    set_at: Callable[..., Any] = field(init=False)
    sorted_set_at: Callable[..., Any] = field(init=False)
    list_at: Callable[..., Any] = field(init=False)
    stream_at: Callable[..., Any] = field(init=False)
    string_at: Callable[..., Any] = field(init=False)
    opaque: Callable[..., bytes | None] = field(init=False)
    put_opaque: Callable[..., None] = field(init=False)
    patch: Callable[..., None] = field(init=False)
    kind: Callable[..., str | None] = field(init=False)
    expires_ms: Callable[..., int] = field(init=False)
    expire: Callable[..., None] = field(init=False)
    delete: Callable[..., bool] = field(init=False)

    _access: Any = field(init=False)

    def __attrs_post_init__(self) -> None:
        assert isinstance(self.store, InCore)
        self._access = access = Access(self.store.merger, self, StoreKeyspace, _VIEWS, NOT_READ)
        self.patch, self.kind, self.expires_ms = access.patch, access.kind, access.expires_ms
        self.expire, self.delete = access.expire, access.delete
        self.track(None)

    def track(self, accesses: Usage | HotKeys | None) -> None:
        """As in `StoreKeyspace`. The core's views report reads only to the core's `Usage`."""
        self.accesses = accesses
        # The lists, streams and opaque values of a storage server note their changes in Python.
        in_python = ("list_at", "stream_at", "put_opaque") if self.store.capabilities.is_remote else ()
        for name in _OPENERS:
            is_python = name in in_python or isinstance(accesses, HotKeys)
            opener = partial(getattr(StoreKeyspace, name), self) if is_python else getattr(self._access, name)
            setattr(self, name, opener)


def keyspace_class(store: Store) -> type[StoreKeyspace]:
    """Return the fastest keyspace for a store."""
    return NativeKeyspace if isinstance(store, InCore) else StoreKeyspace
