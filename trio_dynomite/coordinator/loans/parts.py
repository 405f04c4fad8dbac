"""The parts that loans need. A cache has none of them, since it may lose the record of a loan."""

from attrs import frozen

from trio_dynomite.coordinator.loans.borrower import Borrower
from trio_dynomite.coordinator.loans.lender import Lender
from trio_dynomite.coordinator.loans.recalls import Recalls
from trio_dynomite.coordinator.loans.spanning import Spanning


@frozen(eq=False)
class Loans:
    """The roles of one node in requests on keys of several primaries."""

    spanning: Spanning
    borrower: Borrower
    lender: Lender
    recalls: Recalls

    @property
    def is_busy(self) -> bool:
        """Whether a tick may have work."""
        return self.borrower.is_busy or self.recalls.is_busy

    def tick(self) -> None:
        """Do the periodic work."""
        self.borrower.tick()
        self.recalls.tick()
        self.lender.trails.tick()
