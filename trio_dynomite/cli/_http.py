"""Asking admin ports: over HTTP, and in threads, which are there at once.

Importing more would take longer than the answer.
"""

import json
import os
import threading
import time
from argparse import Namespace
from collections.abc import Mapping, Sequence
from queue import Empty, SimpleQueue
from typing import Any

from trio_dynomite.admin import words
from trio_dynomite.cli._document import Document, address
from trio_dynomite.cli._nodes import Place, Whom, whom
from trio_dynomite.cli._running import FAILED, MISUSE, NOBODY, RefusedError

_NEXT_S = 0.5
"""After so long without an answer the next node is asked, too; the first answer counts."""
_PATIENCE_S = 3.0
"""From the last question on."""
_ANSWER_S = 60.0
"""For a node that was chosen, and may have to finish something first."""

_WANTS_TOKEN = 401
_NEEDS_TOKEN = "reading needs a token: --token-file, or TRIO_DYNOMITE_ADMIN_TOKEN in the environment"
_UNTRUSTED = "not trusted"


class SilentError(RefusedError):
    """No node answered."""

    def __init__(self, asked: Whom, failures: Sequence[tuple[Place, str]]) -> None:
        shown = [_failure(place, why) for place, why in failures[:2]]
        more = [f"{len(failures) - 2} more"] if len(failures) > 2 else []
        text = f"No node answers: {words.names([*shown, *more])}. {asked.advice}"
        super().__init__(f"{text}\n    {asked.command}" if asked.command else text, NOBODY)


def _failure(place: Place, why: str) -> str:
    at = address(place.host, place.port)
    return f"{place.name} ({at}, {why})" if place.name else f"{at} ({why})"


def cluster(options: Namespace) -> tuple[Place, Document]:
    """The document of the first node that answers, and which one it is. Raises SilentError."""
    return ask(whom(options), "/api/cluster")


def ask(asked: Whom, path: str) -> tuple[Place, Any]:
    """What the first node that answers says at `path`, and which one it is. Raises SilentError."""
    answers: SimpleQueue[tuple[Place, Any, str]] = SimpleQueue()

    def one(place: Place) -> None:
        try:
            answers.put((place, _fetch(place, path), ""))
        except RefusedError as refusal:
            answers.put((place, refusal, str(refusal)))

    failures: dict[Place, str] = {}
    waiting = list(asked.places)
    while len(failures) < len(asked.places):
        is_last = len(waiting) <= 1
        if waiting:
            threading.Thread(target=one, args=(waiting.pop(0),), daemon=True).start()
            until = time.monotonic() + (_PATIENCE_S if is_last else _NEXT_S)
        try:
            place, answer, why = answers.get(timeout=max(0.0, until - time.monotonic()))
        except Empty:
            if is_last:
                break
            continue
        if not why:
            return place, answer
        if why == _NEEDS_TOKEN or answer.code == MISUSE:  # other nodes would give the same result
            raise RefusedError(f"{place}: {why}", answer.code)
        failures[place] = why
    if any(_UNTRUSTED in why for why in failures.values()):
        asked = asked._replace(advice="Give the file of their authority with --ca or tls.ca.", command="")
    silent = f"no answer in {_PATIENCE_S:g} s"
    raise SilentError(asked, [(place, failures.get(place, silent)) for place in asked.places])


def fetch(place: Place, path: str, body: Mapping[str, Any] | None = None, token: str | None = None) -> Any:
    """What one node answers to a GET, or to a POST of `body`. Raises RefusedError."""
    try:
        return _fetch(place, path, body, token)
    except RefusedError as refusal:
        raise RefusedError(f"{place}: {refusal}", refusal.code) from None


def _fetch(place: Place, path: str, body: Mapping[str, Any] | None = None, token: str | None = None) -> Any:
    status, said = _exchange(place, path, body, token)
    if status == _WANTS_TOKEN and token is None and place.door is not None and place.door.token:
        status, said = _exchange(place, path, body, place.door.token)
    elif status == _WANTS_TOKEN and token is None and body is None:
        raise RefusedError(_NEEDS_TOKEN)
    return _read(status, said)


def _exchange(
    place: Place, path: str, body: Mapping[str, Any] | None, token: str | None
) -> tuple[int, bytes]:
    """Status and body of the answer. Raises RefusedError."""
    from http.client import HTTPException

    from trio_dynomite.cli._access import connect
    from trio_dynomite.cli._tls import why

    headers = {"Accept": "application/json"}
    if token is not None:
        if "\n" in token or "\r" in token:  # http.client would raise an error that shows the token
            raise RefusedError("the token must be a single line", MISUSE)
        headers["Authorization"] = f"Bearer {os.fsencode(token).decode('latin-1')}"
    wire = None
    try:
        wire = connect(place, _ANSWER_S)
        if body is None:
            wire.request("GET", path, headers=headers)
        else:
            wire.request("POST", path, json.dumps(body), headers | {"Content-Type": "application/json"})
        reply = wire.getresponse()
        return reply.status, reply.read()
    except TimeoutError:
        raise RefusedError("no answer in time", NOBODY) from None
    except OSError as error:
        has_tls = place.door is not None and place.door.trusted is not None
        is_refusal = has_tls and isinstance(error, ConnectionResetError)
        told = (
            "closed the connection; it may require a client certificate: --cert" if is_refusal else why(error)
        )
        raise RefusedError(told[:1].lower() + told[1:], NOBODY) from None
    except HTTPException:
        raise RefusedError("does not speak HTTP", NOBODY) from None
    finally:
        if wire is not None:
            wire.close()


def _read(status: int, said: bytes) -> Any:
    try:
        answer = json.loads(said) if said else None
    except ValueError:
        answer = None
    if status < 300 and answer is not None:
        return answer
    if isinstance(answer, dict) and "error" in answer:
        raise RefusedError(words.clean(str(answer["error"])), FAILED)
    raise RefusedError(f"HTTP status {status}" if status >= 300 else "the answer is not JSON", FAILED)
