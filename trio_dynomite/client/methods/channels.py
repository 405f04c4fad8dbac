"""The methods for publishing. `subscribe` of a client receives the messages."""

from trio_dynomite.client.commands import COMMANDS
from trio_dynomite.client.converters import counted
from trio_dynomite.client.spec import Key, Sender, Value, command_method


class ChannelMethods[S: (str, bytes)](Sender[S]):
    """Commands on channels."""

    @command_method
    def publish(self, channel: Key, message: Value) -> int:
        """Send a message to the present subscribers of a channel. Returns a count of the receivers."""
        return self._run(COMMANDS["publish"], (b"PUBLISH", channel, message), None, None)

    @command_method
    def spublish(self, shard_channel: Key, message: Value) -> int:
        """As `publish`, on a sharded channel, which has its place in the cluster as a key does."""
        return self._run(COMMANDS["spublish"], (b"SPUBLISH", shard_channel, message), shard_channel, None)

    @command_method
    def pubsub_channels(self, pattern: Key = "*") -> list[S]:
        """The channels that have a subscriber and fit a glob pattern."""
        return self._run(COMMANDS["pubsub|channels"], (b"PUBSUB", b"CHANNELS", pattern), None, None)

    @command_method
    def pubsub_numsub(self, *args: Key) -> list[tuple[S, int]]:
        """Each of these channels with its number of subscribers, not counting patterns."""
        return self._run(COMMANDS["pubsub|numsub"], (b"PUBSUB", b"NUMSUB", *args), None, counted)

    @command_method
    def pubsub_numpat(self) -> int:
        """How many different patterns have a subscriber."""
        return self._run(COMMANDS["pubsub|numpat"], (b"PUBSUB", b"NUMPAT"), None, None)

    @command_method
    def pubsub_shardchannels(self, pattern: Key = "*") -> list[S]:
        """As `pubsub_channels`, for sharded channels."""
        words = (b"PUBSUB", b"SHARDCHANNELS", pattern)
        return self._run(COMMANDS["pubsub|shardchannels"], words, None, None)

    @command_method
    def pubsub_shardnumsub(self, *args: Key) -> list[tuple[S, int]]:
        """As `pubsub_numsub`, for sharded channels."""
        return self._run(COMMANDS["pubsub|shardnumsub"], (b"PUBSUB", b"SHARDNUMSUB", *args), None, counted)
