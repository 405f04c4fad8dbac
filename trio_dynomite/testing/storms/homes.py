"""Storms on keys with a home: clients of two datacenters append to shared lists, and read them.

Meanwhile the home moves, nodes fail, the datacenters are cut apart, and one takes over. The history must be
strictly serializable, without the writes that a former home has made after a takeover.
"""

import random
from functools import partial
from itertools import count
from typing import Any

from attrs import define, field

from trio_dynomite.testing.machine import Storage
from trio_dynomite.testing.replies import Result, result_of
from trio_dynomite.testing.sim_client import DISCONNECTED, NOT_CONNECTED, Command, ErrorReply, SimClient
from trio_dynomite.testing.sim_cluster import QUORUM, SimCluster, datacenter_of
from trio_dynomite.testing.storms.serializability import Transaction, anomaly

EVENTS = ("move", "move", "kill", "pause", "cut", "move-and-kill", "take-over")
_LAYOUTS = ("a1 b1 c1 x1 y1 z1", "a1 b1 c1 x1 y1 z1", "a1 a2 b1 b2 c1 c2 x1 y1 z1", "a1 x1")
_KEYS = ("{one}a", "{one}b", "two", "three")
_SCRIPT = """local read = {}
for at, key in ipairs(KEYS) do
    redis.call('RPUSH', key, ARGV[1])
    read[at] = redis.call('LRANGE', key, 0, -1)
end
return read"""
_CLIENTS = 8


@define(eq=False, repr=False)
class _Storm:
    cluster: SimCluster
    rng: random.Random
    level: str
    home: str = "dc1"
    history: list[Transaction] = field(factory=list)
    superseded: str = ""
    """A former home that is cut off: its writes must not stay."""
    doubted: str = ""
    """One that is learning of the takeover: its writes may run in either home."""
    is_resting: bool = False
    _moments: count[int] = field(factory=lambda: count(1))
    _under_way: int = 0

    def side(self, datacenter: str) -> list[str]:
        return [name for name in self.cluster.nodes if datacenter_of(name) == datacenter]

    @property
    def other(self) -> str:
        return "dc2" if self.home == "dc1" else "dc1"

    # Clients

    def work(self, node: str, client: SimClient | None = None) -> None:
        if self.is_resting:
            self.cluster.after(0.05, partial(self.work, node, client))
            return
        client = client if client is not None and client.is_open else self.cluster.connect(node, self.level)
        began = next(self._moments)
        value, keys = f"v{began}", self.rng.sample(_KEYS, self.rng.choice([1, 1, 2]))
        is_read, commands = self._commands(value, keys)
        one = Transaction(value.encode(), [] if is_read else [key.encode() for key in keys], began)
        self.history.append(one)
        self._under_way += 1
        was_stale = datacenter_of(node) in (self.superseded, self.doubted)

        def replied(replies: list[Any]) -> None:
            self._under_way -= 1
            one.ended, one.result = next(self._moments), _result_of(replies[-1])
            assert one.result is not Result.WRONG, f"{node} {commands}: {replies}"
            if datacenter_of(node) == self.superseded:
                one.result = Result.UNDONE
            elif was_stale:
                one.result = Result.UNKNOWN if one.result is Result.DONE else one.result
            elif one.result is Result.DONE and commands[-1][0] != "RPUSH":
                lists = [replies[-1]] if len(commands) == 1 and is_read else replies[-1][-len(keys) :]
                one.reads = {
                    key.encode(): [*map(str.encode, its)] for key, its in zip(keys, lists, strict=True)
                }
            self.cluster.after(self.rng.uniform(0.01, 0.2), partial(self.work, node, client))

        client.send(*commands, then=replied)

    def _commands(self, value: str, keys: list[str]) -> tuple[bool, list[Command]]:
        reads: list[Command] = [["LRANGE", key, 0, -1] for key in keys]
        writes: list[Command] = [["RPUSH", key, value] for key in keys]
        match self.rng.choice(["read", "write", "transaction", "script"]), len(keys):
            case "read", 1:
                return True, reads
            case "read", _:
                return True, [["MULTI"], *reads, ["EXEC"]]
            case "write", 1:
                return False, [*reads * self.rng.randrange(2), *writes]
            case "script", _:
                return False, [["EVAL", _SCRIPT, len(keys), *keys, value]]
        return False, [["MULTI"], *writes, *reads, ["EXEC"]]

    def rest(self) -> None:
        """Let all requests end, and reach all replicas."""
        self.is_resting = True
        self.cluster.wait_until(lambda: not self._under_way)
        self.cluster.wait(0.5)
        self.cluster.wait_settled()
        self.cluster.wait_until(lambda: not self.cluster.differences(), every_s=0.2)

    # Events

    def play(self, event: str) -> None:
        cluster, victim = self.cluster, self.rng.choice(self.cluster.nodes)
        cluster.log.append(f"{cluster.now_s:9.4f} EVENT {event} {victim}")
        if event == "take-over":
            self._take_over()
        elif event == "cut":
            cluster.cut(" ".join(self.side("dc1")), " ".join(self.side("dc2")))
        elif event == "pause":
            cluster.pause(victim)
        if event.startswith("move"):
            asked = self.rng.choice(cluster.nodes)
            assert "error" not in (answer := cluster.admin(asked, "/api/homes", home=self.other)), answer
            self.home = self.other
            cluster.wait(self.rng.uniform(0, 0.2))
        if event.endswith("kill"):
            cluster.kill(victim)
        cluster.wait(self.rng.uniform(0.5, 2.5))
        cluster.heal()
        cluster.resume()
        cluster.start()
        cluster.wait_settled()
        cluster.wait_until(self._is_home_known)

    def _is_home_known(self) -> bool:
        settled = {"default": self.home}, False, False
        return all([self.cluster.homes(name) == settled for name in self.cluster.nodes])

    def _take_over(self) -> None:
        cluster, former = self.cluster, self.home
        self.rest()
        cluster.cut(" ".join(self.side("dc1")), " ".join(self.side("dc2")))
        self.is_resting, self.superseded, self.home = False, former, self.other
        cluster.wait(2.5)
        answer = cluster.admin(
            self.rng.choice(self.side(self.home)), "/api/homes", home=self.home, force=True
        )
        assert answer.get("taken_from") == [former], answer
        cluster.wait(self.rng.uniform(0.3, 1))
        if self.rng.random() < 0.5:
            cluster.kill(" ".join(self.side(former)))
        self.superseded, self.doubted = "", former
        cluster.heal()
        cluster.start()
        cluster.wait_until(self._is_home_known)
        self.doubted = ""


def _result_of(reply: Any) -> Result:
    if reply in (DISCONNECTED, NOT_CONNECTED):
        return Result.UNKNOWN
    return result_of(b"-%b\r\n" % reply.encode()) if isinstance(reply, ErrorReply) else Result.DONE


def check_homes(seed: int, events: tuple[str, ...] = (), nodes: str = "", level: str = QUORUM) -> int:
    """Fail if the history has an anomaly. Return how many requests have succeeded. The seed draws the rest.

    At `DC_EACH_SAFE_QUORUM`, the keys have no home but that of the level."""
    rng = random.Random(f"homes {seed}")
    nodes, events = nodes or rng.choice(_LAYOUTS), events or tuple(rng.choices(EVENTS, k=3))
    storages: list[Storage] = ["disk", "disk", "redis"]
    has_home = level != "DC_EACH_SAFE_QUORUM"
    settings = {"consistency.write": QUORUM, "homes.default": "dc1" if has_home else "none"}
    seeds, storage = "a1 x1" if seed % 2 else None, rng.choice(storages)
    cluster = SimCluster.started(
        nodes, seeds=seeds, storage=storage, settings=settings, seed=seed, uses_core=rng.random() < 0.7
    )
    storm = _Storm(cluster, rng, level, "dc1" if has_home else "none")
    cluster.delay(" ".join(storm.side("dc1")), " ".join(storm.side("dc2")), rng.choice([0.002, 0.02, 0.04]))
    for number in range(_CLIENTS):
        storm.work(rng.choice(storm.side(f"dc{number % 2 + 1}")))
    try:
        for event in events:
            cluster.wait(0.5)
            storm.play(event)
        storm.rest()
        lists = {key.encode(): [*map(str.encode, cluster.ask("x1", f"LRANGE {key} 0 -1"))] for key in _KEYS}
        assert (found := anomaly(storm.history, lists)) is None, found
    except AssertionError as failure:
        failure.add_note("\n".join([f"seed {seed}: {events} on {nodes} with {storage}", *cluster.log[-80:]]))
        raise
    return sum([one.result is Result.DONE for one in storm.history])
