"""What each client must be able to do. Results are compared with what the nodes themselves have."""

import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from itertools import count

from attrs import define, field, frozen
from redis import Redis
from redis.crc import key_slot

from tests.matrix.modes import Mode, settings_for
from tests.matrix.program import NotOfferedError, Program, RequestError, SilentError
from trio_dynomite.testing.local import PATIENCE_S, LocalCluster, LocalNode

TAGS = [next(tag for tag in count() if key_slot(b"%d" % tag) * 12 // 16384 == part) for part in range(12)]
"""A hash tag for each twelfth of the slots, so that a few keys reach every primary."""
ECHO_S = 1.0
"""How long to listen for a message that must not come again."""
INSIST_ON_REPLICAS = ("ioredis", "rueidis", "phpredis", "redis-client")
"""Sentinels list no replicas to them, and they do not fall back to the master."""


class WrongError(Exception):
    """A result is not that of Redis."""


@define
class Verdict:
    version: str = ""
    faults: dict[str, str] = field(factory=dict)
    remarks: list[str] = field(factory=list)

    def __str__(self) -> str:
        text = f"**fails**: {', '.join(self.faults)}" if self.faults else "works"
        return f"{text} ({'; '.join(self.remarks)})" if self.remarks else text

    def details(self) -> list[str]:
        return [f"{check}: {fault}" for check, fault in self.faults.items()]


@frozen
class Run:
    """One client in one mode."""

    client: str
    mode: Mode
    cluster: LocalCluster
    program: Program

    @property
    def nodes(self) -> list[LocalNode]:
        return [node for node in self.cluster if node.is_running]

    def keys(self, word: str) -> list[str]:
        return [f"{self.client}:{word}:{{{tag}}}" for tag in TAGS]

    def pair(self, word: str) -> list[str]:
        """Two keys of one slot for a cluster client, and of different primaries for the others."""
        first, *others = self.keys(word)
        if self.mode.kind == "cluster":
            return [first, f"{first}:too"]
        return [first, next(key for key in others if self._primary(key) != self._primary(first))]

    def _primary(self, key: str) -> int:
        slot, ranges = (self.nodes[0].command("CLUSTER", *words) for words in (["KEYSLOT", key], ["SLOTS"]))
        return next(primary[1] for first, last, primary, *_ in ranges if first <= slot <= last)

    def stored(self, keys: Sequence[str], database: int = 0) -> list[str | None]:
        node, password = self.nodes[-1], self.mode.password or None
        with Redis(node.host, node.port, database, password, PATIENCE_S, decode_responses=True) as direct:
            return direct.mget(keys)

    def store(self, keys: Sequence[str]) -> None:
        """Give each key its own name as the value."""
        for key in keys:
            expect(self.nodes[-1].command("SET", key, key), b"OK")

    def calls(self, command: str) -> Counter[str]:
        """How often each node has got a command from clients."""
        lines = {node.name: node.info("commandstats").get(f"cmdstat_{command}") for node in self.nodes}
        return Counter({name: int(line.split(",")[0].split("=")[1]) for name, line in lines.items() if line})


def expect(found: object, wanted: object) -> None:
    if found != wanted:
        raise WrongError(f"{found!r:.300} instead of {wanted!r:.300}")


def expect_once(found: Sequence[str], wanted: Sequence[str]) -> None:
    times = Counter(found)
    for text in [*wanted, *found]:
        if times[text] != wanted.count(text):
            raise WrongError(f"{text} came {times[text]} times")


def attempts(what: str) -> Iterator[int]:
    """Count until patience ends, and then raise that `what` has not happened."""
    deadline = time.monotonic() + PATIENCE_S
    for number in count():
        if time.monotonic() > deadline:
            raise WrongError(f"not within {PATIENCE_S:g} s: {what}")
        yield number
        time.sleep(0.1)


def strings(run: Run) -> None:
    keys = run.keys("string")
    for key in keys:
        run.program.ask("set", key, key)
        expect(run.program.ask("get", key), key)
    expect(run.stored(keys), keys)


def mget(run: Run) -> None:
    run.store(keys := run.pair("mget"))
    expect(run.program.ask("mget", *keys).split(), keys)


def transactions(run: Run) -> None:
    keys, before = run.pair("transaction"), run.calls("exec")
    run.program.ask("transaction", *keys, "both")
    expect(run.stored(keys), ["both", "both"])
    expect((run.calls("exec") - before).total(), 1)


def scripts(run: Run) -> None:
    run.store(keys := run.pair("script"))
    expect(run.program.ask("script", *keys).split(), keys)


def database(run: Run) -> None:
    key = run.keys("database")[0]
    run.program.ask("database", key, "one")
    expect([run.stored([key], number) for number in (0, 1)], [[None], ["one"]])


def listing(run: Run) -> None:
    run.store(keys := run.keys("listed"))
    expect_once(run.program.ask("keys", f"{run.client}:listed:*").split(), keys)


def each_arrives_once(run: Run, word: str, send: Callable[[list[str]], None]) -> None:
    """Not every library says when it has subscribed, so messages count only after a whole round has come."""
    for number in attempts("all messages arrive"):
        send(early := run.keys(f"{word}-{number}"))
        time.sleep(ECHO_S)
        if set(early) <= set(run.program.messages):
            break
    send(texts := run.keys(word))
    for _ in attempts("all messages arrive"):
        if set(texts) <= set(run.program.messages):
            break
    time.sleep(ECHO_S)
    expect_once([text for text in run.program.messages if text in texts], texts)


def pubsub(run: Run) -> None:
    def publish(texts: list[str]) -> None:
        for text in texts:
            run.program.ask("publish", f"{run.client}:news", text)

    run.program.ask("subscribe", f"{run.client}:news")
    each_arrives_once(run, "message", publish)


def events(run: Run) -> None:
    for node in run.nodes:
        expect(node.command("CONFIG", "SET", "notify-keyspace-events", "E$"), b"OK")
    run.program.ask("events", "__keyevent@0__:set")
    each_arrives_once(run, "event", run.store)


def replicas(run: Run) -> str | None:
    """The values must be right. If all come from the node that took the write, the table says so."""
    key, writes, reads = run.keys("replica")[0], run.calls("set"), run.calls("get")
    run.program.ask("set", key, "copied")
    writer = run.calls("set") - writes
    try:
        for _ in range(12):
            expect(run.program.ask("replica", key), "copied")
    except RequestError:
        if run.mode.kind != "sentinel" or run.client not in INSIST_ON_REPLICAS:
            raise
        return "but reads that insist on a replica fail"
    others = (run.calls("get") - reads).keys() - writer.keys()
    return None if others else "replica reads go to the primary"


def locks(run: Run) -> None:
    """Redisson's first lock only tries whether WAIT exists. To a single server it never sends WAIT."""
    first, second, *_ = run.keys("lock")
    run.program.ask("lock", first)
    before = run.calls("wait")
    run.program.ask("lock", second)
    if run.mode.kind != "standalone" and not run.calls("wait") - before:
        raise WrongError("the lock was taken without WAIT")


def insist(run: Run, *request: str) -> str:
    """Repeat a request while it fails, as an application must during a failover."""
    deadline = time.monotonic() + PATIENCE_S
    while True:
        try:
            return run.program.ask(*request)
        except RequestError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.1)


def failover(run: Run) -> None:
    """Kill the first node that the client writes to, with a write under way."""
    before, acknowledged = run.calls("set"), run.keys("before")
    for key in acknowledged:
        run.program.ask("set", key, key)
    victim = run.cluster[min(run.calls("set") - before)]
    last = run.keys("during")[0]
    run.program.send("set", last, last)
    victim.kill()
    with suppress(RequestError):
        run.program.answer()
        acknowledged.append(last)
    for key in run.keys("after"):
        insist(run, "set", key, key)
        acknowledged.append(key)
        expect(insist(run, "get", key), key)
    run.cluster.wait_stable()
    expect(run.stored(acknowledged), acknowledged)
    if run.client == "Redisson":
        locks(run)


def checks_for(client: str, mode: Mode) -> dict[str, Callable[[Run], str | None]]:
    checks = {
        "strings": (strings, True),
        "`MGET`": (mget, True),
        "transactions": (transactions, True),
        "scripts": (scripts, True),
        "database 1": (database, mode.kind != "cluster"),
        "listing keys": (listing, True),
        "pub/sub": (pubsub, True),
        "key-space events": (events, True),
        "replica reads": (replicas, mode.kind != "standalone"),
        "locks": (locks, client == "Redisson"),
        "failover": (failover, mode.kind != "standalone"),
    }
    return {name: check for name, (check, applies) in checks.items() if applies}


def judge(client: str, command: Sequence[str], mode: Mode, cluster: LocalCluster) -> Verdict:
    """Run all checks with one program. If it ends or hangs, the next check gets a new one."""
    verdict, settings = Verdict(), settings_for(client, mode, cluster)
    program = Program(command, settings)
    try:
        for name, check in checks_for(client, mode).items():
            try:
                verdict.version = program.ask("version")
            except (RequestError, SilentError) as error:
                verdict.faults["connecting"] = str(error)
                break
            try:
                if remark := check(Run(client, mode, cluster, program)):
                    verdict.remarks.append(remark)
            except NotOfferedError:
                verdict.remarks.append(f"offers no {name}")
            except (RequestError, WrongError) as error:
                verdict.faults[name] = str(error)
            except SilentError as error:
                verdict.faults[name] = str(error)
                program.end()
                program = Program(command, settings)
    finally:
        program.end()
    return verdict
