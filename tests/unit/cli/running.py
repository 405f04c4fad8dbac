"""Runs commands as they are typed."""

import pytest

from trio_dynomite.cli.launch import command_line


class Typed:
    """Runs a command line in this process."""

    def __init__(self, capsys: pytest.CaptureFixture[str]) -> None:
        self._capsys = capsys

    def __call__(self, *words: str) -> tuple[int, str, str]:
        """Exit code, output and errors."""
        try:
            code = command_line.run(words)
        except SystemExit as end:
            code = int(end.code or 0)
        output, errors = self._capsys.readouterr()
        return code, output, errors


def toml(*admin_ports: int) -> str:
    lines = []
    for at, port in enumerate(admin_ports):
        lines += ["[[nodes]]", f'name = "n{at}"', f'rack = "r{at}"', f"admin_port = {port}"]
        lines += [f"client_port = {at + 1}", f"peer_port = {at + 101}"]
    return "\n".join(lines)
