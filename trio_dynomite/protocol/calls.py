"""The calls in a RUN frame, and their answers: surveys of keys, and calls about the node itself.

Fields travel as in `messages.py`. The hops of an entry tell the two kinds apart, and its arguments begin with
the call's name. A node answers None to a call that it does not know.
"""

import enum
from typing import Any, ClassVar, Self

from trio_dynomite.data.excerpts import Extent
from trio_dynomite.errors import ProtocolError
from trio_dynomite.model import Level
from trio_dynomite.protocol.messages import Fields, RunEntry, View, checked

_SURVEY_HOPS, _NODE_HOPS = -1, -2
_RESP = 2


class Call(Fields):
    """Something that a node asks of a peer."""

    answer_form: ClassVar[Any] = None
    """The type of its answer, if that is an array with named fields."""

    def entry(self, number: int) -> RunEntry:
        """Pack the call."""
        raise NotImplementedError

    @classmethod
    def read_answer(cls, value: Any) -> Any:
        """Unpack an answer. Raises one of `frames.MISTAKES`."""
        is_typed = cls.answer_form is not None and isinstance(value, list)
        return checked(value, cls.answer_form) if is_typed else value


# Surveys (`coordinator/all_keys/`)


class Survey(Call):
    """Work on the keys between two ring positions, inclusive. An error is answered as an encoded reply."""

    name: ClassVar[bytes]
    first: int
    last: int
    level: Level

    def entry(self, number: int) -> RunEntry:
        """Pack the survey."""
        args = [self.name, *self.sent_fields()]
        return RunEntry(number, Level.DC_ONE, self.level, _RESP, _SURVEY_HOPS, args)


class ListKeys(Survey):
    """KEYS: asks for the keys that match."""

    name = b"keys"
    pattern: bytes
    database: int = 0


class CountKeys(Survey):
    """DBSIZE: asks for the number of keys."""

    name = b"count"
    database: int = 0
    without: tuple[bytes, ...] = ()
    """Names in this stretch and database that do not count. It needs `Ability.KEY_LOCKS`."""


class RandomKey(Survey):
    """RANDOMKEY: asks for a list with one key, or an empty one."""

    name = b"random"
    database: int = 0


class ScanPage(Fields):
    """Answers `Scan`."""

    cursor: int | None
    """None at the end of the stretch."""
    keys: list[bytes]
    looked: int
    """How many keys were read."""


class Scan(Survey):
    """One step of SCAN."""

    name, answer_form = b"scan", ScanPage
    cursor: int
    count: int
    pattern: bytes | None
    type: bytes | None
    database: int = 0


class Row(Fields):
    """A match of a search."""

    key: bytes
    stamp: bytes
    """That of its last write, packed, so that it sorts like the number."""
    score: float
    value: float | bytes | None
    """By which SORTBY orders it."""
    distances: list[tuple[bytes, float]]
    """With their names. That of KNN is the last."""
    fields: list[bytes | None] = []
    """Those of the reply, each name before its value."""


class Statistics(Fields):
    """What scores need to know of the documents in a stretch, or in the whole ring."""

    documents: int
    length: int
    """Their words together."""
    frequencies: list[int]
    """For each word of the query, how many of them have it."""


class Matches(Fields):
    """The result of a search in one stretch."""

    total: int
    rows: list[Row]
    """The best ones, in order."""
    statistics: Statistics | None = None
    """Those of the stretch, in place of a result: its scores need those of the whole ring."""


class Indexed(Fields):
    """What an index has in one stretch."""

    documents: int
    failures: int
    """Documents that are left out, because a value does not fit its field."""
    last_failure: tuple[bytes, bytes] | None
    """A key and the reason."""
    size: int
    """About the bytes of memory, on one replica."""
    built: float
    """The part of the slots that has been read, from 0 to 1."""


class AskIndex(Survey):
    """A question on an index. It needs `Ability.SEARCH`."""

    index: bytes
    digest: bytes
    """Of its definition."""
    stamp: bytes
    """When that was made, packed."""
    readable: list[bytes] | None
    """The patterns of the keys that the client may read; None: all."""


class DescribeIndex(AskIndex):
    """FT.INFO"""

    name, answer_form = b"describe", Indexed


class SearchIndex(AskIndex):
    """FT.SEARCH"""

    name, answer_form = b"search", Matches
    args: list[bytes]
    has_content: bool
    """Whether the rows need their fields."""
    limit: int | None = None
    """In place of the request's LIMIT."""
    only: list[bytes] | None = None
    """The keys among which to search; None: all."""
    statistics: Statistics | None = None


class Flush(Survey):
    """FLUSHALL: deletes all keys."""

    name = b"flush"
    until_ms: int | None = None
    """A time of the receiver's steady clock, after which it must not run."""


class Empty(Survey):
    """FLUSHDB: deletes the keys of one database. The answer is OK, or the first slot that is left."""

    name = b"empty"
    database: int
    until_ms: int | None = None


# Calls about the node (`links/broadcast.py`)


class NodeCall(Call):
    """A call that is not routed by a key."""

    name: ClassVar[bytes]
    has_rest: ClassVar[bool] = False
    """The last field is a list, whose items follow the other fields."""
    reads_records: ClassVar[bool] = False
    """The answer has records, so it waits until their writes are committed."""
    is_for_proxies: ClassVar[bool] = False
    """It concerns clients, so a call to all nodes goes to the proxies, too."""

    def entry(self, number: int) -> RunEntry:
        """Pack the call."""
        values = self.sent_fields()
        if self.has_rest:
            values = (*values[:-1], *values[-1])
        return RunEntry(number, Level.DC_ONE, Level.DC_ONE, _RESP, _NODE_HOPS, [self.name, values])

    @classmethod
    def read(cls, values: list[Any]) -> Self:
        """Unpack the call."""
        if cls.has_rest:
            fixed = len(cls.__struct_fields__) - 1
            values = [*values[:fixed], values[fixed:]]
        return checked(values, cls)

    @classmethod
    def write_answer(cls, answer: Any) -> Any:
        """Pack an answer."""
        return answer


class Queued(Fields):
    """Answers `Block`: there is nothing to take, and the command waits."""

    number: int
    """Its place in the queues."""
    args: list[bytes]
    """The arguments for the next attempt."""


class Block(NodeCall):
    """Tries a blocking command at its primary. The answer is its reply, `Queued`, or None if it did not
    run."""

    name = b"block"
    waiter_id: int
    number: int
    """Its place in the queues; 0 at the first attempt."""
    read_level: Level
    write_level: Level
    resp: int
    args: list[bytes]
    until_ms: int | None = None
    """A time of the receiver's steady clock, after which it must not run."""
    request_id: int = 0
    """As in `GroupEntry`."""
    only_looks: bool = False
    """Whether it must answer OK instead of taking something. Nodes of 0.5.0 ignore this."""

    @classmethod
    def write_answer(cls, answer: bytes | Queued | None) -> list[Any]:
        """Pack an answer."""
        if isinstance(answer, Queued):
            return [b"queued", *answer.sent_fields()]
        return [b"moved"] if answer is None else [b"done", answer]

    @classmethod
    def read_answer(cls, value: Any) -> bytes | Queued | None:
        """Unpack an answer."""
        if value is None or value[0] == b"moved":
            return None
        return checked(value[1], bytes) if value[0] == b"done" else checked(value[1:], Queued)


class Ready(NodeCall):
    """Calls a blocking command that waits at the sender."""

    name = b"ready"
    waiter_id: int


class Leave(NodeCall):
    """Removes a blocking command from its queues."""

    name = b"leave"
    waiter_id: int


class WaitForReplicas(NodeCall):
    """WAIT: asks a primary how many replicas have its writes."""

    name = b"wait"
    datacenter: str
    need: int
    timeout_s: float


class SyncDisk(NodeCall):
    """Asks a replica to sync what it has acknowledged. The answer is whether it has."""

    name = b"sync disk"


class Synced(Fields):
    """Answers `WaitForDisks`, for a replica set whose primary the node is."""

    replica_set: int
    local: int
    """1 if its own disk has the writes."""
    replicas: int


class WaitForDisks(NodeCall):
    """WAITAOF: asks a primary which disks have its writes."""

    name = b"wait for disks"
    datacenter: str
    need: int
    timeout_s: float

    @classmethod
    def read_answer(cls, value: Any) -> Any:
        """Unpack a list of `Synced`."""
        return [checked(one, Synced) for one in value] if isinstance(value, list) else None


class KeysRead(NodeCall):
    """Sends a primary the keys that were read on another node, for eviction."""

    name, has_rest = b"used", True
    keys: list[bytes]


class AskUse(NodeCall):
    """Asks a replica for its LFU counter of a key, or else for the seconds since it has used the key.

    The answer is None if it does not track that."""

    name = b"ask use"
    key: bytes
    by_frequency: bool


class SetEviction(NodeCall):
    """CONFIG SET of the parameters that say how keys are evicted. The answer is True."""

    name = b"set eviction"
    values: dict[str, bytes]
    """By the parameter's name."""


class Follow(NodeCall):
    """Starts or stops `KeysWritten`."""

    name = b"follow"
    is_wanted: bool


class KeysWritten(NodeCall):
    """Reports writes to a node without a copy, whose clients cache the keys."""

    name, has_rest = b"wrote", True
    keys: list[bytes]


class Share(NodeCall):
    """Sends entries of a map that all nodes share. Each topic defines the form of its entries."""

    name, is_for_proxies = b"common", True
    topic: bytes
    entries: list[Any]


class AllShared(NodeCall):
    """Follows the `Share` of every topic on a new connection."""

    name = b"all told"


class Reaches(NodeCall):
    """Asks whether a node could pass on a tunnel to this peer. It asks the peer the same."""

    name = b"reaches"

    peer: str


class Publish(NodeCall):
    """PUBLISH: the answer is the number of receivers."""

    name = b"publish"
    channel: bytes
    message: bytes


class PublishToShard(Publish):
    """SPUBLISH."""

    name = b"spublish"


class Source(enum.IntEnum):
    """What has made a message. These are combined as plain numbers."""

    EVENT = 1
    SCRIPT = 2
    PUBLISH = 4


class Numbered(NodeCall):
    """Another call, which its sender may repeat (`server/messages/`). The answer is that call's.

    A node passes on that of a proxy, and answers with a list of the answers."""

    name = b"numbered"
    number: int
    call_name: bytes
    values: list[Any]
    source: int = 0
    """A `Source`; 0 if no answered request depends on it."""
    is_safe: bool = False
    """Whether such a message would have outlasted a failure of its sender."""
    record: int = 0
    """The number of its record at the replicas, if it has one."""
    floor: int = 0
    """No message with a lower one follows."""
    after: tuple[str, ...] = ()
    """The sender's neighbours that are not up. It may have taken over from them."""
    origin: tuple[int, int] | None = None
    """The run of the proxy for which it is sent, and its number there."""

    def call(self) -> NodeCall | None:
        """As `read_call`."""
        return _read_node_call(self.call_name, self.values)


class Missed(NodeCall):
    """Tells a node that it will never get some messages."""

    name = b"missed"
    losses: list[tuple[int, bool, float]]
    """A `Source`, whether they have records, and the age of the last one in seconds."""


class KeptMessages(Fields):
    """Answers `AskMessages`."""

    records: list[tuple[int, list[bytes]]]
    """The number and words of each. No words: the node has dropped them, or may have lost the write."""
    complete_s: float
    """As in `FoundReplies`."""


class AskMessages(NodeCall):
    """Asks a replica for the messages of a primary's writes, from a number on and in the last seconds."""

    name, answer_form = b"messages", KeptMessages
    primary: str
    run: int
    first: int
    within_s: float


class AskPubSub(NodeCall):
    """PUBSUB: asks for a node's part of the reply."""

    name, has_rest = b"pubsub", True
    subcommand: bytes
    names: list[bytes]


class ListClients(NodeCall):
    """CLIENT LIST: asks for the lines of a node's clients that match."""

    name, has_rest, is_for_proxies = b"clients", True, True
    filters: list[bytes]


class KillClients(ListClients):
    """CLIENT KILL ID: the answer is the number of clients that matched."""

    name = b"kill"


class UnblockClient(NodeCall):
    """CLIENT UNBLOCK: the answer is whether the node has this client, and it was blocked."""

    name, is_for_proxies = b"unblock", True
    client: int
    as_error: bool


class FindClient(NodeCall):
    """CLIENT TRACKING REDIRECT: the node that has this client answers with its name."""

    name = b"find client"
    client: int


class TellClient(NodeCall):
    """Sends an invalidation to the target of a REDIRECT. The answer is whether it is still connected."""

    name = b"tell client"
    client: int
    keys: bytes | None
    """An encoded array; None for all keys."""


class KeyEvents(NodeCall):
    """Keyspace events to publish."""

    name, has_rest = b"events", True
    letters: bytes
    """K, E or both."""
    events: list[bytes]
    """Event, key, event, key…"""


class NewView(NodeCall):
    """Tells a proxy what it follows."""

    name = b"view"
    view: View


class IsBusy(NodeCall):
    """Tells a proxy that a node is busy: the sender, or one that has said so by datagram."""

    name = b"is busy"
    node: str


class CountDatabases(NodeCall):
    """INFO on a proxy: asks for a node's keys in each database, as `storage.listing.Tally`."""

    name = b"count databases"


class CheckIndex(NodeCall):
    """Asks before FT.CREATE whether a node can build the index. The answer is b"", or an error reply."""

    name, has_rest = b"check index", True
    args: list[bytes]


class Relay(NodeCall):
    """A proxy has a node make a call to its other proxies. The answer is the list of their answers."""

    name = b"relay"
    call_name: bytes
    values: list[Any]

    def call(self) -> NodeCall | None:
        """As `read_call`."""
        return _read_node_call(self.call_name, self.values)


class AskReport(NodeCall):
    """Asks for a node's report to the admin port (`server/report/`)."""

    name = b"report"
    with_standings: bool


class KnownMembers(Fields):
    """Answers `ExchangeMembers`."""

    digest: int
    members: list[bytes]
    """Empty if the digests are equal."""
    cluster_map: bytes = b""


class ExchangeMembers(NodeCall):
    """Compares the members that two nodes know."""

    name, answer_form = b"members", KnownMembers
    digest: int
    members: list[bytes]
    cluster_map: bytes = b""

    @classmethod
    def write_answer(cls, answer: KnownMembers) -> tuple[Any, ...]:
        """Pack an answer."""
        return answer.sent_fields()


class MembersChanged(NodeCall):
    """Spreads news about members."""

    name, has_rest = b"members that changed", True
    members: list[bytes]


class Forgetting(NodeCall):
    """Tells that CLUSTER FORGET removes a member now. `MembersChanged` may be about an earlier removal."""

    name = b"forgetting"
    member: str


class AcceptLoss(NodeCall):
    """Gives up the data that no running node has. The answer is the node's name if it lacks data, or ""."""

    name = b"accept loss"


class GiveUpDisk(NodeCall):
    """Tells that an operator removes a member by force, at this time."""

    name = b"give up disk"
    member: str
    now_ms: int


class Founder(Fields):
    """Answers `AskFounder` (`cluster/bootstrap/creation.py`)."""

    data: int
    """The id of the node's disk."""
    members: list[str]
    ring_digest: int
    """Of its `[[nodes]]`; 0 with seeds."""
    is_empty: bool
    has_ring: bool
    """It has its ranges completely."""
    why_wait: str
    why_only_by_command: str


class AskFounder(NodeCall):
    """Asks whether a cluster may be created with this node."""

    name, answer_form = b"founder", Founder


class Repair(NodeCall):
    """CLUSTER REPAIR NOW, for some slots or for all. The answer is the number of comparisons."""

    name = b"repair"
    first_slot: int | None = None
    last_slot: int | None = None


class Branch(Fields):
    """A group of slots that differs."""

    number: int
    digests: list[int]
    """Of each of its slots."""


class CompareBranches(NodeCall):
    """Anti-entropy sends the digest of each group of slots."""

    name, has_rest, answer_form = b"mixed branches", True, list[Branch]
    digests: list[int]


class AskSlotDigests(NodeCall):
    """Anti-entropy asks for the digests of some slots."""

    name, has_rest = b"mixed slots", True
    slots: list[int]


class SlotKeys(Fields):
    """What a node has in one slot."""

    slot: int
    flush_stamp: bytes
    horizon: bytes
    digests: list[int]
    """A key's hash, its digest, the next key's hash…"""


class SlotDifference(Fields):
    """How the answering node's slot differs from `SlotKeys`."""

    slot: int
    flush_stamp: bytes
    horizon: bytes
    effects: Any
    """Its records that differ."""
    weight: int
    wanted: list[int]
    """The hashes of the keys whose records it needs."""
    is_complete: bool
    parts: int = 0
    """If not 0, the slot is too large here, and must be compared in this many parts."""


class CompareKeys(NodeCall):
    """Anti-entropy sends the digests of the keys in some slots."""

    name, has_rest, answer_form = b"mixed keys", True, list[SlotDifference]
    reads_records = True
    slots: list[SlotKeys]

    @classmethod
    def write_answer(cls, answer: list[SlotDifference] | None) -> Any:
        """Pack an answer."""
        return None if answer is None else [one.sent_fields() for one in answer]


class ComparePart(CompareKeys):
    """The same for one part of one slot (`recovery/parts.py`). It needs `Ability.PARTS`."""

    name, has_rest = b"part", False
    comparison: int
    """Differs between the comparisons of one connection."""
    part: int
    parts: int


class RaiseHorizon(NodeCall):
    """Ends a round of tombstone collection."""

    name = b"cutoff"
    horizon: bytes
    slots: list[int]


# The cluster map (`coordinator/moves/`).


class MapChanged(NodeCall):
    """Spreads a new epoch. The answer is False if the node lacks some of its members."""

    name = b"plan"
    cluster_map: bytes


class Vote(Fields):
    """Answers `AskVote`. A ballot is a round and the id of its proposer."""

    cluster_map: bytes
    """The voter's cluster map, whose next epoch the rest is about; empty before the first."""
    promised: tuple[int, int]
    accepted: tuple[int, int]
    proposal: bytes
    """What it has accepted in that ballot, if anything."""


class AskVote(NodeCall):
    """Asks for a promise, or with a proposal for its acceptance."""

    name, answer_form = b"vote", Vote
    cluster_map: bytes
    ring_digest: int
    """In epoch 0, the voter must have this ring."""
    ballot: tuple[int, int]
    proposal: bytes


class Progress(Fields):
    """Answers `AskProgress`."""

    epoch: int
    ring_digest: int
    has_tokens: bool
    """Its configuration gives it tokens."""
    serves_quorums: bool
    """It serves all slots that it owns, and counts for quorums."""
    has_copied: bool
    """It has also copied the slots that it learns."""
    is_empty: bool
    """It leaves, and has handed everything over."""
    obstacle: str
    """Why it does not get further; the sentence begins with its name."""
    weight: int = 1
    """That of its configuration."""
    awaited: tuple[str, ...] = ()
    """Unused; it only keeps the places of later fields."""
    awaits_seeds: bool = False
    """It may be wiped or restored, and no seed has confirmed its ring."""
    node_list: int = 0
    """The digest of its `[[nodes]]`; 0 with seeds."""


class AskProgress(NodeCall):
    """Asks how far a node is in a move."""

    name, answer_form = b"progress", Progress


class HomeStep(enum.IntEnum):
    """What a node does in a change of homes (`coordinator/homes/steps.py`)."""

    KNOW = 0
    DRAIN = 1
    CLOSE = 2
    READ = 3
    DEMOTE = 4


class TakeHomeStep(NodeCall):
    """Asks for a step in the change with this number. The answer is "" when it is done, or the obstacle."""

    name = b"home"
    step: HomeStep
    number: int
    cluster_map: bytes


# Backups of the cluster (`backup/`)


class SentPart(Fields):
    """Answers `SendPart`."""

    result: bytes = b""
    """JSON, once the job is done."""
    failure: str = ""
    doing: str = ""
    """What the node does before it sends."""
    done: int = 0
    total: int = 0
    sent: int = 0
    """All three count bytes."""
    unread: list[str] = []
    """The datacenters that it could not read."""


class SendPart(NodeCall):
    """Asks a node for its part of a backup, or for a `backup.sending.Survey` before and after that."""

    name, answer_form = b"send part", SentPart
    backup: str
    destination: str
    ring_digest: int
    is_survey: bool


class BackupRun(Fields):
    """A backup that was asked for. It has ended when it has a name or a failure."""

    id: str
    destination: str
    name: str = ""
    failure: str = ""
    doing: str = "waits for another backup"
    nodes: list[str] = []
    keys: int = 0
    bytes: int = 0
    done_bytes: int = 0
    sent_bytes: int = 0
    seconds: float = 0.0
    unread: list[str] = []


class LedBackups(Fields):
    """Answers `AskBackups`."""

    destination: str
    """That of the node's settings."""
    runs: list[BackupRun]


class AskBackups(NodeCall):
    """Asks for the backups that a node leads. With `run`, it begins one under that id."""

    name, answer_form = b"backups", LedBackups
    run: str = ""
    destination: str = ""


# Uncommitted tails (`coordinator/replication/tails.py`).
# These calls need `Ability.QUORUM_FRAMES`. A node that cannot tell yet answers None.


class Verdict(Fields):
    """Answers `AskVerdict`."""

    superseded_by: tuple[int, ...]
    """The ids of the primaries that have written since."""
    has_copied: bool
    """The node has copied that primary's records, so it has every write that was committed before."""
    has_data: bool
    """The node has lost nothing that it has acknowledged."""
    is_unresolved: bool
    """The node has unresolved writes there, too."""
    has_writes: bool = False
    """The node has made or accepted these writes."""
    has_acknowledged: bool = False
    """The last frame that the node has acknowledged to their author ends with these writes."""
    terms: list[Any] | None = None
    """The last writes that the node knows of there (`Terms.written`)."""

    @property
    def is_superseded(self) -> bool:
        """Whether another primary has written since."""
        return bool(self.superseded_by)


class AskVerdict(NodeCall):
    """Asks whether the unresolved writes can be kept. The fields are those of `UncommittedTail`."""

    name, answer_form = b"verdict", Verdict
    spans: tuple[tuple[int, int], ...]
    since: int
    until: int
    author: int = 0


class Confirm(NodeCall):
    """Asks a primary whether its quorum frames after the clock `since` are committed. True: they are."""

    name = b"confirm"
    spans: tuple[tuple[int, int], ...]
    since: int


class AwaitCommits(NodeCall):
    """Tells a former primary to answer when its last writes are committed or unresolved."""

    name = b"settle"
    spans: tuple[tuple[int, int], ...]


class CheckView(NodeCall):
    """Asks whether a frame with this view number and effects on these keys would count for a quorum."""

    name = b"token"
    view_number: int
    keys: list[bytes]


class KeepWrites(NodeCall):
    """Offers the writes of an uncommitted tail. The answer is True if they were merged, False if records are
    needed instead of `effects`."""

    name = b"keep"
    spans: tuple[tuple[int, int], ...]
    since: int
    committed: int
    """The caller has all writes there that were committed before this clock."""
    records: list[Any]
    effects: list[Any]
    """The writes to large values, which are not among the records."""
    until: int = 0
    author: int = 0
    replies: list[dict[int, bytes]] | None = None
    """As in `UncommittedTail`."""


# Outcome queries (`coordinator/once/`). `primary` is the id of the node to which the request ids were sent.


class Revoke(NodeCall):
    """Asks a position's present primary to revoke request ids. The answer is True when a majority has."""

    name = b"revoke"

    primary: int
    request_ids: list[int]
    position: int
    ring_digest: int


class ReplicateRevoke(NodeCall):
    """Passes that on to a replica, like a quorum frame with this clock. The answer is whether it counts."""

    name = b"overrule"

    revoke: Revoke
    view_number: int
    clock: int


class FoundReplies(Fields):
    """Answers `AskReplies`."""

    records: list[tuple[int, int, list[bytes], bool]]
    """Each as in `ReplyRecords`, and whether the node is sure to have kept its writes."""
    complete_s: float
    """It has looked at the records of all writes that it got from the primary in so many seconds."""
    unoffered_s: float
    """For so long, no other replica has given it writes of the primary."""


class AskReplies(NodeCall):
    """Asks for the reply records of revoked request ids, among those of the last seconds."""

    name, answer_form = b"replies", FoundReplies

    primary: int
    request_ids: list[int]
    spans: tuple[tuple[int, int], ...]
    within_s: float


# Key locks (`coordinator/locks/`).
# These calls need `Ability.KEY_LOCKS`. The answer None asks to try again; bytes are the fencing token of a
# newer lock.


class Copy(Fields):
    """A key in `LockedKeys`."""

    record: bytes | None
    """Its encoded record; empty if there is none. None: the caller's copy, after `changes`."""
    flush_stamp: bytes
    horizon: bytes
    is_inherited: bool
    """An earlier primary has written this version, and may have written a later one."""
    is_awaited: bool
    """Blocked commands wait for the key."""
    changes: list[bytes] = []
    """The effects since the key was given back, encoded as in frames."""
    digest: int = 0
    """That of the record, if there are changes."""
    uses: tuple[int | None, int] | None = None
    """Its LFU counter (None: another policy) and idle seconds, if the participant tracks uses."""
    may_lack_horizons: bool = False
    """As in the participant's `Store`."""
    left_out: int | None = None
    """None: the record is whole. Otherwise it is an excerpt; that of a stream lacks so many entries."""


class LockedKeys(Fields):
    """Answers `LockKeys`."""

    stamp: bytes
    """Later than all records of the keys."""
    is_full: bool
    """The participant has no memory for writes."""
    copies: list[Copy]
    """If the call has extents, which 0.5.0 lacks, only its first keys may be locked. The others have none."""
    refusals: dict[bytes, str] = {}
    """The keys that its storage cannot have, with the errors. If there are any, nothing was locked."""


class LockKeys(NodeCall):
    """Asks for keys of one replica set. `digests` are those of the caller's earlier copies, or 0."""

    name, answer_form = b"borrow", LockedKeys
    fencing_token: bytes
    keys: list[bytes]
    digests: list[int]
    extents: tuple[Extent | None, ...] = ()
    """For each key, how much of it is enough. None, or none at all: the whole. Nodes of 0.5.0 ignore this."""

    @classmethod
    def write_answer(cls, answer: LockedKeys | bytes | None) -> Any:
        """Pack an answer. A whole copy has only the fields of 0.5.0."""
        if not isinstance(answer, LockedKeys):
            return answer
        return [answer.stamp, answer.is_full, [one.sent_fields() for one in answer.copies], answer.refusals]


class Applied(Fields):
    """Answers `Apply`."""

    gaps: list[bytes]
    """The keys whose versions are not those that the effects build on."""
    unlent: list[bytes]
    """The keys without a lock."""
    is_full: bool


class Apply(NodeCall):
    """Sends committed effects on keys of one replica set, encoded as in frames."""

    name, answer_form = b"apply", Applied
    keys: list[bytes]
    bodies: list[bytes]


class UnlockKeys(NodeCall):
    """Ends the locks of keys of one replica set. The answer is True."""

    name = b"give back"
    fencing_token: bytes
    keys: list[bytes]
    kept: list[bytes] = []
    """Those of which the transaction coordinator keeps its copy."""


class Recall(NodeCall):
    """Asks the transaction coordinator to unlock keys. The answer is True when it has."""

    name = b"recall"
    keys: list[bytes]
    only_changed: bool = False
    """Only the keys whose participant lacks effects. The others follow when no request needs them."""


def _subclasses(base: Any) -> list[Any]:
    return [form for child in base.__subclasses__() for form in (child, *_subclasses(child))]


_SURVEYS: dict[bytes, type[Survey]] = {
    form.name: form for form in _subclasses(Survey) if form is not AskIndex
}
_NODE_CALLS: dict[bytes, type[NodeCall]] = {form.name: form for form in _subclasses(NodeCall)}


def read_call(entry: RunEntry) -> Survey | NodeCall | None:
    """Unpack a call; None if it is of a newer version. Raises one of `frames.MISTAKES`."""
    if not entry.args:
        raise ProtocolError("a call without a name")
    if entry.hops == _SURVEY_HOPS:
        survey = _SURVEYS.get(entry.args[0])
        return None if survey is None else checked(entry.args[1:], survey)
    return _read_node_call(entry.args[0], entry.args[1]) if entry.hops == _NODE_HOPS else None


def read_message(words: list[bytes]) -> Publish | KeyEvents:
    """Unpack the name and fields of a message. Raises one of `frames.MISTAKES`."""
    call = _read_node_call(words[0], words[1:])
    if not isinstance(call, Publish | KeyEvents):
        raise ProtocolError("a message is none")
    return call


def _read_node_call(name: bytes, values: list[Any]) -> NodeCall | None:
    form = _NODE_CALLS.get(name)
    return None if form is None else form.read(values)
