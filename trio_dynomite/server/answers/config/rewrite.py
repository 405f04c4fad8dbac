"""CONFIG REWRITE: find the settings and users that differ from the configuration file."""

from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING

from trio_dynomite.access.passwords import HASH_MARK
from trio_dynomite.access.user import User
from trio_dynomite.access.users import Users
from trio_dynomite.access.words import DEFAULT
from trio_dynomite.config.edits import AnyEdit, Edit, UserEdit
from trio_dynomite.config.units import written_ms
from trio_dynomite.server.answers.config.kept import EVENTS, event_classes, parameters_of, worded
from trio_dynomite.server.answers.config.parameters import SCRIPT_TIME, parameters
from trio_dynomite.server.answers.config.safety import ALWAYS, sync_setting
from trio_dynomite.server.answers.config.safety_parameters import APPENDFSYNC

if TYPE_CHECKING:
    from trio_dynomite.config import Access, Settings
    from trio_dynomite.server.server import Server


def edits(server: Server, settings: Settings) -> list[AnyEdit]:
    """Return the changes since the configuration had these `settings`."""
    return [*_settings(server, settings), *_users(server.users, settings.access)]


def written(server: Server, settings: Settings, then: Callable[[], None]) -> None:
    """Tell all nodes which users are in the file now, so that reading them is no edit."""
    names = server.users.saved(settings.access.definitions, server.coordinator.keyspace.clock.next())
    server.shared_users.share(names, lambda failure: then())


def _settings(server: Server, settings: Settings) -> Iterator[Edit]:
    now = parameters(server)
    for setting, parameter in parameters_of(server.settings).items():
        value = now[parameter.name].decode()
        if setting == EVENTS:
            value = event_classes(server.notifications.letters)
        if value != worded(settings, setting):
            yield Edit(setting, parameter.written(value))
    if SCRIPT_TIME in server.config and server.scripts.time_max_s != settings.timeouts.script:
        yield Edit("timeouts.script", written_ms(round(server.scripts.time_max_s * 1000)))
    if APPENDFSYNC in server.config and (at_start := sync_setting(server.settings)):
        setting, value = at_start
        value = ALWAYS if now[APPENDFSYNC] == ALWAYS.encode() else value
        if (setting, value) != sync_setting(settings):
            yield Edit(setting, value)


def _users(users: Users, access: Access) -> Iterator[AnyEdit]:
    """Return the users as in the file. For the default user that is only a password, unless it has
    restrictions."""
    before, unsaved = Users(), dict.fromkeys(users.unsaved())
    before.configure(access.definitions)
    tables = {user.name.encode(): user.password for user in access.users}
    for user in users.everybody():
        old = before.find(user.name)
        if old is not None and old.definition == user.definition and user.name not in unsaved:
            continue
        if user.name == DEFAULT and DEFAULT not in tables:
            yield from _default(user, access)
        else:
            yield _user(user, tables.get(user.name))
    for name in tables | unsaved:
        if users.find(name) is None:
            yield UserEdit(name.decode(), None)


def _default(user: User, access: Access) -> Iterator[AnyEdit]:
    usual = User(DEFAULT)
    usual.change([b"on", b"allkeys", b"allchannels", b"allcommands"])
    is_usual = user.is_enabled and user.selectors == usual.selectors
    if is_usual and user.needs_no_password:
        yield Edit("access.requirepass", None)
    elif is_usual and len(user.passwords) == 1:
        yield Edit("access.requirepass", (HASH_MARK + user.passwords[0]).decode())
    else:
        if access.requirepass is not None:
            yield Edit("access.requirepass", None)
        yield _user(user, None)


def _user(user: User, own: bytes | None) -> UserEdit:
    """Return a user as in the file; `own` is the password in its table."""
    has_own = own in user.passwords
    (flags, *selectors) = user.definition
    words = [word for word in flags if not (has_own and word == b"#" + (own or b""))]
    root, *others = [[_quoted(word) for word in selector] for selector in selectors]
    rules = [*words, *root, *[_quoted(b"(%b)" % b" ".join(selector)) for selector in others]]
    return UserEdit(user.name.decode(), b" ".join(rules).decode(), has_own)


def _quoted(word: bytes) -> bytes:
    """Quote a rule, so that it is read as one word."""
    if word.isascii() and word.decode().isprintable() and not {*b"\"'\\"} & {*word}:
        return word
    return b'"%b"' % b"".join([_escaped(byte) for byte in word])


def _escaped(byte: int) -> bytes:
    plain = 32 <= byte < 127 and byte not in b'"\\'
    return bytes([byte]) if plain else b"\\x%02x" % byte
