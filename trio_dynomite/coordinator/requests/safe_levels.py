"""Bring writes that a local majority has to a stronger level, by comparing the replicas of their keys."""

from collections.abc import Callable

from trio_dynomite.coordinator.requests.internal_commands import COMPARE
from trio_dynomite.coordinator.requests.request import ReplyTo
from trio_dynomite.coordinator.requests.router import Router, ask
from trio_dynomite.model import Level
from trio_dynomite.protocol.replies import is_error

KEYS_AT_ONCE = 1000


def compare_keys(
    router: Router,
    keys: list[bytes],
    level: Level,
    done: Callable[[str | None], None],
    on_progress: Callable[[], None] = lambda: None,
) -> None:
    """Call `done` with None when enough replicas agree on all keys, or with the reason why they do not."""

    def compared(outcome: bytes) -> None:
        if is_error(outcome):
            done(outcome[1:-2].decode().partition(" ")[2])
        elif rest := keys[KEYS_AT_ONCE:]:
            on_progress()
            compare_keys(router, rest, level, done, on_progress)
        else:
            done(None)

    ask(router, COMPARE, [COMPARE.name.encode(), *keys[:KEYS_AT_ONCE]], (level, level), ReplyTo(compared))
