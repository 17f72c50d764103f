#!/usr/bin/env python3
"""Measures the coordinators of Ringlog and of Apache Kafka, one after the other, and prints a table.

    scripts/measure/coordinators.py [--ringlog target/release/ringlog] [--seconds N] [--brokers ringlog write kafka]

- commits: 64 connections commit one offset at a time, for 10,000 groups in turn.
- transactions: 64 producers of franz-go commit transactions with a record in each of two partitions.
- groups: 10,000 groups with the consumer protocol get one member each.
- members: 1,000 members join one group at once, and divide 5,000 partitions. No partition may ever have two members. The
  time includes the pauses between heartbeats, of half a second each.

Ringlog syncs its disk before each answer, and Kafka does not. So `write` runs Ringlog with ringlog.durability=write, too.
Kafka warms up with commits and transactions for three times as long as they are measured. The clients share the machine with
the broker, so the CPU time says more than the rate. A run takes about three minutes.

It needs Go, and the clients and the jars that scripts/test.sh --all installs: run it with .test-deps/python/bin/python.
"""

import argparse
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from confluent_kafka.admin import AdminClient, NewTopic

from lab.brokers import Node, call, text
from lab.clients import CLIENT_LIMIT, ROOT, quick
from vs_kafka.process import cpu_clock, parse_named

FIND_COORDINATOR = 10
IDLE_LIMIT = 45
TITLES = {"ringlog": "Ringlog", "write": "Ringlog without syncs", "kafka": "Kafka 4.4.0"}
# The internal topics have their default of 50 partitions. No member expires during a run.
SETTINGS = """\
offsets.topic.num.partitions=50
log.cleaner.backoff.ms=15000
socket.listen.backlog.size=1024
group.consumer.min.heartbeat.interval.ms=500
group.consumer.heartbeat.interval.ms=500
group.consumer.max.session.timeout.ms=600000
group.consumer.session.timeout.ms=600000
"""


class Broker(Node):
    # The heap and the collector of Kafka's own start script.
    jvm = ("-Xms1g", "-Xmx1g", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35")

    def create(self, topic, partitions):
        """Also waits for the work that follows the answer."""
        admin = AdminClient(quick(self.address))
        admin.create_topics([NewTopic(topic, partitions, 1)], operation_timeout=CLIENT_LIMIT)[topic].result()
        begun = time.monotonic()
        while not self.is_idle():
            if time.monotonic() - begun > IDLE_LIMIT:
                print(f"the broker is still busy with the new topic {topic}: its next figures are too high", file=sys.stderr)
                break

    def is_idle(self):
        before = cpu_clock(self.process.pid)
        time.sleep(0.5)
        return cpu_clock(self.process.pid) - before < 0.05

    def load(self, client, name, seconds=0):
        """The number of operations, their seconds, and the CPU seconds of the broker."""
        before = cpu_clock(self.process.pid)
        said = subprocess.check_output([client, "load", name, f"{seconds}s"], env={"BOOTSTRAP": self.address},
                                       timeout=seconds + CLIENT_LIMIT)
        return *map(float, said.split()), cpu_clock(self.process.pid) - before


def figures(broker, client, seconds):
    """The rows of one broker."""
    call(broker.address, FIND_COORDINATOR, 0, text("any"))
    broker.create("narrow", 2)
    for name in ("commits", "transactions"):
        broker.load(client, name, 3 * seconds if broker.kind == "kafka" else 2)
        count, lasted, cpu = broker.load(client, name, seconds)
        yield f"{name} per second", f"{count / lasted:,.0f}"
        yield f"{name}: broker CPU for each, µs", f"{cpu / count * 1e6:,.0f}"
    for name, title in (("groups", "10,000 new groups"), ("members", "1,000 members divide 5,000 partitions")):
        if name == "members":
            broker.create("wide", 5_000)
        _, lasted, cpu = broker.load(client, name)
        yield f"{title}: time, s", f"{lasted:.1f}"
        yield f"{title}: broker CPU, s", f"{cpu:.2f}"
    status = Path(f"/proc/{broker.process.pid}/status").read_text()
    yield "resident memory at the end, MiB", f"{parse_named(status, 'VmRSS') / 1024:,.0f}"


def measure(kind, home, client, options):
    print(f"{time.strftime('%H:%M:%S')} {TITLES[kind]}", file=sys.stderr)
    home.mkdir()
    broker = Broker(home, options.ringlog, [ROOT / ".test-deps/kafka-4.4.0"],
                    settings=SETTINGS + ("ringlog.durability=write\n" if kind == "write" else ""))
    try:
        broker.start("kafka" if kind == "kafka" else "ringlog")
        return dict(figures(broker, client, options.seconds))
    finally:
        if broker.process:
            broker.end("killed")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--ringlog", default=str(ROOT / "target/release/ringlog"))
    parser.add_argument("--seconds", type=int, default=8, help="for each rate [%(default)s]")
    parser.add_argument("--brokers", nargs="+", choices=TITLES, default=list(TITLES))
    options = parser.parse_args()
    os.environ["PATH"] = f"{ROOT}/.test-deps/go/bin:{os.environ['PATH']}"
    with tempfile.TemporaryDirectory() as home:
        client = Path(home, "client")
        subprocess.run(["go", "build", "-C", ROOT / "tests/clients/go", "-o", client, "."], check=True)
        columns = [measure(kind, Path(home, kind), client, options) for kind in options.brokers]
        print("| | " + " | ".join(TITLES[kind] for kind in options.brokers) + " |")
        print("| --- |" + " --: |" * len(columns))
        for row in columns[0]:
            print(f"| {row} | " + " | ".join(column[row] for column in columns) + " |", flush=True)


if __name__ == "__main__":
    main()
