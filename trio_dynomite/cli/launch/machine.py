"""Find out which addresses belong to this machine."""

import socket


def is_own_address(host: str) -> bool:
    """Whether `host` is, or resolves to, an address of this machine to which a socket can be bound."""
    try:
        found = socket.getaddrinfo(host, 0, type=socket.SOCK_STREAM)
    except OSError:
        return False
    return any(_can_bind(family, address) for family, _, _, _, address in found)


def resolves(host: str) -> bool:
    """Whether `host` is an address, or a name that can be resolved now."""
    try:
        socket.getaddrinfo(host, 0, type=socket.SOCK_STREAM)
    except OSError:
        return False
    return True


def _can_bind(family: int, address: tuple[object, ...]) -> bool:
    try:
        with socket.socket(family, socket.SOCK_STREAM) as probe:
            probe.bind(address)
    except OSError:
        return False
    return True
