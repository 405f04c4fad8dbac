"""`trio-dynomite drain NODE`: let other nodes take over, so that clients do not notice a stop."""

import threading
import time
from argparse import ArgumentParser, Namespace
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from operator import itemgetter

from trio_dynomite.admin import words
from trio_dynomite.cli import _options
from trio_dynomite.cli._document import Document, available_ratio, nodes_by_name, sentence, sign
from trio_dynomite.cli._http import ask, fetch
from trio_dynomite.cli._lines import command, item
from trio_dynomite.cli._nodes import AdminPort, admin_token, targets
from trio_dynomite.cli._problems import title
from trio_dynomite.cli._program import suggested
from trio_dynomite.cli._progress import Progress
from trio_dynomite.cli._running import DONE, FAILED, MISUSE, NO_ANSWER, RefusedError
from trio_dynomite.cli._style import BUSY, DOWN, SERVES, Style

SUMMARY = "let other nodes take over, so that a node can be stopped safely"

FIELDS = ("node", "state", "led_ratio", "clients", "is_safe")
_SERVING, _DRAINED = "NORMAL", "STANDBY"
_POLL_S, _LOG_S = 0.3, 30.0
_TAKEOVER_S = 15.0
"""How long other replicas get to catch up, and then to become primary."""


def add_arguments(parser: ArgumentParser) -> None:
    """Add the command's arguments."""
    parser.add_argument("node", metavar="NODE", help="its name")
    codes = (
        "Exit codes: 0 the node can be stopped (with --undo: it serves), 1 it cannot,\n"
        "2 wrong usage or configuration, 3 no node answered."
    )
    _options.add(parser, "trio-dynomite drain node2", codes)
    parser.add_argument("--force", action="store_true", help="drain it even if keys become unavailable")
    parser.add_argument("--undo", action="store_true", help="return a drained node to service")


def run(options: Namespace) -> int:
    """Run the command, and return the exit code."""
    asked = targets(options)
    answered, document = ask(asked, "/api/cluster")
    if not (options.undo or options.force) and builds_beside(document, options.node):
        with Progress(f"Interrupted: {options.node} is not drained.") as progress:
            while jobs := builds_beside(document, options.node):
                progress.say(f"{title(jobs[0])}; waiting for that, unless --force", logged_every_s=_LOG_S)
                time.sleep(_POLL_S)
                answered, document = ask(asked, "/api/cluster")
    until_s = time.monotonic() + _TAKEOVER_S
    while not (options.undo or options.force) and _awaits_replicas(document, options.node, until_s):
        time.sleep(_POLL_S)
        answered, document = ask(asked, "/api/cluster")
    node = nodes_by_name(document).get(options.node)
    if node is None:
        known = ", ".join(sorted(nodes_by_name(document)))
        raise RefusedError(f"there is no node {options.node!r}; the nodes are {known}", MISUSE)
    if node["liveness"] == "down":
        raise RefusedError(f"{options.node} is down already")
    if not (options.undo or options.force) and (part := needed_for(document, node)):
        raise RefusedError(
            f"{options.node} is needed: without it {words.share(part)} of the keys in {node['datacenter']} "
            "are unavailable. Start other nodes or make room on them first, or drain it with --force"
        )
    place = admin_port(node, [answered, *asked.places])
    path, body = ("/api/state", {"state": _SERVING}) if options.undo else ("/api/drain", {})
    request = BackgroundRequest(place, path, body, admin_token(options))
    wanted = _SERVING if options.undo else _DRAINED
    goes_on = f"Interrupted: {options.node} continues. `{suggested(options, 'status')}` shows its state."
    with Progress(goes_on) as progress:
        while True:
            is_over = request.is_over()
            document = fetch(place, "/api/cluster")
            node = nodes_by_name(document)[options.node]
            if is_over and node["state"] == wanted and (options.undo or not node["led_ratio"]):
                break
            if request.unsent_to:
                progress.say(lacking(options.node, request.unsent_to), logged_every_s=_LOG_S)
            else:
                progress.say(f"{options.node} is primary for {words.percent(node['led_ratio'])} of the keys")
            time.sleep(_POLL_S)
    until_s = time.monotonic() + _TAKEOVER_S
    while not options.undo and _is_taking_over(document) and time.monotonic() < until_s:
        time.sleep(_POLL_S)
        document = fetch(place, "/api/cluster")
    return _show(options, document, request.unsent_to)


def builds_beside(document: Document, name: str) -> list[Document]:
    """The builds of indexes on the other replicas of a node, which could not take over its searches yet."""
    sets = [part["replicas"] for datacenter in document["datacenters"] for part in datacenter["ranges"]]
    others = {other for replicas in sets if name in replicas for other in replicas} - {name}
    return [job for job in document["work"] if job["kind"] == "index" and job["node"] in others]


def _awaits_replicas(document: Document, name: str, until_s: float) -> bool:
    """Whether a node is needed only because serving replicas do not count yet, as just after a move."""
    nodes = nodes_by_name(document)
    if name not in nodes or time.monotonic() > until_s:
        return False
    running = {other for other, node in nodes.items() if sign(node) == SERVES}
    later = needed_for(document, nodes[name], lambda part: len(running.intersection(part["replicas"])))
    return not later and needed_for(document, nodes[name]) > 0


def _is_taking_over(document: Document) -> bool:
    """Whether keys are unavailable although enough replicas serve them: they have no primary yet."""
    return any([available_ratio(one) < 1 and one["spare_replicas"] >= 0 for one in document["datacenters"]])


class BackgroundRequest:
    """A request whose answer comes when the work is done, in a thread."""

    def __init__(self, place: AdminPort, path: str, body: dict[str, str], secret: str | None) -> None:
        self._failure: RefusedError | None = None
        self.unsent_to: Sequence[str] = ()

        def go() -> None:
            try:
                while True:  # until the node has no more to wait for
                    reply = fetch(place, path, body, secret)
                    self.unsent_to = reply.get("unsent_to", ())
                    if reply.get("drained") is not False:
                        break
            except RefusedError as refusal:
                self._failure = refusal

        self._thread = threading.Thread(target=go, daemon=True)
        self._thread.start()

    def is_over(self) -> bool:
        """Whether the answer is there. Raises RefusedError when it was a refusal."""
        is_over = not self._thread.is_alive()
        if self._failure is not None:
            raise self._failure
        return is_over


def admin_port(node: Document, places: Iterable[AdminPort]) -> AdminPort:
    """Where this very node can be asked. Raises RefusedError."""
    places = list(places)
    access = next((place.access for place in places), None)
    named = [place._replace(name=node["name"]) for place in places if place.name in (node["name"], "")]
    own = [AdminPort(node["host"], node["admin_port"], node["name"], access)]
    near = [AdminPort(place.host, node["admin_port"], node["name"], access) for place in places]
    for place in dict.fromkeys([*named, *near, *own]):
        try:
            if fetch(place, "/api/cluster")["answered_by"] == node["name"]:
                return place
        except RefusedError:
            continue
    raise RefusedError(
        f"the admin port of {node['name']} cannot be reached from here: run this on its machine, "
        f"or have admin ports listen elsewhere (admin.host)",
        NO_ANSWER,
    )


def needed_for(
    document: Document, node: Document, serving: Callable[[Document], int] = itemgetter("serving")
) -> float:
    """The share of its datacenter's keys that is unavailable without this node.

    `serving` counts the replicas that serve a range."""
    if sign(node) != SERVES:
        return 0.0
    places = 0
    datacenter = next(each for each in document["datacenters"] if each["name"] == node["datacenter"])
    needed = max(datacenter["read_replicas_needed"], datacenter["write_replicas_needed"])
    for part in datacenter["ranges"]:
        is_last_writer = part["writers"] == [node["name"]]
        if is_last_writer or (node["name"] in part["replicas"] and serving(part) - 1 < needed):
            places += part["last"] + 1 - part["first"]
    return float(places / document["cluster"]["ring_size"])


def is_safe(document: Document, name: str) -> bool:
    """Whether all keys are within reach without a node that was drained."""
    others = [node for node in document["nodes"] if node["name"] != name]
    return bool(others) and all(available_ratio(datacenter) == 1 for datacenter in document["datacenters"])


def _show(options: Namespace, document: Document, unsent_to: Sequence[str]) -> int:
    node, can_stop = nodes_by_name(document)[options.node], is_safe(document, options.node) and not unsent_to
    facts = {**{name: node.get(name) for name in FIELDS}, "node": options.node, "is_safe": can_stop}
    undo = suggested(options, "drain", options.node, "--undo")
    said = served(options.node) if options.undo else drained(document, options.node, undo, unsent_to)
    _options.show(options, {"time": document["time"], **facts}, partial(lines, said), FIELDS, [facts])
    return DONE if can_stop or options.undo else FAILED


def served(name: str) -> Sequence[str]:
    """The sign, message and next command after `--undo`."""
    return SERVES, f"{name} is serving again.", ""


def lacking(name: str, peers: Sequence[str]) -> str:
    """Say which peers a node must not leave yet."""
    return f"{name} may have the only copy of data that has not reached {', '.join(peers)}"


def drained(document: Document, name: str, undo: str, unsent_to: Sequence[str] = ()) -> Sequence[str]:
    """The sign, message and next command after a drain."""
    if unsent_to:
        return BUSY, f"{lacking(name, unsent_to)}. Return it to service, and drain it again:", undo
    if is_safe(document, name):
        text = f"{name} is drained. It is safe to stop it now."
        return SERVES, f"{text} To return it to service instead:", undo
    if len(document["nodes"]) == 1:
        return DOWN, f"{name} is the only node: all keys are unavailable. To return it to service:", undo
    text = f"{name} is drained, but it is needed: {sentence(document)}"
    return BUSY, f"{text} Start other nodes before you stop it, or return it to service:", undo


def lines(said: Sequence[str], width: int, style: Style) -> list[str]:
    """A paragraph with its sign."""
    sign, text, typed = said
    return [*item(sign, text, width, style), *(command(typed, width, style) if typed else [])]
