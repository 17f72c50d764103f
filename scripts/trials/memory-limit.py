#!/usr/bin/env python3
"""Checks that a broker survives many partitions, connections and stalled consumers within the memory limit of its cgroup.

The stalled consumers request up to 50 MiB of local or remote records, never read them, and reconnect if they are closed. The
other connections first idle, and then produce at the same time. Last, a tenth of them leave a large Metadata response unread.
In each phase, a healthy client must still produce, and read local and remote records.
"""

import argparse
import contextlib
import random
import re
import resource
import select
import socket
import tempfile
import threading
import time
import urllib.request
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from struct import pack

from lab import Failed, Ringlog
from lab.aging import wire
from lab.aging.cgroups import Cgroup, memory_cgroups

SETTINGS = """
remote.log.storage.system.enable=true
remote.log.manager.task.interval.ms=1000
log.initial.task.delay.ms=1000
log.retention.check.interval.ms=1000
rlmm.config.remote.log.metadata.topic.replication.factor=1
rlmm.config.remote.log.metadata.topic.min.isr=1
"""
TIERED = {"remote.storage.enable": "true", "segment.bytes": str(12 << 20), "local.retention.bytes": "1"}
# Each of the topics `local` and `remote` has 600 MB to read, so neither the cache nor the page cache can hold them.
READ_PARTITIONS, BATCHES, BATCH_BYTES = 50, 24, 500_000
EARLIEST_LOCAL = -4
PATIENCE_SECONDS = 120


def receive(connection: socket.socket, size: int) -> bytes:
    data = bytearray()
    while len(data) < size:
        if not (more := connection.recv(size - len(data))):
            raise Failed("the broker has closed the connection of a client that reads its responses")
        data += more
    return bytes(data)


def response(connection: socket.socket) -> bytes:
    return receive(connection, int.from_bytes(receive(connection, 4), "big"))[4:]


def fetch(topic: str, offsets: Iterable[tuple[int, int]]) -> wire.Request:
    partitions = wire.array(pack(">iqi", partition, offset, 1 << 20) for partition, offset in offsets)
    return wire.Request(1, 4, pack(">iiiibi", -1, 30_000, 1, 50 << 20, 0, 1) + wire.string(topic) + partitions, 18 + len(topic))


class Trial:
    def __init__(self, broker: Ringlog, options: argparse.Namespace) -> None:
        self.broker, self.options = broker, options
        self.healthy = self.connect()
        self.stalled: dict[int, tuple[socket.socket, str]] = {}
        self.closings = select.epoll()

    def connect(self) -> socket.socket:
        connection = socket.socket()
        # On one machine, unread bytes would otherwise keep megabytes of the broker's page cache in use.
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 64 << 10)
        connection.settimeout(PATIENCE_SECONDS)
        connection.connect(("127.0.0.1", self.broker.port))
        return connection

    def call(self, request: wire.Request, is_done: Callable[[bytes], bool] = bool) -> float:
        """Repeats a request until it succeeds. Returns the seconds."""
        begun = time.monotonic()
        while time.monotonic() < begun + PATIENCE_SECONDS:
            self.healthy.sendall(request.frame("healthy"))
            if not request.error(answer := response(self.healthy)) and is_done(answer):
                return time.monotonic() - begun
            time.sleep(0.1)
        raise Failed(f"the request with API key {request.key} did not succeed: error {request.error(answer)}")

    def create(self, topic: str, partitions: int, settings: Mapping[str, str]) -> None:
        pairs = wire.array(wire.string(key) + wire.string(value) for key, value in settings.items())
        entry = wire.string(topic) + pack(">ihi", partitions, 1, 0) + pairs
        self.call(wire.Request(19, 2, wire.array([entry]) + pack(">ib", 60_000, 0), 10 + len(topic)))

    def produce(self, topic: str, partitions: Iterable[int], batch: bytes) -> None:
        data = wire.array(pack(">i", it) + wire.sized(batch) for it in partitions)
        self.call(wire.Request(0, 3, wire.NULL + pack(">hii", -1, 60_000, 1) + wire.string(topic) + data, -22))

    def fill(self) -> None:
        small, large = wire.batch(b"", bytes(1000)), wire.batch(b"", bytes(BATCH_BYTES))
        self.create("wide", 1, {})
        for first in range(0, self.options.partitions, 1000):
            end = min(first + 1000, self.options.partitions)
            self.call(wire.Request(37, 0, wire.array([wire.string("wide") + pack(">ii", end, -1)]) + pack(">ib", 60_000, 0), 14))
            self.produce("wide", range(first, end), small)
        for topic, settings in (("local", {}), ("remote", TIERED)):
            self.create(topic, READ_PARTITIONS, settings)
            for _ in range(BATCHES + 2):
                self.produce(topic, range(READ_PARTITIONS), large)
        for partition in range(READ_PARTITIONS):
            # Only flexible versions know this offset.
            body = b"\0" + pack(">ib", -1, 0) + b"\2" + wire.compact_string("remote")
            request = wire.Request(2, 8, body + pack(">biiq", 2, partition, -1, EARLIEST_LOCAL) + bytes(3), -25)
            self.call(request, lambda answer: int.from_bytes(answer[-15:-7], "big", signed=True) >= BATCHES)

    def stall(self, topic: str) -> None:
        partitions = random.sample(range(READ_PARTITIONS), READ_PARTITIONS)
        connection = self.connect()
        connection.sendall(fetch(topic, ((it, random.randrange(BATCHES)) for it in partitions)).frame("stalled"))
        self.stalled[connection.fileno()] = (connection, topic)
        self.closings.register(connection, select.EPOLLRDHUP)

    def watch(self, phase: str) -> None:
        """Keeps the consumers stalled, and prints the peaks of memory and the longest waits of the healthy client."""
        peaks: dict[str, int] = {}
        waits = {"produce": 0.0, "local": 0.0, "remote": 0.0}
        end, closed = time.monotonic() + self.options.seconds, 0
        while time.monotonic() < end:
            time.sleep(1)
            for descriptor, _ in self.closings.poll(0):
                connection, topic = self.stalled.pop(descriptor)
                connection.close()
                self.stall(topic)
                closed += 1
            with urllib.request.urlopen(f"http://{self.broker.admin}/metrics", timeout=PATIENCE_SECONDS) as page:
                for use, value in re.findall(r'ringlog_memory_bytes\{use="(\w+)"\} (\d+)', page.read().decode()):
                    peaks[use] = max(peaks.get(use, 0), int(value) >> 20)
            waits["produce"] = max(waits["produce"], self.call(wire.produce("wide", 0, wire.batch(b"", b"alive"))))
            for topic in ("local", "remote"):
                request = fetch(topic, [(random.randrange(READ_PARTITIONS), random.randrange(BATCHES))])
                waits[topic] = max(waits[topic], self.call(request, lambda answer: len(answer) > BATCH_BYTES))
        assert self.broker.process
        resident = int(re.findall(r"VmHWM:\s+(\d+)", Path(f"/proc/{self.broker.process.pid}/status").read_text())[0]) >> 10
        print(f"{phase}: at most {resident} MiB resident so far, {closed} stalled consumers were closed")
        print("  sampled peaks in MiB: " + ", ".join(f"{use} {mib}" for use, mib in peaks.items()))
        print("  longest waits: " + ", ".join(f"{name} {seconds:.2f} s" for name, seconds in waits.items()), flush=True)

    def run(self) -> None:
        self.fill()
        for number in range(self.options.consumers):
            self.stall("remote" if number % 2 else "local")
        batch = wire.batch(b"", bytes(60_000))
        phases: dict[str, Callable[[int], wire.Request]] = {
            "idle connections": lambda _: wire.api_versions("idle"),
            "producing connections": lambda number: wire.produce("wide", number % self.options.partitions, batch),
            "unread metadata": lambda number: wire.api_versions("idle") if number % 10 else wire.metadata(["wide"]),
        }
        crowd = [self.connect() for _ in range(self.options.connections)]
        for phase, request in phases.items():
            for number, connection in enumerate(crowd):
                connection.sendall(request(number).frame("crowd"))
            self.watch(phase)
            if phase != "unread metadata":
                errors = sum(bool(request(0).error(response(it))) for it in crowd)
                print(f"  {errors} of their requests failed", flush=True)


def sample_memory(cgroup: Cgroup, samples: list[tuple[int, int]]) -> None:
    """Appends the MiB of anonymous memory and of sockets until the cgroup is removed."""
    with contextlib.suppress(OSError):
        while True:
            samples.append((cgroup.statistic("rss" if cgroup.is_v1 else "anon") >> 20, cgroup.socket_bytes() >> 20))
            time.sleep(0.1)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("ringlog", type=Path, help="the binary")
    parser.add_argument("--mib", type=int, default=1024, help="the memory limit")
    parser.add_argument("--partitions", type=int, default=10_000)
    parser.add_argument("--connections", type=int, default=10_000)
    parser.add_argument("--consumers", type=int, default=1000)
    parser.add_argument("--seconds", type=int, default=30, help="of each phase")
    options = parser.parse_args()
    files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
    with tempfile.TemporaryDirectory() as home, memory_cgroups(1) as cgroups, contextlib.ExitStack() as cleanup:
        if not cgroups:
            raise Failed("this trial needs a cgroup")
        cgroup, broker = cgroups[0], Ringlog(home, options.ringlog, settings=SETTINGS)
        (cgroup.path / ("memory.limit_in_bytes" if cgroup.is_v1 else "memory.max")).write_text(str(options.mib << 20))
        broker.command[:0] = cgroup.wrapper
        cleanup.callback(broker.kill)
        broker.start()
        samples: list[tuple[int, int]] = []
        threading.Thread(target=sample_memory, args=(cgroup, samples), daemon=True).start()
        try:
            Trial(broker, options).run()
        finally:
            time.sleep(1)
            broker.check_alive()
        anonymous, sockets = max(samples, key=lambda it: it[0] + it[1])
        print(f"The broker survived. At the peak, it had {anonymous} MiB of anonymous memory and {sockets} MiB in sockets.")
        # Version 1 of cgroups does not count sockets against the limit.
        if anonymous + sockets > options.mib:
            raise Failed("together, that is more than the limit")


if __name__ == "__main__":
    main()
