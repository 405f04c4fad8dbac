"""The waiting time before a crashed node is restarted. Pure.

It grows exponentially, with jitter, so that nodes that crash together do not restart together. A node that
runs long enough has its crash count reset. After too many crashes in a row, the node is not restarted.
"""

from random import Random

from attrs import define

STABLE_AFTER_S = 30.0


@define(kw_only=True)
class Backoff:
    """Counts the crashes of one node."""

    rng: Random
    first_s: float = 0.25
    longest_s: float = 15.0
    attempts: int = 12
    """The number of crashes in a row after which the node is not restarted: about a minute and a half in
    all."""
    crashes: int = 0

    def next_delay_s(self, ran_s: float, *, may_pass: bool = False) -> float | None:
        """Count a crash after a run of `ran_s`. Return the seconds until the next start, or None if there is
        none.

        `may_pass` means that the reason may disappear without a change. Such a node is always restarted."""
        self.crashes = 1 if ran_s >= STABLE_AFTER_S else self.crashes + 1
        if may_pass:
            self.crashes = min(self.crashes, self.attempts - 1)
        if self.crashes >= self.attempts:
            return None
        full = min(self.longest_s, self.first_s * 2.0 ** (self.crashes - 1))
        return full * self.rng.uniform(0.5, 1.0)
