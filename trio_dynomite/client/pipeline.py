"""Pipelines and transactions: collect commands, then send them together."""

from collections.abc import Generator, Sequence
from itertools import groupby
from time import monotonic
from typing import Any, Self

import hiredis

from trio_dynomite.client import redis_cluster, rounds
from trio_dynomite.client.api import PipelineCommands
from trio_dynomite.client.batches import Request
from trio_dynomite.client.calls import TRANSACTION, first_error
from trio_dynomite.client.commands import SETTINGS, WATCH, Command, lookup, split
from trio_dynomite.client.errors import (
    ClientError,
    ConnectionError,
    DataError,
    ExecAbortError,
    OutcomeUnknown,
    ResponseError,
    TimeoutError,
    WatchError,
    of_reply,
)
from trio_dynomite.client.extras import Item
from trio_dynomite.client.link import Link, Way
from trio_dynomite.client.sending import MANY_WORDS, Sender
from trio_dynomite.client.wire import as_key, pack, packed

_MOVING = ("MOVED ", "ASK ", "TRYAGAIN ")
_OF_THE_CLUSTER = ("NOREPLICAS ", "TIMEOUT ", "OVERLOADED ", "MISCONF ", "SKIPPED ")
_UNSENT = "SKIPPED an earlier command of this pipeline has failed, so this one was not sent"
_CROSSSLOT = (
    "CROSSSLOT in a Redis Cluster, the keys of a transaction must have the same {tag}; nothing was executed"
)


class AsyncPipeline[S: (str, bytes)](PipelineCommands[S]):
    """Queues commands until `execute`, which returns their replies in order. `db.pipeline()` makes one.

    The method of a command returns the pipeline, and its result comes from `execute`. Only between `watch`
    and `multi` does it run at once. Commands on one key run in order, and a push or a message waits for the
    writes before it. With `transaction=True` the commands are executed atomically. In a Redis Cluster, all
    their keys must then have the same `{tag}`.

    Raises:
        ResponseError: From `execute`, for the first command that failed. The others may have run.
        WatchError: A watched key has changed, so nothing was executed.
        OutcomeUnknown: A write may or may not have run.

    Example:
        >>> async with db.pipeline(transaction=True) as queue:
        ...     replies = await queue.set("stock", 10).decr("stock").execute()
        >>> replies
        [True, 9]
    """

    _link: Link | None = None
    """The reserved connection while keys are watched. `__del__` needs it, also without `__init__`."""

    def __init__(self, client: Sender[S], *, transaction: bool) -> None:
        self._client: Sender[S] = client
        self._is_transaction = transaction
        self._items: list[Item] = []
        self._is_multi = self._is_discarded = False
        self._is_lost = False
        """The caller has been told that the keys are no longer watched."""
        self._place = 0
        """The place of the first watched key."""

    def __len__(self) -> int:
        return len(self._items)

    def __bool__(self) -> bool:
        return True

    def __await__(self) -> Generator[Any, None, Self]:
        """Return the pipeline: programs for redis-py await the methods that queue commands."""
        return self.__aenter__().__await__()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.reset()

    def __del__(self) -> None:
        if self._link is not None:
            self._link.owner.abandoned.append(self._link)

    def _run(self, command: Command, words: Any, key: Any, convert: Any) -> Any:
        if self._link is not None and not self._is_multi:
            return self._client._extras.run(self._client._io, (command, words, key, convert), self._send_now)
        self._items.append((command, words, key, convert))
        return self

    def execute_command(self, *words: Any) -> Any:
        """Queue any command."""
        request = split(words)
        command = lookup(request)
        return self._run(command, request, command.key_of(request), None)

    async def execute(self, raise_on_error: bool = True) -> list[Any]:
        """Send the queued commands. Raises the first error, or returns errors among the replies."""
        items, client = self._items, self._client
        is_atomic = self._is_transaction or self._is_multi or self._link is not None
        send = self._transact if is_atomic else self._send
        try:
            if self._is_discarded:
                raise ExecAbortError("EXECABORT the pipeline was discarded; nothing was executed")
            if not items and self._link is None:
                return []
            if client._extras.is_used:
                replies = await client._extras.run_all(client._io, items, send, is_atomic=is_atomic)
            else:
                replies = await send(items)
        finally:
            await self.reset()
        if raise_on_error and (error := first_error(replies)) is not None:
            at = next(at for at, reply in enumerate(replies) if reply is error)
            error = of_whole(error, [item[0] for item in items], replies)
            error.args = (f"{error} (command {at + 1} of the pipeline, {items[at][0].title})",)
            raise error
        return [
            reply if convert is None or isinstance(reply, Exception) else convert(reply)
            for (_, _, _, convert), reply in zip(items, replies, strict=True)
        ]

    async def _send(self, items: Sequence[Item]) -> list[Any]:
        """Send commands together. Those that block or have very many keys run alone, after earlier ones."""
        if not any([command.is_special or key is None for command, _, key, _ in items]):
            return await self._send_together(items)
        for _, words, _, _ in items:
            packed(words)  # nothing is sent unless everything can be
        await self._client._connected()
        found: list[Any] = []
        for is_alone, group in groupby(items, self._runs_alone):
            for some in [[item] for item in group] if is_alone else [list(group)]:
                replies = await (self._send_alone(some) if is_alone else self._send_together(some))
                found += replies
                if any(map(_is_failure, replies)):
                    return found + [ResponseError(_UNSENT)] * (len(items) - len(found))
        return found

    async def _send_alone(self, items: Sequence[Item]) -> list[Any]:
        ((command, words, key, _),) = items
        try:
            return [await self._client._send(command, words, key)]
        except ClientError as error:
            return [error]

    def _runs_alone(self, item: Item) -> bool:
        command, words, _, _ = item
        is_scan = command.spread == "scan" and self._client._core.directory.is_redis_cluster
        if is_scan or command.name in SETTINGS or (command.has_several_keys and len(words) > MANY_WORDS):
            return True
        return command.blocks and bool(command.blocks_s(words))

    async def _send_together(self, items: Sequence[Item]) -> list[Any]:
        client, started = self._client, monotonic()
        topology = await client._connected(started)
        place_of, is_divided = topology.place_of, client._core.directory.is_redis_cluster
        requests: list[Request] = []
        divided: dict[int, tuple[Command, int, redis_cluster.Combine]] = {}
        for index, (command, words, key, _) in enumerate(items):
            if command.spread and is_divided:
                parts, combine = redis_cluster.divided(topology, command, words)
                divided[index] = command, len(parts), combine
                requests += [(command, place, packed(part)) for place, part in parts]
                continue
            if key.__class__ is str and key.isascii():
                place = place_of(key.encode())
            else:
                place = 0 if key is None else place_of(key if key.__class__ is bytes else as_key(key))
            requests.append((command, place, packed(words)))
        if topology.forwards and rounds.is_ordered(items):
            replies = await self._send_rounds(rounds.in_order(items, requests), requests)
        elif rounds.is_short(requests):
            replies = await client._send_together(requests, started)
        else:
            replies = await self._send_rounds(rounds.in_any_order(requests), requests)
        return _with_exceptions(
            redis_cluster.put_together(replies, divided, len(items)) if divided else replies
        )

    async def _send_rounds(self, parts: rounds.Rounds, requests: Sequence[Request]) -> list[Any]:
        """Send round after round. Nothing behind a failure is sent later, or it could overtake that."""
        client, has_writes = self._client, not all([command.is_read for command, _, _ in requests])
        found: list[Any] = [ResponseError(_UNSENT)] * len(requests)
        failed_at = len(requests)
        for part in parts:
            sent: rounds.Round = {at: request for at, request in part.items() if at < failed_at}
            if not sent:
                continue
            started = monotonic()
            replies = await client._send_together([*sent.values()], started, has_writes=has_writes)
            parts.note((monotonic() - started) / client._timeout)
            for at, reply in zip(sent, _with_exceptions(replies), strict=True):
                found[at] = reply
                if at < failed_at and _is_failure(reply):
                    failed_at = at
        return found

    async def _transact(self, items: Sequence[Item]) -> list[Any]:
        requests = [pack("MULTI"), *[packed(words) for _, words, _, _ in items], pack("EXEC")]
        client, started, total = self._client, monotonic(), sum([len(item[1]) for item in items])
        if self._link is not None:
            replies = await self._on_watching(TRANSACTION, requests, words=total)
        else:
            place_of = (await client._connected(started)).place_of
            places = [place_of(as_key(key)) for _, _, key, _ in items if key is not None] or [0]
            if client._core.directory.is_redis_cluster and len(set(places)) > 1:
                raise ResponseError(_CROSSSLOT)
            replies = (await client._exchange(TRANSACTION, places[0], requests, started, words=total)).replies
        if isinstance(replies[0], Exception) and not all(isinstance(one, Exception) for one in replies):
            raise OutcomeUnknown(f"MULTI was refused, so the commands have run one by one: {replies[0]}")
        if self._link is not None and not isinstance(replies[0], Exception):
            self._link.is_watching = isinstance(replies[-1], Exception)
        if replies[-1] is None:
            raise WatchError("a watched key was changed; nothing was executed")
        if isinstance(replies[-1], Exception):
            at, refusal = next(pair for pair in enumerate(replies) if isinstance(pair[1], Exception))
            error = of_reply(str(refusal))
            error.position = at if at <= len(items) else 0
            raise error
        return _with_exceptions(replies[-1])

    # WATCH

    @property
    def watching(self) -> bool:
        """Whether keys are watched."""
        return self._link is not None

    async def watch(self, *names: Any) -> bool:
        """Execute the transaction only if these keys do not change. Until `multi`, commands run
        immediately."""
        if self._is_lost:
            await self.reset()
        if self._is_multi and self._items:
            raise DataError("WATCH after MULTI would let commands overtake the queued ones; watch first")
        item = WATCH, ("WATCH", *names), names[0] if names else None, None
        await self._client._extras.run(self._client._io, item, self._send_now)
        self._is_multi = False
        return True

    def multi(self) -> None:
        """Queue the commands that follow."""
        self._is_multi = True

    def discard(self) -> Self:
        """Let `execute` send nothing, and raise ExecAbortError."""
        self._is_discarded = True
        return self

    async def unwatch(self) -> bool:
        """If keys are watched, stop that, and drop the queued commands."""
        if self._link is not None:
            await self.reset()
        return True

    async def _send_now(self, command: Command, words: Any, key: Any) -> Any:
        """Run a command on the connection that watches. The first WATCH reserves it."""
        client, requests = self._client, [packed(words)]
        if self._link is None:
            started = monotonic()
            self._place = (await client._connected(started)).place_of(as_key(b"" if key is None else key))
            exchange = await client._exchange(command, self._place, requests, started, Way.ALONE)
            self._link, (reply,) = exchange.link, exchange.replies
        else:
            (reply,) = await self._on_watching(command, requests, command.blocks_s(words), len(words))
        if isinstance(reply, Exception):
            raise of_reply(str(reply))
        return reply

    async def _on_watching(
        self, command: Command, requests: list[bytes], blocks_s: float = 0.0, words: int = 0
    ) -> list[Any]:
        """Send requests on the connection that watches. Raises WatchError if it can no longer do that."""
        assert self._link is not None
        client, why = self._client, "its connection has ended"
        try:
            if not self._is_lost:
                replies = (
                    await client._exchange(
                        command, 0, requests, monotonic(), self._link, blocks_s, words=words
                    )
                ).replies
                is_refused = isinstance(replies[-1], Exception) and not command.is_script
                refusal = str(first_error(replies)) if is_refused else ""
                if not refusal.startswith(_MOVING):
                    return replies
                if refusal.startswith("MOVED ") and not refusal.startswith(f"MOVED {self._place} "):
                    raise ResponseError(_CROSSSLOT)  # another attempt would fail, too
                why = "the keys are moving to another node"
        except ConnectionError as error:
            if isinstance(error, OutcomeUnknown):
                raise
        self._is_lost = True
        raise WatchError(f"WATCH is void, because {why}; the transaction was not executed")

    async def reset(self) -> None:
        """Drop the queued commands, and stop watching."""
        link, self._link = self._link, None
        self._items, self._is_multi, self._is_lost, self._is_discarded = [], False, False, False
        if link is not None and not link.owner.is_ended:
            io = self._client._io.begin()
            if (core := io.core) is link.owner:
                io.change(core.release, link)
            else:
                link.owner.abandoned.append(link)

    async def aclose(self) -> None:
        """As `reset`."""
        await self.reset()


def _is_failure(reply: Any) -> bool:
    """Whether the cluster could not run a command, or may not have."""
    if isinstance(reply, ResponseError):
        return str(reply).startswith(_OF_THE_CLUSTER)
    return isinstance(reply, (ConnectionError, TimeoutError))


def _with_exceptions(replies: list[Any]) -> list[Any]:
    if first_error(replies) is None:
        return replies
    return [of_reply(str(reply)) if reply.__class__ is hiredis.ReplyError else reply for reply in replies]


def of_whole(error: Exception, commands: Sequence[Command], replies: Sequence[Any]) -> Exception:
    """The exception for a pipeline with this error. It must not invite a retry if any write may have run."""
    if error.__class__ in (ConnectionError, TimeoutError) and any(
        not command.is_read and (isinstance(reply, OutcomeUnknown) or not isinstance(reply, Exception))
        for command, reply in zip(commands, replies, strict=True)
    ):
        return OutcomeUnknown(
            f"a part of the pipeline may have been carried out, and another failed: {error}"
        )
    return error
