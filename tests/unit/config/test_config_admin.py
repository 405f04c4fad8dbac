"""`[admin]`: tokens with roles, and who needs one."""

from pathlib import Path

import pytest

from tests.unit.config.files import File, node
from trio_dynomite.config import load
from trio_dynomite.config.changes import changes
from trio_dynomite.errors import ConfigError

SECRET = "[peers]\nsecret = 'sixteen letters!'\n"
VIEWER = "[[admin.tokens]]\nname = 'grafana'\nrole = 'viewer'\ntoken = 'look, but do not touch'\n"
OPERATOR = VIEWER.replace("grafana", "anna").replace("viewer", "operator").replace("look", "touch")
EVERYWHERE = "[admin]\nhost = '0.0.0.0'\n"


@pytest.fixture
def file(tmp_path: Path) -> File:
    return File(tmp_path / "cluster.toml")


@pytest.mark.parametrize(
    ("text", "guarded"),
    [
        ("", False),
        (SECRET, False),
        (EVERYWHERE, False),  # as it was before there were secrets
        (VIEWER, True),
        (OPERATOR, False),
        ("[admin]\nopen_reads = true\n" + VIEWER, False),
        (SECRET + EVERYWHERE + "token = 'x'\n", True),
        (SECRET + EVERYWHERE + OPERATOR, True),
        (SECRET + EVERYWHERE + "open_reads = true\n", False),
        (SECRET + EVERYWHERE + "open_changes = true\n", False),
    ],
)
def test_the_settings_decide_whether_reading_needs_a_token(file: File, text: str, guarded: bool) -> None:
    settings = file.load(text + node("a"))
    assert settings.admin.guards_reading(has_secret=settings.peers.secret is not None) is guarded


@pytest.mark.parametrize(
    ("text", "why"),
    [
        (SECRET + EVERYWHERE, "admin.token: missing, while other machines can reach the admin port"),
        (VIEWER + VIEWER, "'grafana' is the name of tokens[0] too"),
        (
            VIEWER + OPERATOR.replace("touch, but", "look, but"),
            "tokens[1].token: is the token of 'grafana'",
        ),
        (VIEWER.replace("'viewer'", "'king'"), "must be 'viewer' or 'operator'"),
        (VIEWER.replace("name = 'grafana'", ""), "admin.tokens[0].name: is missing"),
    ],
)
def test_invalid_admin_settings_are_refused_without_showing_a_token(file: File, text: str, why: str) -> None:
    with pytest.raises(ConfigError) as caught:
        file.load(text + node("a"))
    assert why in str(caught.value)
    assert "touch" not in str(caught.value)


def test_admin_tokens_are_hidden_in_repr_and_in_setting_changes(file: File) -> None:
    before = file.load("[admin]\ntoken = 'touch'\n" + VIEWER + node("a"))
    now = file.load("[admin]\ntoken = 'change'\n" + VIEWER.replace("look", "see") + node("a"))
    assert "touch" not in repr(before)
    assert before.admin.tokens[0].token.decode() not in repr(before)
    assert [change.is_secret for change in changes(before, now)] == [True, True]


def test_secret_on_the_command_line_gives_a_warning_without_its_value(tmp_path: Path) -> None:
    remarks: list[str] = []
    path = tmp_path / "cluster.toml"
    path.write_text(node("a"))
    given = ["peers.secret=sixteen letters!", "limits.clients=5", "admin.token=sesame"]
    load(path, {"TRIO_DYNOMITE__ACCESS__REQUIREPASS": "hidden"}, given, remarks.append)
    assert [remark.partition(":")[0] for remark in remarks] == ["--set peers.secret", "--set admin.token"]
    assert "letters" not in str(remarks)


def test_secrets_on_the_command_line_are_not_repeated(file: File) -> None:
    for given in ("peers.secret=short one", "admin.token", "peers.secret"):
        with pytest.raises(ConfigError) as caught:
            file.load(node("a"), {}, given)
        assert "short one" not in str(caught.value)
