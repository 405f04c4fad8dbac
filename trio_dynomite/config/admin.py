"""`[admin]`: who may use the admin port, and how."""

from collections.abc import Iterator
from typing import TYPE_CHECKING, Annotated

from attrs import field, frozen

from trio_dynomite.config import kinds
from trio_dynomite.config.addresses import is_loopback

if TYPE_CHECKING:
    from trio_dynomite.config.sources import Problem

VIEWER, OPERATOR = "viewer", "operator"
ROLES = (VIEWER, OPERATOR)
"""A viewer can read; an operator can also make changes."""

Role = Annotated[str, kinds.choice(ROLES)]


@frozen(kw_only=True)
class AdminToken:
    """One `[[admin.tokens]]` table."""

    name: kinds.Name
    """Logged with each change that is made with this token."""
    role: Role
    token: kinds.Password = field(repr=False)


@frozen(kw_only=True)
class Admin:
    """The HTTP port of every node (`nodes.admin_port`)."""

    host: kinds.Host = "127.0.0.1"
    """The address to listen on: only this machine, unless another one is given."""
    token: kinds.Password | None = field(default=None, repr=False)
    """An operator's token. Changes need one."""
    tokens: tuple[AdminToken, ...] = ()
    """More of them, with names and roles."""
    open_reads: kinds.Flag = False
    """Whether reading needs no admin token, from any machine."""
    open_changes: kinds.Flag = False
    """Whether neither changes nor reading need an admin token, as in Dynomite."""

    @property
    def known(self) -> tuple[AdminToken, ...]:
        """All admin tokens."""
        if self.token is None:
            return self.tokens
        return (AdminToken(name="admin.token", role=OPERATOR, token=self.token), *self.tokens)

    @property
    def is_open(self) -> bool:
        """Whether the configuration explicitly allows reading without an admin token."""
        return self.open_reads or self.open_changes

    @property
    def has_viewer(self) -> bool:
        """Whether there is a token only for reading, which would be pointless if reading needed none."""
        return any(each.role == VIEWER for each in self.tokens)

    def guards_reading(self, *, is_from_here: bool) -> bool:
        """Whether a reader needs an admin token, given whether it connects from loopback.

        On a port that others can reach, that may be their reverse proxy. So it is trusted only if there is no
        token at all, which leaves the operator a way to look."""
        if self.is_open:
            return False
        return self.has_viewer or (not is_loopback(self.host) and (bool(self.known) or not is_from_here))


def check_admin(admin: Admin) -> Iterator[Problem]:
    """Check that admin tokens are unique."""
    names: dict[str, int] = {}
    owners = {} if admin.token is None else {admin.token: "admin.token"}
    for index, each in enumerate(admin.tokens):
        first = names.setdefault(each.name, index)
        if first != index:
            yield ("admin", "tokens", index, "name"), f"{each.name!r} is the name of tokens[{first}] too"
        if (owner := owners.setdefault(each.token, each.name)) != each.name:
            why = f"is the token of {owner!r} too: the log could not tell them apart"
            yield ("admin", "tokens", index, "token"), why
