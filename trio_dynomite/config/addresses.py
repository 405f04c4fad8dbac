"""Properties of addresses."""

import ipaddress


def is_loopback(host: str) -> bool:
    """Whether `host` always means this machine."""
    address = _address(host)
    address = getattr(address, "ipv4_mapped", None) or address  # as a socket at "::" sees IPv4
    return host.lower() == "localhost" or (address is not None and address.is_loopback)


def is_wildcard(host: str) -> bool:
    """Whether `host` means all addresses of a machine. Other machines cannot connect to such an address."""
    address = _address(host)
    return address is not None and address.is_unspecified


def host_of(address: str) -> str:
    """Return the host in an address like `127.0.0.1:8102` or `[::1]:8102`."""
    return address.rpartition(":")[0].strip("[]")


def _address(host: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address | None:
    try:
        return ipaddress.ip_address(host)
    except ValueError:
        return None
