#!/usr/bin/env python3
"""Measures how long a broker needs after a restart until all its consumer groups answer.

    scripts/measure/load-groups.py [--commits N] [--groups N] [--partitions N] [--offsets-partitions N] [--ringlog target/release/ringlog]

It commits offsets for many groups again and again, and lets the broker compact `__consumer_offsets`. Then it restarts the
broker, and asks for the offsets of every group until none is loading any more. They must be those of the last round.

Each commit has one offset for each partition of a topic. `--commits` counts the offsets.
"""

import argparse
import os
import socket
import struct
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from lab import Ringlog

ROOT = Path(__file__).resolve().parents[2]
TOPIC = "orders"
LIMIT = 300
CONNECTIONS = 8
OFFSET_COMMIT, OFFSET_FETCH, FIND_COORDINATOR, CREATE_TOPICS = 8, 9, 10, 19
LOADING = 14
# Stands for the offset in the requests of a round.
ANY_OFFSET = b"\xa5\x5a\xf1\x8eOFFS"


def text(value):
    return struct.pack(">h", len(value)) + value.encode()


def framed(key, version, body, id=0):
    request = struct.pack(">hhih", key, version, id, -1) + body
    return struct.pack(">i", len(request)) + request


class Connection:
    def __init__(self, port):
        self.socket = socket.create_connection(("127.0.0.1", port), LIMIT)
        self.answers = self.socket.makefile("rb", 1 << 20)

    def call(self, frame):
        self.socket.sendall(frame)
        return self.answer()

    def answer(self):
        size, = struct.unpack(">i", self.answers.read(4))
        return self.answers.read(size)[4:]


class Broker(Ringlog):
    def cpu_seconds(self):
        times = Path(f"/proc/{self.process.pid}/stat").read_text().rsplit(")", 1)[1].split()[11:13]
        return sum(map(int, times)) / os.sysconf("SC_CLK_TCK")

    def log_files(self):
        return sorted((self.home / "data").glob("__consumer_offsets-*/*.log"))


def create_topic(port, partitions):
    topic = text(TOPIC) + struct.pack(">ihii", partitions, 1, 0, 0)
    answer = Connection(port).call(framed(CREATE_TOPICS, 2, struct.pack(">i", 1) + topic + struct.pack(">i?", 60_000, False)))
    error, = struct.unpack_from(">h", answer, 8 + len(text(TOPIC)))
    if error:
        raise SystemExit(f"CreateTopics failed with error {error}")


def wait_for_coordinator(port):
    """The first request for a coordinator creates `__consumer_offsets`."""
    connection = Connection(port)
    while connection.call(framed(FIND_COORDINATOR, 0, text("any")))[:2] != b"\0\0":
        time.sleep(0.1)


def commit(port, groups, partitions, rounds):
    """Commits the number of each round for all groups and partitions, on several connections."""
    with ThreadPoolExecutor(CONNECTIONS) as connections:
        parts = [groups[part::CONNECTIONS] for part in range(CONNECTIONS)]
        list(connections.map(lambda part: commit_some(port, part, partitions, rounds), parts))


def commit_some(port, groups, partitions, rounds):
    offsets = b"".join(struct.pack(">i", partition) + ANY_OFFSET + text("") for partition in range(partitions))
    topics = struct.pack(">i", 1) + text(TOPIC) + struct.pack(">i", partitions) + offsets
    requests = b"".join(framed(OFFSET_COMMIT, 2, text(group) + struct.pack(">i", -1) + text("") + struct.pack(">q", -1) + topics)
                        for group in groups)
    good = b"".join(struct.pack(">ih", partition, 0) for partition in range(partitions))
    good = struct.pack(">ii", 0, 1) + text(TOPIC) + struct.pack(">i", partitions) + good
    answers = (struct.pack(">i", len(good)) + good) * len(groups)
    connection = Connection(port)

    def send():
        for number in range(rounds):
            connection.socket.sendall(requests.replace(ANY_OFFSET, struct.pack(">q", number)))

    sender = threading.Thread(target=send, daemon=True)
    sender.start()
    for number in range(rounds):
        if connection.answers.read(len(answers)) != answers:
            raise SystemExit(f"a commit of round {number} failed")
    sender.join()


def wait_for_compaction(broker):
    """Waits until the files have not changed for some seconds."""
    before, since = None, time.monotonic()
    while time.monotonic() - since < 20:
        now = [(path, path.stat().st_size) for path in broker.log_files() if path.exists()]
        if now != before:
            before, since = now, time.monotonic()
        time.sleep(0.5)


def wait_for_groups(port, groups, partitions, expected):
    """Asks for an offset of each group, until it is loaded."""
    connection = Connection(port)
    wanted = struct.pack(">i", 1) + text(TOPIC) + struct.pack(">ii", 1, partitions - 1)
    for group in groups:
        while True:
            answer = connection.call(framed(OFFSET_FETCH, 1, text(group) + wanted))
            error, = struct.unpack(">h", answer[-2:])
            if error != LOADING:
                break
            time.sleep(0.001)
        offset, = struct.unpack_from(">q", answer, 12 + len(text(TOPIC)))
        if error or offset != expected:
            raise SystemExit(f"group {group}: error {error}, offset {offset} instead of {expected}")


def forget_cache(files):
    """Lets the next start read the files from the disk."""
    for path in files:
        with open(path, "rb") as file:
            os.fsync(file.fileno())
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def main():
    options = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    options.add_argument("--commits", type=int, default=10_000_000)
    options.add_argument("--groups", type=int, default=10_000)
    options.add_argument("--partitions", type=int, default=10, help="of the topic [%(default)s]")
    options.add_argument("--offsets-partitions", type=int, default=50, help="of __consumer_offsets [%(default)s]")
    options.add_argument("--restarts", type=int, default=3)
    options.add_argument("--ringlog", default=str(ROOT / "target/release/ringlog"))
    options.add_argument("--keep", help="a directory for the data, which stays; if it has some, nothing is committed")
    options = options.parse_args()
    groups = [f"group-{number}" for number in range(options.groups)]
    rounds = -(-options.commits // (options.groups * options.partitions))
    with tempfile.TemporaryDirectory() as temporary:
        home = options.keep or temporary
        os.makedirs(home, exist_ok=True)
        is_new = not os.path.exists(f"{home}/data")
        broker = Broker(home, options.ringlog, settings=f"offsets.topic.num.partitions={options.offsets_partitions}\n")
        broker.start(LIMIT)
        try:
            if is_new:
                create_topic(broker.port, options.partitions)
                wait_for_coordinator(broker.port)
                wait_for_groups(broker.port, groups, options.partitions, -1)
                begun = time.monotonic()
                commit(broker.port, groups, options.partitions, rounds)
                print(f"{rounds * options.groups * options.partitions} offsets committed in {time.monotonic() - begun:.0f} s")
            wait_for_compaction(broker)
            for is_cold in [False, True] * options.restarts:
                broker.stop(seconds=LIMIT)
                files = broker.log_files()
                if is_cold:
                    forget_cache(files)
                begun = time.monotonic()
                broker.start(LIMIT)
                ready = time.monotonic()
                # They are in all partitions of __consumer_offsets.
                wait_for_groups(broker.port, groups[:1_000], options.partitions, rounds - 1)
                loaded = time.monotonic()
                print(f"{sum(path.stat().st_size for path in files) / 1e6:.0f} MB in {len(files)} files, "
                      f"{'from the disk' if is_cold else 'cached'}: ready after {ready - begun:.2f} s, "
                      f"all groups after {loaded - ready:.2f} s more, {broker.cpu_seconds():.2f} s of CPU time", flush=True)
        finally:
            broker.kill()


if __name__ == "__main__":
    main()
