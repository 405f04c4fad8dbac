"""Pure code: no sockets, tasks, clock, chance or threads, so that a simulation drives the very same code.

Time is told to it and random numbers are handed to it. What breaks the rule today stands in `KNOWN` with its
reason; the list is exact, so that it can only shrink.
"""

import ast

from tests.tidy.source import Module, modules

PURE_PARTS = {
    "wording",
    *("errors", "model", "turn", "data", "protocol", "topology", "config", "commands", "access"),
    *("native", "storage", "cluster", "coordinator", "membership"),
}
PURE_MODULES = {
    *("cli.launch.backoff", "cli.launch.exits", "cli.launch.welcome", "engine_factory"),
    *("node.passthrough.engine", "node.passthrough.outcomes", "node.passthrough.store"),
}
NOT_PURE = {
    "cluster.hints.folder": "the files of hints",
    "cluster.hints.task": "the task that looks after them",
    "storage.backup_names": "the directories of a node's backups",
    "storage.files": "files that are written as a whole",
    "storage.folder": "looks at the files in a node's directory",
    "storage.last_run": "the note on how a node's last run ended",
    "storage.members_file": "the members in a node's directory",
    "storage.rocksdb.backups": "the task that makes backups, and their directories",
    "storage.rocksdb.copying": "the task that makes the backups of a Redis",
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


def test_pure_modules_know_nothing_of_the_world() -> None:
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
    assert not wrong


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
    shipped = {"commands.reference", "commands.scripting.sources", "storage.redis.library", "native"}
    shipped.add("node.passthrough.store")
    readers.remove("coordinator.long_replies")  # `io.BytesIO` is a buffer that becomes bytes without a copy
    assert readers | openers == {"config.load", "config.secrets", "config.sources", "config.text", *shipped}


def test_simulator_uses_only_virtual_time() -> None:
    outside = {"testing.__main__", "testing.local", "testing.processes"}
    simulated = [module for module in modules() if module.part == "testing" and module.name not in outside]
    assert simulated
    for module in simulated:
        others = {name[1:].partition(".")[0] for name in module.imports() if name.startswith("!")}
        files = {"os", "tempfile"} if module.name == "testing.slow_disk" else set()  # for a real RocksDB
        assert others & IMPURE <= {"random", *files}, module.name


def test_the_simulator_draws_from_its_seed_only() -> None:
    drawn = {
        (module.name, node.attr)
        for module in modules()
        if module.part == "testing"
        for node in module.nodes()
        if isinstance(node, ast.Attribute) and isinstance(node.value, ast.Name) and node.value.id == "random"
    }
    assert {attribute for _, attribute in drawn} <= {"Random"}, drawn
