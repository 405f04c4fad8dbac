"""The simulator's interface for tests of behaviour: commands, faults, operators' actions, status and logs.

    cluster = SimCluster.started("a1 b1 c1", storage="disk")
    assert cluster.ask("a1", "SET key value") == "OK"
    cluster.kill("a1")
    cluster.wait(2)
    assert cluster.ask("b1", "GET key") == "value"
    assert "node_down" in cluster.problems("b1")

The first letter of a node's name is its rack. The racks `x`, `y` and `z` are in a second datacenter, and `u`,
`v` and `w` in a third. `other.a1` is the node `a1` of another cluster. Arguments that name nodes take several
names, with spaces between them. All times are virtual seconds, and a seed repeats a run exactly.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import contextmanager
from itertools import product
from types import MappingProxyType
from typing import Any, Self

from attrs import evolve

from trio_dynomite.admin.health import why_not_ready
from trio_dynomite.config.load import KEYS
from trio_dynomite.config.nodes import NodeSettings
from trio_dynomite.config.settings import Settings, UserSettings
from trio_dynomite.coordinator.catching_up import CatchUp
from trio_dynomite.membership.seeds import ListedSeeds
from trio_dynomite.model import Level
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.testing import sim_admin
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.machine import Machine, Storage, Stored
from trio_dynomite.testing.network import Firewall
from trio_dynomite.testing.replicas import (
    Nodes,
    differences,
    remember,
    stored_keys,
    stray_keys,
    why_unsettled,
)
from trio_dynomite.testing.sim_client import REPLY_S, Command, SimClient
from trio_dynomite.testing.sim_node import PEER_PORT, SimNode
from trio_dynomite.testing.sim_proxy import SimProxy
from trio_dynomite.testing.simulation import Simulation
from trio_dynomite.testing.spelling import is_in_source

Changes = Mapping[str, Any]
"""Settings by the names that `--set` takes, with seconds and bytes as numbers: `{"timeouts.request": 1.0,
"consistency.write": "DC_QUORUM", "cluster.seeds": "a1 b1", "nodes.a2.tokens": (31,)}`."""
QUORUM = "DC_QUORUM"
_NO_CHANGES: Changes = MappingProxyType({})
_DATACENTERS = MappingProxyType(dict.fromkeys("xyz", "dc2") | dict.fromkeys("uvw", "dc3"))
_LOOK_S = 0.02


def rack_of(name: str) -> str:
    """The rack of a node."""
    return name.rpartition(".")[2][0]


def datacenter_of(name: str) -> str:
    """The datacenter of a node."""
    return _DATACENTERS.get(rack_of(name), "dc1")


class _Machines(dict[str, Machine]):
    def __missing__(self, name: str) -> Machine:
        raise AssertionError(f"there is no node {name!r}; the nodes are: {' '.join(self)}")


class SimCluster:
    """Machines with one node each, and the network between them.

    Without `seeds`, each file lists all nodes. With them, it has only its own. `layouts.layout` has the
    defaults that differ from those of real nodes: short timeouts, and no anti-entropy."""

    def __init__(
        self,
        nodes: str = "a1 b1 c1",
        *,
        storage: Storage = "memory",
        seeds: str | None = None,
        settings: Changes = _NO_CHANGES,
        seed: int = 1,
        uses_core: bool = True,
    ) -> None:
        assert isinstance(seeds, str | None), 'seeds are names of nodes, such as "a1 b1"'
        self._simulation = Simulation(layout(), seed)
        self._machines = _Machines()
        self._tables: dict[str, NodeSettings] = {}
        self._storage, self._uses_core = storage, uses_core
        self._changes = {"cluster.seeds": seeds, **settings}
        self.add(nodes)
        if seeds is None:
            self.edit(nodes)

    @classmethod
    def started(cls, nodes: str = "a1 b1 c1", **options: Any) -> Self:
        """A cluster whose nodes all serve."""
        cluster = cls(nodes, **options)
        cluster.start()
        cluster.wait_settled()
        return cluster

    # Time

    @property
    def now_s(self) -> float:
        """The time since the cluster was made."""
        return self._simulation.timeline.now_s

    def wait(self, seconds: float) -> None:
        """Let time pass."""
        assert seconds >= 0, f"time cannot go back by {-seconds} s"
        self._simulation.run_for(seconds)

    def wait_until(
        self, is_reached: Callable[[], object], within_s: float = 30.0, *, every_s: float = _LOOK_S
    ) -> None:
        """Let time pass until something is true, or fail."""
        end_s = self.now_s + within_s
        while not is_reached():
            assert self.now_s < end_s, "\n".join([f"not reached in {within_s} s:", *self.log[-30:]])
            self.wait(every_s)

    def wait_settled(self, nodes: str = "", within_s: float = 30.0) -> None:
        """Let time pass until these nodes, or all that run, have nothing left to do with each other."""
        end_s = self.now_s + within_s
        while reason := self.why_unsettled(nodes):
            assert self.now_s < end_s, "\n".join([reason, *self.log[-30:]])
            self.wait(_LOOK_S)

    def after(self, seconds: float, act: Callable[[], object]) -> None:
        """Call `act` later, while something else waits. It must not wait itself."""
        self._simulation.timeline.after(seconds, act)

    # Commands

    def connect(self, node: str, level: str | None = QUORUM) -> SimClient:
        """Open a connection with this consistency level; with None, that of the node's file."""
        assert level is None or level in Level.__members__, f"the levels are: {' '.join(Level.__members__)}"
        return SimClient(self._node(node), level)

    def ask(
        self, node: str, *commands: Command, level: str | None = QUORUM, within_s: float = REPLY_S
    ) -> Any:
        """Send a pipeline over a new connection, and return the last reply."""
        client = self.connect(node, level)
        reply = client.ask(*commands, within_s=within_s)
        client.close()
        return reply

    def ask_each(self, node: str, commands: Iterable[Command], level: str | None = QUORUM) -> list[Any]:
        """Send all commands at once, each over a new connection, and return their replies."""
        clients = [(self.connect(node, level), command) for command in commands]
        replies = [client.send(command) for client, command in clients]
        assert self._simulation.timeline.run_while(lambda: not all(replies), REPLY_S), (
            f"{node} does not reply"
        )
        for client, _ in clients:
            client.close()
        return [reply for (reply,) in replies]

    # Operators' actions

    def add(
        self,
        nodes: str,
        *,
        storage: Storage | None = None,
        settings: Changes = _NO_CHANGES,
        uses_core: bool = True,
    ) -> None:
        """Set up machines, with the first settings of the cluster and these. Their files list no other."""
        for name in nodes.split():
            assert name not in self._machines, f"{name} exists"
            self._tables[name] = table = _table_of(name)
            file = evolve(self._simulation.settings, nodes=(table,))
            node = SimNode(
                self._simulation, name, file, alias=table.name, uses_core=uses_core and self._uses_core
            )
            self._simulation.nodes[name], self._simulation.hosts[name] = node, name
            self._machines[name] = Machine(node, storage or self._storage)
            self._machines[name].wipe()
        self.configure({**self._changes, **settings}, on=nodes)

    def start_proxies(self, names: str, *, settings: Changes = _NO_CHANGES) -> None:
        """Start proxies on machines of their own, and wait until they serve. Only faults that name them hit
        them. Their datacenter is that of the letter after `p`: `p1` is in the first, and `px1` in the second.
        """
        for name in names.split():
            assert name not in self._machines, f"{name} exists"
            file = self._simulation.settings
            for setting, value in settings.items():
                place, _, key = setting.partition(".")
                file = _changed(file, place, key, value)
            proxy = SimProxy(self._simulation, name, file, uses_core=self._uses_core)
            proxy.datacenter, proxy.changed = datacenter_of(name[1:]), tuple(settings)
            self._simulation.nodes[name], self._machines[name] = proxy, Machine(proxy, "memory")
            proxy.start()
        self.wait_until(lambda: all(map(self.accepts_clients, names.split())))

    def edit(self, nodes: str, *, on: str = "") -> None:
        """List these nodes in the files of all machines, or of those `on`. New ones get a machine."""
        if new := [name for name in nodes.split() if name not in self._machines]:
            self.add(" ".join(new))
        for node in self._nodes(on):
            node.settings = evolve(node.settings, nodes=tuple([self._tables[name] for name in nodes.split()]))

    def configure(self, settings: Changes, *, on: str = "") -> None:
        """Change the files of all machines, or of those `on`. Nodes read them at a start, and seeds now."""
        for setting, value in settings.items():
            place, _, key = setting.rpartition(".")
            assert key in KEYS.get(place.partition(".")[0], ()), f"there is no setting {setting!r}"
            if (name := place.removeprefix("nodes.")) != place and name in self._tables:
                self._tables[name] = evolve(self._tables[name], **{key: value})
            for node in self._nodes(on):
                if setting == "cluster.seeds":
                    node.seeds = (value or "").split()
                node.settings = _changed(node.settings, place, key, value)

    def reload(self, nodes: str = "") -> None:
        """SIGHUP: let these nodes, or all that run, read their files again."""
        for machine in self._running(nodes):
            machine.node.reload()

    def start(self, nodes: str = "") -> None:
        """Start these nodes, or all that are stopped."""
        for node in self._nodes(nodes):
            assert not (nodes and node.is_up), f"{node.name} runs already"
            if not node.is_up:
                node.start()

    def stop(self, nodes: str = "") -> None:
        """Stop these nodes in order, or all that run. `drain` comes first on a real node."""
        for machine in self._running(nodes):
            machine.stop()

    def admin(self, node: str, path: str, /, *, within_s: float = 60.0, **fields: object) -> dict[str, Any]:
        """POST to a node's admin port, as the command line does: `admin("a1", "/api/plan", remove="b2")`.

        A refusal has the field `error`. So has a request that is still open after `within_s`."""
        return sim_admin.post(self._node(node), path, fields, within_s)

    def catch_up(self, node: str) -> CatchUp:
        """Let a node read the other replicas as before its part of a backup, until it ends or lacks some."""
        running = self._node(node)
        catch_up = CatchUp(running.coordinator, range(SLOTS), is_reading=True)
        while catch_up.is_reading:
            running.turn(catch_up.go_on)
            self.wait(0.01)
        return catch_up

    def back_up(self, node: str, *, is_plain_copy: bool = False) -> bytes:
        """Return a backup of a node. In a plain copy of a disk, nothing shows that it may be old."""
        return self._machines[node].back_up(is_plain_copy=is_plain_copy)

    def restore(self, node: str, backup: bytes) -> None:
        """Replace the data of a stopped node, or those of a running node's storage server."""
        self._machines[node].restore(backup)

    def move(self, node: str, host: str, *, leaves_void: bool = False) -> None:
        """Give a stopped node another host. The old one refuses connections, or is a silent void."""
        self._simulation.move(self._node(node).name, host, leaves_void=leaves_void)
        self._tables[node] = evolve(self._tables[node], host=host)

    # Faults

    def kill(self, nodes: str = "", *, power: bool = False) -> None:
        """Kill these nodes, or all that run. With `power`, they lose what is in transit or unsynced."""
        for machine in self._running(nodes):
            machine.kill(power=power)

    def lose_power(self, node: str) -> None:
        """Let the machine of a node that was killed lose what that has not synced."""
        self._stopped(node).lose_power()

    def pause(self, nodes: str) -> None:
        """Let processes hang until `resume`."""
        for machine in self._running(nodes):
            machine.node.pause()

    def keep_busy(self, node: str, seconds: float) -> None:
        """Let a process wait for a moment. It then reads its connections in any order, as a real one does."""
        self._node(node).keep_busy(seconds, shuffles=True)

    def work(self, nodes: str, seconds: float) -> None:
        """Let processes compute for so long, as in one step on a large value."""
        for machine in self._running(nodes):
            machine.node.work(seconds)

    def resume(self, nodes: str = "", *, unnoticed_s: float = 0.0) -> None:
        """Let these processes go on, or all. A virtual machine's clocks may have missed `unnoticed_s`."""
        for node in self._nodes(nodes):
            node.behind_s += unnoticed_s
            node.resume()

    def wipe(self, nodes: str, *, storage: Storage | None = None, keeps_members: bool = False) -> None:
        """Delete the data and the directories of stopped nodes. They may get another kind of storage."""
        for name in self._names(nodes):
            machine = self._stopped(name)
            machine.storage = storage or machine.storage
            members = machine.node.remembered
            machine.wipe()
            machine.node.remembered = members if keeps_members else b""

    def unmount(self, node: str) -> None:
        """Let a stopped node find an empty data directory. Its volume stays intact."""
        self._stopped(node).unmount()

    def mount(self, node: str) -> None:
        """Give a stopped node that volume back."""
        self._stopped(node).mount()

    def lose_cluster_id(self, node: str) -> None:
        """Delete the file `cluster.id` beside the configuration of a stopped node."""
        self._stopped(node).node.recorded = None

    def lose_data(self, nodes: str) -> None:
        """Damage the snapshots of stopped nodes, or empty storage servers. Their directories stay."""
        for name in self._names(nodes):
            self._machines[name].restore(None)

    def fill_storage(self, nodes: str, *, after_writes: float = 0) -> None:
        """Let RocksDB or the storage server refuse writes after so many more; `inf` makes room again."""
        for name in self._names(nodes):
            self._machines[name].space.writes_left = after_writes

    def crowd_storage(self, nodes: str, fullness: float = 0.95) -> None:
        """Let a storage server use this part of its `maxmemory`, or RocksDB's disk fall below
        `storage.reserve`. Both still store what peers send. 0 makes room again."""
        for name in self._names(nodes):
            self._machines[name].space.is_low = fullness > 0
            if (server := self._node(name).server) is not None:
                server.max_memory = int(server.used_memory / fullness) if fullness else 0

    @contextmanager
    def losing_writes(self, nodes: str, keys: Iterable[str]) -> Iterator[None]:
        """After the block, these running nodes have these keys as before it. No node notices that."""
        names = [key.encode() for key in keys]
        remembered = [remember(node, names) for node in self._nodes(nodes)]
        yield
        self.wait(0.1)  # until they have acknowledged the writes
        for take_back in remembered:
            take_back()

    def pause_storage(self, node: str, seconds: float) -> None:
        """Let the storage server of a node hang."""
        server = self._node(node).server
        assert server is not None, f"{node} has no storage server"
        server.pause(seconds)

    def set_script_speed(self, nodes: str, look_s: float) -> None:
        """Let 2000 instructions of Lua take so long on running nodes. By default, they end a script."""
        for machine in self._running(nodes):
            machine.node.set_script_speed(look_s)

    def set_clock(self, node: str, ahead_s: float) -> None:
        """Let the wall clock of a machine be ahead, or behind if negative."""
        self._node(node).skew_ms = round(1000 * ahead_s)

    def redirect(self, host: str, node: str) -> None:
        """Let a host lead to a node that does not announce it, as an alias or a stale name does."""
        self._simulation.hosts[host] = self._node(node).name

    def lose_seeds(self, nodes: str) -> None:
        """Let the registry from which these nodes read their seeds list none."""
        for node in self._nodes(nodes):
            node.is_list_empty = True

    def isolate(self, nodes: str) -> None:
        """Cut these nodes off from all others until `heal`. Clients still reach them."""
        assert nodes, "name the nodes to cut off"
        self._simulation.isolate(self._names(nodes))

    def reject(self, node: str) -> None:
        """Isolate a node, and let its peers take it for dead, as a firewall does that resets and refuses."""
        self.isolate(node)
        self._simulation.reject(self._node(node).name)

    def bar_calls(self, sources: str, targets: str, firewall: Firewall) -> None:
        """Stop the connections that `sources` open to `targets` until `heal`. The opposite ones work."""
        for source, target in self._pairs(sources, targets, is_one_way=True):
            self._simulation.bar_calls(source, target, firewall)

    def cut(self, sources: str, targets: str, *, is_one_way: bool = False) -> None:
        """Let no data pass between these nodes until `heal`."""
        pairs = self._pairs(sources, targets, is_one_way=is_one_way)
        assert pairs, f"a link needs two different nodes, not {sources!r} and {targets!r}"
        for source, target in pairs:
            self._simulation.network.cut(source, target)

    def forbid_tunnels(self) -> None:
        """Let the running nodes use no tunnels, so that a cut link stays cut."""
        self._simulation.forbid_tunnels()

    def delay(self, sources: str, targets: str, seconds: float, *, is_one_way: bool = False) -> None:
        """Let data between these nodes take so much longer, also after `heal`."""
        pairs = self._pairs(sources, targets, is_one_way=is_one_way)
        self._simulation.network.distances |= dict.fromkeys(pairs, seconds)

    def limit_links(self, bytes_a_second: float) -> None:
        """Let each connection between nodes carry only so much."""
        self._simulation.network.rate = bytes_a_second

    def reset_connections(self, nodes: str) -> None:
        """Break all connections between these nodes once."""
        for one, other in self._pairs(nodes, nodes, is_one_way=True):
            self._simulation.reset_connections(one, other)

    def heal(self) -> None:
        """End all cuts."""
        self._simulation.network.heal()

    # Status and logs

    @property
    def nodes(self) -> list[str]:
        """The names of all machines, without those of proxies."""
        return [name for name, machine in self._machines.items() if not isinstance(machine.node, SimProxy)]

    @property
    def running(self) -> list[str]:
        """The nodes whose process runs."""
        return [name for name in self.nodes if self._machines[name].node.is_up]

    def accepts_clients(self, node: str) -> bool:
        """Whether a node's client port is open."""
        return self._node(node).is_serving

    def why_not_ready(self, node: str) -> str:
        """The reason that `/readyz` gives; "" if the node is ready."""
        return why_not_ready(self._node(node).coordinator) if self._node(node).is_up else "it does not run"

    def serves_quorums(self, node: str) -> bool:
        """Whether a node runs, and says that it has all writes that it has acknowledged."""
        return self._node(node).is_open and self._node(node).coordinator.own.fitness.may_serve_quorums

    def cluster_id(self, node: str) -> int:
        """The id in a machine's file `cluster.id`; 0 without that file."""
        recorded = self._node(node).recorded
        return 0 if recorded is None else recorded.cluster

    def ring_of(self, node: str) -> list[str]:
        """The nodes in the ring of a node's present or last run."""
        return list(self._node(node).coordinator.table.ring.nodes) if self._node(node).run_number else []

    def why_unsettled(self, nodes: str = "") -> str:
        """What these nodes, or all that run, still have to do with each other; "" if nothing."""
        for machine in self._running(nodes):
            if reason := self.why_not_ready(machine.node.name):
                return f"{machine.node.name} is not ready: {reason}"
        return why_unsettled(self._members(nodes))

    def status(self, node: str) -> dict[str, Any]:
        """What `status --json` prints when it asks this node. It takes a moment."""
        return sim_admin.run(self._node(node), sim_admin.observer_of(self._node(node)).document, REPLY_S)

    def members(self, node: str) -> list[str]:
        """The nodes that `status` lists, and the removed ones that are not forgotten yet."""
        status = self.status(node)
        return [*[one["name"] for one in status["nodes"]], *status["cluster"]["removed"]]

    def problems(self, node: str) -> dict[str, str]:
        """The texts of each kind of problem in `status`, with "; " between them."""
        texts: dict[str, list[str]] = {}
        for problem in self.status(node)["problems"]:
            texts.setdefault(problem["kind"], []).append(problem["text"])
        return {kind: "; ".join(each) for kind, each in texts.items()}

    def where(self, node: str, key: str) -> dict[str, Any]:
        """A key's range in the node's datacenter, as `where` shows it: `leader`, `replicas` and more."""
        seen = sim_admin.observer_of(self._node(node)).where(key.encode())
        return dict(seen["datacenters"][0]["ranges"][0])

    def replicas(self, node: str, key: str) -> list[str]:
        """A key's replicas in the node's datacenter, in the order in which they become primary."""
        return list(
            self._node(node).coordinator.table.of_key(key.encode(errors="surrogateescape")).local_names
        )

    def homes(self, node: str) -> tuple[dict[object, str], bool, bool]:
        """A node's homes by prefix, database or "default"; whether they move; whether a takeover is open."""
        homing = self._node(node).coordinator.homes.routing.homing
        rules: dict[object, str] = {
            "default" if one is None else one: home for one, home in homing.now.rules()
        }
        return rules, homing.following is not None, bool(homing.taken_from)

    def key_of(self, node: str, prefix: str = "k") -> str:
        """A key of which this node is the primary while all nodes serve."""
        keys = (f"{prefix}{number}" for number in range(10_000))
        return next(key for key in keys if self.replicas(node, key)[0] == self._node(node).alias)

    def metric(self, node: str, sample: str) -> float:
        """The value of a metric, without its prefix: `metric("a1", 'failed_total{error="TIMEOUT"}')`."""
        lines = sim_admin.observer_of(self._node(node)).metrics().decode().splitlines()
        found = [line for line in lines if line.startswith(f"trio_dynomite_{sample}")]
        assert len(found) == 1, f"{len(found)} samples begin with {sample!r}, not one: {found[:5]}"
        return float(found[0].split()[-1])

    def info(self, node: str, section: str = "everything") -> dict[str, str]:
        """The fields of `INFO`."""
        lines = self.ask(node, f"INFO {section}").splitlines()
        return dict([line.split(":", 1) for line in lines if ":" in line])

    def total(self, field: str) -> int:
        """The sum of a field of `INFO stats` over the nodes that accept clients."""
        return sum(
            [int(self.info(name, "stats")[field]) for name in self.nodes if self.accepts_clients(name)]
        )

    @property
    def log(self) -> list[str]:
        """The logs of all nodes. Each line has the time, the node, the event and its fields."""
        return self._simulation.notes

    def follow_log(self, on_event: Callable[[str, str, Mapping[str, object]], None]) -> None:
        """Call this with the node, the event and the fields of each line, within the turn that logs it."""
        self._simulation.on_note = on_event

    def logged(self, event: str, node: str = "") -> list[str]:
        """The lines of the log with this event, of one node or of all."""
        assert is_in_source(event), f"no node ever logs {event!r}"
        assert not node or node in self._machines, f"there is no node {node!r}"
        return [line for line in self.log if f" {node} {event} ".replace("  ", " ") in line]

    def stored_keys(self, node: str) -> set[str]:
        """The keys of which a node has records, also tombstones. No client could ask without repairing."""
        return {key.decode(errors="surrogateescape") for key in stored_keys(self._node(node))}

    def stored(self, node: str, places: Collection[str]) -> dict[str, Stored]:
        """What a running or stopped replica has of these strings, or of fields such as `"hash field"`."""
        return self._machines[node].stored(places)

    def stray_keys(self, nodes: str = "") -> set[str]:
        """The keys that one of these nodes, or of all that run, stores although it is no replica."""
        return {key.decode(errors="surrogateescape") for key in stray_keys(self._members(nodes))}

    def differences(self, nodes: str = "") -> list[str]:
        """The keys whose records differ between their replicas among these nodes, or among all that run."""
        return list(differences(self._members(nodes)))

    @property
    def bytes_sent(self) -> int:
        """The traffic between the nodes so far, without gossip."""
        return self._simulation.network.sent

    def _node(self, name: str) -> SimNode:
        return self._machines[name].node

    def _stopped(self, name: str) -> Machine:
        assert not self._node(name).is_up, f"{name} still runs"
        return self._machines[name]

    def _names(self, names: str, default: Iterable[str] = ()) -> list[str]:
        """Every argument that names nodes passes here, so that no fault misses its node silently."""
        assert isinstance(names, str), f'name nodes in one string, such as "a1 b1", not {names!r}'
        return [self._node(name).name for name in names.split() or default]

    def _pairs(self, sources: str, targets: str, *, is_one_way: bool) -> list[tuple[str, str]]:
        pairs = [pair for pair in product(self._names(sources), self._names(targets)) if pair[0] != pair[1]]
        return pairs if is_one_way else pairs + [(target, source) for source, target in pairs]

    def _nodes(self, names: str) -> list[SimNode]:
        return list(map(self._node, self._names(names, self.nodes)))

    def _running(self, names: str) -> list[Machine]:
        machines = [self._machines[name] for name in self._names(names, self.running)]
        assert all([one.node.is_up for one in machines]), f"not all of {names} run"
        return machines

    def _members(self, names: str) -> Nodes:
        return {machine.node.alias: machine.node for machine in self._running(names)}


def _table_of(name: str) -> NodeSettings:
    return NodeSettings(
        name=name.rpartition(".")[2],
        host=name,
        datacenter=datacenter_of(name),
        rack=rack_of(name),
        client_port=1,
        peer_port=PEER_PORT,
        admin_port=1,
    )


def _changed(file: Settings, place: str, key: str, value: Any) -> Settings:
    if place.startswith("nodes."):
        name = place.rpartition(".")[2]
        nodes = [evolve(one, **{key: value}) if one.name == name else one for one in file.nodes]
        return evolve(file, nodes=tuple(nodes))
    if (place, key) == ("cluster", "seeds"):
        value = None if value is None else ListedSeeds(())  # the simulator asks them itself
    elif place == "consistency" and key in ("read", "write"):
        value = Level[value]
    elif (place, key) == ("access", "users"):  # {"shop": "on >secret"}
        value = tuple([UserSettings(name=name, rules=tuple(value[name].encode().split())) for name in value])
    return evolve(file, **{place: evolve(getattr(file, place), **{key: value})})
