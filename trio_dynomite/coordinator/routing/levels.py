"""How many replicas each consistency level waits for. The tables of `docs/consistency.md` are made from
this."""

from collections.abc import Mapping, Sequence

from trio_dynomite.model import Level
from trio_dynomite.wording import counted

QUORUM_FRAMES_FROM = 3
"""With fewer racks, there is no majority without the primary."""
UNREACHABLE = -1
"""In place of a number of peers: the level cannot be reached."""
VERIFIED = -2
"""In place of a number of acknowledgements: the level compares digests (`VerifiedWrite`)."""


def quorum(racks: int) -> int:
    """Return the majority of a datacenter's racks."""
    return racks // 2 + 1


def needed(level: Level, racks: Mapping[str, int], local: str) -> dict[str, int]:
    """Return, for each datacenter, how many replicas must have the write or agree on the read.

    `racks` has each datacenter's number of racks, `local` is the coordinator's datacenter. The replica that
    serves the request counts, too."""
    if level == Level.DC_ONE:
        return {local: 1}
    if level == Level.DC_EACH_SAFE_QUORUM:
        return {datacenter: quorum(count) for datacenter, count in racks.items()}
    return {local: quorum(racks.get(local, 0))}


def shortfall(level: Level, racks: Mapping[str, int], local: str, alive: Mapping[str, int]) -> str | None:
    """Return why `level` cannot be reached with the replicas that are up; None if it can."""
    for datacenter, count in needed(level, racks, local).items():
        up = alive.get(datacenter, 0)
        if up < count:
            return f"{level.name} needs {counted(count, 'replica')} in {datacenter}, {up} alive"
    return None


def shortfalls(
    racks: Mapping[str, int], local: str, alive: Mapping[str, int], obstacle: str | None
) -> list[str | None]:
    """Return the `shortfall` of each level. `obstacle`: why there is no quorum, however many are up."""
    return [
        f"{level.name} {obstacle}"
        if obstacle and level != Level.DC_ONE
        else shortfall(level, racks, local, alive)
        for level in Level
    ]


def acknowledgements(racks: Mapping[str, int], local: str, reasons: Sequence[str | None]) -> list[int]:
    """Return, for each level, how many peers must acknowledge a write. `reasons` are its `shortfalls`."""
    counts = [
        VERIFIED if level >= Level.DC_SAFE_QUORUM else needed(level, racks, local)[local] - 1
        for level in Level
    ]
    return [UNREACHABLE if reasons[level] else counts[level] for level in Level]


def comparisons(racks: Mapping[str, int], local: str, reasons: Sequence[str | None]) -> list[int]:
    """Return, for each level, how many peers a replica compares a read with."""
    return [
        UNREACHABLE if reasons[level] else sum(needed(level, racks, local).values()) - 1 for level in Level
    ]
