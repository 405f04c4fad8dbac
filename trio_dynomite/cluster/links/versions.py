"""Refuse nodes that are older than the last release.

Both ends of a link check the greeting that they get. So all other code may take for granted what 0.5.0 can
do. The peer protocol cannot show the age, since all releases speak 2.
"""

from trio_dynomite.protocol.frames import BASELINE, SHORT_SUMS
from trio_dynomite.protocol.messages import Hello, Welcome

OLDEST_PEER = "0.5.0"


def why_too_old(greeting: Hello | Welcome) -> str | None:
    """Return why its sender cannot run beside this node; None if it can. Both nodes show this text."""
    if greeting.flags & (BASELINE | SHORT_SUMS) == BASELINE:
        return None
    return (
        f"{greeting.name} runs a version before {OLDEST_PEER}, or still converts the data of one:"
        f" upgrade all nodes through each release to {OLDEST_PEER} first,"
        " or stop all nodes and upgrade them together"
    )
