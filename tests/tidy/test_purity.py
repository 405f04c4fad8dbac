"""Pure code: no sockets, tasks, clock, chance or threads, so that a simulation drives the very same code.

Time is told to it and random numbers are handed to it. What breaks the rule today stands in `KNOWN` with its
reason; the list is exact, so that it can only shrink.
"""

import ast

import pytest

from tests.tidy.source import Module, modules, sample

PURE_PARTS = {
    "wording",
    *("errors", "model", "turn", "data", "protocol", "topology", "config", "commands", "access"),
    *("native", "storage", "cluster", "coordinator", "search", "membership"),
}
PURE_MODULES = {
    *("cli.launch.backoff", "cli.launch.exits", "cli.launch.welcome", "node.coordinator_factory"),
    *("node.passthrough.backend", "node.passthrough.outcomes", "node.passthrough.store"),
}
NOT_PURE = {
    "cluster.hints.folder": "the files of hints",
    "cluster.hints.task": "the task that looks after them",
    "storage.backup_names": "the directories of a node's backups",
    "storage.files": "files that are written as a whole",
    "storage.folder": "looks at the files in a node's directory",
    "storage.last_run": "the note on how a node's last run ended",
    "storage.members_file": "the members in a node's directory",
    "storage.users_file": "the users in a node's directory",
    "storage.rocksdb.backups": "the task that makes backups, and their directories",
    "storage.rocksdb.copying": "the task that makes the backups of a Redis",
    "storage.rocksdb.from_snapshot": "the files of a snapshot that becomes a RocksDB",
    "storage.rocksdb.logs": "reads and cuts the files of RocksDB's logs",
    "storage.rocksdb.opening": "opens a RocksDB, after a check of its logs",
    "storage.rocksdb.tidying": "the task that compacts what was deleted, in a thread",
    "storage.rocksdb.reading": "the threads that read records",
    "storage.rocksdb.name_lists": "the temporary file for the names of a huge slot",
    "storage.rocksdb.syncing": "the task that syncs the database's log, in a thread",
    "storage.saving": "the task that makes copies, whatever kind",
    "storage.snapshotter": "the task that makes snapshots",
    "storage.servers.folder": "the directory of a managed server, and its locks",
    "storage.servers.process": "a server's process",
    "storage.servers.managed": "the task that keeps a managed server running",
    "storage.servers.connection": "the task that keeps a server connected",
    "config.file": "the file that CONFIG REWRITE changes",
}
"""Modules of pure parts that make no claim to be pure."""

IMPURE = {
    *("asyncio", "concurrent", "multiprocessing", "subprocess", "threading", "trio"),
    *("os", "select", "selectors", "signal", "socket", "ssl", "tempfile"),
    *("datetime", "time", "random", "secrets", "uuid"),
}
"""Modules of others that bring the outside world with them."""

KNOWN = {
    "config.processes → os": "counts the cores of this machine",
    "native → os": "whether there is a core is asked of the environment once, when the first store is made",
    "cli.launch.backoff → random": "names the type of the generator that it is given, and uses no other",
}


def is_pure(module: Module) -> bool:
    return (module.part in PURE_PARTS or module.name in PURE_MODULES) and module.name not in NOT_PURE


def test_the_lists_name_modules_that_exist() -> None:
    assert {*PURE_PARTS, *PURE_MODULES, *NOT_PURE} <= {module.name for module in modules()}


def test_pure_modules_import_no_sockets_tasks_clocks_or_randomness() -> None:
    wrong = {
        f"{module.name} → {outside}"
        for module in modules()
        if is_pure(module)
        for imported in module.imports()
        if imported.startswith("!") and (outside := imported[1:].partition(".")[0]) in IMPURE
    }
    assert wrong == set(KNOWN)


def test_pure_modules_use_pure_modules_only() -> None:
    pure = {module.name for module in modules() if is_pure(module)}
    wrong = {
        (module.name, imported)
        for module in modules()
        if is_pure(module)
        for imported in module.imports()
        if not imported.startswith("!") and imported not in pure
    }
    # Also in a simulation, they work on a real RocksDB, which must be opened in the same way.
    on_disk = ("disk", "sequence", "store")
    assert wrong == {(f"storage.rocksdb.{name}", "storage.rocksdb.opening") for name in on_disk}


def test_only_configuration_and_package_files_are_read() -> None:
    readers = {
        module.name
        for module in modules()
        if is_pure(module)
        for imported in module.imports()
        if imported.startswith(("!pathlib", "!importlib.resources", "!io"))
    }
    pure = [module for module in modules() if is_pure(module)]
    openers = {where.partition(":")[0] for module in pure for where in module.calls("open")}
    shipped = {"commands.reference", "commands.scripting.sources", "storage.redis.library"}
    shipped.add("node.passthrough.store")
    readers.remove("coordinator.long_replies")  # `io.BytesIO` is a buffer that becomes bytes without a copy
    assert readers | openers == {"config.load", "config.secrets", "config.sources", "config.text", *shipped}


def simulator() -> list[Module]:
    """The modules of `testing`, except those for real processes."""
    outside = {"testing.__main__", "testing.local", "testing.processes"}
    found = [module for module in modules() if module.part == "testing" and module.name not in outside]
    assert found
    return found


def test_simulator_uses_only_virtual_time() -> None:
    for module in simulator():
        others = {name[1:].partition(".")[0] for name in module.imports() if name.startswith("!")}
        # A real RocksDB, and the real admin endpoints on a clock that follows virtual time.
        needed = {"testing.slow_disk": {"os", "tempfile"}, "testing.sim_admin": {"trio"}}.get(module.name, ())
        assert others & IMPURE <= {"random", *needed}, module.name


def unseeded(module: Module) -> set[str]:
    """The module's uses of the global generator, and of generators without a seed."""
    shared = {name for name in module.uses() if name.startswith("random.") and name != "random.Random"}
    calls = [node for node in module.nodes() if isinstance(node, ast.Call) and not node.args]
    return shared | {"Random()" for call in calls if module.full_name(call.func) == "random.Random"}


def test_the_simulator_draws_from_its_seed_only() -> None:
    assert not {module.name: found for module in simulator() if (found := unseeded(module))}


@pytest.mark.parametrize(
    ("code", "found"),
    [
        ("import random\nrandom.choice('ab')", {"random.choice"}),
        ("from random import choice\nchoice('ab')", {"random.choice"}),
        ("from random import Random\nRandom()", {"Random()"}),
        ("from random import Random\nRandom(7).choice('ab')", set()),
    ],
)
def test_a_draw_without_a_seed_is_found(code: str, found: set[str]) -> None:
    assert unseeded(sample(code)) == found
