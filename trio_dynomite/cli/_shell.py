"""The interactive shell, with history and completion of command names."""

import os
import re
import sys
from collections.abc import Callable, Sequence
from functools import cache
from pathlib import Path

from trio_dynomite.cli._running import DONE, RefusedError
from trio_dynomite.cli._session import LostError, Session
from trio_dynomite.errors import ProtocolError
from trio_dynomite.protocol.inline import split_arguments

_HISTORY_LINES = 1000
_SECRET = re.compile(r"\W*(auth|hello|acl\W+setuser|migrate|config\W+set\W.*(requirepass|auth))", re.I)
"""Commands with passwords, which no file keeps."""


def type_commands(session: Session, execute: Callable[[Sequence[bytes]], int]) -> int:
    """Read commands and have them run, until Ctrl-D or `quit`; returns the exit code."""
    session.connect()
    history = _History(session)
    while True:
        database = f"[{session.database}]" if session.database else ""
        try:
            line = input(f"{session.place}{database}> ").strip()
            words = split_arguments(os.fsencode(line))
            if not words:
                continue
            if words[0].lower() in (b"quit", b"exit"):
                return DONE
            history.keep(line)
            execute(words)
        except EOFError:
            sys.stdout.write("\n")
            return DONE
        except KeyboardInterrupt:  # no more of this line, or of this reply
            sys.stdout.write("\n")
            session.close()
        except ProtocolError:
            sys.stdout.write("Invalid argument(s): unbalanced quotes\n")
        except RefusedError as error:
            sys.stdout.write(f"{error}\n")


class _History:
    """What was typed, in a file of the user's; nothing where this Python has no readline."""

    def __init__(self, session: Session) -> None:
        state = os.environ.get("XDG_STATE_HOME") or "~/.local/state"
        self._path = Path(state).expanduser() / "trio-dynomite" / "history"
        try:
            import readline
        except ImportError:
            self._readline = None
            return
        self._readline = readline
        readline.set_auto_history(False)
        readline.parse_and_bind("tab: complete")
        readline.set_completer(_completer(session))
        try:
            readline.read_history_file(self._path)
        except OSError:
            pass

    def keep(self, line: str) -> None:
        """Remember a line, unless it has a password."""
        if self._readline is None or _SECRET.match(line):
            return
        self._readline.add_history(line)
        self._readline.set_history_length(_HISTORY_LINES)
        try:
            self._path.parent.mkdir(parents=True, exist_ok=True)
            self._readline.write_history_file(self._path)
            self._path.chmod(0o600)
        except OSError:  # a home that cannot be written: this session remembers
            pass


def _completer(session: Session) -> Callable[[str, int], str | None]:
    """What Tab offers: the names of commands, asked for once."""

    @cache
    def names() -> list[str]:
        try:
            return session.command_names()
        except LostError, RefusedError:
            return []

    def complete(text: str, at: int) -> str | None:
        fitting = [name for name in names() if name.startswith(text.lower())]
        if at >= len(fitting):
            return None
        return fitting[at].upper() if text.isupper() else fitting[at]

    return complete
