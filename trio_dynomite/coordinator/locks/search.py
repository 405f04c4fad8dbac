"""Follow the trials of a script that keeps finding keys, and help them to find more at a time.

A script that uses each value of an index fails at the first key that counts as absent, so a trial would find
one key. But a trial is undone, and may be told anything. So a command on a key that is not locked gets a
**stand-in**: the reply of the most similar command on locked keys.

Stand-ins can lead to keys that the script never needs. So their number follows the progress of the last
trial: it multiplies while the guesses are right, and stays small otherwise.
"""

from collections import defaultdict, deque
from collections.abc import Callable

from attrs import define, field

_GROWTH = 4
"""How many keys get stand-ins for each key by which the script has advanced."""
_FOLLOWED = 100
"""How many further keys a trial may find after these."""
_EXAMPLES = 16
"""How many replies of each command are kept."""
_COMPARED = 128
"""Commands are compared by so many of their first and last bytes."""

Example = tuple[int, int, bytes]
"""The two ends of a command, and its reply."""


def _ends(args: list[bytes]) -> tuple[int, int]:
    """Return the two ends of a command as numbers, whose highest digits are the outermost bytes."""
    text = b" ".join([word[:_COMPARED] for word in args[1:]])
    head, tail = text[:_COMPARED].ljust(_COMPARED), text[-_COMPARED:].rjust(_COMPARED)
    return int.from_bytes(head), int.from_bytes(tail, "little")


@define(eq=False)
class StandIns:
    """The stand-ins of one run."""

    lacking: Callable[[list[bytes]], list[bytes]]
    """Returns those of some keys that are not locked."""
    room: Callable[[int], int]
    """Returns how many keys may get stand-ins at a depth."""
    depth: int | None = None
    """How many keys the run had used when it first lacked one; None: it has lacked none."""
    _lacked: set[bytes] = field(factory=set)
    _answered: dict[tuple[bytes, ...], int] = field(factory=dict)
    """For each command that got a stand-in, how many keys the run had lacked by then."""
    _examples: defaultdict[tuple[bytes, int], deque[Example]] = field(
        factory=lambda: defaultdict(lambda: deque(maxlen=_EXAMPLES))
    )

    @property
    def is_astray(self) -> bool:
        """Whether stand-ins have led to so many keys that no more are locked, as after a wrong count."""
        return bool(self._answered) and len(self._lacked) > self.room(self.depth or 0) + _FOLLOWED

    def reply(self, args: list[bytes], keys: list[bytes], used: int, real: bytes) -> bytes:
        """Return what the script is told. It had `used` keys before this command."""
        examples, (head, tail) = self._examples[args[0], len(args)], _ends(args)
        if not (lacking := self.lacking(keys)):
            examples.appendleft((head, tail, real))
            return real
        if self.depth is None:
            self.depth = used
        self._lacked.update(lacking)
        # Equal stand-ins lead to equal commands. These get one again only after a new key, or a loop that
        # empties a list would never end.
        lacked = len(self._lacked)
        if not examples or lacked > self.room(self.depth) or self._answered.get(tuple(args)) == lacked:
            return real
        self._answered[tuple(args)] = lacked
        return min(examples, key=lambda one: (one[0] ^ head).bit_length() + (one[1] ^ tail).bit_length())[2]


@define(eq=False)
class Search:
    """How far the trials of one request have come."""

    tried_s: float
    """When the last one ended."""
    is_set_back: bool = False
    """Whether one came no further than the one before: a key on its way has changed, or was recalled."""
    _depth: int = 0
    _deepest: int = 0

    def stand_ins(self, lacking: Callable[[list[bytes]], list[bytes]], keys_max: int) -> StandIns:
        """Return the stand-ins for the next run, on `keys_max` keys at most."""

        def room(depth: int) -> int:
            advance = depth - self._depth if self._depth else 1
            return min(keys_max, _GROWTH * max(1, advance))

        return StandIns(lacking, room)

    def note(self, depth: int, now_s: float) -> bool:
        """Note the depth of a trial. Return whether it came further than all before."""
        is_deepest = depth > self._deepest
        self.is_set_back |= depth <= self._depth
        self._depth, self._deepest, self.tried_s = depth, max(depth, self._deepest), now_s
        return is_deepest
