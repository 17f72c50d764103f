#!/usr/bin/env python3
"""Measures how exactly a broker enforces client quotas, and prints a table.

    scripts/measure/quotas.py [--seconds 30] [--ringlog target/release/ringlog]

For each quota, a client does as much as the broker lets it. The measurement begins after a warm-up, because a client may save
up some seconds of its quota, as in Kafka.

`request_percentage` is compared with the CPU time of the whole broker, which has nothing else to do then. So the figure
includes a little work that belongs to no client.

It needs the clients that scripts/test.sh installs: run it with .test-deps/python/bin/python.
"""

import argparse
import json
import os
import socket
import struct
import tempfile
import threading
import time
from pathlib import Path

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from lab.brokers import Node, call, framed, text
from lab.clients import ROOT

METADATA, API_VERSIONS, CREATE_TOPICS, ALTER_CLIENT_QUOTAS = 3, 18, 19, 49
# A client can save up ten seconds of its quota.
WARM_UP = 15
BYTES = 2_000_000
# One alone is too slow to reach its limit.
BUSY_CLIENTS = 4
VALUE = os.urandom(10_000)
SMALL_BATCHES = {"log_level": 0, "batch.size": 65_536, "linger.ms": 5, "compression.type": "none"}
SMALL_FETCHES = {"log_level": 0, "fetch.max.bytes": 65_536, "message.max.bytes": 65_536, "fetch.message.max.bytes": 65_536}


def set_quota(address, kind, name, quota, value):
    entity = struct.pack(">i", 1) + text(kind) + (text(name) if name else struct.pack(">h", -1))
    op = struct.pack(">i", 1) + text(quota) + struct.pack(">d?", value, False)
    error, = struct.unpack_from(">h", call(address, ALTER_CLIENT_QUOTAS, 0, struct.pack(">i", 1) + entity + op + b"\0"), 8)
    if error:
        raise SystemExit(f"cannot set {quota}: error {error}")


class Meter:
    """Counts what is done between the warm-up and the end."""

    def __init__(self, seconds):
        self.begin = time.monotonic() + WARM_UP
        self.end = self.begin + seconds
        self.count = 0

    def add(self, count):
        self.count += count * (self.begin <= time.monotonic() < self.end)

    def runs(self):
        return time.monotonic() < self.end


def produce(address, meter):
    producer = Producer({"bootstrap.servers": address, "client.id": "producer", **SMALL_BATCHES})
    while meter.runs():
        try:
            producer.produce("written", VALUE, on_delivery=lambda error, record: meter.add(len(record.value())))
            producer.poll(0)
        except BufferError:
            producer.poll(0.01)
    producer.purge()


def consume(address, meter):
    """Counts all received bytes, also of batches that the end of a response cuts off."""
    received = 0

    def count(statistics):
        nonlocal received
        before, received = received, json.loads(statistics)["rx_bytes"]
        meter.add(received - before)

    consumer = Consumer({"bootstrap.servers": address, "client.id": "consumer", "group.id": "quotas", "stats_cb": count,
                         "statistics.interval.ms": 100, **SMALL_FETCHES})
    consumer.assign([TopicPartition("read", 0, 0)])
    while meter.runs():
        consumer.consume(10, 0.1)
    consumer.close()


def repeat(address, meter, frames):
    """Sends each request after the answer to the one before it."""
    host, port = address.split(":")
    with socket.create_connection((host, int(port)), 60) as connection, connection.makefile("rb") as answers:
        while meter.runs():
            connection.sendall(next(frames))
            size, = struct.unpack(">i", answers.read(4))
            answers.read(size)
            meter.add(1)


def create_topics(address, meter):
    def topic(number):
        name = text(f"new-{number}") + struct.pack(">ihii", 1, 1, 0, 0)
        return framed(CREATE_TOPICS, 4, struct.pack(">i", 1) + name + struct.pack(">i?", 60_000, False), "creator")

    repeat(address, meter, (topic(number) for number in range(1_000_000)))


def connect(address, meter):
    while meter.runs():
        try:
            call(address, API_VERSIONS, 0, b"")
            meter.add(1)
        except (OSError, struct.error):
            pass  # The broker has closed a connection above the limit.


def ask(address, meter):
    """Asks for all topics, which takes the broker some time."""
    request = framed(METADATA, 1, struct.pack(">i", -1), "busy")
    repeat(address, meter, iter(lambda: request, None))


def fill(address, seconds):
    """Creates the topics, and enough records to read."""
    admin = AdminClient({"bootstrap.servers": address})
    for made in admin.create_topics([NewTopic("written", 1, 1), NewTopic("read", 1, 1), NewTopic("large", 2_000, 1)]).values():
        made.result()
    producer = Producer({"bootstrap.servers": address, "client.id": "filler", **SMALL_BATCHES})
    for _ in range(int(BYTES * (seconds + 3 * WARM_UP) / len(VALUE))):
        producer.produce("read", VALUE)
        producer.poll(0)
        if len(producer) > 5_000:
            producer.flush()
    producer.flush()


def cpu_seconds(pid):
    times = Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[11:13]
    return sum(map(int, times)) / os.sysconf("SC_CLK_TCK")


def measure_cpu(node, seconds):
    meter = Meter(seconds)
    threads = [threading.Thread(target=ask, args=[node.address, meter]) for _ in range(BUSY_CLIENTS)]
    for thread in threads:
        thread.start()
    time.sleep(WARM_UP)
    before, begun = cpu_seconds(node.process.pid), time.monotonic()
    time.sleep(seconds)
    used = (cpu_seconds(node.process.pid) - before) / (time.monotonic() - begun)
    for thread in threads:
        thread.join()
    return used * 100


# Each quota with its entity, its limit, and the client that goes to the limit.
LIMITED = [
    ("producer_byte_rate", "client-id", "producer", BYTES, produce),
    ("consumer_byte_rate", "client-id", "consumer", BYTES, consume),
    ("controller_mutation_rate", "client-id", "creator", 2, create_topics),
]
CONNECTIONS = ("connection_creation_rate", "ip", "127.0.0.1", 5, connect)


def measure_together(node, seconds, limited):
    for quota, kind, name, limit, _ in limited:
        set_quota(node.address, kind, name, quota, limit)
    meters = [Meter(seconds) for _ in limited]
    threads = [threading.Thread(target=run, args=[node.address, meter]) for (*_, run), meter in zip(limited, meters)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    return [(quota, limit, meter.count / seconds) for (quota, _, _, limit, _), meter in zip(limited, meters)]


def main():
    options = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    options.add_argument("--seconds", type=int, default=30)
    options.add_argument("--ringlog", default=str(ROOT / "target/release/ringlog"))
    options = options.parse_args()
    rows = []
    with tempfile.TemporaryDirectory() as home:
        node = Node(home, options.ringlog, [None])
        node.start("ringlog")
        try:
            fill(node.address, options.seconds)
            set_quota(node.address, "client-id", "busy", "request_percentage", 20)
            rows.append(("request_percentage", 20, measure_cpu(node, options.seconds)))
            rows += measure_together(node, options.seconds, LIMITED)
            # Clients could not connect while the last one is at its limit.
            rows += measure_together(node, options.seconds, [CONNECTIONS])
        finally:
            node.kill()
    print("| quota | limit | measured | difference |\n| --- | --- | --- | --- |")
    for quota, limit, measured in rows:
        print(f"| `{quota}` | {limit:,} | {measured:,.2f} | {measured / limit - 1:+.1%} |")


if __name__ == "__main__":
    main()
