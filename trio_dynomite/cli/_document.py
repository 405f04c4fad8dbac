"""What a document of the admin port says, in the words of the dashboard.

The document is that of `GET /api/cluster`. What is not known in it is None.
"""

from collections.abc import Mapping
from typing import Any

from trio_dynomite.admin import words
from trio_dynomite.cli._style import BUSY, DOWN, SERVES

Document = Mapping[str, Any]
"""The document, or a part of it."""

_STATES = {
    "WRITES_ONLY": "syncing",
    "RESUMING": "syncing",
    "JOINING": "joining",
    "STANDBY": "drained",
    "INIT": "starting",
}


def printable(part: Any) -> Any:
    """A document whose texts a terminal only shows. Settings and clients choose many of them."""
    if isinstance(part, Mapping):
        return {name: printable(value) for name, value in part.items()}
    if isinstance(part, list):
        return [*map(printable, part)]
    return words.clean(part) if isinstance(part, str) else part


def sign(node: Document) -> str:
    """Whether a node serves, is busy with itself, or is down."""
    if node["liveness"] == "down":
        return DOWN
    return SERVES if node["liveness"] == "up" and node["state"] == "NORMAL" else BUSY


def state(node: Document) -> str:
    """What a node does, in a word or two."""
    if node["liveness"] != "up":
        return "down" if node["liveness"] == "down" else "not answering"
    return "clock is off" if node.get("clock_is_off") else _STATES.get(node["state"], "serving")


def state_phrase(node: Document) -> str:
    """The state as the rest of a sentence: "is down"."""
    return "has a wrong clock" if state(node) == "clock is off" else f"is {state(node)}"


def state_since(node: Document, now: float) -> str:
    """The state, with its duration if the node is unreachable."""
    if node["liveness"] == "up" or node["since"] is None:
        return state(node)
    return f"{state(node)} {words.span(now - node['since'])}"


def nodes_by_name(document: Document) -> dict[str, Document]:
    """The nodes of a document."""
    return {node["name"]: node for node in document["nodes"]}


def address(host: str, port: int) -> str:
    """HOST:PORT, as it is typed."""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def available_ratio(datacenter: Document) -> float:
    """The part of the keys that can be both read and written there."""
    return float(min(datacenter["readable_ratio"], datacenter["writable_ratio"]))


def knows_no_peers(document: Document) -> bool:
    """Whether it is from a node that has not opened its storage, and so has called no other node."""
    nodes = document.get("nodes", ())
    return any([node["name"] == document["answered_by"] and node["state"] == "INIT" for node in nodes])


def is_from_unaccepted(document: Document) -> bool:
    """Whether it is from a new or outdated node that others refuse, and that counts them as down."""
    kinds = {problem.get("kind") for problem in document.get("problems", ())}
    own = [node["state"] for node in document.get("nodes", ()) if node["name"] == document["answered_by"]]
    return "node_unknown" in kinds or ("nodes_refuse" in kinds and own != ["NORMAL"])


def sentence(document: Document, age: float | None = None) -> str:
    """Whether every key can be read and written; given the age of an old document, whether it could."""
    can, cannot = ("can", "cannot") if age is None else ("could", "could not")
    worst = min(document["datacenters"], key=available_ratio)
    read, written = worst["readable_ratio"], worst["writable_ratio"]
    parts = {"read or written": read} if read == written else {"read": read, "written": written}
    if lacking := [
        f"no key {can} be {how}" if part == 0 else f"{words.share(1 - part)} of the keys {cannot} be {how}"
        for how, part in parts.items()
        if part < 1
    ]:
        where = f" in {worst['name']}" if len(document["datacenters"]) > 1 else ""
        if knows_no_peers(document):
            where = f" through {document['answered_by']}"
        said = f"{', and '.join(lacking)}{where}."
    else:
        said = f"every key {can} be read and written."
    return said if age is None else f"{words.span(age)} ago {said}"


def reserve(document: Document) -> str:
    """Describe what happens if one more node fails."""
    datacenters = document["datacenters"]
    whole = [each["name"] for each in datacenters if available_ratio(each) == 1]
    if not whole:
        return "The other keys are available." if any(map(available_ratio, datacenters)) else ""
    if len(whole) < len(datacenters):
        homes = [each["name"] for each in datacenters if each.get("is_home") and each["name"] not in whole]
        but = f" that does not have its home in {words.names(homes, 'or')}" if homes else ""
        return f"Clients in {words.names(whole)} can read and write every key{but}."
    if len(document["nodes"]) == 1:
        return "There is one replica of each. With two more racks, any one node may fail."
    tight = [each for each in datacenters if each["spare_replicas"] <= 0]
    if not tight:
        spare = min(each["spare_replicas"] for each in datacenters)
        many = {1: "Any one node", 2: "Any two nodes"}.get(spare, f"Any {spare} nodes")
        return f"{many} may fail, and every key stays available."
    part = max(each["without_spare_ratio"] for each in tight)
    where = f" in {words.names([each['name'] for each in tight], 'or')}" if len(datacenters) > 1 else ""
    keys = "every key" if part == 1 else f"up to {words.share(part)} of the keys"
    return f"If one more node fails{where}, {keys}{' there' if where else ''} may become unavailable."


def copies(datacenter: Document, part: Document, *, has_needed: bool = False) -> tuple[str, str]:
    """How many copies of a range serve, and whether that is enough; with the colour for it."""
    needed = max(datacenter["read_replicas_needed"], datacenter["write_replicas_needed"])
    serving, all_of_them = part["serving"], len(part["replicas"])
    few = f"{serving} of {all_of_them} serving{f', {needed} needed:' if has_needed else ','}"
    if not (part["is_readable"] and part["is_writable"]):
        return f"{few} unavailable", "bad"
    if serving < all_of_them and serving <= needed:
        return f"{few} none to spare", "careful"
    return "the only replica is serving" if all_of_them == 1 else few.rstrip(",:"), ""
