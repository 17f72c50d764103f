"""Raw Kafka requests. A client library would spend far more CPU time on each new group or producer than the broker does."""

import functools
import time
from collections.abc import Iterable, Mapping, Sequence
from struct import pack, unpack_from
from typing import NamedTuple

TIMEOUT_MS = 15_000
NULL = b"\xff\xff"
CRC_TABLE = [functools.reduce(lambda crc, _: crc >> 1 ^ 0x82F63B78 * (crc & 1), range(8), byte) for byte in range(256)]


class Request(NamedTuple):
    key: int
    version: int
    # In a flexible version, the body begins with the tagged fields of the header.
    body: bytes
    # The position of the error code in the response, after the correlation id. A negative position counts from the end.
    error_at: int | None

    def frame(self, client_id: str) -> bytes:
        return sized(pack(">hhi", self.key, self.version, 0) + string(client_id) + self.body)

    def error(self, response: bytes) -> int:
        return 0 if self.error_at is None else int(unpack_from(">h", response, self.error_at)[0])


class Partition(NamedTuple):
    leader: int
    replicas: list[int]


class Reader:
    def __init__(self, data: bytes) -> None:
        self.data, self.position = data, 0

    def take(self, size: int) -> bytes:
        self.position += size
        return self.data[self.position - size:self.position]

    def integer(self, size: int = 4) -> int:
        return int.from_bytes(self.take(size), "big", signed=True)

    def integers(self) -> list[int]:
        return [self.integer() for _ in range(self.integer())]

    def string(self) -> str:
        return self.take(max(0, self.integer(2))).decode()


def string(text: str | None) -> bytes:
    return NULL if text is None else pack(">h", len(text)) + text.encode()


def compact_string(text: str) -> bytes:
    return varint(len(text) + 1) + text.encode()


def sized(data: bytes) -> bytes:
    return pack(">i", len(data)) + data


def array(items: Iterable[bytes]) -> bytes:
    listed = list(items)
    return pack(">i", len(listed)) + b"".join(listed)


def varint(value: int) -> bytes:
    return bytes([value]) if value < 128 else bytes([value & 127 | 128]) + varint(value >> 7)


def one_partition(topic: str, partition: int) -> bytes:
    return pack(">i", 1) + string(topic) + pack(">ii", 1, partition)


def batch(key: bytes, value: bytes, producer: bytes | None = None, is_transactional: bool = False) -> bytes:
    """A batch of one record. `producer` is the encoded id and epoch."""
    now = time.time_ns() // 1_000_000
    record = b"\0\0\0" + varint(2 * len(key)) + key + varint(2 * len(value)) + value + b"\0"
    body = (pack(">hiqq", 16 * is_transactional, 0, now, now) + (producer + bytes(4) if producer else b"\xff" * 14)
            + pack(">i", 1) + varint(2 * len(record)) + record)
    crc = 0xFFFFFFFF
    for byte in body:
        crc = CRC_TABLE[crc & 255 ^ byte] ^ crc >> 8
    return bytes(8) + sized(pack(">ibI", -1, 2, crc ^ 0xFFFFFFFF) + body)


def api_versions(library: str) -> Request:
    return Request(18, 3, b"\0" + compact_string(library) + compact_string("1") + b"\0", 0)


def metadata(topics: Iterable[str]) -> Request:
    return Request(3, 0, array(map(string, topics)), None)


def parse_metadata(response: bytes) -> dict[tuple[str, int], Partition]:
    reader, partitions = Reader(response), {}
    for _ in range(reader.integer()):
        _node, _host, _port = reader.integer(), reader.string(), reader.integer()
    for _ in range(reader.integer()):
        _error, topic = reader.integer(2), reader.string()
        for _ in range(reader.integer()):
            _error, index = reader.integer(2), reader.integer()
            partitions[topic, index] = Partition(reader.integer(), reader.integers())
            _isr = reader.integers()
    return partitions


def produce(topic: str, partition: int, records: bytes, transactional_id: str | None = None) -> Request:
    head = string(transactional_id) + pack(">hi", -1, TIMEOUT_MS)
    return Request(0, 3, head + one_partition(topic, partition) + sized(records), 14 + len(topic))


def fetch(topic: str, partition: int, offset: int) -> Request:
    """Reads committed records, and opens a fetch session."""
    head = pack(">iiiibii", -1, 200, 1, 1 << 16, 1, 0, 0)
    return Request(1, 7, head + one_partition(topic, partition) + pack(">qqii", offset, -1, 1 << 16, 0), 24 + len(topic))


def list_offsets(topic: str, partition: int, time_ms: int) -> Request:
    return Request(2, 1, pack(">i", -1) + one_partition(topic, partition) + pack(">q", time_ms), -18)


def find_coordinator(key_type: int) -> Request:
    return Request(10, 1, string("any") + bytes([key_type]), 4)


def offset_commit(group: str, topic: str) -> Request:
    return Request(8, 5, string(group) + pack(">ih", -1, 0) + one_partition(topic, 0) + bytes(8) + NULL, -2)


def join_classic_group(group: str, topic: str) -> Request:
    protocols = array([string("range") + sized(bytes(2) + array([string(topic)]) + sized(b""))])
    return Request(11, 0, string(group) + pack(">ih", 6000, 0) + string("consumer") + protocols, 0)


def join_consumer_group(group: str, topic: str) -> Request:
    member = compact_string(group) + compact_string(f"member-of-{group}") + pack(">ibbi", 0, 0, 0, 6000)
    return Request(68, 0, b"\0" + member + b"\2" + compact_string(topic) + b"\0\1\0", 5)


def init_producer_id(transactional_id: str | None) -> Request:
    return Request(22, 1, string(transactional_id) + pack(">i", TIMEOUT_MS), 4)


def parse_producer(response: bytes) -> bytes:
    return response[6:16]


def add_partition_to_txn(transactional_id: str, producer: bytes, topic: str, partition: int) -> Request:
    return Request(24, 1, string(transactional_id) + producer + one_partition(topic, partition), -2)


def end_txn(transactional_id: str, producer: bytes, commits: bool) -> Request:
    return Request(26, 1, string(transactional_id) + producer + bytes([commits]), 4)


def create_topics(topics: Mapping[str, Mapping[str, str]]) -> Request:
    """Each topic gets one partition, three replicas and the given settings."""
    entries = (string(name) + pack(">ihi", 1, 3, 0) + array(string(key) + string(value) for key, value in settings.items())
               for name, settings in topics.items())
    return Request(19, 2, array(entries) + pack(">ib", TIMEOUT_MS, 0), None)


def parse_created_topics(response: bytes) -> dict[str, str]:
    """The error of each topic that was refused."""
    reader, errors = Reader(response[4:]), {}
    for _ in range(reader.integer()):
        name, code, message = reader.string(), reader.integer(2), reader.string()
        if code:
            errors[name] = f"error code {code}: {message}"
    return errors


def delete_topics(topics: Iterable[str]) -> Request:
    return Request(20, 1, array(map(string, topics)) + pack(">i", TIMEOUT_MS), None)


def parse_deleted_topics(response: bytes) -> dict[str, int]:
    """The error code of each topic."""
    reader = Reader(response[4:])
    return {reader.string(): reader.integer(2) for _ in range(reader.integer())}


def reassign(topic: str, partition: int, replicas: Sequence[int]) -> Request:
    entry = pack(f">ib{len(replicas)}i", partition, len(replicas) + 1, *replicas)
    return Request(45, 0, b"\0" + pack(">i", TIMEOUT_MS) + b"\2" + compact_string(topic) + b"\2" + entry + bytes(3), 5)


def elect_preferred_leaders() -> Request:
    return Request(43, 1, pack(">bii", 0, -1, TIMEOUT_MS), 4)
