"""No command prints a password that it was given in the wrong place."""

import io
from contextlib import suppress
from pathlib import Path

import pytest

from trio_dynomite import logs
from trio_dynomite.cli.launch import command_line
from trio_dynomite.membership.seeds import HttpSeeds
from trio_dynomite.network.seeds.sources import SeedsError, Source
from trio_dynomite.wording import hide_logins

URL = "redis://user:sesame@127.0.0.1:1"


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        ("redis://:p@ss/word@host:1/0 is gone", "redis://...@host:1/0 is gone"),
        ("'redis:/user:word@host'", "'redis:/...@host'"),
        ("[:word@host:1]:2", "[...@host:1]:2"),
        ("seeds=user:word@host", "seeds=...@host"),
        *[(text, text) for text in ("redis://host:1 or me@host", "~shop:* +@all", "trio-dynomite@node1")],
    ],
)
def test_only_logins_are_hidden(text: str, shown: str) -> None:
    assert hide_logins(text) == shown


@pytest.mark.parametrize(
    ("line", "file"),
    [
        ("check", f'[redis]\naddress = "{URL}"'),
        ("check", f'[cluster]\nseeds = ["{URL}"]'),
        ("check", f'[cluster]\nseeds = {{ http = "ftp://user:sesame{"!" * 60}@host" }}'),
        ("check", '[access]\nusers = "on >sesame"'),
        ("check --set requirepass=sesame", ""),
        ("check --set sentinel.password:sesame", ""),
        (f"check {URL}", ""),
        (f"cli {URL}", ""),
        (f"import a b {URL}", ""),
        ("import redis://:sesame/x@127.0.0.1:1 127.0.0.1:1", ""),
        ("import a b --password sesame", ""),
        ("import a b --password=sesame -asesame", ""),
        (f"export {URL} missing.toml", ""),
    ],
)
def test_an_error_repeats_no_password(
    line: str, file: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    (tmp_path / "cluster.toml").write_text(f'{file}\n[[nodes]]\nname = "a"\n')
    with suppress(SystemExit):
        command_line.run(line.split())
    out, errors = capsys.readouterr()
    assert errors
    assert "sesame" not in out + errors


async def test_a_failed_page_of_seeds_is_named_without_its_password() -> None:
    with pytest.raises(SeedsError, match=r"^http://\.\.\.@127\.0\.0\.1:x: "):
        await Source(HttpSeeds("http://user:sesame@127.0.0.1:x")).read()


def test_the_log_hides_the_password_of_a_url() -> None:
    logs.configure("a", stream=(stream := io.StringIO()))
    logs.get_logger().warning("no seeds", reason=f"{URL} answered 500", now=[URL])
    assert "redis://...@127.0.0.1:1 answered" in stream.getvalue()
    assert "sesame" not in stream.getvalue() + repr(logs.recent()[-1])
