"""The rules that give keys a home."""

import tomllib

import pytest
from hypothesis import given
from hypothesis import strategies as st

from trio_dynomite.config import load
from trio_dynomite.config.checks import homes_warning
from trio_dynomite.config.homes import edits_for
from trio_dynomite.config.rewriting import rewritten
from trio_dynomite.data.databases import name_of
from trio_dynomite.errors import ConfigError
from trio_dynomite.topology.homes import Homes

KEYS = st.text("ab", max_size=3).map(str.encode)
SCOPES = st.one_of(st.none(), st.integers(0, 2), KEYS.filter(bool))
RULES = st.lists(st.tuples(SCOPES, st.sampled_from(["west", "east", "none", ""])), max_size=5)
TWO = "".join(f'[[nodes]]\nname = "{name}"\ndatacenter = "{name}"\nrack = "a"\n' for name in ("west", "east"))


def homes_with(rules):
    homes = Homes()
    for scope, home in rules:
        homes = homes.with_rule(scope, home)
    return homes


def test_the_longest_prefix_decides_then_the_database_then_the_default():
    homes = homes_with([(None, "west"), (1, "east"), (b"a", "none"), (b"ab", "north")])
    names = [name_of(0, b"b"), name_of(1, b"b"), name_of(1, b"a"), name_of(1, b"abc"), name_of(0, b"ab")]

    assert [*map(homes.of, names)] == ["west", "east", "", "north", "north"]


@given(RULES, RULES)
def test_changes_are_those_of_all_keys(before, after):
    now, following = homes_with(before), homes_with(after)
    prefixes = [scope for scope, _ in (*before, *after) if isinstance(scope, bytes)]
    names = [name_of(database, key + b"z") for database in range(4) for key in (b"", *prefixes)]
    pairs = {(now.of(name), following.of(name)) for name in names}

    assert now.changes(following) == {pair for pair in pairs if pair[0] != pair[1]}


@pytest.fixture
def loaded(tmp_path):
    def load_with(section, variables=None):
        (tmp_path / "cluster.toml").write_text(f"[cluster]\nbase_port = 7100\n[homes]\n{section}\n{TWO}")
        return load(str(tmp_path / "cluster.toml"), variables or {})

    return load_with


def test_a_misspelt_home_is_warned_of_where_nodes_can_join(loaded):
    assert "names 'wset'" in homes_warning(
        loaded('default = "wset"', {"TRIO_DYNOMITE__CLUSTER__SEEDS": "127.0.0.1:7101"})
    )


@pytest.mark.parametrize(
    "before",
    ["", "[homes]\n# default = 1\n", '[homes]\nprefixes = { x = "y" }\n', '[homes.prefixes]\nx = "y"\n'],
)
@given(rules=RULES)
def test_rules_can_be_written_into_any_file(before, rules):
    homes = homes_with([*rules, (b'"a.b":', "west")])

    tree = tomllib.loads(rewritten(f"{before}\n{TWO}", edits_for(homes)))

    assert tree.pop("homes") == {one.setting[6:]: one.value for one in edits_for(homes) if one.value}
    assert tree == tomllib.loads(TWO)


def test_the_environment_can_give_a_table(loaded):
    assert loaded("", {"TRIO_DYNOMITE__HOMES__PREFIXES": "jobs:=west"}).homes.rules.of(b"jobs:1") == "west"


@pytest.mark.parametrize(
    ("section", "error"),
    [
        ('default = "north"', "must name 'east', 'west' or 'none', not 'north'"),
        ('databases = { jobs = "west" }', "must have the numbers of databases as keys"),
        ('databases = { 99 = "west" }', "cluster.databases is 16"),
        ('prefixes = ["jobs:"]', "must be a table such as"),
    ],
)
def test_a_wrong_rule_is_refused(loaded, section, error):
    with pytest.raises(ConfigError, match=error):
        loaded(section)
