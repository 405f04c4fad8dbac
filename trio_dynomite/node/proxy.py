"""A proxy in this process: it finds its cluster, and then runs the few tasks of a node without storage.

`cluster/proxy.py` has the rules.
"""

import random
import secrets
import socket
import time
from collections.abc import Callable
from functools import partial

import trio
from attrs import define, field, frozen

from trio_dynomite import __version__, descriptors
from trio_dynomite.admin.draining import finish_requests
from trio_dynomite.admin.observer import Observer
from trio_dynomite.admin.task import AdminTask
from trio_dynomite.cluster.proxy import ProxyCluster
from trio_dynomite.config import Settings
from trio_dynomite.config.addresses import is_loopback
from trio_dynomite.config.proxy import SEED, of_proxy, own_table, place_of
from trio_dynomite.config.security import NONE, PLAIN_PEERS
from trio_dynomite.errors import ConfigError, ConfigProblem
from trio_dynomite.logs import get_logger
from trio_dynomite.membership.seeds import joined
from trio_dynomite.model import PROXY, NodeState
from trio_dynomite.network.calling import Caller
from trio_dynomite.network.certificates import Certificates, InFiles
from trio_dynomite.network.hub.alarm import Alarm
from trio_dynomite.network.hub.clock import both_clocks
from trio_dynomite.network.hub.handshakes import Handshakes
from trio_dynomite.network.hub.hub import Hub
from trio_dynomite.network.issuing import proxy_certificates
from trio_dynomite.network.seeds.settings import RefusalError, addresses_in, ask_all, calling
from trio_dynomite.network.supervisor import Supervisors
from trio_dynomite.node import allocator, collector
from trio_dynomite.node.events import log_event
from trio_dynomite.node.listeners import Listeners
from trio_dynomite.node.memory_limits import follow_free_memory
from trio_dynomite.node.raw import RawNode, assemble
from trio_dynomite.node.services import Services, unless_set
from trio_dynomite.node.sockets import make_hub
from trio_dynomite.protocol.messages import ClusterSettings
from trio_dynomite.server.native import core_of

_AGAIN_S = 0.5
"""Between two questions, while no node answers."""

log = get_logger()


@frozen(kw_only=True)
class Wish:
    """What the command line says of a proxy, beside its file."""

    port: int
    """0: only the Unix socket."""
    socket_path: str
    admin_port: int
    datacenter: str | None
    rack: str
    has_file: bool
    """If not, the settings name only seeds and secrets."""
    changed: tuple[str, ...]
    """As in `of_proxy`."""


async def run(
    file: Settings, name: str, *, wish: Wish, stop: trio.Event, task_status: trio.TaskStatus[None]
) -> None:
    """Serve until `stop` is set. Raises ConfigError if the cluster cannot take this proxy."""
    has_admin_tls = wish.admin_port and file.tls.ports is None and not is_loopback(file.admin.host)
    certificates = proxy_certificates(file) if has_admin_tls or file.peer_tls != NONE else None
    finder = Finder(file, wish, certificates)
    await unless_set(stop, finder.find)
    if (told := finder.found) is None:
        return
    try:
        if wish.has_file and (other := told.settings["cluster"]["name"]) != file.cluster.name:
            raise ValueError(f"its name is {other!r}, and the file's {file.cluster.name!r}")
        datacenter = place_of([one.datacenter for one in told.view.nodes if one.tokens], wish.datacenter)
        racks = sorted({one.rack for one in told.view.nodes if one.datacenter == datacenter})
        if wish.rack and wish.rack not in racks:
            raise ValueError(f"it has no rack {wish.rack!r}; give --rack {' or '.join(racks)}")
        own = own_table(name, (datacenter, wish.rack), wish.port, wish.admin_port)
        settings = of_proxy(file, told.settings, own, wish.changed)
    except ValueError as why:
        raise _refusal({told.name: why}) from None
    raw = assemble(
        descriptors.fitted_for_proxy(settings, len(told.view.nodes)),
        name,
        both_clocks(),
        read_mono_s=time.monotonic,
        run_id=secrets.token_hex(20),
        rng=random.Random(),
        log=log_event,
        view=told.view,
        keeps=wish.changed,
    )
    await ProxyProcess(raw, finder).run(stop, task_status)


def new_name() -> str:
    """Return a name that no other run of any proxy has."""
    return f"{PROXY}@{socket.gethostname()[:64]}#{secrets.token_hex(4)}"


def _refusal(reasons: dict[str, Exception | str]) -> ConfigError:
    problems = [ConfigProblem(who, str(why)) for who, why in sorted(reasons.items())]
    return ConfigError("the cluster cannot take this proxy", tuple(problems))


@define(eq=False)
class Finder:
    """Asks the nodes of the file, and its seeds."""

    file: Settings
    wish: Wish
    certificates: Certificates | None
    found: ClusterSettings | None = None
    _logged: str = ""

    async def find(self) -> None:
        """Wait for the first answer. Raises ConfigError if all nodes that run refuse."""
        async with calling(self.file, self.certificates) as caller:
            while not (refusals := await self.ask(caller)) and self.found is None:
                await trio.sleep(_AGAIN_S)
        if refusals and self.file.peers.tls is None and self.file.peer_tls != NONE:
            refusals["peers.tls"] = f"proxies use TLS by default. If the nodes do not, set  {PLAIN_PEERS}"
        if refusals:
            raise _refusal(refusals)

    async def ask(self, caller: Caller) -> dict[str, Exception | str]:
        """Set `found`, or log why no node has answered. Return the refusals."""
        answer = await ask_all(caller, await addresses_in(self.file, but=SEED), self.wish.datacenter or "")
        if isinstance(answer, ClusterSettings):
            self.found, self._logged = answer, ""
            return {}
        self.found, failures = None, {joined(*address): why for address, why in sorted(answer.items())}
        if refusals := {who: why for who, why in failures.items() if isinstance(why, RefusalError)}:
            return {**refusals}
        self._log(
            "; ".join([f"{who}: {getattr(why, 'strerror', '') or why}" for who, why in failures.items()])
        )
        return {}

    def _log(self, reasons: str) -> None:
        if (reasons := reasons or "the list of seeds is empty, or cannot be read") != self._logged:
            self._logged = reasons
            log.warning("no node answers; the proxy keeps asking", reasons=reasons)


@define(eq=False)
class ProxyProcess:
    """The sockets and tasks of a proxy that knows its cluster."""

    raw: RawNode
    finder: Finder
    hub: Hub = field(init=False)
    caller: Caller = field(init=False)
    services: Services = field(init=False)
    _is_normal: trio.Event = field(factory=trio.Event)

    def __attrs_post_init__(self) -> None:
        raw, server = self.raw, self.raw.server
        self.hub = make_hub(raw, self._on_error)
        raw.side_jobs.on_failed = lambda name, error: log.error(
            "a side job has failed", job=name, exc_info=error
        )
        raw.on_state = lambda state: self._is_normal.set() if state is NodeState.NORMAL else None
        place, traffic = raw.coordinator.node.place, server.statistics.peer_traffic
        self.caller = Caller.of(self.hub, server.settings, place, self.finder.certificates, traffic)
        server.cpu_s = time.process_time
        follow_free_memory(raw)
        if isinstance(certificates := self.finder.certificates, InFiles):
            server.certificate_days = certificates.days_left
            server.troubles.reasons["certificates_unused"] = lambda: certificates.failure

    def _on_error(self, error: Exception) -> None:
        self.raw.coordinator.counters.internal_errors += 1
        log.error("a connection was closed by a mistake in the proxy", exc_info=error)

    async def run(self, stop: trio.Event, task_status: trio.TaskStatus[None]) -> None:
        """As `NodeProcess.run`."""
        server = self.raw.server
        log.info("starting", version=__version__, core=core_of(server), cluster=server.settings.cluster.name)
        allocator.keep_buffers()
        pauses = collector.tune(self.raw.coordinator.store.freeze)
        try:
            async with trio.open_nursery() as nursery:
                self.services = Services(nursery, self.raw.side_jobs)
                self.hub.on_broken = self.services.end
                await unless_set(stop, partial(self._start_services, task_status.started))
                await stop.wait()
                await self.services.stop("client listener")
                self.hub.turn(lambda: self.raw.coordinator.failover.set_state(NodeState.STANDBY))
                await finish_requests(server, self.hub.turn)
                self.services.end()
            if self.services.failure is not None:
                raise self.services.failure
        finally:
            self.hub.close()
            collector.forget(pauses)

    async def _start_services(self, on_ready: Callable[[], None]) -> None:
        raw, services, certificates = self.raw, self.services, self.finder.certificates
        await services.start("hub", self.hub.run)
        services.start_soon(
            "admin", AdminTask(Observer(raw.server, self.hub.turn), _no_drain, certificates).run
        )
        if certificates is not None:
            certificates.share(raw.coordinator.common)
            services.start_soon("certificates", certificates.run)
        await services.start("ticker", self._ticker)
        await services.start(
            "peer connections", Supervisors(self.caller, raw.coordinator.cluster, services.keep).run
        )
        services.start_soon("seeds", self._find_again)
        await self._is_normal.wait()
        listeners = Listeners(raw.server, raw.sentinel_port, self.hub, None, Handshakes(self.hub))
        listeners.make_for_proxy(self.finder.wish.socket_path)
        await services.start("client listener", listeners.serve_clients)
        log.info("ready", clients=", ".join([str(one.address) for one in listeners.clients]))
        on_ready()

    async def _ticker(self, *, task_status: trio.TaskStatus[None]) -> None:
        alarm = Alarm(self.hub)
        self.raw.ticker.set_alarm = alarm.set
        self.hub.turn(lambda: self.raw.coordinator.failover.set_state(NodeState.JOINING))
        self.raw.ticker.begin()
        await alarm.run(task_status=task_status)

    async def _find_again(self) -> None:
        """Ask the seeds while no node is connected: all may have other addresses now."""
        cluster = self.raw.coordinator.cluster
        assert isinstance(cluster, ProxyCluster)
        while True:
            await trio.sleep(2 * _AGAIN_S)
            if not any([peer.is_open for peer in cluster.roster.awake]):
                await self.finder.ask(self.caller)
                told = self.finder.found
                if told and told.settings["cluster"]["name"] == cluster.roster.settings.cluster:
                    self.hub.turn(partial(cluster.follow, [told.view]))


async def _no_drain() -> list[str]:
    """Its admin port takes no changes."""
    return []
