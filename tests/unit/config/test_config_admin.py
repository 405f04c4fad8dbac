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
    ("text", "here", "elsewhere"),
    [
        ("", False, False),
        (OPERATOR, False, False),
        (VIEWER, True, True),
        ("[admin]\nopen_reads = true\n" + VIEWER, False, False),
        (EVERYWHERE, False, True),
        (SECRET + EVERYWHERE, False, True),
        (EVERYWHERE + "token = 'x'\n", True, True),
        (EVERYWHERE + OPERATOR, True, True),
        (EVERYWHERE + "open_reads = true\n", False, False),
        (EVERYWHERE + "open_changes = true\n", False, False),
    ],
)
def test_the_settings_decide_who_needs_a_token_to_read(
    file: File, text: str, here: bool, elsewhere: bool
) -> None:
    admin = file.load(text + node("a")).admin
    assert admin.guards_reading(is_from_here=True) is here
    assert admin.guards_reading(is_from_here=False) is elsewhere


@pytest.mark.parametrize(
    ("text", "why"),
    [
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
