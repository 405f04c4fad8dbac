"""The history of the interactive client."""

from pathlib import Path

import pytest

from trio_dynomite.cli._shell import _History


def test_no_password_is_written_to_the_history(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    pytest.importorskip("readline").clear_history()
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    history = _History(None)
    for line in (
        "AUTH hunter2",
        '"auth" hunter2',
        "acl  setuser shop >hunter2",
        "CONFIG SET maxmemory 1gb requirepass hunter2",
        "config set masterauth hunter2",
        "get author",
    ):
        history.keep(line)
    written = (tmp_path / "trio-dynomite" / "history").read_text()
    assert "hunter2" not in written
    assert "author" in written
