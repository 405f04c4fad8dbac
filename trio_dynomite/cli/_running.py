"""How a command of an operator runs: its exit codes, its errors, its end by a signal or a closed pipe."""

import os
import signal
import sys
from argparse import Namespace
from collections.abc import Callable

from trio_dynomite.admin import words
from trio_dynomite.wording import hide_logins

WIDTH = 80
"""Columns of a line at most."""
DONE = 0
FAILED = 1
"""It ran, and something is wrong."""
MISUSE = 2
"""The command line or the configuration is wrong."""
NO_ANSWER = 3
"""No node answered."""
INTERRUPTED = 130

CODES = "Exit codes: 0 done, 1 it failed, 2 wrong usage or configuration, 3 no node answered."


class RefusedError(Exception):
    """Why a command cannot do what it was asked: a text for the operator, and the exit code."""

    def __init__(self, text: str, code: int = FAILED) -> None:
        super().__init__(text)
        self.code = code


def carry_out(work: Callable[[Namespace], int], options: Namespace) -> int:
    """Run a command, print its expected errors, and return the exit code."""
    if signal.getsignal(signal.SIGINT) is not signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        code = work(options)
        sys.stdout.flush()
    except KeyboardInterrupt:
        return INTERRUPTED
    except BrokenPipeError:  # the reader closed the pipe; the interpreter must not flush again
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        return DONE
    except RefusedError as refusal:
        misuse = getattr(options, "misuse_code", MISUSE)
        return _say(str(refusal), misuse if refusal.code == MISUSE else refusal.code)
    return code


def _say(text: str, code: int) -> int:
    for line in hide_logins(text).splitlines():
        lines = (
            [line] if line.startswith(" ") else words.wrap(line, WIDTH)
        )  # what is indented is to be copied
        sys.stderr.write("".join([each + "\n" for each in lines]))
    return code
