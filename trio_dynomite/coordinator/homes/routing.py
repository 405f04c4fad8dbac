"""Choose the datacenter in which a request runs, and refuse writes that have come to the wrong one."""

from collections.abc import Callable, Collection, Iterable
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.replication.batch import nothing_done
from trio_dynomite.errors import CommandError
from trio_dynomite.model import Level
from trio_dynomite.topology.homes import Homes, Homing

if TYPE_CHECKING:
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.coordinator.requests.router import Router


@define(eq=False, repr=False)
class HomeRouting:
    """The homes as one node knows them."""

    roster: Roster
    local: Router
    make_router: Callable[[str], Router]
    """Makes the one for another datacenter."""
    homing: Homing = field(factory=lambda: Homing(Homes()))
    is_divided: bool = False
    """Whether any key has its home elsewhere, or is moving. If not, requests need not ask."""
    is_closed: bool = True
    """Whether moving keys are not written here any more. A node that starts during a move is closed."""
    level_home: str = ""
    """Where keys without a home are written at `DC_EACH_SAFE_QUORUM`; "" with one datacenter."""
    is_level_moving: bool = False
    """Whether that has just changed, so that other nodes may still write such keys in the former place."""
    on_change: list[Callable[[], None]] = field(factory=list)
    here: str = field(init=False)
    _routers: dict[str, Router] = field(init=False)

    def __attrs_post_init__(self) -> None:
        self.here = self.roster.node.datacenter
        self._routers = {"": self.local, self.here: self.local}

    @property
    def is_moving(self) -> bool:
        """Whether any key is getting another home."""
        return self.homing.following is not None

    @property
    def awaited(self) -> list[str]:
        """The members that have yet to finish the demotion after a takeover."""
        return [name for name in self.homing.awaited if name in self.roster.own.ring.nodes]

    def follow(self, homing: Homing, leaving: Collection[str]) -> None:
        """Take up the homes of a new cluster map, or a new ring. `leaving` are the nodes that leave it."""
        level_home = self._level_home_without(leaving)
        if (homing, level_home) == (self.homing, self.level_home):
            return
        # Such writes are on a majority of each datacenter, so the new place need not read the former one.
        is_other = (level_home or self.here) != (self.level_home or self.here)
        self.is_level_moving |= is_other and self.roster.has_served
        if homing != self.homing:
            self.is_closed = not self.roster.has_served
        self.homing, self.level_home = homing, level_home
        self.is_divided = self.is_moving or bool(homing.now.datacenters - {self.here})
        for act in self.on_change:
            act()

    def _level_home_without(self, leaving: Collection[str]) -> str:
        """A datacenter that is being removed gives it up first, while its requests can still end."""
        ring = self.roster.own.ring
        if len(ring.owning_datacenters) < 2 or not self.roster.store.capabilities.has_stamps:
            return ""
        staying = {
            node.datacenter for name, node in ring.nodes.items() if node.tokens and name not in leaving
        }
        return min(ring.owning_datacenters, key=lambda name: (name not in staying, name))

    def home_of(self, names: Iterable[bytes], database: int, level: Level | None) -> str:
        """Return the home of a request; "" if it has none. Raises CommandError if it has two.

        Without keys, it is that of its database. `level` is that of its writes; None: it only reads."""
        rules, otherwise = self.homing.now, self.level_home if level is Level.DC_EACH_SAFE_QUORUM else ""
        homes = {rules.of(name) or otherwise for name in names} or {rules.of_database(database) or otherwise}
        homes.discard("")
        if len(homes) > 1:
            first, second, *_ = sorted(homes)
            note = f" (at DC_EACH_SAFE_QUORUM, keys without a home have {otherwise})" if otherwise else ""
            raise CommandError(
                f"ERR the keys of this request have two home datacenters, {first} and {second}{note};"
                " nothing was done. Send a request for each home, or give the keys one home"
            )
        return homes.pop() if homes else ""

    def reaches(self, home: str) -> bool:
        """Whether another datacenter has slots, and any of its nodes is up."""
        is_up = any(peer.is_up and peer.node.datacenter == home for peer in self.roster.peers.values())
        return is_up and home in self.roster.own.ring.owning_datacenters

    def router(self, home: str) -> Router:
        """Return what runs the requests of a home."""
        if home not in self._routers:
            self._routers[home] = self.make_router(home)
        return self._routers[home]

    def refusal(self, names: Iterable[bytes]) -> bytes | None:
        """Return the error for a write on this node, if a key must be written elsewhere.

        The homes of files do not count, since the nodes get a new file one by one."""
        homing = self.homing
        for name in names if homing.number else ():
            home = homing.now.of(name)
            # Only a node that knows the end of the move sends a write to the new home.
            following = home if homing.following is None else homing.following.of(name)
            if following not in ("", self.here) and (self.is_closed or home not in ("", self.here)):
                return nothing_done(f"the home of a key is now {following}")
        return None

    def is_elsewhere(self, name: bytes) -> bool:
        """Whether a key has its home in another datacenter, and is not coming here."""
        both = self.homing.now, self.homing.following or self.homing.now
        return all([homes.of(name) not in ("", self.here) for homes in both])

    def why_not_in_sort(self, names: Iterable[bytes]) -> str | None:
        """Return why a SORT that runs here must not read these keys."""
        for name in filter(self.is_elsewhere, names if self.is_divided else ()):
            return (
                f"ERR this SORT runs in {self.here}, and a pattern leads to a key whose home is"
                f" {self.homing.now.of(name)}; nothing was done. Give all keys of the command one home"
            )
        return None

    def why_not_in_script(self, names: Iterable[bytes]) -> str | None:
        """Return why a script that runs here must not use these keys."""
        for name in filter(self.is_elsewhere, names):
            return (
                f"ERR this script runs in {self.here}, and has used a key whose home is"
                f" {self.homing.now.of(name)}. Pass the key in KEYS, and give all keys of the script one home"
            )
        return None
