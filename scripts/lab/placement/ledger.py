"""A producer that knows the offset of each record. It never retries or reconnects, which would hide a failed request."""

import socket
import struct
import time
from collections.abc import Sequence
from contextlib import suppress

from lab.brokers import call, framed, text

from ..process import Failed

PRODUCE, FETCH = 0, 1
IN_FLIGHT_MAX = 16
# The broker sets the offset and the leader epoch before this position of a batch.
MAGIC_AT = 16


class Ledger:
    """Each request appends the same numbered record to all partitions of one topic, with acks=all."""

    def __init__(self, topic: str, partitions: int) -> None:
        self.topic, self.number = topic, 0
        # By partition, the batches that have survived the earlier power cuts.
        self.logs: list[list[bytes]] = [[] for _ in range(partitions)]
        self.sent: list[bytes] = []
        self.acknowledged, self.received = 0, b""

    def connect(self, port: int) -> socket.socket:
        self.connection = socket.create_connection(("127.0.0.1", port))
        self.connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return self.connection

    def send(self) -> None:
        if len(self.sent) - self.acknowledged >= IN_FLIGHT_MAX:
            return
        self.number += 1
        records = batch(self.number)
        self.sent.append(records[MAGIC_AT:])
        parts = b"".join(struct.pack(">ii", number, len(records)) + records for number in range(len(self.logs)))
        head = struct.pack(">hhii", -1, -1, 60_000, 1) + text(self.topic) + struct.pack(">i", len(self.logs))
        self.connection.sendall(framed(PRODUCE, 3, head + parts))

    def receive(self) -> None:
        """Checks the responses that have arrived."""
        with suppress(BlockingIOError):
            while data := self.connection.recv(1 << 16, socket.MSG_DONTWAIT):
                self.received += data
            raise Failed(f"the broker closed the connection of the producer of {self.topic}")
        while len(self.received) >= (size := 4 + int.from_bytes(self.received[:4], "big")):
            partitions, self.received = self.received[18 + len(self.topic):size - 4], self.received[size:]
            for number, error, offset, _ in struct.iter_unpack(">ihqq", partitions):
                if (error, offset) != (0, due := len(self.logs[number]) + self.acknowledged):
                    raise Failed(f"{self.topic}-{number}: the produce for offset {due} got error {error} and offset {offset}")
            self.acknowledged += 1

    def verify(self, address: str, from_start: bool) -> None:
        """Call this after each restart. Without `from_start`, it reads only the records since the previous call."""
        for number, log in enumerate(self.logs):
            start = 0 if from_start else len(log)
            found = self.read(address, number, start)
            if why := why_wrong(found, log[start:] + self.sent, len(log) - start + self.acknowledged):
                raise Failed(f"{self.topic}-{number}, from offset {start}: {why}")
            log += self.sent[:start + len(found) - len(log)]
        self.sent, self.acknowledged, self.received = [], 0, b""

    def read(self, address: str, partition: int, start: int) -> list[bytes]:
        found: list[bytes] = []
        head = struct.pack(">iiiibi", -1, 0, 0, 1 << 20, 0, 1) + text(self.topic)
        while True:
            due = start + len(found)
            response = call(address, FETCH, 4, head + struct.pack(">iiqi", 1, partition, due, 1 << 20))[14 + len(self.topic):]
            _, error, _, _, _, size = struct.unpack_from(">ihqqii", response)
            if error:
                raise Failed(f"{self.topic}-{partition}: the fetch at offset {due} got error {error}")
            if size <= 0:
                return found
            records, at = response[-size:], 0
            while (end := at + 12 + int.from_bytes(records[at + 8:at + 12], "big")) <= size:
                if (offset := int.from_bytes(records[at:at + 8], "big")) != start + len(found):
                    raise Failed(f"{self.topic}-{partition}: found offset {offset} instead of {start + len(found)}")
                found.append(records[at + MAGIC_AT:end])
                at = end
            if not at:
                raise Failed(f"{self.topic}-{partition}: the batch at offset {due} is incomplete")


def why_wrong(found: Sequence[bytes], sent: Sequence[bytes], acknowledged: int) -> str:
    """Empty if the log is a prefix of the sent records that includes all acknowledged records."""
    for index, record in enumerate(found):
        if index >= len(sent) or record != sent[index]:
            return f"record {index} is not the record that was sent for this position"
    return f"{acknowledged - len(found)} acknowledged records are lost" if len(found) < acknowledged else ""


def batch(number: int) -> bytes:
    now_ms = int(time.time() * 1000)
    # A record of 14 bytes, with no key, a value of 8 bytes and no headers. Lengths are zigzag-encoded.
    record = bytes([28, 0, 0, 0, 1, 16]) + struct.pack(">qb", number, 0)
    checked = struct.pack(">hiqqqhii", 0, 0, now_ms, now_ms, -1, -1, -1, 1) + record
    return struct.pack(">qiibI", 0, len(checked) + 9, -1, 2, crc32c(checked)) + checked


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return crc ^ 0xFFFFFFFF
