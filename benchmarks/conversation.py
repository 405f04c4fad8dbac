"""Connections that keep one batch of requests in flight, for loads that redis-benchmark cannot send.

The generator must need less CPU time than the server. Therefore batches are prepared in advance, and the
bytes of replies are only counted.
"""

import select
import time
from collections.abc import Iterator, Sequence

from benchmarks.load import LoadError
from benchmarks.wire import Client

SILENCE_S = 10.0
"""Seconds without data after which a load fails."""


class Talker:
    """A connection with one batch in flight."""

    def __init__(self, client: Client, batches: Iterator[bytes], answer_bytes: int) -> None:
        self.client = client
        self._batches = batches
        self._answer_bytes = answer_bytes
        self._due = client.received
        self._began_s = 0.0

    def send(self) -> None:
        """Send the next batch."""
        request = next(self._batches)
        self._due += self._answer_bytes
        self._began_s = time.perf_counter()
        self.client.socket.sendall(request)

    def receive(self) -> bool:
        """Read the received data. Returns whether the reply to the batch is complete."""
        self.client.receive()
        return self.client.received == self._due

    @property
    def took_s(self) -> float:
        """Seconds since the batch was sent."""
        return time.perf_counter() - self._began_s


def talk(talkers: Sequence[Talker], batches: int) -> list[float]:
    """Keep every connection busy for this number of batches. Returns the latency of each in seconds."""
    latencies: list[float] = []
    talkers = talkers[:batches]
    by_descriptor = {talker.client.socket.fileno(): talker for talker in talkers}
    with select.epoll() as poll:
        for descriptor in by_descriptor:
            poll.register(descriptor, select.EPOLLIN)
        for talker in talkers:
            talker.send()
        unsent = batches - len(talkers)
        while len(latencies) < batches:
            for descriptor in ready(poll):
                talker = by_descriptor[descriptor]
                if not talker.receive():
                    continue
                latencies.append(talker.took_s)
                if unsent:
                    unsent -= 1
                    talker.send()
    return latencies


def ready(poll: select.epoll) -> list[int]:
    """The descriptors that are readable. Raises LoadError after `SILENCE_S`."""
    found = [descriptor for descriptor, _ in poll.poll(SILENCE_S)]
    if not found:
        raise LoadError(f"no reply within {SILENCE_S:g} s")
    return found
