"""The end of a long transaction's replies is there to be stretched at EXEC, but no client waits for it."""

from itertools import accumulate, pairwise
from random import Random
from typing import Any

import hiredis
import pytest

from tests.unit.server.session_subject import Pipe, Stage
from trio_dynomite.model import Level
from trio_dynomite.network.hub.trickle import PIECES
from trio_dynomite.testing.sim_cluster import SimCluster

QUEUED = b"+QUEUED\r\n"
EXEC = hiredis.pack_command(("EXEC",))


class Talk:
    """A session of a lone node, which is given bytes."""

    def __init__(self, uses_core: bool) -> None:
        self.cluster = SimCluster.started("a1", uses_core=uses_core)
        self.node: Any = self.cluster._node("a1")
        self.pipe = Pipe()
        self.connection = self.pipe.connection = self.node.front.open_session(
            self.pipe, "10.0.0.9:1", "here:1"
        )
        self.stretched: list[bytes] = []
        self.connection.stretch = lambda: self.stretched.append(self.pipe.sent)

    def send(self, data: bytes) -> bytes:
        """What the node has sent after it has read `data`."""
        self.node.receive(self.connection, data)
        self.cluster.wait(0.01)
        return self.pipe.take()


@pytest.fixture(params=[True, False], ids=["native", "Python"])
def talk(request: pytest.FixtureRequest, few_slots: None) -> Talk:
    return Talk(request.param)


def queueing(sizes: list[int]) -> list[bytes]:
    return [hiredis.pack_command(words) for words in [("MULTI",), *[("SET", "k", "x" * n) for n in sizes]]]


def test_any_cuts_give_the_same_bytes_and_whole_requests_get_all_their_replies(talk: Talk) -> None:
    for seed in range(40):
        rng = Random(seed)
        sizes = [rng.choice([1, 100, 5000, 70_000]) for _ in range(rng.randint(1, 60))]
        last, reply = rng.choice(
            [(EXEC, b"*%d\r\n" % len(sizes) + b"+OK\r\n" * len(sizes)), (b"DISCARD\r\n", b"+OK\r\n")]
        )
        requests = [*queueing(sizes), last, b"PING\r\n"]
        replies = [b"+OK\r\n", *[QUEUED] * len(sizes), reply, b"+PONG\r\n"]
        data, ends = b"".join(requests), [*accumulate(map(len, requests))]
        cuts = {0, len(data), *rng.sample(range(len(data)), 20), *rng.sample(ends, rng.randint(0, len(ends)))}
        heard = b""
        for start, end in pairwise(sorted(cuts)):
            heard += talk.send(data[start:end])
            due = b"".join([one for one, at in zip(replies, ends, strict=True) if at <= end])
            assert due.startswith(heard), seed
            assert len(due) - len(heard) <= (0 if end in ends else PIECES), seed


@pytest.mark.parametrize(("count", "size"), [(10, 100_000), (100, 5000), (3000, 1)])
@pytest.mark.parametrize("is_cut_within", [True, False])
def test_exec_in_a_read_of_its_own_finds_the_reserve(
    talk: Talk, count: int, size: int, is_cut_within: bool
) -> None:
    data = b"".join([*queueing([size] * count), EXEC])
    last = len(data) - len(EXEC) + is_cut_within
    talk.connection.has_unread = lambda: not is_cut_within
    for start, end in pairwise([*range(0, last, 30_011), last]):
        talk.send(data[start:end])

    talk.send(data[last:])

    assert talk.stretched == [(QUEUED * count)[-PIECES:]]


def test_the_native_loop_leaves_the_replies_of_a_long_transaction_to_the_reserve(talk: Talk) -> None:
    multi, large, small = queueing([70_000, 1])
    assert talk.send(multi + large) == b"+OK\r\n" + QUEUED
    talk.connection.has_unread = lambda: True

    assert talk.send(small) == b""


def test_a_protocol_error_follows_the_kept_replies(talk: Talk) -> None:
    multi, write = queueing([70_000])
    talk.send(multi)
    assert talk.send(write + b"*1\r\n") == b""

    assert talk.send(b"?\r\n").startswith(QUEUED + b"-ERR Protocol error")
    assert talk.pipe.is_closing


def test_exec_that_was_put_off_finds_the_reserve(talk: Talk) -> None:
    multi, write = queueing([70_000])
    talk.send(multi)
    talk.send(write + EXEC[:3])
    talk.cluster.ask("a1", "CLIENT PAUSE 100 WRITE")
    assert talk.send(EXEC[3:]) == b""
    assert not talk.stretched

    talk.cluster.wait(1)

    assert talk.stretched == [QUEUED]


@pytest.mark.parametrize(("size", "unsent", "stretches"), [(70_000, 14, 1), (70_000, 15, 0), (100, 0, 0)])
def test_only_the_replies_of_a_long_transaction_are_stretched(size: int, unsent: int, stretches: int) -> None:
    stage, before = Stage(), []
    stage.choose(Level.DC_ONE)
    stage.connection.stretch = lambda: before.append(stage.pipe.sent)
    stage.pipe.unsent = unsent

    stage.say(("MULTI",), ("SET", stage.key_led_by("n1"), b"x" * size), ("EXEC",))

    assert before == [b"+OK\r\n" + QUEUED] * stretches
