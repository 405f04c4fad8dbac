"""What all stores have in common whose records are on a storage server."""

from typing import ClassVar

from attrs import define

from trio_dynomite.storage.store import Store


@define(repr=False)
class OnServer(Store):
    """A store that gets only whole slots and whole strings, from a server that can change them by itself."""

    fetches: ClassVar[bool] = True
    divides: ClassVar[bool] = False
    can_lose_keys: ClassVar[bool] = True
    counted_policies: ClassVar[tuple[str, ...]] = ("lfu",)  # the server does LRU itself, at no cost here
    medium: ClassVar[str] = ""
    why_starting: ClassVar[str] = "it has not read its storage server yet"
