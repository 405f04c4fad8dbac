"""A backup of one node: BGSAVE over its client port, and the wait for its end."""

import socket
import time
from typing import TYPE_CHECKING, Any, NamedTuple

from trio_dynomite.cli._document import Document
from trio_dynomite.cli._http import BUSY_S

if TYPE_CHECKING:
    from trio_dynomite.client.sync import Dynomite

_POLL_S = 0.2
_CONNECT_S = 1.0
_START_S = 3.0
"""After this time, a failed status is attributed to the new backup."""


class Login(NamedTuple):
    """The credentials for a client port."""

    user: str | None
    password: str | None
    tls: tuple[tuple[str, Any], ...] = ()
    """Settings of a client, where client ports speak TLS."""


class Saved(NamedTuple):
    """The result of one node's backup."""

    node: str
    failure: str = ""
    """Why the backup failed; empty if it succeeded."""
    seconds: float = 0.0
    engine: str = ""
    """As the node itself says: the one that describes the cluster may have no report of it yet."""


def save(node: Document, login: Login) -> Saved:
    """Make a backup of a node, and wait for it."""
    from trio_dynomite.client.errors import AuthenticationError, ClientError
    from trio_dynomite.client.sync import Dynomite
    from trio_dynomite.client.topology import single

    name, address = node["name"], (node["host"], node["client_port"])
    if node["liveness"] == "down":
        try:  # its peers also take a node for down that is only busy
            socket.create_connection(address, _CONNECT_S).close()
        except OSError:
            return Saved(name, "it is down")
    settings: dict[str, Any] = {"topology": single(address), "client_name": "trio-dynomite-backup"}
    settings |= {"username": login.user, "password": login.password, **dict(login.tls)}
    settings |= dict.fromkeys(("timeout", "connect_timeout", "silence"), BUSY_S)
    began_s = time.monotonic()
    try:
        with Dynomite(*address, decode_responses=True, **settings) as db:
            while (before := _facts(db))["rdb_bgsave_in_progress"] != "0":  # an earlier backup
                time.sleep(_POLL_S)
            db.execute_command("BGSAVE")
            accepted_s = time.monotonic()
            while not is_over(after := _facts(db), before, time.monotonic() - accepted_s):
                time.sleep(_POLL_S)
    except AuthenticationError:
        return Saved(name, "the login was refused: give --password-file, and --user unless it is the default")
    except ClientError as error:
        return Saved(name, str(error).removeprefix("ERR "))
    is_made = after["rdb_saves"] != before["rdb_saves"]
    why = "" if is_made else "the log of the node says why: backup.failed or snapshot.failed"
    return Saved(name, why, time.monotonic() - began_s, after["storage_engine"])


def _facts(db: Dynomite[str]) -> dict[str, str]:
    said = db.execute_command("INFO", "persistence")
    return dict(line.split(":", 1) for line in said.splitlines() if ":" in line)


def is_over(facts: dict[str, str], before: dict[str, str], waited_s: float) -> bool:
    """Whether a backup has ended. It was accepted `waited_s` ago, when INFO returned `before`."""
    if facts["rdb_bgsave_in_progress"] != "0":
        return False
    if facts["rdb_saves"] != before["rdb_saves"]:
        return True
    is_new_failure = before["rdb_last_bgsave_status"] == "ok" or waited_s > _START_S
    return facts["rdb_last_bgsave_status"] != "ok" and is_new_failure
