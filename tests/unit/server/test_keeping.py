"""CONFIG REWRITE: a file with what was changed makes the same users and settings when it is read."""

from pathlib import Path

import pytest

from tests.unit.server.answers_subject import make_subject
from trio_dynomite.access.users import Users
from trio_dynomite.config import load
from trio_dynomite.config.rewriting import rewritten
from trio_dynomite.server.answers.config import rewrite

REFERENCE = Path(__file__).parents[3] / "cluster.toml"


def definitions(users: Users) -> dict[bytes, object]:
    return {user.name: user.definition for user in users.everybody()}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("commands", "written"),
    [
        (["CONFIG SET requirepass hunter2"], "\nrequirepass = "),
        (["ACL SETUSER default -@dangerous"], '\nname = "default"\n'),
        (["ACL SETUSER default off"], '\nname = "default"\n'),
        (["CONFIG SET requirepass hunter2", "ACL SETUSER default >another"], '\nname = "default"\n'),
        (["ACL SETUSER shop on >hunter2 ~shop:* &news +get +config|get"], '\nname = "shop"\n'),
        (['ACL SETUSER odd on nopass ~"q" ~back\\slash %R~ü +@read'], '\nname = "odd"\n'),
        (["ACL SETUSER two on nopass (~a +get) (%W~\"b' +set)"], '\nname = "two"\n'),
        (["ACL SETUSER gone on", "ACL DELUSER gone"], ""),
    ],
)
def test_users_saved_by_config_rewrite_are_the_same_after_a_restart(
    tmp_path: Path, commands: list[str], written: str
) -> None:
    subject = make_subject()
    client = subject.client()
    for command in commands:
        assert not client.raw(*command.split(" ")).startswith(b"-")  # OK comes when other nodes know
    edits = rewrite.edits(subject.server, subject.server.settings)
    path = tmp_path / "cluster.toml"
    path.write_text(rewritten(REFERENCE.read_text(encoding="utf-8"), edits), encoding="utf-8")

    text = path.read_text(encoding="utf-8")
    assert written in text
    assert "hunter2" not in text
    restarted = Users()
    restarted.configure(load(path, {}, ["peers.secret=sixteen letters!"]).access.definitions)
    assert definitions(restarted) == definitions(subject.server.users)
    assert bool(edits) == bool(written)
