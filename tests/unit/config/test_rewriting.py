"""Settings are changed in the text of a file, and the rest of it stays as somebody wrote it."""

from difflib import unified_diff
from pathlib import Path

import pytest

from trio_dynomite.config.edits import AnyEdit, Edit, UserEdit
from trio_dynomite.config.file import ConfigFile
from trio_dynomite.config.rewriting import rewritten
from trio_dynomite.errors import ConfigError

REFERENCE = Path(__file__).parents[3] / "cluster.toml"


def changed(text: str, *edits: AnyEdit) -> list[str]:
    """The lines that come and go, the latter with a minus."""
    after = rewritten(text, edits)
    lines = list(unified_diff(text.splitlines(), after.splitlines(), n=0, lineterm=""))[2:]
    return [line for line in lines if not line.startswith("@@")]


def test_the_reference_file_keeps_its_comments_and_its_order() -> None:
    text = REFERENCE.read_text(encoding="utf-8")
    assert changed(text, Edit("limits.clients", 500), Edit("limits.bulk", "1gb")) == [
        "-clients = 10000 # client connections",
        "+clients = 500 # client connections",
        '+bulk = "1gb"',
    ]
    after = rewritten(text, [Edit("limits.bulk", "1gb")]).splitlines()
    assert after[after.index('bulk = "1gb"') - 1].startswith("# bulk = "), "below the comment about it"


def test_config_rewrite_that_adds_and_removes_a_user_restores_the_original_text() -> None:
    text = REFERENCE.read_text(encoding="utf-8")
    user = UserEdit("shop", "on ~shop:*")
    with_user = rewritten(text, [user])
    assert '\n\n[[access.users]]\nname = "shop"\nrules = "on ~shop:*"\n\n' in with_user
    assert changed(with_user, UserEdit("shop", "off")) == ['-rules = "on ~shop:*"', '+rules = "off"']
    assert rewritten(with_user, [UserEdit("shop", None)]) == text


@pytest.mark.parametrize(
    ("text", "edit", "after"),
    [
        ("", Edit("timeouts.idle", "5m"), '\n[timeouts]\nidle = "5m"\n'),
        ("[limits]", Edit("limits.clients", 5), "[limits]\nclients = 5\n"),
        ("[limits]\r\nclients = 4\r\n", Edit("limits.bulk", 5), "[limits]\r\nclients = 4\r\nbulk = 5\r\n"),
        ("limits.clients = 4\n", Edit("limits.bulk", 5), "limits.clients = 4\nlimits.bulk = 5\n"),
        ("limits = {clients = 4}\n", Edit("limits.clients", 5), "limits = {clients = 5}\n"),
        ("[access]\nrequirepass = 'x'\n", Edit("access.requirepass", None), "[access]\n"),
        ("[access]\nusers = [{name = 'a'}]\n", UserEdit("a", None), "[access]\nusers = []\n"),
        (
            "[[access.users]]\nname = 'a'\npassword = {env = 'A'}\n",
            UserEdit("a", "on", keeps_password=True),
            "[[access.users]]\nname = 'a'\npassword = {env = 'A'}\nrules = \"on\"\n",
        ),
        (
            "[[access.users]]\nname = 'a'\nrules = ''\npassword = {env = 'A'}\n",
            UserEdit("a", "on"),
            "[[access.users]]\nname = 'a'\nrules = 'on'\n",
        ),
    ],
)
def test_a_setting_is_rewritten_in_any_layout_of_the_file(text: str, edit: AnyEdit, after: str) -> None:
    assert rewritten(text, [edit]) == after


def test_config_rewrite_does_not_take_a_header_inside_a_string_for_a_table() -> None:
    with pytest.raises(ValueError, match=r"there is no place for limits\.bulk"):
        rewritten('[cluster]\nname = """\n[limits]\n"""\n', [Edit("limits.bulk", 5)])


def test_a_rewrite_follows_a_symbolic_link(tmp_path: Path) -> None:
    text = REFERENCE.read_text(encoding="utf-8")
    (tmp_path / "real").mkdir()
    real, link = tmp_path / "real" / "cluster.toml", tmp_path / "cluster.toml"
    real.write_text(text, encoding="utf-8")
    link.symlink_to(real)

    assert ConfigFile(link).change([Edit("limits.clients", 500)]).limits.clients == 500
    assert link.is_symlink()
    assert "\nclients = 500 " in real.read_text(encoding="utf-8")


def test_config_rewrite_names_a_directory_that_it_cannot_write(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(**_: object) -> None:
        raise PermissionError(13, "Permission denied")

    path = tmp_path / "cluster.toml"
    path.write_bytes(REFERENCE.read_bytes())
    monkeypatch.setattr("tempfile.mkstemp", refuse)  # root may write everywhere
    with pytest.raises(ConfigError) as caught:
        ConfigFile(path).change([Edit("limits.clients", 500)])
    (problem,) = caught.value.problems
    assert str(problem) == f"cannot be written: Permission denied; the node needs to write in {tmp_path}"
    assert path.read_bytes() == REFERENCE.read_bytes()


def test_config_rewrite_refuses_a_change_that_makes_the_file_invalid(tmp_path: Path) -> None:
    path = tmp_path / "cluster.toml"
    path.write_bytes(REFERENCE.read_bytes())
    with pytest.raises(ConfigError, match=r"would be wrong: timeouts.down_after: must be longer"):
        ConfigFile(path).change([Edit("timeouts.heartbeat", "1h")])
    assert [each.name for each in tmp_path.iterdir()] == ["cluster.toml"]
