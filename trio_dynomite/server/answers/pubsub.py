"""SUBSCRIBE and its variants, PUBLISH, PUBSUB: they cover the whole cluster, on any node.

Source: https://valkey.io/topics/pubsub, `pubsub.c`.
"""

from collections.abc import Callable, Iterable, Mapping
from typing import TYPE_CHECKING, Any

from trio_dynomite.access.gate import acting
from trio_dynomite.cluster.replication.batch import nothing_done
from trio_dynomite.commands.help import documented_help
from trio_dynomite.commands.patterns import pattern_argument
from trio_dynomite.commands.refusals import wrong_subcommand
from trio_dynomite.model import Level
from trio_dynomite.protocol.calls import AskPubSub, Publish, PublishToShard
from trio_dynomite.protocol.replies import array, bulk, bulk_array, error, integer
from trio_dynomite.server.answers.answer import Answer
from trio_dynomite.server.connection.connection import Connection
from trio_dynomite.server.connection.state import Subscriptions
from trio_dynomite.server.deferred import ask_peers, reply_of
from trio_dynomite.server.messages.pubsub import PubSub, push_message
from trio_dynomite.server.names import refuse_too_many
from trio_dynomite.server.notifications import key_of_channel

if TYPE_CHECKING:
    from trio_dynomite.server.session import Session

_MAY_BE_LOST = error("UNKNOWN this node does not reach the majority; subscribers may miss the message")

Change = Callable[[PubSub, Connection, bytes], int]
"""Subscribes or unsubscribes a session, and returns its number of subscriptions."""
Own = Callable[[Subscriptions], dict[bytes, None]]


def _subscribing(word: bytes, change: Change, own: Own) -> Answer:
    def answer(session: Session, args: list[bytes]) -> bytes | None:
        names = [*map(pattern_argument, args[1:])] if word == b"psubscribe" else args[1:]
        refuse_too_many(
            session.state,
            dict.fromkeys(names).keys() - own(session.state.subscriptions).keys(),
            session.server.settings.limits.client_names,
        )
        confirmations = _changes(session, word, change, names)
        return reply_of(
            session.connection, lambda done: session.server.audience.listen(lambda: done(confirmations))
        )

    return answer


def _unsubscribing(word: bytes, change: Change, own: Own) -> Answer:
    """Without names: from all, and at least one reply."""

    def answer(session: Session, args: list[bytes]) -> bytes:
        names = args[1:] or list(own(session.state.subscriptions))
        if names:
            return _changes(session, word, change, names)
        left = session.state.subscriptions.count if word != b"sunsubscribe" else 0
        return push_message((word, None, left), session.connection.resp)

    return answer


def _changes(session: Session, word: bytes, change: Change, names: Iterable[bytes]) -> bytes:
    pubsub = session.server.pubsub
    confirmations = [
        push_message((word, name, change(pubsub, session.connection, name)), session.connection.resp)
        for name in names
    ]
    return b"".join(confirmations)


def publish(session: Session, args: list[bytes]) -> bytes | None:
    """PUBLISH channel message: how many subscribers got it, on all nodes that are up."""
    return _spread(session, Publish(args[1], args[2]))


def spublish(session: Session, args: list[bytes]) -> bytes | None:
    """SPUBLISH shardchannel message: like PUBLISH."""
    return _spread(session, PublishToShard(args[1], args[2]))


def _spread(session: Session, message: Publish) -> bytes | None:
    if session.server.is_cut_off(session.connection):
        return nothing_done("this node is cut off from the majority and its subscribers")
    _follow_scripts(session)
    server = session.server
    receivers = server.pubsub.deliver(message)
    # At DC_ONE, a node answers also behind a cut.
    is_safe = session.connection.write_level is not Level.DC_ONE and server.majority.has_three_racks

    def ask(done: Callable[[bytes], None]) -> None:
        def answered(others: list[int] | None) -> None:
            done(_MAY_BE_LOST if others is None else integer(receivers + sum(others)))

        server.audience.publish(message, answered, is_safe=is_safe)

    return reply_of(session.connection, ask)


def _follow_scripts(session: Session) -> None:
    """Publish the messages of scripts first, which may have been answered earlier in this turn."""
    coordinator = session.server.coordinator
    if coordinator.messages.waiting:
        coordinator.sender.send_all()
        coordinator.messages.publish()


def _ask(session: Session, question: list[bytes], finish: Callable[[list[list[Any]]], bytes]) -> bytes | None:
    ours = session.server.pubsub.ask(*question)
    if session.state.is_at_shard_port:  # cluster clients ask every primary, and add up
        return finish([ours])
    call = AskPubSub(question[0], question[1:])
    return ask_peers(
        session.connection, session.server.audience.ask, call, lambda others: finish([ours, *others])
    )


def _names(session: Session, args: list[bytes]) -> bytes | None:
    """PUBSUB CHANNELS and SHARDCHANNELS [pattern]: every channel with subscribers, but those of the events of
    keys that the user may not read."""
    if len(args) > 3:
        raise wrong_subcommand(args)
    question = [args[1].lower(), *map(pattern_argument, args[2:])]
    user = acting(session.server.users, session.state.user)

    def is_shown(channel: bytes) -> bool:
        return user.is_all or (key := key_of_channel(channel)) is None or user.may_read(*key)

    return _ask(session, question, lambda lists: bulk_array([*filter(is_shown, _union(lists))]))


def _counts(session: Session, args: list[bytes]) -> bytes | None:
    """PUBSUB NUMSUB and SHARDNUMSUB [channel…]: each channel and its number of subscribers."""

    def finish(lists: list[list[int]]) -> bytes:
        totals = [integer(sum(counts)) for counts in zip(*lists, strict=True)]
        pairs = zip(map(bulk, args[2:]), totals, strict=True)
        return array([part for pair in pairs for part in pair])

    return _ask(session, [args[1].lower(), *args[2:]], finish)


def _patterns(session: Session, args: list[bytes]) -> bytes | None:
    """PUBSUB NUMPAT: the number of different patterns with subscribers."""
    return _ask(session, [b"patterns"], lambda lists: integer(len(_union(lists))))


def _union(lists: list[list[bytes]]) -> list[bytes]:
    return list(dict.fromkeys([name for names in lists for name in names]))


ANSWERS: Mapping[str, Answer] = {
    "subscribe": _subscribing(b"subscribe", PubSub.subscribe, lambda own: own.channels),
    "psubscribe": _subscribing(b"psubscribe", PubSub.subscribe_pattern, lambda own: own.patterns),
    "ssubscribe": _subscribing(b"ssubscribe", PubSub.subscribe_shard, lambda own: own.shards),
    "unsubscribe": _unsubscribing(b"unsubscribe", PubSub.unsubscribe, lambda own: own.channels),
    "punsubscribe": _unsubscribing(b"punsubscribe", PubSub.unsubscribe_pattern, lambda own: own.patterns),
    "sunsubscribe": _unsubscribing(b"sunsubscribe", PubSub.unsubscribe_shard, lambda own: own.shards),
    "publish": publish,
    "spublish": spublish,
    "pubsub|channels": _names,
    "pubsub|help": documented_help,
    "pubsub|numpat": _patterns,
    "pubsub|numsub": _counts,
    "pubsub|shardchannels": _names,
    "pubsub|shardnumsub": _counts,
}
