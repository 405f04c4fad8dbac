"""Clusters of real processes whose outcome does not depend on the load of the machine."""

from uuid import uuid4

from tests.needs import need
from trio_dynomite.testing.local import PATIENCE_S, LocalCluster, LocalNode, Sections, wait_until
from trio_dynomite.testing.sections import QUICK, overlaid

PATIENT: Sections = {
    "timeouts": {"down_after": "20s", "request": "10s", "script": "10s"},
    "redis": {"silent_after": "20s"},
    "memcached": {"silent_after": "20s"},
}
SUSPICIOUS: Sections = {"timeouts": {"down_after": "2s"}}
"""For tests that wait until a frozen node is given up. A killed node is given up without a timeout."""
NO_TIMEOUTS: Sections = {"timeouts": {"down_after": "1h", "request": "1h"}}
"""For tests of what happens immediately: if it happens at all, no timeout has caused it."""


class PatientCluster(LocalCluster):
    """A cluster whose nodes do not take a slow peer, server or script for a failed one.

    A test that is about one of these timeouts, or about a setting of `QUICK`, sets it in its sections."""

    def configure(self, sections: Sections) -> None:
        """Write `cluster.toml`, with `PATIENT` and `QUICK` where `sections` says nothing."""
        merged = overlaid(PATIENT, QUICK, sections)
        if "homes" not in sections and len({node.datacenter for node in self}) == 1:
            del merged["homes"]  # old releases do not know the section
        if merged["storage"].get("engine") == "memcached":
            need("memcached")
        super().configure(merged)

    def start(self, timeout_s: float = PATIENCE_S) -> None:
        """Start every node that is not running, and wait until the cluster is at rest."""
        super().start(timeout_s)
        if len(self.nodes) > 1:  # a single node is at rest when it is ready, and may want a password
            self.wait_stable(timeout_s)


def wait_logged(node: LocalNode, text: str, times: int = 1) -> str:
    """Wait until the log has `text` so often, and return the log.

    A thread of the node writes the log. So a line can come after the reply to the request that caused it."""
    wait_until(lambda: node.log_text().count(text) >= times, f"{node.name} logs {text!r}")
    return node.log_text()


def whole_log(node: LocalNode) -> str:
    """The log with every line up to now, for tests that count lines or expect none."""
    mark = uuid4().hex
    node.command("DEBUG", "LOG", mark)
    return wait_logged(node, mark)
