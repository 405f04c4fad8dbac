"""This node's own state, as it reports it to its peers."""

from attrs import define, field

from trio_dynomite.cluster.replica_state import Fitness, RangeState, ReplicaState, fitness_of
from trio_dynomite.model import NodeState
from trio_dynomite.protocol.frames import BASELINE, Ability, Condition
from trio_dynomite.protocol.messages import Report
from trio_dynomite.storage.store import Store
from trio_dynomite.topology.ring import Ring
from trio_dynomite.topology.spans import Spans, union
from trio_dynomite.turn import Turn


def abilities_of(store: Store, *, is_proxy: bool) -> int:
    """Return what a node can do with this storage."""
    abilities = BASELINE | Ability.SMALL_KEYS | Ability.POSTPONES | Ability.EVICTS | store.abilities
    return abilities | Ability.PROXY if is_proxy else abilities


@define(eq=False)
class OwnState:
    """What `Peer` is for other nodes."""

    ring: Ring
    """The ring that this node uses."""
    abilities: int
    """The bits of `Ability` that hold for a whole run (`abilities_of`)."""
    state: NodeState = NodeState.INIT
    state_ms: int = 0
    """Wall-clock time at which the node entered `state`."""
    data: ReplicaState = field(factory=ReplicaState)
    handicap: int = 0
    """The `HANDICAPS` that this node reports, so that another replica is primary."""
    is_copying: bool = False
    """It reports that it lags or copies new slots, so that another replica is primary."""
    view_number: int = 1
    """Grows when a primary changes on which a peer may rely. 0 is never used."""
    primaries: list[str] = field(factory=list)
    """The name of each replica set's primary, as this node sees it."""
    has_shard_port: bool = False
    encodes_anew: bool = False
    is_unsaved: bool = False
    is_near_limit: bool = False
    was_alone: bool = False
    has_only_quorums: bool = True
    """`Ability` and `Condition` describe these six."""

    @property
    def flags(self) -> int:
        """The bits that this node reports."""
        changing = {
            Ability.SHARDS: self.has_shard_port,
            Ability.ENCODES_ANEW: self.encodes_anew,
            Condition.UNSAVED: self.is_unsaved,
            Condition.NEAR_LIMIT: self.is_near_limit,
            Condition.WAS_ALONE: self.was_alone,
            Condition.ONLY_QUORUMS: self.has_only_quorums,
        }
        return self.abilities | self._conditions | sum([bit for bit, is_set in changing.items() if is_set])

    @property
    def fitness(self) -> Fitness:
        """What its peers conclude from its report."""
        return fitness_of(self.state, self.data.is_complete, self._conditions)

    def state_of(self, spans: Spans) -> RangeState:
        """Return the lowest state of the ranges at these positions."""
        slot_of, data = self.ring.partitioner.slot_of_position, self.data
        return data.of(data.missing and union([(slot_of(first), slot_of(last)) for first, last in spans]))

    @property
    def rank(self) -> int:
        """As in `Peer`."""
        return self.handicap | Condition.COPIES if self.is_copying else self.handicap

    @property
    def _conditions(self) -> int:
        no_quorum = Condition.NO_QUORUM * bool(self.data.no_quorum)
        other_disk = Condition.OTHER_DISK * self.data.is_other_disk
        return self.rank | no_quorum | other_disk | Condition.CATCHING_UP * self.data.will_count_soon

    def report(self, turn: Turn) -> Report:
        """Return what every heartbeat has."""
        report = Report(self.state, turn.now_ms, self.view_number, self.ring.digest, self.data.is_complete)
        report.flags, report.steady_ms = self.flags, int(turn.steady_ms)
        return report
