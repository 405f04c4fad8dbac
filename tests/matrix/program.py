"""Talks to the program of a client, which does what it is asked and judges nothing.

A program connects as `MODE`, `PORTS`, `MASTER` and `PASSWORD` in its environment say. It keeps the default
options of its library, except for timeouts of 20 s, which suit a busy machine.

It reads a request from each line, and prints `= RESULT`, `! ERROR`, or `?` if the library does not offer
that. It prints `> MESSAGE` whenever a subscription gets one. Lists are joined by spaces.

    version                      the version of the library
    set KEY VALUE, get KEY
    mget KEY KEY                 both values
    transaction KEY KEY VALUE    set both keys in one transaction
    script KEY KEY               both values, as the script in `SCRIPT` returns them
    database KEY VALUE           set a key in database 1
    keys PATTERN                 scan all primaries
    subscribe CHANNEL, publish CHANNEL MESSAGE
    events CHANNEL               subscribe at all primaries
    replica KEY                  get a key, with the options for reads from replicas
    lock NAME                    take a lock, see that another thread cannot, and release it
"""

import os
import signal
import subprocess
from collections import deque
from collections.abc import Mapping, Sequence
from contextlib import suppress
from queue import Empty, SimpleQueue
from threading import Thread

from trio_dynomite.testing.local import PATIENCE_S

SCRIPT = "return redis.call('GET', KEYS[1]) .. ' ' .. redis.call('GET', KEYS[2])"


class NotOfferedError(Exception):
    """The library has no way to do this in this mode."""


class RequestError(Exception):
    """The library has reported an error."""


class SilentError(Exception):
    """The program has ended or hangs."""


class Program:
    def __init__(self, command: Sequence[str], settings: Mapping[str, str]) -> None:
        self.messages: list[str] = []
        self._answers: SimpleQueue[str | None] = SimpleQueue()
        self._log: deque[str] = deque(maxlen=15)
        self._process = subprocess.Popen(
            command,
            env={**os.environ, **settings, "SCRIPT": SCRIPT},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            errors="replace",
            process_group=0,
        )
        Thread(target=self._read, daemon=True).start()
        # Apart from the answers, which a stack trace of another thread would otherwise cut.
        Thread(target=self._log.extend, args=[self._process.stderr], daemon=True).start()

    def ask(self, *words: str) -> str:
        self.send(*words)
        return self.answer()

    def send(self, *words: str) -> None:
        assert self._process.stdin is not None
        with suppress(BrokenPipeError):  # `answer` says why
            os.write(self._process.stdin.fileno(), f"{' '.join(words)}\n".encode())

    def answer(self) -> str:
        try:
            line = self._answers.get(timeout=2 * PATIENCE_S)
        except Empty:
            raise SilentError("".join(["the program hangs\n", *self._log.copy()])) from None
        if line is None:
            raise SilentError("".join(["the program has ended\n", *self._log.copy()]))
        if line == "?":
            raise NotOfferedError
        if line.startswith("!"):
            raise RequestError(line[2:])
        return line[2:]

    def end(self) -> None:
        """Kill the program, and the processes that it has forked for subscriptions."""
        with suppress(ProcessLookupError):
            os.killpg(self._process.pid, signal.SIGKILL)
        self._process.wait()

    def _read(self) -> None:
        assert self._process.stdout is not None
        for whole in self._process.stdout:
            line = whole.rstrip("\n")
            if line.startswith("> "):
                self.messages.append(line[2:])
            elif line == "?" or line.startswith(("= ", "! ")):
                self._answers.put(line)
            else:
                self._log.append(whole)
        self._answers.put(None)
