"""What `help` and `inspect` show of the client: public names, ordinary methods, and true examples."""

import ast
import doctest
import inspect
import io
import pydoc
from collections.abc import Iterator
from contextlib import redirect_stdout
from importlib import import_module
from typing import Any

import pytest
import redis

from trio_dynomite.client import aio, errors, on_trio, sync
from trio_dynomite.client.api import Commands
from trio_dynomite.client.methods.refused import RefusedMethods
from trio_dynomite.client.testing import FakeCluster
from trio_dynomite.client.thread_io import finish

MODULES = ["", ".aio", ".sync", ".errors", ".testing", ".telemetry", ".topology"]
MODULES += [".compat"] if int(redis.__version__.partition(".")[0]) >= 8 else []
PUBLIC = [
    getattr(module, name)
    for module in [import_module(f"trio_dynomite.client{name}") for name in MODULES]
    for name in module.__all__
]
CLASSES = [one for one in dict.fromkeys(PUBLIC) if inspect.isclass(one)]
METHODS = {name: getattr(Commands, name) for name in dir(Commands) if not name.startswith("_")}
WITH_EXAMPLES = [one for one in [*CLASSES, *METHODS.values()] if ">>>" in one.__doc__]


@pytest.mark.parametrize(
    "kind", [on_trio.Dynomite, aio.Dynomite, sync.Dynomite, aio.AsyncPipeline, sync.Pipeline]
)
def test_each_command_has_one_ordinary_method_for_all_callers(kind: type) -> None:
    own = {name for name, method in METHODS.items() if inspect.getattr_static(kind, name) is not method}
    assert own <= {"reset"}  # a pipeline's is no command
    assert all(inspect.isfunction(method) and method.__doc__ for method in METHODS.values())


def test_help_and_inspect_show_a_method() -> None:
    with sync.Dynomite.from_url("dyno://db").pipeline() as queue:
        assert "keepttl: Leave the key's expiry as it is." in pydoc.render_doc(queue.set)
        assert list(inspect.signature(queue.set).parameters)[:3] == ["name", "value", "ex"]
        assert 'b"SET"' in inspect.getsource(queue.set)


def test_help_of_the_package_shows_the_client() -> None:
    assert dict(inspect.getmembers(import_module("trio_dynomite.client")))["Dynomite"] is on_trio.Dynomite


def test_each_public_class_has_an_example() -> None:
    assert not [one for one in CLASSES if one not in WITH_EXAMPLES and not issubclass(one, Exception)]


def test_each_error_is_public() -> None:
    assert {name for name, one in vars(errors).items() if inspect.isclass(one)} == {*errors.__all__}


@pytest.mark.parametrize("name", [name for name in vars(RefusedMethods) if not name.startswith("_")])
def test_unsupported_client_method_raises_an_error_that_names_an_alternative(name: str) -> None:
    with pytest.raises((errors.DataError, NotImplementedError), match="; use ") as raised:
        getattr(Commands(), name)(1, option=2)
    assert METHODS[name].__doc__.startswith(f"Raises {raised.type.__name__}")


@pytest.fixture(scope="module")
def urls() -> Iterator[dict[str, str]]:
    with FakeCluster(1) as cluster, FakeCluster(1) as second:
        yield {"dyno://db1,db2": cluster.url, "dyno://new1,new2": second.url}


@pytest.mark.slow
@pytest.mark.parametrize("thing", WITH_EXAMPLES, ids=lambda one: f"{one.__module__}.{one.__name__}")
def test_example_prints_what_it_shows(thing: Any, urls: dict[str, str]) -> None:
    text = thing.__doc__
    for shown, url in urls.items():
        text = text.replace(shown, url)
    with sync.Dynomite.from_url(urls["dyno://db1,db2"]) as db:
        db.flushall()
        names = {"db": db._client if thing.__name__.startswith("Async") else db}
        for example in doctest.DocTestParser().get_examples(text):
            code = compile(example.source, "<example>", "single", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)
            with redirect_stdout(io.StringIO()) as printed:
                if (awaited := eval(code, names)) is not None:  # doctest itself cannot await
                    finish(awaited)
            assert printed.getvalue() == example.want, example.source
