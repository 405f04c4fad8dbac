"""Edits to `cluster.toml`."""

from attrs import field, frozen

ACCESS, USERS = "access", "users"
Value = str | int | list[float] | dict[str, str]


@frozen
class Edit:
    """The new value of a setting."""

    setting: str
    """Its name, for example `limits.clients`."""
    value: Value | None = field(repr=False)
    """None: remove it from the file."""


@frozen
class UserEdit:
    """The new rules of a user in `[[access.users]]`."""

    name: str
    rules: str | None = field(repr=False)
    """None: remove the user."""
    keeps_password: bool = False
    """The user still has the password from its table, so the rules do not repeat it."""

    setting = f"{ACCESS}.{USERS}"


AnyEdit = Edit | UserEdit
