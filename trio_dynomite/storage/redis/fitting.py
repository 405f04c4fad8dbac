"""Steps of the handshake which check that the server's data was written with the node's settings.

They come before the session, which already changes keys while it begins.
"""

import re

from trio_dynomite.storage.redis.layout import NOTES
from trio_dynomite.storage.remote.listed import PARTITIONER
from trio_dynomite.storage.servers.handshake import Step, packed


def partitioner_step(fingerprint: bytes) -> Step:
    """Return the step that refuses data whose heads are in other slots. Older versions have left no note."""

    def compare(reply: bytes) -> str:
        found = reply.partition(b"\r\n")[2][:-2] if reply[:1] == b"$" else b""
        if found in (b"", fingerprint):
            return ""
        return (
            f"has data of cluster.partitioner and hash_tag {found.decode(errors='replace')!r}, not"
            f" {fingerprint.decode()!r}: change the setting back, or give the node an empty server"
        )

    return Step(packed("HGET", NOTES, PARTITIONER), compare)


def database_step(database: int) -> Step:
    """Return the step that refuses an empty database of a managed server, if another has the node's data."""

    def compare(reply: bytes) -> str:
        used = [int(number) for number in re.findall(rb"^db(\d+):keys=[1-9]", reply, re.MULTILINE)]
        if not used or database in used:
            return ""
        return (
            f"has this node's data in database {used[0]}, but redis.database is {database}: change the"
            " setting back, or move the node's directory away to start empty"
        )

    return Step(packed("INFO", "keyspace"), compare)
