"""All clients of a simulated cluster. They record acknowledged writes, and check what they read."""

from typing import Any

from attrs import define, field

from trio_dynomite.testing.storms.asking import Asking
from trio_dynomite.testing.storms.caches import Cache
from trio_dynomite.testing.storms.callers import Caller, Contested
from trio_dynomite.testing.storms.chaos import Chaos
from trio_dynomite.testing.storms.consumers import Queue
from trio_dynomite.testing.storms.expiring_targets import (
    Fading,
    FadingField,
    FadingHash,
    FadingLine,
    FadingScore,
)
from trio_dynomite.testing.storms.key_targets import Mixed, Movers, Twins, Unions
from trio_dynomite.testing.storms.programs import Program
from trio_dynomite.testing.storms.shared import Shared, SharedElements, SharedSequence, SharedTally, Watched
from trio_dynomite.testing.storms.targets import Register, Sequence, Tally, Target
from trio_dynomite.testing.storms.type_targets import (
    Document,
    Entries,
    Fields,
    LargeDocument,
    Line,
    Members,
    Readers,
    Scores,
    Shifting,
)
from trio_dynomite.testing.storms.workers import Jobs, Pusher, Worker

STRINGS: tuple[type[Target], ...] = (Register, Sequence, Tally)
COLLECTIONS: tuple[type[Target], ...] = (Fields, Members, Scores, Line, Entries, Readers, Shifting)
SEVERAL: tuple[type[Target], ...] = (Twins, Mixed, Movers, Unions)
EXPIRING: tuple[type[Target], ...] = (Fading, FadingHash, FadingField, FadingScore, FadingLine)
KINDS = (*STRINGS, *COLLECTIONS, *SEVERAL, *EXPIRING, Document, LargeDocument)


@define(eq=False)
class Workload(Asking):
    """All clients of a run."""

    kinds: tuple[type[Target], ...] = KINDS
    """The kinds of targets to choose from."""
    targets: list[Target] = field(factory=list)
    shared: list[Shared] = field(factory=list)
    queues: list[Queue] = field(factory=list)
    callers: list[Caller] = field(factory=list)
    caches: list[Cache] = field(factory=list)
    proxies: dict[str, list[str]] = field(factory=dict)
    """Those of each datacenter."""
    _serial: int = 0

    def start(self) -> None:
        """Start targets of some kinds, shared keys, and queues. New targets replace those that end."""
        self.kinds = tuple(self.rng.sample(self.kinds, min(self.form.kinds, len(self.kinds))))
        self._replenish()
        self.share(self._drawn(self._shareable(), self.form.shared))
        for kind in self._drawn(list(Queue.kinds), self.form.queues):
            queue = Queue(self, b"queue:%b" % kind.encode(), self.home(), kind)
            self.queues.append(queue)
            queue.begin()

    def anything_goes(self) -> None:
        """Start only clients with random changes and flushes."""
        everywhere = sorted(self.simulation.nodes)
        self.share(
            [
                Chaos(self, b"chaos:%d" % number, everywhere, flushes=number == 0)
                for number in range(self.form.chaos)
            ]
        )

    def calls(self) -> None:
        """Start only programs with connections, on keys that they share."""
        home = self.home()
        keys = [Contested(self, b"contested:%d" % number, home) for number in range(self.form.contested)]
        self.shared.extend(keys)
        jobs = Jobs(self, b"jobs", home)
        self.shared.append(jobs)
        self.caches = [Cache(self, home, keys) for _ in range(2)]
        self.callers += [Caller(self, home, keys, self.callers) for _ in range(self.form.callers)]
        programs: list[Program] = [*self.callers, *self.caches]
        programs += [Pusher(self, home, jobs), *[Worker(self, home, jobs) for _ in range(2)]]
        for program in programs:
            program.begin()

    def _shareable(self) -> list[Shared]:
        """All kinds of shared keys."""
        everywhere = sorted(self.simulation.nodes)
        return [
            *[SharedTally(self, b"tally:%b" % k.encode(), everywhere, k) for k in SharedTally.kinds],
            *[SharedElements(self, b"elements:%b" % k.encode(), everywhere, k) for k in SharedElements.kinds],
            *[SharedSequence(self, b"pieces:%b" % k.encode(), self.home(), k) for k in SharedSequence.kinds],
            Watched(self, b"watched", self.home()),
            Chaos(self, b"chaos", everywhere),
        ]

    def _drawn(self, everything: list[Any], counts: tuple[int, ...]) -> list[Any]:
        """A random selection in the original order, whose size is one of `counts`."""
        count = min(self.rng.choice(counts), len(everything))
        return [everything[place] for place in sorted(self.rng.sample(range(len(everything)), count))]

    def share(self, shared: list[Shared]) -> None:
        """Start the clients of these shared keys."""
        self.shared.extend(shared)
        for one in shared:
            one.begin()

    def finish(self) -> None:
        """Finish the queues after the last fault. Other clients have stopped."""
        for queue in self.queues:
            queue.finish()

    def home(self) -> list[str]:
        """The nodes of a random datacenter, or its proxies."""
        nodes = self.simulation.settings.nodes
        datacenter = self.rng.choice(sorted({node.datacenter for node in nodes}))
        return self.proxies.get(datacenter) or [node.name for node in nodes if node.datacenter == datacenter]

    def _replenish(self) -> None:
        """Replace the targets that have ended."""
        if not self.is_running:
            return
        for kind in self.kinds:
            for _ in range(
                self.form.copies - sum([target.is_open for target in self.targets if type(target) is kind])
            ):
                self._serial += 1
                name = b"%s:%d" % (kind.__name__.lower().encode(), self._serial)
                target = kind(self, name, self.home())
                self.targets.append(target)
                target.begin()
        self.simulation.timeline.after(0.5, self._replenish)
