"""What a server would do differently because the import is among its replicas. No I/O.

A server treats every replica as a safe copy that can take over, which the import is not. So the import never
confirms an offset: WAIT does not count it, and FAILOVER does not choose it. And it announces an address that
Sentinels and clients pass over. What remains can be seen in INFO, and is mended or reported.
"""

from collections.abc import Mapping

from attrs import define

HOST, PORT = "(trio-dynomite-import)", -1
"""Sentinel ignores a replica with a negative port, and Lettuce one with brackets in its address."""
_MAX_LAG_S = 10
Facts = Mapping[str, str]


@define(eq=False)
class Presence:
    """The effects on one server, according to its latest INFO."""

    is_stopping: bool = False
    """Whether it shuts down. It pauses writes until all replicas have confirmed its offset."""
    lacks_replicas: bool = False
    """Whether `min-replicas-to-write` would refuse writes without the import."""
    is_stuck: bool = False
    """Whether it is in a FAILOVER that it has accepted only because of the import. That never ends."""
    _had_others: bool = False
    """Whether it had real replicas before the present FAILOVER."""
    _most: int = 1
    """The most good replicas that it has had. All count as needed if the setting is hidden."""

    def note(self, facts: Facts, settings: Facts) -> None:
        """Note the fields of INFO, and the settings `min-*` as far as the server shows them."""
        others = other_replicas(facts)
        max_lag_s = int(settings.get("min-slaves-max-lag", _MAX_LAG_S))
        good = sum([one.get("state") == "online" and int(one.get("lag", 0)) <= max_lag_s for one in others])
        self._most = max(self._most, good)
        needed = int(settings.get("min-slaves-to-write", self._most))
        self.lacks_replicas = has_minimum(facts) and good < needed
        self.is_stopping = "shutdown_in_milliseconds" in facts
        if facts.get("master_failover_state", "no-failover") == "no-failover":
            self._had_others, self.is_stuck = bool(others), False
        else:
            waits_in_vain = facts["role"] == "master" and not (others or self._had_others)
            self.is_stuck = waits_in_vain or facts.get("master_host") == HOST


def has_minimum(facts: Facts) -> bool:
    """Whether a server needs replicas to accept writes."""
    return facts.get("role") == "master" and "min_slaves_good_slaves" in facts


def waits_for_replicas(commandstats: Facts) -> bool:
    """Whether clients have used WAIT or WAITAOF. Some ask for as many replicas as INFO counts."""
    lines = [commandstats.get(name, "calls=0,") for name in ("cmdstat_wait", "cmdstat_waitaof")]
    return not all([line.startswith("calls=0,") for line in lines])


def other_replicas(facts: Facts) -> list[dict[str, str]]:
    """The fields of the lines such as `slave0:ip=10.0.0.6,port=6379,state=online`, except of imports."""
    lines = [line for name, line in facts.items() if name.startswith("slave") and name[5:].isdigit()]
    replicas = [dict(word.partition("=")[::2] for word in line.split(",")) for line in lines]
    return [replica for replica in replicas if replica.get("ip") != HOST]
