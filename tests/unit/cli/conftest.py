"""What tests of commands share."""

import signal
from collections.abc import Iterator

import pytest

from tests.unit.cli.running import Typed


@pytest.fixture
def typed(capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch) -> Iterator[Typed]:
    """Runs a command line; signals are afterwards as they were."""
    monkeypatch.delenv("TRIO_DYNOMITE_ADMIN_TOKEN", raising=False)
    monkeypatch.setenv("DYNOMITE_RUN_AS", "trio-dynomite")
    signals = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGTTIN, signal.SIGTTOU, signal.SIGTSTP)
    before = {each: signal.getsignal(each) for each in signals}
    yield Typed(capsys)
    for each, handler in before.items():
        signal.signal(each, handler)
