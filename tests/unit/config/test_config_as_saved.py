"""Files, passwords, quantities and variables as people save and type them."""

from collections.abc import Iterable
from pathlib import Path

import pytest

from trio_dynomite.access.passwords import hashed
from trio_dynomite.config import load
from trio_dynomite.config.units import seconds, size_bytes
from trio_dynomite.errors import ConfigError

NODE = '[[nodes]]\nname = "{}"\nrack = "r"\nclient_port = {}\npeer_port = {}\nadmin_port = {}\n'


def write(folder: Path, text: str = "", names: Iterable[str] = ("a",)) -> Path:
    ports = iter(range(1, 100))
    nodes = [NODE.format(name, *(next(ports) for _ in range(3))) for name in names]
    path = folder / "cluster.toml"
    path.write_text(text + "\n" + "".join(nodes), encoding="utf-8")
    return path


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize("end", ["\n", "\r\n", "\r"])
def test_config_file_is_read_in_common_encodings_and_line_endings(
    tmp_path: Path, encoding: str, end: str
) -> None:
    path = write(tmp_path, '[cluster] # größer\nname = "shop"')
    path.write_bytes(path.read_text(encoding="utf-8").replace("\n", end).encode(encoding))

    assert load(path, {}).cluster.name == "shop"


@pytest.mark.parametrize(
    ("text", "named"),
    [
        ("[cluster]\nname = “shop”", "line 2, column 8: not TOML: .* LEFT DOUBLE QUOTATION MARK"),
        ('[cluster]\nname\u00a0= "shop"', "line 2, column 5: not TOML: .* NO-BREAK SPACE"),
    ],
)
def test_config_error_names_a_lookalike_character(tmp_path: Path, text: str, named: str) -> None:
    with pytest.raises(ConfigError, match=named):
        load(write(tmp_path, text), {})


@pytest.mark.parametrize(
    ("saved", "password", "remark"),
    [
        (b"secret", "secret", None),
        (b"secret\n", "secret", None),
        (b"\xef\xbb\xbfsecret\r\n", "secret", None),
        ("secret\r\n".encode("utf-16"), "secret", None),
        (b"two words\n", "two words", None),
        (b"secret \n", "secret ", "has spaces at an end"),
        (b" secret", " secret", "has spaces at an end"),
        (b"secret\n\n", "secret\n", "has line breaks"),
    ],
)
def test_password_file_is_read_as_typed_or_refused_with_advice(
    tmp_path: Path, saved: bytes, password: str, remark: str | None
) -> None:
    (tmp_path / "password").write_bytes(saved)
    path = write(tmp_path, '[access]\nrequirepass = { file = "password" }')
    remarks: list[str] = []

    settings = load(path, {}, (), remarks.append)

    assert settings.access.requirepass == hashed(password.encode())
    assert len(remarks) == (remark is not None)
    if remark is not None:
        assert remarks[0].startswith(f"{tmp_path / 'password'}: {remark}, which are part of the password")
        assert "secret" not in remarks[0]


def test_password_variable_with_a_line_break_is_kept_literally_with_a_warning(tmp_path: Path) -> None:
    path = write(tmp_path, '[access]\nrequirepass = { env = "PASS" }')
    remarks: list[str] = []

    assert load(path, {"PASS": "secret\n"}, (), remarks.append).access.requirepass == hashed(b"secret\n")
    assert remarks[0].startswith("PASS: has line breaks")


@pytest.mark.parametrize(
    ("given", "expected"),
    [
        ("5min", 300),
        ("2 hours", 7200),
        ("1h30m", 5400),
        ("1d 2h 3min 4s 5ms", 93784.005),
        ("10sec", 10),
    ],
)
def test_durations_may_have_other_spellings(given: str, expected: float) -> None:
    assert seconds(given) == pytest.approx(expected)


@pytest.mark.parametrize("given", ["30m1h", "1m1m", "1h30", "1.5h30m", "1h30x", "1h-30m"])
def test_ambiguous_compound_durations_are_refused(given: str) -> None:
    with pytest.raises(ValueError, match=r"must be a duration|unknown unit"):
        seconds(given)


@pytest.mark.parametrize(("given", "expected"), [("64MiB", 2**26), ("2 GiB", 2**31), ("1tb", 2**40)])
def test_sizes_may_have_other_spellings(given: str, expected: int) -> None:
    assert size_bytes(given) == expected


@pytest.mark.parametrize(
    ("typed", "hint"),
    [
        ("EACH_QUORUM", "; Cassandra's EACH_QUORUM is 'DC_EACH_SAFE_QUORUM'"),
        ("LOCAL_QUORUM", "; Cassandra's LOCAL_QUORUM is 'DC_QUORUM'"),
        ("DC_EACH_QUORUM", "; did you mean 'DC_EACH_SAFE_QUORUM'?"),
        ("dc_quorom", "; did you mean 'DC_QUORUM'?"),
        ("SAFE_QUORUM", "; did you mean 'DC_SAFE_QUORUM'?"),
        ("ALL", ""),
    ],
)
def test_misspelled_consistency_level_never_gets_a_weaker_one_suggested(
    tmp_path: Path, typed: str, hint: str
) -> None:
    path = write(tmp_path, f'[consistency]\nwrite = "{typed}"')

    with pytest.raises(ConfigError) as caught:
        load(path, {})

    (problem,) = caught.value.problems
    assert problem.message.endswith(f"not {typed!r}{hint}")


def test_words_of_a_list_are_read_in_any_case(tmp_path: Path) -> None:
    assert load(write(tmp_path, '[cluster]\npartitioner = "Murmur"'), {}).cluster.partitioner == "murmur"


@pytest.mark.parametrize(
    "variable",
    [
        "TRIO_DYNOMITE_LIMITS_MAX_MEMORY",
        "TRIO_DYNOMITE_LIMITS__MAX_MEMORY",
        "TRIO_DYNOMITE__LIMITS_MAX_MEMORY",
    ],
)
def test_a_variable_with_single_underscores_is_applied(tmp_path: Path, variable: str) -> None:
    path = write(tmp_path)

    assert load(path, {variable: "64mb"}).limits.max_memory == 2**26
    exact = {"TRIO_DYNOMITE__LIMITS__MAX_MEMORY": "5", variable: "6"}
    assert load(path, exact).limits.max_memory == 5


def test_a_variable_with_single_underscores_may_name_a_node(tmp_path: Path) -> None:
    path = write(tmp_path, names=("db-1", "a", "a_announce"))

    nodes = load(path, {"TRIO_DYNOMITE_NODES_DB_1_CLIENT_PORT": "99"}).nodes
    assert nodes[0].client_port == 99

    with pytest.raises(ConfigError) as caught:
        load(path, {"TRIO_DYNOMITE_NODES_A_ANNOUNCE_CLIENT_PORT": "99"})
    assert str(caught.value.problems[0]) == (
        "TRIO_DYNOMITE_NODES_A_ANNOUNCE_CLIENT_PORT names no setting; did you mean "
        "TRIO_DYNOMITE__NODES__A__ANNOUNCE_CLIENT_PORT or TRIO_DYNOMITE__NODES__A_ANNOUNCE__CLIENT_PORT?"
    )


def test_misspelled_variable_is_refused_with_a_suggestion(tmp_path: Path) -> None:
    with pytest.raises(ConfigError, match=r"did you mean TRIO_DYNOMITE__LIMITS__CLIENTS\?"):
        load(write(tmp_path), {"TRIO_DYNOMITE_LIMIT_CLIENTS": "5"})


def test_environment_variables_that_name_no_setting_change_nothing(tmp_path: Path) -> None:
    path = write(tmp_path)
    others = {
        "TRIO_DYNOMITE_NATIVE": "0",
        "TRIO_DYNOMITE_VERSION": "0.1",
        "TRIO_DYNOMITE_PORT": "tcp://10.0.0.1:8102",
        "TRIO_DYNOMITE_SERVICE_HOST": "10.0.0.1",
        "TRIO_DYNOMITE_ADMIN_PORT": "tcp://10.0.0.1:22222",
        "TRIO_DYNOMITE_ADMIN_PORT_22222_TCP_ADDR": "10.0.0.1",
    }
    remarks: list[str] = []

    assert load(path, others, (), remarks.append) == load(path, {})
    assert not remarks

    load(path, {"TRIO_DYNOMITE_STORAGE_CLASS": "fast"}, (), remarks.append)
    assert remarks == ["TRIO_DYNOMITE_STORAGE_CLASS names no setting, and changes nothing"]
