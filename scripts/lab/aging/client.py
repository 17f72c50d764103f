"""Sends pipelined requests to the leaders of partitions."""

import contextlib
import socket
import ssl
import time
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping
from typing import TypeVar

from ..loopback import CA_FILE, HOST, PARTITIONS, LoopbackNode
from . import wire

TLS = ssl.create_default_context(cafile=CA_FILE)
TIMEOUT, ATTEMPTS = 30, 5
OFFSETS_TOPIC, TRANSACTIONS_TOPIC = "__consumer_offsets", "__transaction_state"
Key = TypeVar("Key")
TopicPartition = tuple[str, int]


def coordinator(topic: str, name: str) -> TopicPartition:
    """The partition of a group or a transactional id, from Java's String.hashCode."""
    code = 0
    for byte in name.encode():
        code = (31 * code + byte) & 0xFFFFFFFF
    return topic, (min(code, (1 << 32) - code) & 0x7FFFFFFF) % PARTITIONS


class Connection:
    def __init__(self, node: LoopbackNode, uses_tls: bool) -> None:
        self.socket = socket.create_connection((HOST, node.tls_port if uses_tls else node.port), TIMEOUT)
        if uses_tls:
            self.socket = TLS.wrap_socket(self.socket, server_hostname=HOST)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input = self.socket.makefile("rb")

    def send(self, requests: Iterable[wire.Request]) -> None:
        self.socket.sendall(b"".join(request.frame("aging") for request in requests))

    def receive(self) -> bytes:
        return self.read(int.from_bytes(self.read(4), "big"))[4:]

    def read(self, size: int) -> bytes:
        data = self.input.read(size)
        if len(data) < size:
            raise ConnectionError("the broker closed the connection")
        return data

    def close(self) -> None:
        self.input.close()
        self.socket.close()


class Client:
    """For use by one thread. `errors` counts the requests that failed in all attempts.

    A broker executes most requests of one connection in sequence. With a larger `pool_size`, they share their syncs.
    Only the first connection of a pool uses TLS: on a busy machine, dozens of handshakes would outlast the idle timeout."""

    def __init__(self, nodes: Iterable[LoopbackNode], pool_size: int = 1) -> None:
        self.nodes, self.pool_size, self.errors = {node.number: node for node in nodes}, pool_size, Counter[str]()
        self.pools: dict[int, list[Connection]] = {}
        self.partitions: dict[TopicPartition, wire.Partition] = {}

    def exchange(self, by_node: Mapping[int, Mapping[Key, wire.Request]]) -> dict[Key, bytes]:
        """Sends all requests before it reads a response. The responses of a node that fails are missing."""
        responses = {}
        for node, requests in by_node.items():
            with self.disconnect_on_error(node):
                pool, listed = self.pools.setdefault(node, []), list(requests.values())
                for index in range(min(self.pool_size, len(listed))):
                    if index == len(pool):
                        pool.append(Connection(self.nodes[node], uses_tls=index == 0))
                    pool[index].send(listed[index::self.pool_size])
        for node in by_node.keys() & self.pools.keys():
            with self.disconnect_on_error(node):
                for index, key in enumerate(by_node[node]):
                    responses[key] = self.pools[node][index % self.pool_size].receive()
        return responses

    @contextlib.contextmanager
    def disconnect_on_error(self, node: int) -> Iterator[None]:
        try:
            yield
        except OSError:
            for connection in self.pools.pop(node):
                connection.close()

    def call(self, request: wire.Request) -> bytes:
        """Asks node 1, which is always running. A retry replaces a connection that was closed as idle."""
        for _ in range(ATTEMPTS):
            if responses := self.exchange({1: {0: request}}):
                return responses[0]
        raise ConnectionError(f"node 1 did not respond to a request with API key {request.key}")

    def route(self, requests: Mapping[Key, tuple[TopicPartition, wire.Request]]) -> dict[Key, bytes]:
        """Sends each request to the leader of its partition, with retries. Returns the successful responses."""
        responses: dict[Key, bytes] = {}
        pending = dict.fromkeys(requests, "no response")
        for attempt in range(ATTEMPTS):
            time.sleep(0.1 * attempt)
            needed = {requests[key][0] for key in pending}
            if attempt or not needed <= self.partitions.keys():
                self.partitions = wire.parse_metadata(self.call(wire.metadata({topic for topic, _ in needed})))
            by_leader: dict[int, dict[Key, wire.Request]] = defaultdict(dict)
            for key in pending:
                if (partition := self.partitions.get(requests[key][0])) and partition.leader >= 0:
                    by_leader[partition.leader][key] = requests[key][1]
            for key, response in self.exchange(by_leader).items():
                if code := requests[key][1].error(response):
                    pending[key] = f"error code {code}"
                else:
                    responses[key] = response
                    del pending[key]
            if not pending:
                break
        self.errors.update(f"API {requests[key][1].key}, {reason}" for key, reason in pending.items())
        return responses
