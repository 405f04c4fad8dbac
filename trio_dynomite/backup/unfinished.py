"""Notice that a restore has not finished: it keeps a key in the cluster until its end."""

from typing import TYPE_CHECKING

from attrs import define

from trio_dynomite.data.databases import RESTORING
from trio_dynomite.data.record import VALUE
from trio_dynomite.storage.backup_names import time_in

if TYPE_CHECKING:
    from trio_dynomite.coordinator.coordinator import Coordinator


@define(eq=False, repr=False)
class UnfinishedRestore:
    """The key's primary reports it, since another replica may be behind."""

    coordinator: Coordinator
    _backup: str = ""
    _is_fetching: bool = False

    def backup(self) -> str:
        """Return the name of the backup, or "". If storage must be asked, a later call has its answer."""
        if not self._is_fetching:
            self._look()
        return self._backup

    def _look(self) -> None:
        coordinator, store, self._is_fetching = self.coordinator, self.coordinator.store, False
        serves = coordinator.own.fitness.may_serve and coordinator.roster.settings.copies
        if not (serves and coordinator.table.of_key(RESTORING).is_primary):
            self._backup = ""
        elif not store.when_here([RESTORING], self._look):
            self._is_fetching = True
        elif (value := store.get(store.slot_of(RESTORING), RESTORING)[VALUE]) is None:
            self._backup = ""
        else:  # any client may have written it
            name = value[:100].decode(errors="replace") if isinstance(value, bytes) else ""
            self._backup = "a backup" if time_in(name) is None else name
