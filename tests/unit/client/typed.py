"""What type checkers see of the client. mypy checks this file, and nothing runs it.

Each `type: ignore` marks a mistake that must be found, since mypy reports the comment if it is needless.
"""

from pathlib import Path
from typing import assert_type

import trio_dynomite.client as on_trio
from trio_dynomite.client import aio, compat, sync
from trio_dynomite.client.commands import Word


def results_on_threads() -> None:
    db = sync.Dynomite(decode_responses=True)
    assert_type(db.get("k"), str | None)
    assert_type(db.at("DC_ONE").smembers("k"), set[str])
    assert_type(sync.Dynomite.from_url("dyno://db").hgetall("k"), dict[bytes, bytes])
    assert_type(db.pipeline().set("k", 1).get("k"), sync.Pipeline[str])
    assert_type(db.subscribe("news").next_message(), sync.Message[str] | None)


async def results_on_event_loops() -> None:
    assert_type(await on_trio.Dynomite().get("k"), bytes | None)
    db = aio.Dynomite.from_url("dyno://db", decode_responses=True)
    assert_type(await db.mget("a", "b"), list[str | None])
    assert_type(db.pipeline().incr("n"), aio.AsyncPipeline[str])
    db.get("k")  # type: ignore[unused-coroutine]


def wrong_calls(db: sync.Dynomite[bytes]) -> None:
    db.set("k", "v", expires=1)  # type: ignore[call-arg]
    db.set("k", None)  # type: ignore[arg-type]
    db.select(1)  # type: ignore[attr-defined]
    db.lock("k", blocking_timout=1)  # type: ignore[call-arg]


def right_settings(settings: sync.Settings, password: str | None, decodes: bool) -> None:
    sync.Dynomite("db", 1, 0, password, decode_responses=decodes, tls_ca=Path("ca"), socket_timeout=None)
    aio.Dynomite(**settings)
    on_trio.Dynomite.from_url("dyno://db", **settings)
    compat.Redis(host="db", level="DC_ONE", health_check_interval=30)


def wrong_settings() -> None:
    sync.Dynomite(timout=1)  # type: ignore[call-overload]
    sync.Dynomite.from_url("dyno://db", timeout="soon")  # type: ignore[call-overload]
    aio.Dynomite(rack=1)  # type: ignore[call-overload]
    aio.Dynomite.from_url("dyno://db", decode_response=True)  # type: ignore[call-overload]
    on_trio.Dynomite(cache="many")  # type: ignore[call-overload]
    on_trio.Dynomite.from_url("dyno://db", levle="DC_ONE")  # type: ignore[call-overload]
    compat.Redis(levle="DC_ONE")  # type: ignore[call-arg]
    compat.Redis.from_url("dyno://db", compress="yes")  # type: ignore[arg-type]


class Counting(sync.Dynomite[bytes]):
    """A program's subclass can replace a method, and call the original."""

    reads = 0

    def get(self, name: Word) -> bytes | None:
        self.reads += 1
        return super().get(name)
