"""What the tests of commands share: a keyspace, and a way to say a request in one line."""

import shlex

import pytest

from tests.keyspace import Events, Run, listen, memory_keyspace
from trio_dynomite.commands.table import lookup
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import bytes_of
from trio_dynomite.storage.keyspace import StoreKeyspace


@pytest.fixture
def ks(few_slots: None, request: pytest.FixtureRequest) -> StoreKeyspace:
    """A test that patches has the views in Python, because those of the core cannot be patched."""
    return memory_keyspace(is_python="monkeypatch" in request.fixturenames)


@pytest.fixture
def events(ks: StoreKeyspace) -> Events:
    """What listeners are told."""
    return listen(ks)


@pytest.fixture
def run(ks: StoreKeyspace) -> Run:
    """Run a request: one line in shell quoting, then arguments as bytes. A refusal comes back as `-text`."""

    def run(line: str, *more: bytes) -> bytes:
        args = [word.encode() for word in shlex.split(line)] + list(more)
        try:
            handler = lookup(args).handler
            assert handler is not None
            return handler(ks, args)
        except CommandError as refusal:
            return b"-" + bytes_of(str(refusal))

    return run
