"""HTTP requests to admin ports. They use threads, because importing Trio takes longer than a request."""

import json
import os
import threading
import time
from argparse import Namespace
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from queue import Empty, SimpleQueue
from typing import Any

from trio_dynomite.admin import words
from trio_dynomite.cli._document import Document, address, is_from_unaccepted, knows_no_peers
from trio_dynomite.cli._nodes import AdminPort, Targets, targets
from trio_dynomite.cli._program import suggested
from trio_dynomite.cli._running import FAILED, MISUSE, NO_ANSWER, RefusedError

_NEXT_S = 0.5
"""The delay before the next node is asked, too; the first answer counts."""
_TIMEOUT_S = 3.0
"""The timeout after the last node was asked."""
BUSY_S = 20.0
"""That for a node which has accepted the connection."""
_ANSWER_S = 60.0
"""The timeout of a request to one specific node, which may have to finish work first."""

_WANTS_ADMIN_TOKEN, _CONFLICT = 401, 409
_NEEDS_ADMIN_TOKEN = "reading needs a token: --token-file, or TRIO_DYNOMITE_ADMIN_TOKEN in the environment"
_BUSY = "It accepts connections, so it is overloaded or paused: look at its machine and its log."


class NoAnswerError(RefusedError):
    """No node answered."""

    def __init__(self, asked: Targets, failures: Sequence[tuple[AdminPort, str]]) -> None:
        shown = [_failure(place, why) for place, why in failures[:2]]
        more = [f"{len(failures) - 2} more"] if len(failures) > 2 else []
        text = f"No node answers: {words.names([*shown, *more])}. {asked.advice}"
        super().__init__(f"{text}\n    {asked.command}" if asked.command else text, NO_ANSWER)


class ConflictError(RefusedError):
    """A node cannot do that in its present state. Another one may."""


def _failure(place: AdminPort, why: str) -> str:
    at = address(place.host, place.port)
    return f"{place.name} ({at}, {why})" if place.name else f"{at} ({why})"


def cluster(options: Namespace) -> tuple[AdminPort, Document]:
    """The document of the first node that answers, and which one it is. Raises NoAnswerError."""
    return ask(targets(options), "/api/cluster")


def ask(asked: Targets, path: str) -> tuple[AdminPort, Any]:
    """GET `path` from the first node that answers. Returns node and reply; raises RefusedError.

    A node that waits for its storage, or that the cluster has not accepted yet, sees an outage where there is
    none. So its document counts only if no other node answers."""
    from trio_dynomite.cli._access import prepare

    answers: SimpleQueue[tuple[AdminPort, Any, str]] = SimpleQueue()
    connected: set[AdminPort] = set()

    def one(place: AdminPort) -> None:
        try:
            answers.put((place, _fetch(place, path, on_connected=partial(connected.add, place)), ""))
        except RefusedError as refusal:
            answers.put((place, refusal, str(refusal)))

    failures: dict[AdminPort, str] = {}
    conflicts: list[str] = []
    last_resorts: list[tuple[AdminPort, Any]] = []
    waiting = list(asked.places)
    has_waited = False
    while len(failures) < len(asked.places):
        is_last = len(waiting) <= 1
        if waiting:
            prepare(waiting[0])
            threading.Thread(target=one, args=(waiting.pop(0),), daemon=True).start()
            until = time.monotonic() + (_TIMEOUT_S if is_last else _NEXT_S)
        try:
            place, answer, why = answers.get(timeout=max(0.0, until - time.monotonic()))
        except Empty:
            if not is_last:
                continue
            if has_waited or last_resorts or conflicts or connected.issubset(failures):
                break
            has_waited, until = True, until + BUSY_S - _TIMEOUT_S
            continue
        if not why and path == "/api/cluster":
            _suggest_commands(answer, asked.options)
            if knows_no_peers(answer) or is_from_unaccepted(answer):
                last_resorts.append((place, answer))
                failures[place] = "starting"
                continue
        if not why:
            return place, answer
        if why == _NEEDS_ADMIN_TOKEN or answer.code == MISUSE:  # other nodes would give the same result
            raise RefusedError(f"{place}: {why}", answer.code)
        failures[place] = why
        if isinstance(answer, ConflictError):
            conflicts.append(f"{place}: {why}")
    if last_resorts:
        return min(last_resorts, key=lambda one: knows_no_peers(one[1]))
    if conflicts:
        raise ConflictError(conflicts[0])
    from trio_dynomite.cli._tls import advice_on_trust

    if advice := advice_on_trust(failures.values()):
        asked = asked._replace(advice=advice, command="")
    elif has_waited and not connected.issubset(failures):
        asked = asked._replace(advice=_BUSY, command="")
    silent = f"no answer in {BUSY_S if has_waited else _TIMEOUT_S:g} s"
    raise NoAnswerError(asked, [(place, failures.get(place, silent)) for place in asked.places])


def _suggest_commands(document: Document, options: Namespace) -> None:
    """Let advice have the user's program, file and ports, which the answering node cannot know."""
    for problem in document.get("problems", ()):
        if arguments := problem.get("arguments"):
            problem["command"] = suggested(options, *arguments)


def fetch(
    place: AdminPort, path: str, body: Mapping[str, Any] | None = None, admin_token: str | None = None
) -> Any:
    """Send a GET, or a POST of `body`, to one node, and return the reply. Raises RefusedError."""
    try:
        return _fetch(place, path, body, admin_token)
    except RefusedError as refusal:
        raise type(refusal)(f"{place}: {refusal}", refusal.code) from None


def _fetch(
    place: AdminPort,
    path: str,
    body: Mapping[str, Any] | None = None,
    admin_token: str | None = None,
    on_connected: Callable[[], None] = lambda: None,
) -> Any:
    status, data = _exchange(place, path, body, admin_token, on_connected)
    if (
        status == _WANTS_ADMIN_TOKEN
        and admin_token is None
        and place.access is not None
        and place.access.admin_token
    ):
        status, data = _exchange(place, path, body, place.access.admin_token, on_connected)
    elif status == _WANTS_ADMIN_TOKEN and admin_token is None and body is None:
        raise RefusedError(_NEEDS_ADMIN_TOKEN)
    return _read(status, data)


def _exchange(
    place: AdminPort,
    path: str,
    body: Mapping[str, Any] | None,
    admin_token: str | None,
    on_connected: Callable[[], None],
) -> tuple[int, bytes]:
    """Status and body of the answer. Raises RefusedError."""
    from http.client import HTTPException

    from trio_dynomite.cli._access import connect
    from trio_dynomite.cli._tls import why

    headers = {"Accept": "application/json"}
    if admin_token is not None:
        # http.client would raise an error that shows the admin token.
        if "\n" in admin_token or "\r" in admin_token:
            raise RefusedError("the token must be a single line", MISUSE)
        headers["Authorization"] = f"Bearer {os.fsencode(admin_token).decode('latin-1')}"
    wire = None
    try:
        wire = connect(place, _ANSWER_S, on_connected)
        if body is None:
            wire.request("GET", path, headers=headers)
        else:
            wire.request("POST", path, json.dumps(body), headers | {"Content-Type": "application/json"})
        reply = wire.getresponse()
        return reply.status, reply.read()
    except TimeoutError:
        raise RefusedError("no answer in time", NO_ANSWER) from None
    except OSError as error:
        has_tls = place.access is not None and place.access.has_tls(place.host)
        is_refusal = has_tls and isinstance(error, ConnectionResetError)
        reason = (
            "closed the connection; it may require a client certificate: --cert" if is_refusal else why(error)
        )
        raise RefusedError(reason[:1].lower() + reason[1:], NO_ANSWER) from None
    except HTTPException:
        raise RefusedError("does not speak HTTP", NO_ANSWER) from None
    finally:
        if wire is not None:
            wire.close()


def _read(status: int, data: bytes) -> Any:
    try:
        answer = json.loads(data) if data else None
    except ValueError:
        answer = None
    if status < 300 and answer is not None:
        return answer
    if isinstance(answer, dict) and "error" in answer:
        raise (ConflictError if status == _CONFLICT else RefusedError)(words.clean(str(answer["error"])))
    raise RefusedError(f"HTTP status {status}" if status >= 300 else "the answer is not JSON", FAILED)
