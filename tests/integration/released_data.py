"""Data directories that commit 538522e wrote, one for each engine that has any, and what is in them.

`python -m tests.integration.released_data FOLDER` writes them anew, with the code of that commit in FOLDER.
Without a folder, it adds the data of the present format of RocksDB, which no later version may rewrite.
"""

import sys
import tarfile
from pathlib import Path
from tempfile import TemporaryDirectory

from trio_dynomite.storage.rocksdb.store import FORMAT
from trio_dynomite.testing.local import LocalCluster, LocalNode, Sections

FOLDER = Path(__file__).with_name("released")
ENGINES = ("memory", "rocksdb", "redis")
LATER = tuple([f"rocksdb-{number}" for number in range(4, FORMAT + 1)])
"""The formats since then."""
PAGED = [b"%d" % number for number in range(4000)]
"""The members of the set `paged`, which the formats from 5 on have in deferred pages."""
SEGMENTED = b"first" + bytes(39_995) + b"middle" + bytes(19_994) + b"last"
"""The string `segmented`, which the formats from 6 on have in segments."""
_LATE_S = 4_102_444_800
"""The first second of the year 2100."""

WRITES: list[list[str | int]] = [
    ["SET", "text", "of the released version"],
    ["SET", "fading", "v", "EXAT", _LATE_S],
    ["SET", "gone", "v"],
    ["DEL", "gone"],
    ["INCRBY", "count", 41],
    ["INCR", "count"],
    ["HSET", "hash", "a", 1, "b", 2, "c", 3],
    ["HEXPIREAT", "hash", _LATE_S, "FIELDS", 1, "b"],
    ["HDEL", "hash", "c"],
    ["SADD", "set", "x", "y", "z"],
    ["SREM", "set", "z"],
    ["ZADD", "ranks", 1.5, "low", 2.5, "high"],
    ["RPUSH", "list", "a", "b", "c"],
    ["LPOP", "list"],
    ["XADD", "stream", "5-1", "field", "value"],
    ["XGROUP", "CREATE", "stream", "readers", 0],
    ["XREADGROUP", "GROUP", "readers", "me", "STREAMS", "stream", ">"],
    ["PFADD", "visitors", "a", "b", "c"],
]
READS: list[tuple[list[str | int], object]] = [
    (["DBSIZE"], 9),
    (["GET", "text"], b"of the released version"),
    (["EXPIRETIME", "fading"], _LATE_S),
    (["GET", "gone"], None),
    (["INCR", "count"], 43),
    (["HMGET", "hash", "a", "b", "c"], [b"1", b"2", None]),
    (["HEXPIRETIME", "hash", "FIELDS", 2, "a", "b"], [-1, _LATE_S]),
    (["SMISMEMBER", "set", "x", "y", "z"], [1, 1, 0]),
    (["ZRANGE", "ranks", 0, -1, "WITHSCORES"], [b"low", b"1.5", b"high", b"2.5"]),
    (["LRANGE", "list", 0, -1], [b"b", b"c"]),
    (["XRANGE", "stream", "-", "+"], [[b"5-1", [b"field", b"value"]]]),
    (["XPENDING", "stream", "readers"], [1, b"5-1", b"5-1", [[b"me", b"1"]]]),
    (["PFCOUNT", "visitors"], 3),
]


def sections(engine: str, storage: Path) -> Sections:
    """The configuration of a node with its data in `storage`."""
    settings: dict[str, object] = {"engine": engine.partition("-")[0], "path": str(storage)}
    if engine == "memory":
        settings["snapshot_every"] = "1h"
    return {"storage": settings}


def unpack(engine: str, storage: Path) -> None:
    """Put the data of `engine` where a node finds it."""
    with tarfile.open(FOLDER / f"{engine}.tar.xz") as archive:
        archive.extractall(storage)


def _write(node: LocalNode) -> None:
    for request in WRITES:
        reply = node.command(*request)
        assert not isinstance(reply, Exception), (request, reply)


def main(released: str = "") -> None:
    """Write all of them."""
    FOLDER.mkdir(exist_ok=True)
    for engine in ENGINES if released else LATER[-1:]:
        with TemporaryDirectory() as place:
            cluster = LocalCluster({"dc1": [1]}, sections(engine, Path(place)))
            node = cluster["node1"]
            node.variables.update(PYTHONPATH=released, PYTHONSAFEPATH="1")
            node.variables["TRIO_DYNOMITE__REDIS__SERVER"] = "redis-server"
            with cluster:
                assert ("trio_dynomite_core" in node.info("server")) != bool(released), "this is other code"
                _write(node)
                if not released:
                    for offset, piece in ((40_000, "middle"), (0, "first"), (60_000, "last")):
                        node.command("SETRANGE", "segmented", offset, piece)
                    node.command("SADD", "paged", *PAGED)
                if engine.startswith("rocksdb"):
                    node.kill()  # so that there is a log to be read
                else:
                    node.stop()
            with tarfile.open(FOLDER / f"{engine}.tar.xz", "w:xz") as archive:
                archive.add(Path(place, "node1"), "node1", filter=_kept)


def _kept(entry: tarfile.TarInfo) -> tarfile.TarInfo | None:
    entry.uid = entry.gid = 0
    entry.uname = entry.gname = ""
    is_needed = entry.isdir() or (
        entry.isfile() and not entry.name.endswith(("LOG", "LOCK", ".log.old", ".lock"))
    )
    return entry if is_needed else None


if __name__ == "__main__":
    main(*sys.argv[1:])
