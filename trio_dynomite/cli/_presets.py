"""The setups of `init`: their files, and what each can lose. Pure."""

import json
from collections.abc import Sequence
from typing import NamedTuple

CACHE, QUEUE, DATABASE = "cache", "queue", "database"
PURPOSES = (CACHE, QUEUE, DATABASE)
COPIES = 3

_IN_MEMORY = """
[consistency] # reply as soon as one node has answered
read = "DC_ONE"
write = "DC_ONE"

[storage]
engine = "memory" # nothing is saved to disk
{path}
[limits]
max_memory = "1gb" # for the keys of each node; its process needs 1.5 times as much, plus 100 MB
max_memory_policy = "allkeys-lru" # above that, evict the least recently used keys
"""
_OWN_PATH = "path = {path} # so that its nodes leave the directories of other setups alone\n"
_ON_DISK = """
[consistency] # reply when a majority of the racks has answered
read = "DC_QUORUM"
write = "DC_QUORUM"
{closing}
[storage]
engine = "rocksdb" # on disk
path = {path} # relative to the working directory; each node has its own directory in it

[rocksdb]
durability = "always" # sync before the reply; "everysec" is faster, but a power failure can lose a second
"""
_CLOSING = "close_on_unknown = true # workers survive a lost connection, but may exit on the error UNKNOWN\n"
_LOCAL_BACKUPS = """\
backup_every = "1d" # at midnight in UTC; each node keeps its newest two
backup_path = {path} # lost with the machine; docs/backups.md keeps them elsewhere
"""
_BACKUP_PATH = "backup_path = {path} # for BGSAVE and backup --node\n"
_BACKUPS = """
[backup] # of the whole cluster; docs/backups.md says how to restore one
{destination} # a directory that all nodes share, or a folder in a bucket
every = "1d" # at midnight in UTC; the newest seven stay
"""
_NO_DESTINATION = '# `status` warns until you set this:\n# destination = "s3://bucket/folder"'
_TLS = """\

[tls] # certificates are made by: trio-dynomite certs init, trio-dynomite certs node
ports = ["client_port", "admin_port"]
"""


class Setup(NamedTuple):
    """What a file is written from."""

    purpose: str
    nodes: int
    hosts: Sequence[str]
    """One for each node, or none if all run on this machine."""
    port: int
    has_tls: bool
    secret: str
    admin_token: str
    password: str | None
    """With the two before it, the names of files beside the configuration."""
    data: str
    backups: str
    """With the one before it, directories of each node."""
    destination: str | None
    """Of the cluster's backups."""


def text(setup: Setup) -> str:
    """Return the configuration."""
    from trio_dynomite.config.upgrade import NEW_FILE

    parts = [
        f"# A trio-dynomite {setup.purpose}. To see every setting:  trio-dynomite init --full FILE\n",
        f"{NEW_FILE}\n",
        f'\n[cluster]\nname = "{setup.purpose}" # choose it before the first start\n',
        f"base_port = {setup.port} # for clients; {setup.port + 1} is for the other nodes,"
        f" {setup.port + 2} for HTTP on loopback\n",
    ]
    if setup.nodes > 1:  # with seeds, a new node that is alone would refuse quorums until it meets another
        parts.append("seeds = [] # lets nodes join and leave later\n")
    if 1 < setup.nodes <= COPIES:  # across shards, a large transaction outlasts the timeouts of libraries
        parts.append('primaries = "one rack" # one node runs all scripts and transactions, which is faster\n')
    elif setup.nodes > COPIES:  # the user may yet divide them into datacenters
        parts.append('primaries = "auto" # "one rack" while each rack has one node, and otherwise "spread"\n')
    on_disk = _ON_DISK.format(path=_quoted(setup.data), closing=_CLOSING if setup.purpose == QUEUE else "")
    own_path = "" if setup.data == "data" else _OWN_PATH.format(path=_quoted(setup.data))
    parts.append(_IN_MEMORY.format(path=own_path) if setup.purpose == CACHE else on_disk)
    if setup.purpose == DATABASE:
        local = _LOCAL_BACKUPS if setup.destination is None else _BACKUP_PATH
        parts.append(local.format(path=_quoted(setup.backups)))
    if setup.destination is not None:
        parts.append(_BACKUPS.format(destination=f"destination = {_quoted(setup.destination)}"))
    elif setup.purpose == DATABASE:
        parts.append(_BACKUPS.format(destination=_NO_DESTINATION))
    if setup.password is not None:
        parts.append(f"\n[access]\nrequirepass = {_file(setup.password)} # the password of clients\n")
    parts.append(f"\n[admin]\ntoken = {_file(setup.admin_token)} # for commands such as drain and backup\n")
    parts.append(f"\n[peers]\nsecret = {_file(setup.secret)} # nodes without it cannot join\n")
    if setup.hosts or setup.has_tls:
        parts.append('tls = "all" # encrypt the connections between nodes\n')
    if setup.has_tls:
        parts.append(_TLS)
    parts.append("\n# Each rack holds a full copy of the data, which its nodes share.")
    return "".join(parts) + node_tables(setup.nodes, setup.hosts)


def node_tables(nodes: int, hosts: Sequence[str] = ()) -> str:
    """Return the `[[nodes]]` tables. The nodes take turns in up to three racks."""
    tables = [f'\n[[nodes]]\nname = "node{at + 1}"\nrack = "rack{at % COPIES + 1}"\n' for at in range(nodes)]
    for at, host in enumerate(hosts):
        tables[at] += f"host = {_quoted(host)}\n"
    return "".join(tables)


def _file(name: str) -> str:
    return f"{{ file = {_quoted(name)} }}"


def _quoted(value: str) -> str:
    return json.dumps(value, ensure_ascii=False)


def losses(purpose: str, nodes: int, machines: int, *, has_destination: bool) -> list[str]:
    """Return sentences on the acknowledged writes that this setup can lose.

    `has_destination` says that the user has chosen one, which may be elsewhere."""
    what = (
        "All writes since the last backup that you copied elsewhere" if purpose == DATABASE else "Everything"
    )
    if has_destination:
        what = f"All writes since the last backup{' that is kept elsewhere' * (machines == 1)}"
    if purpose == CACHE:
        return [
            f"{what}, when {'all nodes stop' if nodes > 1 else 'the node stops'}, also gracefully.",
            "The least recently used keys, when a node holds 1 GB (limits.max_memory).",
            *["The latest writes of a node that fails or is cut off."] * (nodes > 1),
        ]
    if machines == 1:
        return [
            "Nothing in a crash or a power failure.",
            f"{what}, if this machine or its disk is lost.",
        ]
    return [
        "Nothing when nodes crash, all machines lose power, or one machine is lost.",
        *["The latest writes, if two racks lose their disks together."] * (nodes >= COPIES),
        f"{what}, if all racks lose their disks.",
    ]


def cautions(purpose: str, nodes: int) -> list[str]:
    """Return sentences on what this number of nodes cannot do."""
    if nodes == 1:
        return ["One node has no replica, so nothing is served while it is down."]
    if nodes < COPIES and purpose != CACHE:
        return ["A quorum of two nodes needs both, so requests fail while either is down. Use three."]
    if nodes > COPIES and nodes % COPIES:
        return [
            "The three racks differ in size, and the smallest must still hold all data."
            " Capacity grows with each third node."
        ]
    return []
