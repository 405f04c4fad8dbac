"""Writers that publish in every way, and subscribers that must get each message of an answered write once."""

from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping
from itertools import count
from types import MappingProxyType
from typing import Any

from attrs import define, field

from trio_dynomite.testing.sim_client import Command, ErrorReply, SimClient
from trio_dynomite.testing.sim_cluster import SimCluster

_WRITING = "redis.call('INCR', KEYS[1]); redis.call('PUBLISH', 'news', ARGV[1])"
_READING = "redis.call('GET', KEYS[1]); redis.call('SPUBLISH', 'news', ARGV[1])"
_SPANNING = f"redis.call('INCR', KEYS[2]); {_WRITING}"
_EVENTS = "__keyspace@0__:"
WAYS: Mapping[str, Callable[[str, str], list[Command]]] = MappingProxyType(
    {
        "publish": lambda key, text: [f"PUBLISH news {text}"],
        "multi": lambda key, text: ["MULTI", f"INCR {key}", f"PUBLISH news {text}", "EXEC"],
        "script": lambda key, text: [["EVAL", _WRITING, 1, key, text]],
        "reading": lambda key, text: [["EVAL", _READING, 1, key, text]],
        "spanning": lambda key, text: [["EVAL", _SPANNING, 2, key, f"{key}b", text]],
        "event": lambda key, text: [f"SET {text} x"],
        "event-spanning": lambda key, text: ["MULTI", f"INCR {key}", f"SET {text} x", "EXEC"],
    }
)
"""The requests that publish a text, given a key of their own. The text of an event is its key."""
Step = Callable[[Callable[[], None]], None]
"""Sends requests, and calls its argument when they are answered."""


@define(eq=False, repr=False)
class Subscribers:
    """The subscribers on some nodes, and what was published."""

    cluster: SimCluster
    has_events: bool
    is_tracking: bool
    """Whether they also expect invalidations."""
    errors: list[tuple[str, str]] = field(factory=list)
    """Each with the node of its writer."""
    _clients: dict[str, SimClient] = field(factory=dict)
    _answered: dict[str, float] = field(factory=dict)
    """The texts, with the time of their requests."""
    _flushed_s: dict[str, float] = field(factory=dict)
    """When each node last invalidated everything."""
    _writers: Iterator[int] = field(factory=count)

    def subscribe(self, nodes: Collection[str]) -> None:
        """Connect a subscriber to each node."""
        if self.has_events:
            assert self.cluster.ask(next(iter(nodes)), "CONFIG SET notify-keyspace-events KAn") == "OK"
        for name in nodes:
            self._subscribe(name)
        self.cluster.wait_until(lambda: all([len(one.pushed) >= 3 for one in self._clients.values()]))

    def _subscribe(self, name: str) -> None:
        def note(message: Any, is_push: bool) -> None:
            if message == ["invalidate", None]:
                self._flushed_s[name] = self.cluster.now_s

        client = self._clients[name] = self.cluster.connect(name)
        client.on_message = note
        client.ask("HELLO 3", *["CLIENT TRACKING ON BCAST PREFIX event"] * self.is_tracking)
        client.send("SUBSCRIBE news", "SSUBSCRIBE news", f"PSUBSCRIBE {_EVENTS}event*")

    def writer(self, node: str, level: str, way: str) -> Step:
        """Connect a writer. After an error, it sends nothing more."""
        client, name, numbers = self.cluster.connect(node, level), f"{way}.{next(self._writers)}", count()

        def step(then: Callable[[], None]) -> None:
            text, sent_s = f"{name}:{next(numbers)}", self.cluster.now_s

            def replied(replies: list[Any]) -> None:
                each = [*replies, *(replies[-1] if isinstance(replies[-1], list) else ())]
                if failures := [one for one in each if isinstance(one, ErrorReply)]:
                    self.errors.append((node, f"{self.cluster.now_s:.3f} {node} {text}: {failures[0]}"))
                    client.close()
                else:
                    self._answered[text] = sent_s
                then()

            if client.is_open:
                client.send(*WAYS[way](f"key.{name}", text), then=replied)
            else:
                then()

        return step

    @property
    def ended(self) -> list[str]:
        """The nodes whose subscribers have lost their connections."""
        return [name for name, client in self._clients.items() if not client.is_open]

    def mistakes(self, healthy: Collection[str]) -> Iterator[str]:
        """Say what is wrong, once the writers have ended. Only the `healthy` nodes must keep the order."""
        for name, client in self._clients.items():
            got = [one[-1] for one in client.pushed if one[0] in ("message", "smessage")]
            events = [
                one[2].removeprefix(_EVENTS)
                for one in client.pushed
                if one[0] == "pmessage" and one[3] == "set"
            ]
            counts = Counter([*got, *events])
            if twice := [text for text, times in counts.items() if times > 1]:
                yield f"the subscriber on {name} got {twice} twice"
            expected = [text for text in self._answered if self.has_events or not text.startswith("event")]
            if client.is_open and (missed := [text for text in expected if text not in counts]):
                yield f"the subscriber on {name} has missed {missed}"
            if name in healthy:
                yield from _disorder(name, got)
            if client.is_open and self.is_tracking and (stale := self._stale(name)):
                yield f"the client on {name} got no invalidation of {stale}"

    def _stale(self, name: str) -> list[str]:
        told = {key for one in self._clients[name].pushed if one[0] == "invalidate" for key in one[1] or ()}
        flushed_s = self._flushed_s.get(name, 0.0)
        written = [
            key for key, at_s in self._answered.items() if key.startswith("event") and at_s > flushed_s
        ]
        return [key for key in written if key not in told]


def _disorder(name: str, texts: list[str]) -> Iterator[str]:
    last: dict[str, int] = {}
    for text in texts:
        writer, _, number = text.partition(":")
        if int(number) < last.get(writer, 0):
            yield f"the subscriber on {name} got {text} after {writer}:{last[writer]}"
        last[writer] = int(number)
