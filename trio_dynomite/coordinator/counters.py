"""The counters of the coordinator, which INFO and the metrics show."""

from attrs import define


@define(eq=False)
class Counters:
    """Events on one node since its start, or since CONFIG RESETSTAT."""

    forwarded: int = 0
    """Requests that were sent to another node."""
    refused: int = 0
    """Requests that did not run, because of a limit or a level that cannot be reached."""
    read_repairs: int = 0
    internal_errors: int = 0
    """Exceptions in our code."""
