"""The keyword arguments of clients and locks, with their types. `options.py` checks and converts them."""

from collections.abc import Mapping, Sequence
from os import PathLike
from ssl import VerifyMode
from typing import Any, Protocol, TypedDict, runtime_checkable

from trio_dynomite.client.topology import Topology
from trio_dynomite.model import Level

File = str | PathLike[str]


@runtime_checkable
class CredentialProvider(Protocol):
    """A source of logins that change, such as one of redis-py's providers."""

    def get_credentials(self) -> tuple[str] | tuple[str, str]:
        """(password,) or (username, password), for one new connection."""


class IgnoredSettings(TypedDict, total=False):
    """Settings of redis-py that this client does not need."""

    health_check_interval: float | None
    lib_name: str | None
    lib_version: str | None
    max_connections: int | None
    protocol: int | str | None
    retry: object
    retry_on_error: Sequence[type[Exception]] | None
    retry_on_timeout: bool | None
    single_connection_client: bool | None
    socket_keepalive: bool | None
    socket_keepalive_options: Mapping[int, int | bytes] | None
    ssl_check_hostname: bool | None  # a certificate that is verified must always name its host


class CommonSettings(IgnoredSettings, total=False):
    """What `Dynomite` and `from_url` both take beyond their named parameters."""

    rack: str | None
    datacenter: str | None
    level: str | Level | None
    timeout: float | None
    connect_timeout: float | None
    hedge: bool | None
    encoding: str | None
    encoding_errors: str | None
    username: str | bytes | None
    credential_provider: CredentialProvider | None
    client_name: str | bytes | None
    compress: int | None
    cache: int | None
    refresh: float | None
    silence: float | None
    tls: bool | None
    tls_ca: File | None
    tls_cert: File | None
    tls_key: File | None
    tls_verify: bool | None
    topology: Topology | None
    admin_token: str | None
    partitioner: str | None
    hash_tag: str | None
    node_port: int | None
    # redis-py's names
    socket_timeout: float | None
    socket_connect_timeout: float | None
    charset: str | None
    errors: str | None
    ssl: bool | None
    ssl_ca_certs: File | None
    ssl_certfile: File | None
    ssl_keyfile: File | None
    ssl_cert_reqs: str | VerifyMode | None


class HostSettings(CommonSettings, total=False):
    """What `Dynomite` takes beyond its named parameters."""

    unix_socket_path: File | None


class UrlSettings(CommonSettings, total=False):
    """What `from_url` takes beyond its named parameters."""

    db: int | None
    password: str | bytes | None


class Settings(UrlSettings, total=False):
    """The settings of a client, as the type of a dict. Each is a keyword argument, and None is its default.

    A name or a type that is wrong raises DataError when the client is made. redis-py's names work, too.

    Args:
        rack, datacenter: Where this program runs. Reads prefer those nodes, and writes that datacenter. By
            default $LOCAL_RACK and $LOCAL_DATACENTER.
        level: A consistency level, such as "DC_QUORUM"; by default that of the nodes.
        timeout: Seconds for a whole call with its retries; 5. A blocking command adds its own.
        connect_timeout: Seconds for a new connection; 2.
        hedge: Ask a second replica when a read is slower than 95 % of the others.
        decode_responses: Return `str` instead of `bytes`.
        encoding, encoding_errors: How text is converted; "utf-8" and "surrogateescape", which loses nothing.
        db: The number of the database; 0.
        username, password: The login.
        credential_provider: An object whose `get_credentials()` gives the login for each new connection.
        client_name: The name of the connections in CLIENT LIST.
        compress: Compress values of at least this many bytes; 0 for none.
        cache: Keep the values of this many keys in the client, until a node reports a change; 0 for none.
        refresh: Seconds between two requests for the topology; 10.
        silence: Seconds after which a node with overdue replies is avoided; 0.4.
        tls, tls_verify: Use TLS; check the nodes' certificates, which is the default.
        tls_ca: A file of trusted certificate authorities; by default those of the machine.
        tls_cert, tls_key: The files of this client's own certificate.
        topology: A fixed topology from `topology.of_tokens`, for nodes that do not report theirs.
        admin_token: Sent with requests for a token map, if the admin port needs one for reading.
        partitioner: The hash function of a token map; "murmur".
        hash_tag, node_port: The two characters around the hashed part of a key, and the nodes' client port
            (8102), where a token map lacks them.

    Example:
        >>> from trio_dynomite.client.sync import Dynomite, Settings
        >>> settings: Settings = {"level": "DC_QUORUM", "timeout": 10}
        >>> with Dynomite.from_url("dyno://db1,db2", **settings) as db:
        ...     db.ping()
        True
    """

    decode_responses: bool


class LockSettings(TypedDict, total=False):
    """redis-py's arguments of a lock, which `lock` takes beyond its named parameters."""

    timeout: float | None
    blocking: bool
    blocking_timeout: float | None
    thread_local: bool
    raise_on_release_error: bool
    lock_class: type[Any] | None
