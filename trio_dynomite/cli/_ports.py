"""Find ports for new nodes on this machine."""

import socket

FIRST_PORT = 7100
_NEXT = 100


def free_base(count: int) -> int:
    """A base port from which `count` ports, and their shard ports, are free; the first if there is none."""
    bases = range(FIRST_PORT, FIRST_PORT + 50 * _NEXT, _NEXT)
    return next((base for base in bases if are_free(range(base, base + count))), FIRST_PORT)


def are_free(ports: range) -> bool:
    """Whether nothing listens at these ports, nor at their shard ports."""
    from trio_dynomite.config.nodes import ABOVE

    return all(_is_free(port) and _is_free(port + ABOVE) for port in ports)


def _is_free(port: int) -> bool:
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True
