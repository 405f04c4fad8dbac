"""What a push or a message announces can be read, with the native core and without."""

from collections.abc import Callable
from typing import Any

import pytest

from trio_dynomite.model import Level
from trio_dynomite.native import why_missing
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

HERE, SLOW, THIRD = "d1r1n1", "d1r2n1", "d1r3n1"
ONE, QUORUM, EVERYWHERE = Level.DC_ONE, Level.DC_QUORUM, Level.DC_EACH_SAFE_QUORUM
STORES = [
    "SET JOB 1",
    "HSET JOB f 1",
    "MSET JOB 1 other 1",
    "MULTI; SET JOB 1; EXEC",
    "EVAL redis.call('SET',KEYS[1],1) 1 JOB",
]
TWO_KINDS = "MULTI; ZADD {QUEUE}:due 1 x; RPUSH QUEUE x; EXEC"
ANNOUNCEMENTS = {
    "RPUSH QUEUE x": "BLPOP QUEUE 0",
    "ZADD QUEUE 1 x": "BZPOPMIN QUEUE 0",
    "XADD QUEUE * f v": "XREAD BLOCK 0 STREAMS QUEUE $",
    "MULTI; RPUSH QUEUE x; EXEC": "BLPOP QUEUE 0",
    TWO_KINDS: "BLPOP QUEUE 0",
    "EVAL redis.call('rpush',KEYS[1],1) 1 QUEUE": "BLPOP QUEUE 0",
    "EVAL redis.call(ARGV[1],KEYS[1],1) 1 QUEUE RPUSH": "BLPOP QUEUE 0",
    "PUBLISH QUEUE x": "SUBSCRIBE QUEUE",
    "MULTI; PUBLISH QUEUE x; EXEC": "SUBSCRIBE QUEUE",
}
WRITE_AND_PUBLISH = "EVAL redis.call('SET',KEYS[1],1)redis.call('PUBLISH',ARGV[1],1) 1 JOB QUEUE"
AT_BORROWER = "EVAL redis.call('MSET',KEYS[1],1,KEYS[2],1)redis.call('PUBLISH',ARGV[1],1) 2 JOB OTHER QUEUE"
TWO_AT_BORROWER = (
    "EVAL redis.call('MSET',unpack(KEYS)) 4 JOB JOB OTHER OTHER;"
    " EVAL redis.call('PUBLISH',ARGV[1],1) 2 OTHER THIRD QUEUE"
)


def start(racks: list[int], *, has_core: bool = True) -> Simulation:
    simulation = Simulation(layout(racks), 1)
    for node in simulation.nodes.values():
        node.has_core = has_core
    simulation.start()
    return simulation


@pytest.fixture(params=[True, False], ids=["core", "Python"])
def cluster(request: pytest.FixtureRequest) -> Simulation:
    return start([1, 1, 1], has_core=request.param)


def key_of(cluster: Simulation, primary: str, prefix: str) -> str:
    keys = (f"{prefix}:{number}" for number in range(1000))
    return next(key for key in keys if cluster.nodes[primary].engine.table.of_key(key.encode()).is_primary)


def send(connection: Connection, text: str, job: str, queue: str, then: Callable[[Any], None]) -> None:
    requests = [
        line.split() for line in text.replace("JOB", job).replace("QUEUE", queue).encode().split(b";")
    ]
    connection.send(requests, [then] * len(requests))


def worker(cluster: Simulation, name: str, waits: str, job: str, queue: str, level: Level = ONE) -> list[int]:
    """Start a client that looks for the job when it is announced. Return what it finds."""
    found: list[int] = []

    def look(_: object) -> None:
        send(Connection.open(cluster.nodes[name], level), "EXISTS JOB", job, queue, found.append)

    connection = Connection.open(
        cluster.nodes[name], ONE, lambda push: look(push) if b"message" in push else None
    )
    connection.session.resp = 3
    send(connection, waits, job, queue, look)
    cluster.run_for(0.03)
    return found


@pytest.mark.parametrize("level", [ONE, QUORUM])
def test_an_announcement_waits_for_a_write_to_a_slow_primary(cluster: Simulation, level: Level) -> None:
    cluster.network.distances[HERE, SLOW] = 0.02
    cases = [(store, push, HERE) for store in STORES for push in ANNOUNCEMENTS]
    cases += [(STORES[0], push, THIRD) for push in ANNOUNCEMENTS] + [("ZADD JOB 1 x", "RPUSH QUEUE x", THIRD)]
    cases += [("ZADD JOB 1 x", TWO_KINDS, primary) for primary in (HERE, THIRD)]
    for number, (store, push, primary) in enumerate(cases):
        job, queue = key_of(cluster, SLOW, f"job{number}"), key_of(cluster, primary, f"queue{number}")
        found = worker(cluster, HERE, ANNOUNCEMENTS[push], job, queue)

        send(Connection.open(cluster.nodes[HERE], level), f"{store}; {push}", job, queue, lambda reply: None)
        cluster.run_for(0.1)

        assert found == [1], (store, push, primary)


@pytest.mark.parametrize(
    "text",
    [
        "RPUSH JOB x; LPUSH QUEUE x",
        "SET JOB 1; HSET QUEUE f v",
        "SET JOB 1; EVAL redis.call('SET',KEYS[1],1) 1 QUEUE",
    ],
)
def test_other_writes_stay_parallel(cluster: Simulation, text: str) -> None:
    job, queue = key_of(cluster, SLOW, "job"), key_of(cluster, THIRD, "queue")
    # The core leaves a script's first EVAL to Python, which begins after the earlier replies.
    send(Connection.open(cluster.nodes[HERE], ONE), text, "other", "{other}2", lambda reply: None)
    cluster.run_for(0.1)
    cluster.nodes[SLOW].pause()

    send(Connection.open(cluster.nodes[HERE], ONE), text, job, queue, lambda reply: None)
    cluster.run_for(0.05)

    assert cluster.ask(THIRD, ONE, b"EXISTS", queue.encode()) == b":1\r\n"


@pytest.mark.skipif(why_missing() is not None, reason="there is no native core here")
def test_the_core_itself_runs_a_push_that_has_waited() -> None:
    cluster = start([1, 1, 1])
    job, queue, node = key_of(cluster, SLOW, "job"), key_of(cluster, HERE, "queue"), cluster.nodes[HERE]
    cluster.nodes[SLOW].keep_busy(0.2)

    send(Connection.open(node, ONE), "HSET JOB f v; RPUSH QUEUE x", job, queue, lambda reply: None)

    for exists in (b":0\r\n", b":1\r\n"):
        cluster.run_for(0.15)
        assert cluster.ask(HERE, ONE, b"EXISTS", queue.encode()) == exists
    node.front.catch_up()
    assert node.front.native is not None
    assert node.front.statistics.native_commands == 2


def test_pushes_do_not_wait_for_writes_on_their_own_route(cluster: Simulation) -> None:
    job, replies = key_of(cluster, SLOW, "job"), []
    text = "; ".join(["HSET JOB f v; RPUSH QUEUE x"] * 100)

    send(Connection.open(cluster.nodes[HERE], QUORUM), text, job, f"{{{job}}}", replies.append)
    cluster.run_for(0.05)

    assert len(replies) == 200


@pytest.mark.parametrize("level", [ONE, QUORUM, EVERYWHERE])
def test_the_message_of_a_script_follows_its_write_to_every_node(level: Level) -> None:
    cluster = start([2, 2, 2])
    job = key_of(cluster, SLOW, "job")
    found = [worker(cluster, name, "SUBSCRIBE QUEUE", job, "news") for name in cluster.nodes]
    cluster.network.distances[SLOW, HERE] = cluster.network.distances[SLOW, "d1r3n2"] = 0.05
    cluster.ask(SLOW, ONE, b"SET", b"{%b}" % job.encode(), b"holds the next batch back")

    send(Connection.open(cluster.nodes[SLOW], level), WRITE_AND_PUBLISH, job, "news", lambda reply: None)
    cluster.run_for(0.3)

    assert found == [[1]] * 6


def two_datacenters(text: str) -> tuple[Simulation, str, Callable[[], list[Any]], list[list[int]]]:
    """Return a cluster, the job's key, what sends the scripts, and what remote workers find."""
    cluster = Simulation(layout([1, 1, 1], [2, 2]), 1)
    cluster.start()
    job, replies = key_of(cluster, SLOW, "job"), []
    text = text.replace("OTHER", key_of(cluster, HERE, "a")).replace("THIRD", key_of(cluster, THIRD, "b"))
    far = [name for name in cluster.nodes if name.startswith("d2")]
    found = [worker(cluster, name, "SUBSCRIBE QUEUE", job, "news", QUORUM) for name in far]
    cluster.run_for(0.3)

    def run() -> list[Any]:
        send(Connection.open(cluster.nodes[SLOW], EVERYWHERE), text, job, "news", replies.append)
        cluster.run_for(3)
        return replies

    return cluster, job, run, found


@pytest.mark.parametrize("text", [WRITE_AND_PUBLISH, AT_BORROWER, TWO_AT_BORROWER])
def test_a_message_waits_for_other_datacenters_at_the_highest_level(text: str) -> None:
    cluster, job, run, found = two_datacenters(text)
    for name in cluster.nodes[SLOW].engine.table.of_key(job.encode()).placement.all:
        if name.startswith("d2"):
            cluster.network.distances[SLOW, name] = 0.15

    assert set(run()) == {None}
    assert found == [[1]] * 4


@pytest.mark.parametrize("text", [WRITE_AND_PUBLISH, AT_BORROWER])
def test_a_message_is_dropped_if_another_datacenter_does_not_answer(text: str) -> None:
    cluster, job, run, _ = two_datacenters(text)
    found = worker(cluster, HERE, "SUBSCRIBE QUEUE", job, "news")
    cluster.isolate([name for name in cluster.nodes if name.startswith("d2")])

    assert str(run()[0]).startswith("UNKNOWN")
    assert found == []


def test_messages_of_scripts_and_commands_keep_their_order(cluster: Simulation) -> None:
    job, heard = key_of(cluster, HERE, "job"), []
    subscriber = Connection.open(cluster.nodes[THIRD], ONE, heard.append)
    subscriber.session.resp = 3
    send(subscriber, "SUBSCRIBE news", "", "", heard.append)
    cluster.run_for(0.03)

    text = f"{WRITE_AND_PUBLISH}; PUBLISH QUEUE 2; {WRITE_AND_PUBLISH}"
    send(Connection.open(cluster.nodes[HERE], ONE), text, job, "news", lambda reply: None)
    cluster.run_for(0.05)

    assert [push[2] for push in heard[1:]] == [b"1", b"2", b"1"]


def test_a_script_without_a_quorum_publishes_nothing(cluster: Simulation) -> None:
    job, replies = key_of(cluster, HERE, "job"), []
    found = worker(cluster, HERE, "SUBSCRIBE QUEUE", job, "news")
    cluster.isolate([HERE])

    send(Connection.open(cluster.nodes[HERE], QUORUM), WRITE_AND_PUBLISH, job, "news", replies.append)
    cluster.run_for(3)

    assert str(replies[0]).startswith("UNKNOWN")
    assert found == []
    assert not cluster.nodes[HERE].engine.messages.waiting


def test_a_node_without_a_copy_returns_what_was_written_through_it() -> None:
    cluster = start([2, 2, 2])
    job, replies = key_of(cluster, SLOW, "job"), []
    route = cluster.nodes[SLOW].engine.table.of_key(job.encode())
    name = next(name for name in (HERE, "d1r1n2") if name not in route.placement.all)
    for peer in route.copies:
        cluster.network.distances[SLOW, peer.name] = 0.2
    connection = Connection.open(cluster.nodes[name], ONE)

    for text in ("SET JOB 1", "GET JOB"):
        send(connection, text, job, "", replies.append)
        cluster.run_for(0.02)

    assert replies == [b"OK", b"1"]
    cluster.run_for(2.5)
    assert not cluster.nodes[name].engine.table.of_key(job.encode()).is_read_at_primary


def words_of(replies: list[Any]) -> list[str]:
    """Return the word of each error, and "" for other replies."""
    texts = [str(reply) if isinstance(reply, Exception) else "" for reply in replies]
    return [text.removeprefix("EXECABORT Transaction discarded because of: ").split(" ")[0] for text in texts]


@pytest.mark.parametrize(
    "store", [*STORES, "GET JOB; SET QUEUE:x 1; SET JOB 1", "CLIENT REPLY SKIP; SET JOB 1"]
)
def test_announcements_behind_an_unknown_write_are_refused(cluster: Simulation, store: str) -> None:
    job, queue = key_of(cluster, SLOW, "job"), key_of(cluster, HERE, "queue")
    found = worker(cluster, HERE, "SUBSCRIBE QUEUE", job, queue)
    replies: dict[str, list[Any]] = {push: [] for push in ANNOUNCEMENTS}
    connections = {push: Connection.open(cluster.nodes[HERE], ONE) for push in ANNOUNCEMENTS}
    cluster.nodes[SLOW].pause()

    for push, connection in connections.items():
        send(connection, f"{store}; {push}", job, queue, replies[push].append)
    cluster.run_for(0.1)
    for push, connection in connections.items():
        send(connection, f"SET {{QUEUE}}:other 1; {push}", job, queue, replies[push].append)
    cluster.run_for(5)

    assert found == []
    assert cluster.ask(HERE, ONE, b"EXISTS", queue.encode()) == b":0\r\n"
    for push, connection in connections.items():
        assert words_of(replies[push]).count("SKIPPED") == 2, (push, replies[push])
        send(connection, f"DEL QUEUE; {push}", job, queue, replies[push].append)
        cluster.run_for(0.1)
        assert words_of(replies[push])[-1] == "", push


@pytest.mark.parametrize("level", [ONE, QUORUM])
@pytest.mark.parametrize("gap_s", [0, 0.5, 1.2, 1.9])
def test_a_push_does_not_outlive_a_write_to_its_own_primary(
    cluster: Simulation, level: Level, gap_s: float
) -> None:
    job, connection = key_of(cluster, SLOW, "job"), Connection.open(cluster.nodes[HERE], level)
    cluster.nodes[SLOW].pause()
    cluster.run_for(1)

    if gap_s:
        send(connection, "SET JOB 1", job, "", lambda reply: None)
        cluster.run_for(gap_s)
    send(connection, "RPUSH {JOB} x" if gap_s else "SET JOB 1; RPUSH {JOB} x", job, "", lambda reply: None)
    cluster.run_for(6)

    assert cluster.ask(HERE, QUORUM, b"EXISTS", job.encode(), b"{%b}" % job.encode()) == b":0\r\n"


@pytest.mark.parametrize("has_waited", [False, True])
@pytest.mark.parametrize("first", ["DBSIZE", "GET JOB; KEYS *", "PING; DBSIZE", "FLUSHALL"])
def test_transaction_in_steps_announces_no_failed_write(
    cluster: Simulation, first: str, has_waited: bool
) -> None:
    job, replies, node = key_of(cluster, HERE, "job"), [], cluster.nodes[HERE]
    found = worker(cluster, HERE, "SUBSCRIBE QUEUE", job, "news")
    cluster.isolate([HERE])
    cluster.run_for(6 * has_waited)
    connection = Connection.open(node, QUORUM)
    connection.session.read_level = ONE

    text = f"MULTI; {first}; SET JOB 1; PUBLISH QUEUE x; EXEC; PUBLISH QUEUE x"
    send(connection, text, job, "news", replies.append)
    cluster.run_for(8)

    node.front.catch_up()
    assert (found, words_of(replies)[-1]) == ([], "SKIPPED")
    assert node.front.statistics.tallies.failures


@pytest.mark.parametrize("first", ["PING", "CLIENT SETNAME a"])
def test_writes_that_get_unknown_together_are_failures(cluster: Simulation, first: str) -> None:
    job, replies, node = key_of(cluster, HERE, "job"), [], cluster.nodes[HERE]
    cluster.isolate([HERE])

    text = f"{first}; SET JOB 1; SET {{JOB}}:2 1; PUBLISH QUEUE x"
    send(Connection.open(node, QUORUM), text, job, "news", replies.append)
    cluster.run_for(3)

    node.front.catch_up()
    assert words_of(replies) == ["", "UNKNOWN", "UNKNOWN", "SKIPPED"]
    assert node.front.statistics.tallies.errors["UNKNOWN"] == 2


@pytest.mark.parametrize("store", [*STORES, "DYNO_CONFIG:CONN_DEADLINE 1; SET JOB 1"])
def test_a_message_behind_a_write_that_fails_immediately_is_refused(cluster: Simulation, store: str) -> None:
    job, replies = key_of(cluster, HERE, "job"), []
    cluster.isolate([HERE])
    cluster.run_for(6)
    connection = Connection.open(cluster.nodes[HERE], QUORUM)

    for text in (f"{store}; PUBLISH QUEUE x; PING", "PUBLISH QUEUE x"):
        send(connection, text, job, "news", replies.append)
        cluster.run_for(3)

    assert words_of(replies)[-4] in ("NOREPLICAS", "LATE")
    assert words_of(replies)[-3:] == ["SKIPPED", "", ""]
    assert connection.session.is_plain


@pytest.mark.skipif(why_missing() is not None, reason="there is no native core here")
@pytest.mark.parametrize("behind", ["", "; PUBLISH QUEUE x"])
def test_the_core_runs_the_first_request_after_the_error(behind: str) -> None:
    cluster, replies = start([1, 1, 1]), list[Any]()
    job, queue, node = key_of(cluster, SLOW, "job"), key_of(cluster, HERE, "queue"), cluster.nodes[HERE]
    connection = Connection.open(node, ONE)
    cluster.nodes[SLOW].pause()
    send(connection, f"SET JOB 1{behind}", job, queue, replies.append)
    cluster.run_for(5)

    send(connection, "RPUSH QUEUE x", job, queue, replies.append)
    cluster.run_for(0.1)

    node.front.catch_up()
    assert (words_of(replies)[0], replies[-1], node.front.statistics.native_commands) == ("UNKNOWN", 1, 2)


@pytest.mark.parametrize(
    "text", [b"UNKNOWN_USER x", b"UNKNOWN user", b"TIMEOUT of the job", b"OVERLOADED queue"]
)
def test_a_scripts_own_error_is_no_failure_of_the_cluster(cluster: Simulation, text: bytes) -> None:
    node, replies = cluster.nodes[HERE], list[Any]()
    connection = Connection.open(node, ONE)
    for primary in (HERE, SLOW):
        job = key_of(cluster, primary, "job").encode()
        script = [b"EVAL", b"return redis.error_reply(ARGV[1])", b"1", job, text]
        connection.send([script, [b"RPUSH", b"queue", b"x"]], [replies.append] * 2)
        cluster.run_for(0.1)

    node.front.catch_up()
    assert (replies[1::2], node.front.statistics.tallies.failures) == ([1, 2], 0)


@pytest.mark.parametrize("first", ["GET JOB", "RPUSH JOB x", "SET QUEUE:a x; HSET QUEUE:a f v"])
def test_other_errors_let_a_push_run(cluster: Simulation, first: str) -> None:
    job, queue, replies = key_of(cluster, SLOW, "job"), key_of(cluster, HERE, "queue"), []
    connection = Connection.open(cluster.nodes[HERE], ONE)
    connection.session.read_level = QUORUM
    if "JOB" in first:
        cluster.isolate([HERE])

    send(connection, f"{first}; PING; RPUSH QUEUE x", job, queue, replies.append)
    cluster.run_for(5)

    assert words_of(replies)[-3]
    assert words_of(replies)[-1] != "SKIPPED"


@pytest.mark.parametrize(
    ("early", "late"),
    [
        (b"*3\r\n$5\r\nRPUSH\r\n$1\r\nq\r\n$1\r\n", b"x\r\n"),
        (b"*1\r\n$5\r\nMULTI\r\n*3\r\n$5\r\nRPUSH\r\n$1\r\nq\r\n$1\r\nx\r\n", b"*1\r\n$4\r\nEXEC\r\n"),
    ],
)
def test_what_has_begun_before_the_error_is_refused(cluster: Simulation, early: bytes, late: bytes) -> None:
    job, node, replies = key_of(cluster, SLOW, "job"), cluster.nodes[HERE], []
    connection = Connection.open(node, ONE)
    cluster.nodes[SLOW].pause()
    send(connection, "SET JOB 1", job, "", replies.append)
    connection.send([], [replies.append] * 4)

    for data in (early, late, b"RPUSH q y\r\n"):
        node.receive(connection.session, data)
        cluster.run_for(5)

    assert words_of(replies)[-2:] == ["SKIPPED", ""]
    assert replies[-1] == 1


def test_a_script_that_has_waited_for_one_at_the_borrower_is_refused(cluster: Simulation) -> None:
    job, queue, replies = key_of(cluster, SLOW, "job"), key_of(cluster, HERE, "queue"), []
    text = (
        "EVAL redis.call('MSET',KEYS[1],1,KEYS[2],1) 2 JOB OTHER; EVAL redis.call(ARGV[1],ARGV[2],1) 1 QUEUE"
    )
    text = text.replace("OTHER", key_of(cluster, THIRD, "other"))
    cluster.isolate([HERE])

    send(Connection.open(cluster.nodes[HERE], ONE), f"{text} RPUSH QUEUE", job, queue, replies.append)
    cluster.run_for(15)

    assert words_of(replies)[1] == "SKIPPED"


class Socket:
    """Has bytes that the node has not read."""

    marked = 0
    unread = b"RPUSH q x\r\n"

    def mark(self) -> None:
        self.marked = len(self.unread)


def test_a_push_that_was_still_in_the_socket_is_refused(cluster: Simulation) -> None:
    job, node, replies = key_of(cluster, SLOW, "job"), cluster.nodes[HERE], []
    connection = Connection.open(node, ONE)
    socket = connection.session.input = Socket()
    cluster.nodes[SLOW].pause()
    send(connection, "SET JOB 1", job, "", replies.append)
    connection.send([], [replies.append] * 2)

    for _ in range(2):
        cluster.run_for(5)
        node.receive(connection.session, socket.unread)
        socket.marked = 0
    cluster.run_for(1)

    assert words_of(replies) == ["UNKNOWN", "SKIPPED", ""]
