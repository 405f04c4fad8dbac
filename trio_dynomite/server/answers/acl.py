"""ACL: manage the users of the cluster, and show refused requests.

A change applies to all nodes (`shared_users.py`). The reply is sent once they have stored it, so the client
can then use it on any node. Source: https://valkey.io/commands/acl and `aclCommand` in Valkey's `acl.c`.
"""

import os
from collections.abc import Mapping
from typing import TYPE_CHECKING

from trio_dynomite.access.log import Entry
from trio_dynomite.access.selector import Selector
from trio_dynomite.commands.help import documented_help
from trio_dynomite.commands.numeric import integer_argument
from trio_dynomite.commands.refusals import quoted, wrong_arity, wrong_subcommand
from trio_dynomite.commands.sorted_sets.scores import score_reply
from trio_dynomite.commands.table import CATEGORIES, EVERY_SPEC, find
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import (
    NULL,
    OK,
    array,
    bulk,
    bulk_array,
    bytes_of,
    integer,
    mapping,
    set_of,
    text_of,
)
from trio_dynomite.server.answers.answer import Answer
from trio_dynomite.server.permission import after_change

if TYPE_CHECKING:
    from trio_dynomite.server.session import Session

_NO_FILE = (
    "ERR This instance is not configured to use an ACL file. You may want to specify users via the ACL"
    " SETUSER command and then issue a CONFIG REWRITE"
    " (assuming you have a configuration file set) in order to store users in the configuration."
)
_PASSWORD_BITS = 256
_PASSWORD_BITS_MAX = 4096
_LOG_SHOWN = 10


def acl_cat(session: Session, args: list[bytes]) -> bytes:
    """ACL CAT [category]."""
    _takes(args, 3)
    if len(args) == 2:
        return bulk_array([category.encode() for category in CATEGORIES])
    category = args[2].lower().decode("utf-8", "replace")
    if category not in CATEGORIES:
        raise CommandError(f"ERR Unknown category '{quoted(args[2])}'")
    return bulk_array([name.encode() for name, spec in EVERY_SPEC.items() if category in spec.categories])


def acl_setuser(session: Session, args: list[bytes]) -> bytes | None:
    """ACL SETUSER name [rule…]: all of the rules, or none."""
    server = session.server
    user = server.users.change(args[2], args[3:], server.coordinator.keyspace.clock.next())
    after_change(server.connections, [user], session.connection)
    return server.shared_users.confirm(session.connection, [user.name], OK)


def acl_deluser(session: Session, args: list[bytes]) -> bytes | None:
    """ACL DELUSER name [name…]: delete users, end their sessions, and reply with their number."""
    server = session.server
    gone = server.users.delete(args[2:], server.coordinator.keyspace.clock.next())
    after_change(server.connections, gone, session.connection)
    if not gone:
        return integer(0)
    return server.shared_users.confirm(session.connection, [user.name for user in gone], integer(len(gone)))


def acl_getuser(session: Session, args: list[bytes]) -> bytes:
    """ACL GETUSER name."""
    user, resp = session.server.users.find(args[2]), session.connection.resp
    if user is None:
        return NULL[resp]
    root, *others = user.selectors
    pairs = [
        (bulk(b"flags"), set_of([bulk(flag) for flag in user.flags], resp)),
        (bulk(b"passwords"), bulk_array(user.passwords)),
        *_described(root),
        (bulk(b"selectors"), array([mapping(_described(selector), resp) for selector in others])),
    ]
    return mapping(pairs, resp)


def _described(selector: Selector) -> list[tuple[bytes, bytes]]:
    return [
        (bulk(b"commands"), bulk(b" ".join(selector.command_words()))),
        (bulk(b"keys"), bulk(b" ".join(selector.key_words()))),
        (bulk(b"channels"), bulk(b" ".join(selector.channel_words()))),
        (bulk(b"databases"), bulk(selector.database_word())),
    ]


def acl_list(session: Session, args: list[bytes]) -> bytes:
    """ACL LIST."""
    return bulk_array(
        [b"user %b %b" % (user.name, user.describe()) for user in session.server.users.everybody()]
    )


def acl_users(session: Session, args: list[bytes]) -> bytes:
    """ACL USERS."""
    return bulk_array([user.name for user in session.server.users.everybody()])


def acl_whoami(session: Session, args: list[bytes]) -> bytes:
    """ACL WHOAMI."""
    return bulk(session.state.user.name)


def acl_dryrun(session: Session, args: list[bytes]) -> bytes:
    """ACL DRYRUN name command [argument…]: OK, or why the user may not run it."""
    user, request = session.server.users.find(args[2]), args[3:]
    if user is None:
        raise CommandError(f"ERR User '{text_of(args[2])}' not found")
    spec = find(request)
    if spec is None:
        raise CommandError(f"ERR Command '{text_of(request[0])}' not found")
    if not spec.takes(len(request)):
        raise CommandError(wrong_arity(spec.name))
    denial = user.denial(spec, request, session.state.database)
    return OK if denial is None else bulk(bytes_of(denial.all_words))


def acl_genpass(session: Session, args: list[bytes]) -> bytes:
    """ACL GENPASS [bits]: reply with random bits, in hexadecimal digits."""
    _takes(args, 3)
    bits = integer_argument(args[2]) if len(args) == 3 else _PASSWORD_BITS
    if not 0 < bits <= _PASSWORD_BITS_MAX:
        raise CommandError(
            "ERR ACL GENPASS argument must be the number of bits for the output password,"
            f" a positive number up to {_PASSWORD_BITS_MAX}"
        )
    digits = (bits + 3) // 4
    return bulk(os.urandom((digits + 1) // 2).hex()[:digits].encode())


def acl_log(session: Session, args: list[bytes]) -> bytes:
    """ACL LOG [count|RESET]."""
    _takes(args, 3)
    log = session.server.users.log
    if len(args) == 3 and args[2].upper() == b"RESET":
        log.reset()
        return OK
    count = max(0, integer_argument(args[2])) if len(args) == 3 else _LOG_SHOWN
    now_ms = session.server.coordinator.turn.present_ms
    return array([_logged(entry, now_ms, session.connection.resp) for entry in log.entries[:count]])


def _logged(entry: Entry, now_ms: int, resp: int) -> bytes:
    pairs = [
        (b"count", integer(entry.count)),
        (b"reason", bulk(entry.reason.name.lower().encode())),
        (b"context", bulk(entry.context.encode())),
        (b"object", bulk(entry.object)),
        (b"username", bulk(entry.user)),
        (b"age-seconds", score_reply((now_ms - entry.updated_ms) / 1000, resp)),
        (b"client-info", bulk(bytes_of(entry.client))),
        (b"entry-id", integer(entry.number)),
        (b"timestamp-created", integer(entry.created_ms)),
        (b"timestamp-last-updated", integer(entry.updated_ms)),
    ]
    return mapping([(bulk(name), value) for name, value in pairs], resp)


def acl_file(session: Session, args: list[bytes]) -> bytes:
    """ACL LOAD and SAVE: refuse, because there is no ACL file; users are in cluster.toml."""
    raise CommandError(_NO_FILE)


def _takes(args: list[bytes], most: int) -> None:
    """Raise CommandError if there are more arguments."""
    if len(args) > most:
        raise wrong_subcommand(args)


ANSWERS: Mapping[str, Answer] = {
    "acl|cat": acl_cat,
    "acl|deluser": acl_deluser,
    "acl|dryrun": acl_dryrun,
    "acl|genpass": acl_genpass,
    "acl|getuser": acl_getuser,
    "acl|help": documented_help,
    "acl|list": acl_list,
    "acl|load": acl_file,
    "acl|log": acl_log,
    "acl|save": acl_file,
    "acl|setuser": acl_setuser,
    "acl|users": acl_users,
    "acl|whoami": acl_whoami,
}
