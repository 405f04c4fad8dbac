"""Turn writes into a script that a full server runs, so that clients can free it.

With the policy noeviction, such a server refuses transactions, tombstones and the note of a flush. It also
loads no new functions, but it runs a script with the flag allow-oom.
"""

import hiredis

from trio_dynomite.protocol.replies import bulk_array
from trio_dynomite.storage.redis.heads import listed_head
from trio_dynomite.storage.redis.layout import NOTES
from trio_dynomite.storage.redis.library import FORCING, NAME, SOURCE

_FUNCTIONS = SOURCE[SOURCE.index(b"\n") : SOURCE.index(b"redis.register_function")]
_SCRIPT = b"#!lua flags=allow-oom" + _FUNCTIONS + FORCING
_REPLACE = NAME + b"_replace"
_WORDS_MAX = 4000
"""Lua passes at most 8000 arguments to a command."""
_DELETING_WORDS = 8
"""The length of a call of that function with a head and no commands."""


def script_of(commands: list[list[bytes]]) -> bytes:
    """Return the request that runs these commands. Its reply is like that of EXEC."""
    parts = [part for command in commands for part in _parts_of(command)]
    words = [word for part in parts for word in (b"%d" % len(part), *part)]
    return bulk_array((b"EVAL", _SCRIPT, b"0", *words))


def _parts_of(command: list[bytes]) -> list[list[bytes]]:
    name, *words = command
    if name not in (b"MSET", b"DEL"):
        return [command]
    return [[name, *words[at : at + _WORDS_MAX]] for at in range(0, len(words), _WORDS_MAX)]


def split(request: bytes) -> tuple[list[list[bytes]], list[list[bytes]]]:
    """Return the reads and the writes of a bundle or a note."""
    reader = hiredis.Reader()
    reader.feed(request)
    commands: list[list[bytes]] = list(iter(reader.gets, False))
    if commands[-1] != [b"EXEC"]:
        return [], commands
    begin = commands.index([b"MULTI"])
    return commands[:begin], commands[begin + 1 : -1]


def adds_data(command: list[bytes]) -> bool:
    """Whether a write is more than a deletion, a tombstone or a note."""
    if command[0] == b"HSET":
        return command[1] != NOTES and any([listed_head(head).kind is not None for head in command[3::2]])
    if command[0] == b"FCALL":
        return command[1] != _REPLACE or len(command) > _DELETING_WORDS
    return command[0] not in (b"DEL", b"HDEL")
