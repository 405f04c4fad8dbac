"""Settings: those that type checkers know are those that work, and a wrong one is refused at once."""

import inspect
import re
from pathlib import Path
from typing import Any

import pytest
import redis

from trio_dynomite.client import aio, on_trio, sync
from trio_dynomite.client.errors import DataError
from trio_dynomite.client.locks import make_lock
from trio_dynomite.client.options import _REDIS_NAMES, NAMES, make_options
from trio_dynomite.client.settings import IgnoredSettings, LockSettings, Settings


def test_the_typed_settings_are_those_that_clients_take() -> None:
    taken = {*NAMES, *_REDIS_NAMES, *IgnoredSettings.__optional_keys__, "ssl_cert_reqs"}
    assert Settings.__optional_keys__ == taken
    of_locks = inspect.signature(make_lock).parameters.values()
    assert LockSettings.__optional_keys__ == {
        "lock_class",
        *[one.name for one in of_locks if one.kind is one.KEYWORD_ONLY],
    }


def test_help_describes_each_setting() -> None:
    heads = re.findall(r"^    ([\w, ]+): ", inspect.getdoc(Settings) or "", re.MULTILINE)
    assert {name for head in heads for name in head.split(", ")} == NAMES.keys()


@pytest.mark.parametrize("kind", [on_trio.Dynomite, aio.Dynomite, sync.Dynomite])
@pytest.mark.parametrize(
    ("settings", "words"),
    [
        ({"timout": 1}, "'timout' is no setting of a client; did you mean 'timeout'?"),
        ({"colour": "red"}, "'colour' is no setting of a client; there are admin_token, cache"),
        ({"rack": 1}, "the setting rack must be text, not int"),
        ({"socket_timeout": [1]}, "socket_timeout must be a positive number of seconds, not list"),
        ({"cache": "many"}, "cache=many is no int"),
        ({"credential_provider": len}, "must be an object with the method get_credentials"),
    ],
)
def test_client_error_names_an_invalid_setting(kind: Any, settings: dict[str, Any], words: str) -> None:
    with pytest.raises(DataError, match=re.escape(words)):
        kind(**settings)
    with pytest.raises(DataError, match=re.escape(words)):
        kind.from_url("dyno://db", **settings)


@pytest.mark.parametrize("name", [*NAMES, *_REDIS_NAMES, "unix_socket_path", "host"])
def test_each_setting_refuses_a_wrong_type_without_showing_the_value(name: str) -> None:
    with pytest.raises(DataError, match=f"^the setting {name} must be [^[]+, not list$"):
        sync.Dynomite(**{name: ["secret"]})


def test_client_error_names_an_invalid_port() -> None:
    with pytest.raises(DataError, match="port must be a whole number, not None"):
        sync.Dynomite("db", None)


def test_values_from_files_and_the_environment_are_accepted() -> None:
    given = {"db": "2", "password": 1234, "username": b"ada", "tls": 1, "tls_ca": Path("ca"), "rack": None}
    options = make_options("db", "7000", given | {"refresh": 5, "ssl_cert_reqs": "none"})
    assert (options.seeds, options.db, options.password) == ((("db", 7000),), 2, 1234)
    assert (options.tls, options.tls_verify) == (True, False)


def test_compat_refuses_a_wrong_setting_before_it_connects() -> None:
    compat = pytest.importorskip("trio_dynomite.client.compat", exc_type=ImportError)
    with pytest.raises(TypeError, match="levle"):
        compat.Redis(levle="DC_ONE")
    for url in ("dyno://db", "redis://db", "rediss://db", "unix:///db"):
        with pytest.raises(redis.DataError, match="did you mean 'decode_responses'"):
            compat.Redis.from_url(url, decode_response=True)
        with pytest.raises(redis.DataError, match="rack must be text"):
            compat.ConnectionPool.from_url(url, rack=1)


def test_compat_pool_passes_unknown_arguments_to_a_custom_connection_class() -> None:
    compat = pytest.importorskip("trio_dynomite.client.compat", exc_type=ImportError)

    class Coloured(redis.Connection):
        def __init__(self, **settings: Any) -> None:
            self.colour = settings.pop("colour")
            super().__init__(**settings)

    assert compat.ConnectionPool(Coloured, colour="red").make_connection().colour == "red"


def test_compat_has_a_type_for_each_argument_of_redis_py() -> None:
    compat = pytest.importorskip("trio_dynomite.client.compat", exc_type=ImportError)
    untyped = compat._ARGUMENTS.parameters.keys() - compat.RedisSettings.__optional_keys__ - {"self"}
    assert not [name for name in untyped if not name.startswith("ssl_")]  # the others for TLS are refused
