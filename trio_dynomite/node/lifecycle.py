"""Run a node until it is stopped; start it again when its storage server was lost."""

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

import trio

from trio_dynomite.config import Settings, kinds
from trio_dynomite.errors import UnsentError
from trio_dynomite.logs import get_logger
from trio_dynomite.network.hub.connecting import until_resolved
from trio_dynomite.node import ports, store_factory
from trio_dynomite.node.carrying import carry_over
from trio_dynomite.node.leftovers import check_leftovers
from trio_dynomite.node.process import NodeProcess, certificates_if_needed
from trio_dynomite.node.services import FirstStart, unless_set

if TYPE_CHECKING:
    from trio_dynomite.node.record import Record
    from trio_dynomite.node.reload import Reload
    from trio_dynomite.storage.servers.managed import ManagedServer

_SHORT_S = 10.0
"""After a shorter run than this, the node pauses before the next one."""
_PAUSE_S = 1.0

log = get_logger()


async def run(
    settings: Settings,
    name: str,
    *,
    stop: trio.Event | None = None,
    task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED,
    reload: Reload | None = None,
    record: Record | None = None,
    asks_for_share: bool = False,
) -> None:
    """Run node `name` of `settings` until `stop` is set (an orderly end) or it is cancelled.

    `reload` is called for each run. With `asks_for_share`, the node joins even if it has left before. Raises
    TakenError if another process has the node's ports or data."""
    stop = trio.Event() if stop is None else stop

    def begin(managed: ManagedServer | None = None) -> NodeProcess:
        nonlocal asks_for_share
        node = NodeProcess(settings, name, managed, certificates, record)
        node.coordinator.moves.must_ask, asks_for_share = asks_for_share, False
        if reload is not None:
            reload.begin(node)
        return node

    host = settings.node(name).host
    if not await until_resolved(host, stop, partial(log.warning, "waiting for this node's host", host=host)):
        return
    await ports.wait_free(settings, name, stop)
    # For all runs, since files may be half replaced later.
    certificates = certificates_if_needed(settings, name)
    if certificates is not None:
        from trio_dynomite.node.upgrading import check_defaults

        await unless_set(stop, partial(check_defaults, settings, name, certificates))
    if stop.is_set():
        return
    own = settings.of_node(name)
    if own.storage.engine not in kinds.SERVED:
        await begin().run(stop, task_status)
        return
    # Most nodes keep their records themselves.
    from trio_dynomite.node.storage_session import check_certificates, managed_server

    check_certificates(own)
    check_leftovers(own, name)  # before a managed server makes its files
    managed = managed_server(own, store_factory.folder_of(own, name))
    last = None
    async with trio.open_nursery() as nursery:
        if managed is not None:
            await unless_set(stop, partial(nursery.start, managed.run))  # it may load for long
        last = await _live_on(partial(begin, managed), stop, FirstStart(task_status))
        nursery.cancel_scope.cancel()
    if managed is not None and managed.has_unwritten:
        raise UnsentError("the node has stopped with writes that its storage server could not put on disk")
    if managed is not None and managed.has_ended_in_order and last is not None:
        await last.note_stop()


async def _live_on(
    begin: Callable[[], NodeProcess], stop: trio.Event, status: trio.TaskStatus[None]
) -> NodeProcess | None:
    """Run the node again and again, until `stop` is set. Return the last run."""
    before: NodeProcess | None = None
    while not stop.is_set():
        began_s = trio.current_time()
        process = begin()
        if before is not None:
            carry_over(before, process)
        before = process
        await process.run(stop, status)
        if process.storage is not None and process.storage.lost and not stop.is_set():
            log.warning("the storage server is lost; the node waits for it", why=process.storage.lost)
        if trio.current_time() < began_s + _SHORT_S:
            with trio.move_on_after(_PAUSE_S):
                await stop.wait()
    return before
