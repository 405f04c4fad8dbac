"""The keyspace of a store with the native core, whose views of collections and strings are compiled."""

from collections.abc import Callable
from functools import partial
from typing import Any

from attrs import define, field

from trio_dynomite.storage.in_core import BodiesInCore
from trio_dynomite.storage.keyspace import StoreKeyspace
from trio_dynomite.storage.reads import NOT_READ
from trio_dynomite.storage.sequences import ListView, StreamView
from trio_dynomite.storage.store import Store
from trio_dynomite.storage.views import HashView, SetView, SortedSetView

_VIEWS = (HashView, SetView, SortedSetView, ListView, StreamView)


@define(repr=False, eq=False)
class NativeKeyspace(StoreKeyspace):
    """These fields replace methods by the core's, which call the replaced ones in unusual cases."""

    hash_at: Callable[..., Any] = field(init=False)
    set_at: Callable[..., Any] = field(init=False)
    sorted_set_at: Callable[..., Any] = field(init=False)
    list_at: Callable[..., Any] = field(init=False)
    stream_at: Callable[..., Any] = field(init=False)
    string_at: Callable[..., Any] = field(init=False)
    patch: Callable[..., None] = field(init=False)
    kind: Callable[..., str | None] = field(init=False)
    expires_ms: Callable[..., int] = field(init=False)
    expire: Callable[..., None] = field(init=False)
    delete: Callable[..., bool] = field(init=False)

    def __attrs_post_init__(self) -> None:
        from trio_dynomite.native.views import Access  # compiled, or not

        assert isinstance(self.store, BodiesInCore)
        access = Access(self.store.merger, self, StoreKeyspace, _VIEWS, NOT_READ)
        self.hash_at, self.set_at, self.sorted_set_at = access.hash_at, access.set_at, access.sorted_set_at
        if self.store.capabilities.is_remote:  # its lists and streams note their changes in Python
            self.list_at = partial(StoreKeyspace.list_at, self)
            self.stream_at = partial(StoreKeyspace.stream_at, self)
        else:
            self.list_at, self.stream_at = access.list_at, access.stream_at
        self.string_at, self.patch = access.string_at, access.patch
        self.kind, self.expires_ms = access.kind, access.expires_ms
        self.expire, self.delete = access.expire, access.delete


def keyspace_class(store: Store) -> type[StoreKeyspace]:
    """Return the fastest keyspace for a store."""
    return NativeKeyspace if isinstance(store, BodiesInCore) else StoreKeyspace
