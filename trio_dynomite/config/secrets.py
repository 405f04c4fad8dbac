"""Passwords that stand elsewhere than in the file: `{ file = "…" }` and `{ env = "…" }`.

They are read before anything else looks at the tree, so that a setting has one form only. The path of a file
starts from where `cluster.toml` is. Its byte-order mark and last line break are no part of the password.
Spaces at either end are part of it, and cause a warning at the start.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any

from trio_dynomite.config.sources import Place, Problem, apply, ignore, read_file
from trio_dynomite.config.text import read_text
from trio_dynomite.errors import ConfigError

_SINGLE = (
    ("peers", "secret"),
    ("redis", "password"),
    ("admin", "token"),
    ("access", "requirepass"),
    ("sentinel", "password"),
)
_LISTED = (("access", "users", "password"), ("admin", "tokens", "token"))
"""Settings that are secrets: one of a section, and one of each table in a list."""
ADMIN_TOKEN_FILE = "cluster.token"
UNKNOWN = "a secret that cannot be read"
"""Stands for one; nothing is started with it."""


def resolve(
    tree: dict[str, Any], env: Mapping[str, str], folder: Path, remark: Callable[[str], object] = ignore
) -> list[Problem]:
    """Put the passwords into the tree; returns what is wrong with them.

    `remark` is called with what may be a mistake."""
    problems: list[Problem] = []
    _default_admin_token(tree, folder)
    for table, key, place in _passwords(tree):
        given, table[key] = table[key], UNKNOWN
        try:
            source, password = _read(given, env, folder)
        except ValueError as why:
            problems.append((place, str(why)))
            continue
        table[key] = password
        if odd := _odd(password):
            remark(f"{source}: {odd}, which are part of the password; remove them if they are not meant")
    return problems


def _default_admin_token(tree: dict[str, Any], folder: Path) -> None:
    """If the configuration has no admin tokens, the operator's may be in a file beside it."""
    admin = tree.get("admin", {})
    if (
        isinstance(admin, dict)
        and not {"token", "tokens"} & {*admin}
        and (folder / ADMIN_TOKEN_FILE).exists()
    ):
        tree["admin"] = {**admin, "token": {"file": ADMIN_TOKEN_FILE}}


def secret_in(path: str | Path, environ: Mapping[str, str], section: str, key: str) -> str | None:
    """Read a secret in clear text; `Settings` has only its hash. None if it is hashed or unavailable."""
    return _clear(_resolved(path, environ).get(section, {}).get(key))


def password_in(path: str | Path, environ: Mapping[str, str]) -> str | None:
    """The same for the password of the default user, who may have a table among the users."""
    access = _resolved(path, environ).get("access", {})
    own = [user.get("password") for user in access.get("users", []) if user.get("name") == "default"]
    return _clear(own[0] if own else access.get("requirepass"))


def _resolved(path: str | Path, environ: Mapping[str, str]) -> dict[str, Any]:
    try:
        tree = read_file(Path(path))
    except ConfigError:  # a command that is given an address needs no file
        return {}
    apply(tree, environ, ())
    resolve(tree, environ, Path(path).parent)
    return tree


def _clear(found: object) -> str | None:
    is_clear = isinstance(found, str) and found != UNKNOWN and not found.startswith("sha256:")
    return str(found) if is_clear else None


def visible(overrides: Iterable[str]) -> Iterator[str]:
    """Warnings about secrets that were given as `section.key=value` on the command line."""
    for section, key in _SINGLE:
        if any(given.partition("=")[0].strip() == f"{section}.{key}" for given in overrides):
            yield (
                f"--set {section}.{key}: other users of this machine can see it in the list of processes;"
                " give it in a file or in the environment"
            )


def _passwords(tree: dict[str, Any]) -> Iterator[tuple[dict[str, Any], str, Place]]:
    """(table, key, place) of each password that is a table itself."""
    for section, key in _SINGLE:
        table = tree.get(section)
        if isinstance(table, dict) and isinstance(table.get(key), dict):
            yield table, key, (section, key)
    for section, tables, key in _LISTED:
        parent = tree.get(section)
        listed = parent.get(tables) if isinstance(parent, dict) else None
        for index, table in enumerate(listed if isinstance(listed, list) else []):
            if isinstance(table, dict) and isinstance(table.get(key), dict):
                yield table, key, (section, tables, index, key)


def _read(given: dict[str, Any], env: Mapping[str, str], folder: Path) -> tuple[str, str]:
    """Where the password stands, and the password."""
    match given:
        case {"file": str(path), **rest} if not rest:
            return str(folder / path), _read_file(folder / path)
        case {"env": str(name), **rest} if not rest:
            if name not in env:
                raise ValueError(f"the environment has no {name}")
            return name, env[name]
    raise ValueError('must be a text, { file = "..." } or { env = "..." }')


def _read_file(path: Path) -> str:
    try:
        return read_text(path).removesuffix("\n")
    except UnicodeError:
        raise ValueError(f"{path} is not UTF-8") from None
    except OSError as error:
        raise ValueError(f"{path} cannot be read: {error.strerror}") from None


def _odd(password: str) -> str:
    """Find characters that were probably not typed on purpose."""
    if "\n" in password or "\r" in password:
        return "has line breaks"
    if password != password.strip():
        return "has spaces at an end"
    return ""
