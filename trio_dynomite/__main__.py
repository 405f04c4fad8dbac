"""`python -m trio_dynomite`: starts the nodes of this machine, runs one node, or checks a configuration.

Imports here are few and late, so that signal handlers are installed early.
"""

import gc
import os
import signal
import sys
from collections.abc import Sequence

_HERE = os.path.dirname(os.path.abspath(__file__))
_MEANINGLESS = (
    *(signal.SIGHUP, signal.SIGUSR1, signal.SIGUSR2, signal.SIGALRM, signal.SIGVTALRM, signal.SIGPROF),
    *(signal.SIGIO, signal.SIGTTIN, signal.SIGTTOU),
)
"""Would end a process or stop it, and mean nothing to this one: log rotation, a closed terminal and the like.
Once a node or a supervisor runs, SIGHUP has it read its configuration again."""
_YOUNG_OBJECTS = 100_000
"""Allocations between two garbage collections. Imports leave little garbage, and Python's default would spend
a tenth of their time on it. A node sets its own thresholds when it runs."""
_BLAS_THREADS = ("OPENBLAS_NUM_THREADS", "MKL_NUM_THREADS", "OMP_NUM_THREADS")
"""Otherwise, the import of NumPy starts a thread for each core, and a scan of vectors takes the cores of the
machine's other nodes. A node in the simulator leaves them alone, since the process is not its own."""


def main(argv: Sequence[str] | None = None) -> int:
    """Run the command line `argv`; returns the exit code (see `launch.exits`)."""
    arguments = sys.argv[1:] if argv is None else argv
    gc.set_threshold(_YOUNG_OBJECTS)
    _open_standard_streams()
    if not _is_tool(arguments):
        _stop_quietly_until_started()
        _ignore_what_means_nothing()
        os.environ.update(dict.fromkeys(_BLAS_THREADS, "1"))
    try:
        from trio_dynomite.cli.launch import command_line

        return command_line.run(arguments)
    except ModuleNotFoundError as missing:
        if (missing.name or "").startswith("trio_dynomite.native."):
            sys.stderr.write(f"{_without_core()}\n")
            return 2
        if missing.name is None or missing.name.startswith("trio_dynomite"):
            raise
        sys.stderr.write(f"{_elsewhere(missing.name)}\n")
        return 2


def _is_tool(arguments: Sequence[str]) -> bool:
    """Whether a command of `cli` was typed, to which signals do what they do to any tool."""
    module = arguments[0].replace("-", "_") if arguments else ""
    return os.path.isfile(os.path.join(_HERE, "cli", f"{module}.py"))


def _without_core() -> str:
    """The refusal of an installation that has only the client. `hatch_build.py` has left the reason."""
    try:
        with open(os.path.join(_HERE, "native", "missing.txt"), encoding="utf-8") as note:
            reason = note.read().strip()
    except OSError:
        reason = "the native core is not compiled"
    return f"This installation has only the client, because {reason}. Mend that, and install it again."


def _elsewhere(missing: str) -> str:
    """The command to suggest if this Python lacks the packages, which `./run` installs into .venv."""
    top = os.path.dirname(_HERE)
    message = f"{sys.executable} has no package {missing!r}, which trio-dynomite needs"
    if not os.path.isfile(os.path.join(top, "run")):
        return f"{message}: install trio-dynomite with its dependencies, with pip for instance"
    run = os.path.relpath(os.path.join(top, "run"))
    return f"{message}: start it with {run if os.sep in run else f'./{run}'}, which installs all into .venv"


def _open_standard_streams() -> None:
    """Have descriptors 0, 1 and 2 taken: else the next file or socket would get what is printed."""
    while (fd := os.open(os.devnull, os.O_RDWR)) <= 2:
        pass
    os.close(fd)


def _stop_quietly_until_started() -> None:
    """SIGINT and SIGTERM end the process at once while there is nothing yet to stop in order.

    Without a traceback from the middle of an import, and with the code of a clean stop.
    """
    for signum in (signal.SIGINT, signal.SIGTERM):
        if signal.getsignal(signum) is not signal.SIG_IGN:
            signal.signal(signum, lambda *_: os._exit(0))


def _ignore_what_means_nothing() -> None:
    """No signal of the surroundings ends or stops this process, whatever its parent left behind."""
    for signum in _MEANINGLESS:
        signal.signal(signum, signal.SIG_IGN)
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)  # if it is ignored, the exit codes of children are lost
    signal.pthread_sigmask(signal.SIG_SETMASK, [signal.SIGHUP])  # until `foreground.receive_hangups`


if __name__ == "__main__":
    sys.exit(main())
