"""The class of `beacon.pyx` that Python code uses."""

from socket import socket

from trio_dynomite.membership.beacon import Beacon
from trio_dynomite.membership.messages import Address

class Speaker:
    beacon: Beacon

    def __init__(self, beacon: Beacon, sock: socket) -> None: ...
    def load(self, messages: list[list[bytes]], addresses: list[Address]) -> None: ...
    def run(self, stop: int) -> None: ...
