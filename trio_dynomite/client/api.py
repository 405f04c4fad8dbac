"""The methods of all commands in one class, and its forms for each kind of caller."""

from typing import TYPE_CHECKING

from trio_dynomite.client.methods.access import AccessMethods
from trio_dynomite.client.methods.channels import ChannelMethods
from trio_dynomite.client.methods.geo import GeoMethods
from trio_dynomite.client.methods.hashes import HashMethods
from trio_dynomite.client.methods.keys import KeyMethods
from trio_dynomite.client.methods.lists import ListMethods
from trio_dynomite.client.methods.scripting import ScriptMethods
from trio_dynomite.client.methods.server import ServerMethods
from trio_dynomite.client.methods.sets import SetMethods
from trio_dynomite.client.methods.sorted_sets import SortedSetMethods
from trio_dynomite.client.methods.streams import StreamMethods
from trio_dynomite.client.methods.strings import StringMethods
from trio_dynomite.client.spec import Awaiting, Blocking, Queueing, S

if TYPE_CHECKING:  # so that type checkers report a call of these as a mistake

    class RefusedMethods:
        """No methods."""

else:
    from trio_dynomite.client.methods.refused import RefusedMethods


class Commands(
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


class AsyncCommands(Commands[S], Awaiting):
    """Methods that are awaited."""


class SyncCommands(Commands[S], Blocking):
    """Methods that block."""


class PipelineCommands(Commands[S], Queueing):
    """Methods that queue a command."""
