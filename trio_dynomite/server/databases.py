"""The numbered databases of a node."""

from contextlib import suppress
from typing import TYPE_CHECKING

from attrs import frozen

from trio_dynomite.commands.numeric import integer_argument
from trio_dynomite.commands.refusals import DB_OUT_OF_RANGE
from trio_dynomite.commands.spec import CommandSpec, Request
from trio_dynomite.data.databases import HIDDEN
from trio_dynomite.errors import CommandError

if TYPE_CHECKING:
    from trio_dynomite.coordinator.coordinator import Coordinator


@frozen
class Databases:
    """The numbered databases of a node."""

    coordinator: Coordinator
    count: int

    def number_of(self, word: bytes) -> int:
        """Return the database that an argument names. Raises CommandError if it may not be used."""
        number = integer_argument(word)
        if not 0 <= number < min(self.count, HIDDEN):
            raise CommandError(DB_OUT_OF_RANGE)
        if number and (why := self.coordinator.store.why_unlisted):
            raise CommandError(f"ERR {why}, so it has only database 0")
        return number

    def of_each(self, database: int, requests: list[Request]) -> list[int]:
        """Return the database of each request; for SELECT and RESET, the one that they select."""
        return [database := self.after(database, spec, args) for spec, args in requests]

    def after(self, database: int, spec: CommandSpec, args: list[bytes]) -> int:
        """Return the database that is selected after a request in `database`."""
        if spec.name == "select":
            with suppress(CommandError):
                return self.number_of(args[1])
        return 0 if spec.name == "reset" else database
