"""The log lines that no fault may cause."""

from collections.abc import Iterable

_MISTAKES = ("command.failed", "digest.drifted", "peer.protocol_error", "broke the peer protocol")


def mistakes_in(log: Iterable[str], *others: str) -> list[str]:
    """The lines that tell of a mistake in a node, or that have one of these other texts."""
    return [line for line in log if any([text in line for text in (*_MISTAKES, *others)])]
