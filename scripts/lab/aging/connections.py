"""Short-lived connections, each with its own source address, client id and library name."""

import contextlib
import itertools
import select
import socket
import struct

from ..loopback import HOST
from . import wire
from .client import TIMEOUT, TLS

CLEAN, RESET, HALF_OPEN = ENDINGS = "clean", "reset", "half-open"
IP_BIND_ADDRESS_NO_PORT = 24
PARTIAL_REQUEST = wire.api_versions("partial").frame("partial")[:-5]


class ConnectionChurn:
    """A half-open connection goes silent in the middle of a request, as if its host had died. The broker must close it."""

    def __init__(self) -> None:
        self.numbers, self.hangups = itertools.count(), select.poll()
        self.half_open: dict[int, socket.socket] = {}

    def run(self, port: int, uses_tls: bool, ending: str, count: int) -> int:
        """Opens `count` connections and ends them. Returns the number of connections that got a response."""
        opened, served = [], 0
        for _ in range(count):
            with contextlib.suppress(OSError):
                opened.append(self.open(port, uses_tls))
        for connection in opened:
            with connection, contextlib.suppress(OSError):
                if connection.recv(1 << 14):
                    self.end(connection, ending)
                    served += 1
        return served

    def open(self, port: int, uses_tls: bool) -> socket.socket:
        number, connection = next(self.numbers), socket.socket()
        connection.settimeout(TIMEOUT)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        # With one source address, sockets in TIME_WAIT would use up the local ports.
        connection.setsockopt(socket.IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, 1)
        connection.bind((f"127.{1 + (number >> 16) % 250}.{number >> 8 & 255}.{number & 255}", 0))
        connection.connect((HOST, port))
        if uses_tls:
            connection = TLS.wrap_socket(connection, server_hostname=HOST)
        connection.sendall(wire.api_versions(f"library-{number}").frame(f"client-{number}"))
        return connection

    def end(self, connection: socket.socket, ending: str) -> None:
        if ending != CLEAN:
            connection.sendall(PARTIAL_REQUEST)
        if ending == RESET:
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        if ending == HALF_OPEN:
            descriptor = connection.detach()
            self.half_open[descriptor] = socket.socket(fileno=descriptor)
            self.hangups.register(descriptor, select.POLLRDHUP)

    def release_closed(self) -> None:
        """Releases the half-open connections that the broker has closed."""
        for descriptor, _ in self.hangups.poll(0):
            self.hangups.unregister(descriptor)
            self.half_open.pop(descriptor).close()
