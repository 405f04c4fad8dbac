"""Files in a node's directory that its storage engine does not read, after a change of the settings."""

from pathlib import Path

from attrs import frozen

from trio_dynomite.config import Settings, kinds
from trio_dynomite.config.servers import NO_FILE
from trio_dynomite.errors import ConfigError, ConfigProblem
from trio_dynomite.storage.folder import EXTERNAL, LOADED, has_data, other_data
from trio_dynomite.storage.last_run import read_last_run


@frozen
class Leftovers:
    """What such files mean for a node's start."""

    text: str
    """Describes them; "" if there are none."""
    setting: str
    """The setting whose change has left them."""
    are_newer: bool
    """Whether they were written after the files of the node's engine."""
    need_replica: bool
    """Whether the node can get their data only from another replica."""


def is_cache(settings: Settings) -> bool:
    """Whether the node's engine may lose any key, so that it waits for none."""
    return settings.is_passthrough or settings.storage.engine == kinds.MEMCACHED


def directory_engine(settings: Settings) -> str:
    """The node's engine as its directory knows it, where an external Redis is another than a managed one."""
    is_external = settings.storage.engine == kinds.REDIS and settings.redis.address is not None
    return EXTERNAL if is_external and not is_cache(settings) else settings.storage.engine


def place_of(settings: Settings) -> str:
    """Where the node's data is, if in an external Redis; otherwise ""."""
    redis = settings.redis
    return f"database {redis.database} of {redis.address}" if directory_engine(settings) == EXTERNAL else ""


def uses_files(settings: Settings) -> bool:
    """Whether the engine's files are not turned off."""
    if settings.storage.engine == kinds.REDIS:
        return settings.redis.address is not None or settings.redis.append_only != NO_FILE
    return settings.storage.engine != kinds.MEMORY or bool(settings.storage.snapshot_every)


def takes_snapshot_over(settings: Settings, name: str) -> bool:
    """Whether node `name` has RocksDB now, and its last data is a snapshot."""
    path = Path(settings.storage.path, name)
    last = read_last_run(path)
    was_in_memory = last is None or last.engine in ("", kinds.MEMORY)
    is_only_data = was_in_memory and has_data(path, kinds.MEMORY) and not has_data(path, kinds.ROCKSDB)
    return settings.storage.engine == kinds.ROCKSDB and (is_only_data or (path / LOADED).exists())


def leftovers_of(settings: Settings, name: str) -> Leftovers:
    """Look into the directory of node `name`, whose own settings these are."""
    path, engine = Path(settings.storage.path, name), directory_engine(settings)
    last = read_last_run(path)
    is_checked = not (is_cache(settings) or settings.storage.accept_loss)
    if is_checked and last and last.engine == EXTERNAL != engine:
        text = f"{path} belongs to a node whose data is in an external Redis"
        setting = "redis.address" if engine == kinds.REDIS else "storage.engine"
        return Leftovers(text, setting, are_newer=True, need_replica=True)
    if is_checked and last and last.place not in ("", place_of(settings)):
        # It may be the same server, or have the same data. Then the node lacks no range, and waits for none.
        text = f"its data was in {last.place}, but the settings name {place_of(settings)}"
        return Leftovers(text, "redis.address", are_newer=False, need_replica=False)
    text = other_data(path, engine, uses_files=uses_files(settings)) if is_checked else ""
    has_own = has_data(path, engine) and uses_files(settings)
    are_newer = bool(text and last and last.engine != engine and has_data(path, last.engine))
    switch = "storage.snapshot_every" if engine == kinds.MEMORY else "redis.append_only"
    setting = switch if has_data(path, engine) and not has_own else "storage.engine"
    if engine == EXTERNAL and has_data(path, kinds.REDIS):
        setting = "redis.address"
    if text and engine == kinds.MEMORY and has_data(path, kinds.ROCKSDB):
        text += " (it is also that of a file with snapshots or an eviction policy, and no storage.engine)"
    may_have_own = has_own or engine == EXTERNAL
    return Leftovers(text, setting, are_newer, bool(text) and (are_newer or not may_have_own))


def check_leftovers(settings: Settings, name: str) -> Leftovers:
    """Like `leftovers_of`. Raises ConfigError if the node is alone, and would not read its only data."""
    files = leftovers_of(settings, name)
    if files.need_replica and len(settings.nodes) == 1 and settings.cluster.seeds is None:
        problem = (
            f"{files.text}: change the setting back. To start empty, move the directory away, start the node,"
            " and run `trio-dynomite create`"
        )
        raise ConfigError(str(Path(settings.storage.path, name)), (ConfigProblem(files.setting, problem),))
    return files


def problem_of_all(settings: Settings) -> ConfigProblem | None:
    """Say what to do if no node of the file can serve before another one does."""
    if any([takes_snapshot_over(settings.of_node(node.name), node.name) for node in settings.nodes]):
        return None
    found = [leftovers_of(settings.of_node(node.name), node.name) for node in settings.nodes]
    if not all([files.need_replica for files in found]):
        return None
    return ConfigProblem(
        found[0].setting,
        f"{found[0].text}, and no node of this file has data that the others can copy. To keep the data,"
        " change the setting back, and then change one rack at a time (docs/storage.md). To start empty"
        " beside it, add --set storage.path=data-new --set cluster.name=new",
    )
