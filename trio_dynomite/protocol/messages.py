"""The messages that nodes exchange: one class for each kind of frame (`frames.py`).

A message is a MessagePack array of its fields, in order. Released nodes read these arrays, so a new field
goes to the end and has a default. Last fields that have their default are not sent, and unknown last fields
are ignored.

The node that opened a connection sends the requests; the other one sends the answers.
"""

from collections.abc import Mapping
from typing import Any, ClassVar

import msgspec
from attrs import frozen
from msgspec.structs import astuple

from trio_dynomite.errors import ProtocolError
from trio_dynomite.membership.member import decode_member
from trio_dynomite.model import Level, Node, NodeState
from trio_dynomite.protocol.frames import Kind, encode_body, frame


class Fields(msgspec.Struct, array_like=True):
    """Named fields that travel as an array."""

    def sent_fields(self) -> tuple[Any, ...]:
        """Return the fields, without the last ones that have their default."""
        fields = astuple(self)
        for default in reversed(self.__struct_defaults__):
            if fields[-1] != default:
                break
            fields = fields[:-1]
        return fields


def checked[T](value: Any, form: type[T]) -> T:
    """Convert a decoded value to `form`. Raises ProtocolError."""
    try:
        return msgspec.convert(value, form)
    except msgspec.ValidationError as mistake:
        raise ProtocolError(f"malformed {form.__name__}: {mistake}") from None


class Message(Fields):
    """The body of a frame."""

    kind: ClassVar[Kind]

    def encoded(self) -> bytes:
        """Return the whole frame."""
        return frame(self.kind, encode_body(self.sent_fields() if self.__struct_defaults__ else self))


# Connections


class History(Fields):
    """What shows whether a node's data has all that the node once acknowledged (`recovery/runs.py`)."""

    runs_ms: tuple[int, ...] = ()
    """When the runs began that the sender's data has been through, this one last. It also has the writes of
    all before the first."""
    is_behind: bool = False
    """The sender may lack writes that it has acknowledged."""
    saw_later_run: bool = False
    """In a WELCOME: the sender has known a run of the caller that the caller's data does not."""
    previous_owners: Any = ()
    previous_ranges: Any = ()
    deleted_far: Any = ()
    is_emptied: Any = False
    since_ms: Any = 0
    keys: Any = 0
    past_rings: Any = ()
    other_ring: Any = None
    range_losses: Any = ()
    found_ms: Any = 0
    write_losses: Any = ()
    blanks: Any = ()
    newest_ms: Any = 0
    """The fields since `previous_owners` are unused, and only keep the places of later ones."""
    heard_ms: int = 0
    """The sender has no later write of the receiver (`replication/conflicts.py`); 0 if it cannot tell."""
    losses_of_peers: Any = ()
    """Unused, too."""
    gave_up_ms: int = 0
    """The last of its runs in which an operator has given up the sender's former disk; 0 if none."""
    is_other_disk: bool = False
    """The sender's disk is not the member's yet, so it has acknowledged nothing in this run."""


class Expectation(Fields):
    """Whom a caller means to reach. Addresses get reused, also by other clusters of the same name."""

    name: str
    """The member that it knows at this address; "" if it calls a seed."""
    seeds: tuple[int, ...]
    """Hashes of the addresses of its seeds."""
    peers: tuple[tuple[int, int, bool], ...]
    """Hashes of the name and the address of each peer, and whether that is up."""


ChosenHome = tuple[int, str]
"""When a cluster has chosen its default home, and the datacenter (`cluster/bootstrap/choices.py`)."""
NO_CHOICE: ChosenHome = (0, "")


@frozen
class Claim:
    """The identity that a node sends (`cluster/identity.py`); the defaults mean that it has sent none."""

    run: int = 0
    data: int = 0
    founders: frozenset[int] = frozenset()
    history: History | None = None
    expects: Expectation | None = None
    """In a HELLO or a question for the members, except after CLUSTER MEET."""
    home: ChosenHome | None = NO_CHOICE
    """None: the node has yet to choose, or to hear of a choice."""

    @classmethod
    def read(cls, identity: Any) -> Claim:
        """Read the field `identity` of a message. A value of another form is ignored."""
        if not isinstance(identity, list) or len(identity) < 3:
            return cls()
        history, expects = [*identity[3:], None, None][:2]
        return cls(
            *checked(identity[:3], tuple[int, int, frozenset[int]]),
            None if history is None else checked(history, History),
            None if expects is None else checked(expects, Expectation),
            *checked(identity[5:6], list[ChosenHome | None]),
        )

    def packed(self) -> list[Any]:
        """Return the field `identity` of a message."""
        parts = [None if part is None else part.sent_fields() for part in (self.history, self.expects)]
        return [self.run, self.data, sorted(self.founders), *parts, self.home]


class Report(Message):
    """A node's state. Sent alone when its ring has changed: all later answers are based on the new ring."""

    kind = Kind.REPORT
    state: NodeState
    now_ms: int
    view_number: int
    ring_digest: int
    has_all_data: bool
    flags: int = 0
    """See `frames.Ability` and `frames.Condition`."""
    steady_ms: int | None = None

    @property
    def moment(self) -> tuple[int, int]:
        """Orders the reports of one run. Within a turn, only the view number can tell."""
        return self.steady_ms or 0, self.view_number


Accepts = tuple[tuple[int, int], ...]
"""The replica sets for which the sender accepts the receiver as primary: the number of each, and the view
number since which it does. A new view number ends the agreements on all other replica sets."""


class Ping(Report):
    """A heartbeat."""

    kind = Kind.PING
    identity: Any = None
    """Sent if the founders have changed."""
    stamp_ms: int = 0
    """The time of the sender's timestamps, if that is ahead of its clock."""
    accepts: Accepts = ()

    @classmethod
    def of(cls, report: Report, identity: Any, stamp_ms: int = 0, accepts: Accepts = ()) -> Ping:
        """Make a ping with this report."""
        fields: tuple[Any, ...] = (*astuple(report), identity, stamp_ms, accepts)
        return cls(*fields)


class Pong(Report):
    """Answers `Ping`."""

    kind = Kind.PONG
    accepts: Accepts = ()

    @classmethod
    def of(cls, report: Report, accepts: Accepts = ()) -> Pong:
        """Make a pong with this report."""
        fields: tuple[Any, ...] = (*astuple(report), accepts)
        return cls(*fields)


class Busy(Message):
    """Replaces `Pong` while a script runs."""

    kind = Kind.BUSY


class Hello(Message):
    """The first message of a peer: who it is, and the fields of its report."""

    kind = Kind.HELLO
    protocol: int
    cluster: str
    fingerprint: str
    name: str
    datacenter: str
    rack: str
    state: NodeState
    now_ms: int
    view_number: int
    ring_digest: int
    has_all_data: bool
    member: bytes | None = None
    flags: int = 0
    steady_ms: int | None = None
    identity: Any = None
    takeover: int = 0
    """`Homing.number`, while the cluster map has a takeover (`coordinator/homes/`)."""


class Welcome(Message):
    """Accepts a `Hello`, with the fields of a report."""

    kind = Kind.WELCOME
    name: str
    state: NodeState
    now_ms: int
    view_number: int
    ring_digest: int
    has_all_data: bool
    flags: int = 0
    steady_ms: int | None = None
    identity: Any = None
    takeover: tuple[list[bytes], bytes] | None = None
    """The members and the cluster map, while that has a takeover."""


def report_in(greeting: Hello | Welcome) -> Report:
    """Return the report among the fields of a greeting."""
    return Report(*[getattr(greeting, name) for name in Report.__struct_fields__])


class AskMembers(Message):
    """Asks a seed for the members, instead of `Hello`."""

    kind = Kind.MEMBERS
    protocol: int
    cluster: str
    fingerprint: str
    members: list[bytes]
    """The asking node itself."""
    identity: Any = None


class MemberList(Message):
    """Answers `AskMembers`; then the connection ends."""

    kind = Kind.MEMBERS
    name: str
    members: list[bytes]
    identity: Any = None
    cluster_map: bytes = b""


class View(Fields):
    """What a proxy follows of a node (`cluster/connections/proxies.py`)."""

    members: list[bytes]
    """With the tokens of the node's ring."""
    spreads: bool | None
    cluster_map: bytes
    levels: tuple[Level, Level]
    """Of reads and of writes."""
    users: dict[bytes, list[list[bytes]]]
    """As its file defines them."""
    eviction: dict[str, str]
    """The parameters of CONFIG GET."""

    @property
    def nodes(self) -> list[Node]:
        """The members, decoded."""
        return [decode_member(packed).node for packed in self.members]


class AskSettings(Message):
    """A starting proxy asks a node for the settings of the cluster, instead of `Hello`."""

    kind = Kind.SETTINGS
    datacenter: str
    """The proxy's; "" if it does not know."""


class ClusterSettings(Message):
    """Answers `AskSettings`; then the connection ends."""

    kind = Kind.SETTINGS
    name: str
    settings: dict[str, Any]
    """By section (`config/proxy.py`)."""
    view: View


TAKEN = 1
"""Code of a REFUSE frame: another node with your name is running, so stop."""
UNPROVEN = 2
"""Code of a REFUSE frame: you must prove the secret, or use TLS."""


class Refuse(Message):
    """Refuses a caller; then the connection ends."""

    kind = Kind.REFUSE
    reason: str
    code: int = 0


class Goodbye(Message):
    """Either node closes the connection in order."""

    kind = Kind.GOODBYE
    reason: str


class OpenTunnel(Message):
    """Opens a connection within this one (`connections/tunnels.py`).

    If `source` is the receiver, this is an offer, and the receiver is the one that calls."""

    kind = Kind.TUNNEL

    number: int
    source: str
    target: str


class Tunnelled(Message):
    """Bytes of that connection, in either direction. None ends it."""

    kind = Kind.TUNNELLED

    number: int
    data: bytes | None


class Knock(Message):
    """Instead of `Hello`, tries whether data passes. Both sides say their names; then the connection ends."""

    kind = Kind.KNOCK

    name: str = ""
    peer_tls: str = ""
    """The sender's `peers.tls`. An answer has it only if the question did, and never before 0.6.0."""


# Replication


class Guard(Message):
    """Precedes a quorum frame with four racks or more (`replication/unconfirmed.py`)."""

    kind = Kind.GUARD
    began: int
    """The clock at which the sender began to write in this run."""
    stretches: list[int]
    """As in `Batch.quorum_writes`."""


class ReplyRecords(Message):
    """Precedes a quorum frame that has writes with request ids (`coordinator/once/`)."""

    kind = Kind.REPLIES

    parts: dict[int, bytes]
    """An encoded list for the id of each node that has sent request ids. A record has a request id, a place
    in its group, and the replies from there on."""
    has_gaps: bool = False
    """Never sent: the receiver still lacks a part of the frame."""


class Effects(Fields):
    """Effects to merge. One encoded body serves all replicas, so they are sent with `frames.effects_head`."""

    origin: int
    effects: Any
    view_number: int
    relay: bool
    """The receiver is the gateway of its datacenter, and also sends them to the other racks."""
    guard: Guard | None = None
    replies: ReplyRecords | None = None
    """The frames before, if they were such."""


class Ack(Message):
    """Answers `Effects`."""

    kind = Kind.ACK
    frames: int
    """The number of frames merged since the connection began."""
    rejected: list[int]
    """Frames that do not count towards a consistency level. All but quorum frames were merged."""


class Lack(Fields):
    """What a node has of a large record, so that it gets only the rest."""

    key: bytes
    stamp: bytes
    """The packed timestamp of its record: the version of a list, stream or string. It needs nothing older."""
    type: str = ""
    """The type of its value. Empty: it needs the whole record."""
    ranges: list[tuple[tuple[int, int], bytes]] = []
    """Of a hash, set or sorted set: ranges with the digests of their branches (`data/ranges.py`)."""
    is_urgent: bool = False
    """A client may wait, and the nodes are far apart. So fewer steps are worth more bytes."""
    base: bytes = b""
    """An earlier version of its list, stream or string, to which it can go back."""
    wants_leaves: bool = False


class Delta(Fields):
    """Answers `Lack`."""

    key: bytes
    record: Any = None
    """The packed record: whole, unless one of the next two fields is set. None: ask again."""
    patches: list[bytes] | None = None
    """The next patches of a list, stream or string. `record` has no value then."""
    compared: int = 0
    """How many of the ranges were compared. `record` has only the cells that may differ there."""
    deeper: list[tuple[int, int]] = []
    """The branches to compare next."""
    leaves: list[tuple[int, int]] = []
    """If they are wanted, the other branches that differ. `record` has all of their cells."""


class Gap(Message):
    """Answers `Effects` that had a gap."""

    kind = Kind.GAP
    keys: list[bytes]
    """The node needs the whole records of these keys, as effects."""
    lacks: tuple[Lack, ...] = ()
    """For these, it needs `Deltas`."""


class Deltas(Message):
    """Answers the lacks of a `Gap`."""

    kind = Kind.DELTAS
    deltas: list[Delta]


class Digest(Message):
    """Asks for digests: each of one key, or of several keys together."""

    kind = Kind.DIGEST
    keys: list[Any]
    is_mixed: bool = False
    """Always set, and never read."""


class Digests(Message):
    """Answers `Digest`, in the same order."""

    kind = Kind.DIGESTS
    digests: list[int]


class Fetch(Message):
    """Asks for the records of some keys."""

    kind = Kind.FETCH
    number: int
    keys: list[bytes]
    lacks: tuple[Lack, ...] = ()


class Records(Message):
    """Answers `Fetch`."""

    kind = Kind.RECORDS
    number: int
    effects: Any
    deltas: tuple[Delta, ...] = ()


class NamedSlot(Fields):
    """A slot that differs, and whose keys should be compared (`recovery/sync_pages.py`)."""

    slot: int
    groups: bytes
    """If it has many keys, the digest of each group of them. A key's group is its hash modulo their
    number."""


class KnownKeys(Fields):
    """What a node has in a `NamedSlot`."""

    horizon: bytes
    """Empty: the node wants all records of a part, and no offers."""
    groups: int
    differing: list[int]
    """The groups that differ."""
    key_digests: bytes
    """One digest for each key in those."""


class SyncSlots(Message):
    """Asks for the records of the slots that have other digests."""

    kind = Kind.SYNC
    number: int
    slots: list[int]
    digests: list[int]
    is_mixed: bool = False
    """Always set, because nodes of 0.5.0 read it."""
    known: tuple[KnownKeys, ...] = ()
    """For each slot, if these were named."""
    is_part: bool = False
    """The only group in `known` is a part of the only slot (`recovery/parts.py`). Needs `Ability.PARTS`."""
    wants_horizons: bool = False
    """Also asks for the GC horizons of equal slots."""


class SlotLimits(Fields):
    """The flush timestamp and the GC horizon of a slot, as packed timestamps."""

    slot: int
    flush_stamp: bytes
    horizon: bytes


class Slots(Message):
    """Answers `SyncSlots`, with the node's view of the primaries."""

    kind = Kind.SLOTS
    number: int
    compared: int
    """How many of the slots this page covers."""
    limits: list[SlotLimits]
    effects: Any
    view_number: int
    primaries: list[str]
    ring_digest: int
    unknown_until: bytes = b""
    """Unused; it only keeps the places of later fields."""
    named: tuple[NamedSlot, ...] = ()
    """Slots of this page that differ, and of which it has nothing."""
    withheld: tuple[int, ...] = ()
    """Slots of which the sync lacks keys, because their writes are unresolved."""
    parts: tuple[tuple[int, int], ...] = ()
    """Named slots that are huge, with their numbers of parts. Needs `Ability.PARTS`."""
    latecomers: tuple[tuple[str, bytes], ...] = ()
    """Their names, each with its packed timestamp (`recovery/horizon.py`)."""
    equal_horizons: tuple[tuple[bytes, list[int]], ...] = ()
    """Packed horizons, each with the equal slots of this page that have it. Only after `wants_horizons`."""
    previous_ranges: tuple[Any, ...] = ()
    """Unused."""
    is_no_source: bool = False
    """The sender's data has no ring."""
    held: tuple[tuple[int, int], ...] | None = None
    """The slots that the sender has completely, as first and last ones."""
    held_ms: int = 0
    """Unused."""
    revoked: tuple[int, ...] = ()
    """The request ids under which the receiver must run nothing any more."""
    is_behind: bool = False
    """The sender may lack writes that it has acknowledged."""


# Forwarded requests


class GroupEntry(Fields):
    """Requests of one replica set, which are answered together."""

    number: int
    until_ms: int
    """A time of the receiver's steady clock. The requests must not run after it."""
    read_level: Level
    write_level: Level
    resp: int
    request_id: int
    """0: none. It needs `Ability.REQUEST_IDS`."""
    requests: Any
    """Lists of arguments. They stay encoded if the core sends or runs them."""
    lane: int
    """The requests of a lane belong to one client and must stay in order; 0: no lane."""
    again: int
    """How often requests of the lane came back without having run. After a refusal, the receiver also
    refuses all later requests of the lane until this number has grown.

    Without a lane, 1 lets the receiver return reads instead of running them."""
    may_wait: bool
    """The request is held until it can run or go to the primary. Later requests of its lane wait, too."""


class Groups(Message):
    """Requests to execute."""

    kind = Kind.GROUPS
    entries: list[GroupEntry]


class AnswerEntry(Fields):
    """The replies to a group."""

    number: int
    clock: int
    """The clock of the group's last effect; 0 if it has none."""
    replies: Any
    """None: nothing was executed. If they are fewer than the requests, the others are returned."""


class Answers(Message):
    """Answers `Groups`."""

    kind = Kind.ANSWERS
    entries: list[AnswerEntry]


class RunEntry(Fields):
    """A call, as `calls.py` packs it."""

    number: int
    read_level: Level
    write_level: Level
    resp: int
    hops: int
    args: list[Any]


class Run(Message):
    """Calls to serve."""

    kind = Kind.RUN
    entries: list[RunEntry]


class Result(Fields):
    """The answer to a call."""

    number: int
    value: Any
    """None: nothing was executed."""
    clock: int
    """The clock of the call's last effect; 0 if it has none."""


class Results(Message):
    """Answers `Run`."""

    kind = Kind.RESULTS
    entries: list[Result]


def _by_kind(*forms: type[Message]) -> Mapping[int, type[Message]]:
    return {int(form.kind): form for form in forms}


_REQUESTS = _by_kind(
    Hello,
    AskMembers,
    AskSettings,
    Ping,
    Digest,
    Fetch,
    Deltas,
    SyncSlots,
    Groups,
    Run,
    Guard,
    ReplyRecords,
    Goodbye,
    OpenTunnel,
    Tunnelled,
    Knock,
)
_ANSWERS = _by_kind(
    Welcome,
    MemberList,
    ClusterSettings,
    Refuse,
    Pong,
    Busy,
    Report,
    Gap,
    Digests,
    Records,
    Slots,
    Answers,
    Results,
    Goodbye,
    Tunnelled,
    Knock,
)
_EFFECTS, _RELAY, _ACK = int(Kind.EFFECTS), int(Kind.RELAY), int(Kind.ACK)


def read_request(kind: int, fields: list[Any]) -> Fields | None:
    """Return the message in a frame of the node that opened the connection; None if its kind is unknown.

    Raises one of `frames.MISTAKES`."""
    if kind == _EFFECTS or kind == _RELAY:  # noqa: SIM109 - on the hot path
        return Effects(fields[0], fields[1], fields[2], kind == _RELAY)
    form = _REQUESTS.get(kind)
    return None if form is None else checked(fields, form)


def read_answer(kind: int, fields: list[Any]) -> Fields | None:
    """Like `read_request`, for a frame of the other node."""
    if kind == _ACK:  # on the hot path, where a wrong type fails at its first use
        return Ack(fields[0], fields[1])
    form = _ANSWERS.get(kind)
    return None if form is None else checked(fields, form)
