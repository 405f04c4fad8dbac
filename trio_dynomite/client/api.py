"""The methods of all commands in one class, and its forms for each kind of caller."""

from typing import TYPE_CHECKING, Any

from trio_dynomite.client.methods.access import AccessMethods
from trio_dynomite.client.methods.channels import ChannelMethods
from trio_dynomite.client.methods.documents import AsyncJson, JsonMethods, SyncJson
from trio_dynomite.client.methods.geo import GeoMethods
from trio_dynomite.client.methods.hashes import HashMethods
from trio_dynomite.client.methods.keys import KeyMethods
from trio_dynomite.client.methods.lists import ListMethods
from trio_dynomite.client.methods.scripting import ScriptMethods
from trio_dynomite.client.methods.search import AsyncSearch, SearchMethods, SyncSearch
from trio_dynomite.client.methods.server import ServerMethods
from trio_dynomite.client.methods.sets import SetMethods
from trio_dynomite.client.methods.sorted_sets import SortedSetMethods
from trio_dynomite.client.methods.streams import StreamMethods
from trio_dynomite.client.methods.strings import StringMethods
from trio_dynomite.client.spec import Awaiting, Blocking, Queueing

if TYPE_CHECKING:  # so that type checkers report a call of these as a mistake

    class RefusedMethods:
        """No methods."""

else:
    from trio_dynomite.client.methods.refused import RefusedMethods


class Commands[S: (str, bytes)](
    StringMethods[S],
    KeyMethods[S],
    HashMethods[S],
    ListMethods[S],
    SetMethods[S],
    SortedSetMethods[S],
    GeoMethods[S],
    StreamMethods[S],
    ScriptMethods[S],
    ChannelMethods[S],
    AccessMethods[S],
    ServerMethods[S],
    RefusedMethods,
):
    """A method for each command."""


class AsyncCommands[S: (str, bytes)](Commands[S], Awaiting):
    """Methods that are awaited."""

    def json(self) -> AsyncJson:
        """The commands on JSON documents, such as `await db.json().get("lamp", "$.stock")`."""
        return AsyncJson(self)

    def ft(self, index_name: str | bytes = "idx") -> AsyncSearch:
        """The commands on a search index, such as `await db.ft("products").search("lamp")`."""
        return AsyncSearch(self, index_name)


class SyncCommands[S: (str, bytes)](Commands[S], Blocking):
    """Methods that block."""

    def json(self) -> SyncJson:
        """The commands on JSON documents, such as `db.json().get("lamp", "$.stock")`."""
        return SyncJson(self)

    def ft(self, index_name: str | bytes = "idx") -> SyncSearch:
        """The commands on a search index, such as `db.ft("products").search("lamp")`."""
        return SyncSearch(self, index_name)


class PipelineCommands[S: (str, bytes)](Commands[S], Queueing):
    """Methods that queue a command."""

    def json(self) -> Any:
        """The commands on JSON documents. Each queues its command, and returns this pipeline."""
        return JsonMethods(self)

    def ft(self, index_name: str | bytes = "idx") -> Any:
        """The commands on a search index. Each queues its command, and returns this pipeline."""
        return SearchMethods(self, index_name)
