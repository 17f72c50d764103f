"""Kafka and Ringlog, which use one data directory in turns, and requests to them."""

import re
import socket
import struct

import lab

# Lines of every start and stop of Kafka, and of a start on a slow machine.
USUAL = ("is deprecated", "Performing controller activation", "is not recommended", "No meta.properties file",
         "Attempting to close NetworkClient", "Exceptionally slow controller event", "controller event queue overloaded",
         "channel manager timed out before sending the request",
         "Unexpected error handling request RequestHeader(apiKey=CONTROLLER_REGISTRATION")


class Node(lab.Node):
    def complaints(self):
        lines = self.log.read_text(errors="replace").splitlines()
        complaints = [line for line, next in zip(lines, [*lines[1:], ""])
                      if re.search(r" (WARN|ERROR|FATAL) ", line) and not is_early(next)]
        return [line for line in complaints if not any(usual in line for usual in USUAL)]


def is_early(reason):
    """While Kafka starts, it may refuse a producer's first batch, and then miss it before the next one. The producer sends
    both again."""
    numbers = re.search(r"Out of order .*: (\d+) \(incoming seq\. number\), (\d+) \(current end", reason)
    return numbers is not None and int(numbers[1]) > int(numbers[2]) + 1


def framed(key, version, request, client_id=None):
    """A request without flexible fields, with its header and its length."""
    client = struct.pack(">h", -1) if client_id is None else text(client_id)
    request = struct.pack(">hhi", key, version, 1) + client + request
    return struct.pack(">i", len(request)) + request


def call(address, key, version, request, timeout=30):
    """The answer to a request without flexible fields."""
    host, port = address.split(":")
    with socket.create_connection((host, int(port)), timeout) as connection, connection.makefile("rb") as answer:
        connection.sendall(framed(key, version, request))
        size, = struct.unpack(">i", answer.read(4))
        return answer.read(size)[4:]


def text(value):
    return struct.pack(">h", len(value)) + value.encode()
