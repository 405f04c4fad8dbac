"""Find ports for new nodes on this machine."""

import socket

FIRST_PORT = 7100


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
