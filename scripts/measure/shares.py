#!/usr/bin/env python3
"""Measures share groups on Ringlog and on Apache Kafka, one after the other, and prints a table.

    scripts/measure/shares.py [--ringlog target/release/ringlog] [--records N] [--brokers ringlog flush write kafka]

- batches: Kafka's ShareConsumerPerformance reads records of 100 bytes from four partitions, with four members.
- tens: the same with at most ten records in a fetch, and a hundredth of the records.
- delivery: the time from a send with acks=all until one of two members has the record, at 1,000 records a second.

Compare the columns in pairs. `ringlog` and `flush` (Kafka with log.flush.interval.messages=1) sync records and acknowledgements
before they answer. `write` (ringlog.durability=write) and `kafka` do not. Kafka first warms up with a group of its own. The
tool's time includes the joining of its members. The clients share the machine with the broker, so the CPU time says more than the
rate. A run takes about three minutes.

Run it with .test-deps/python/bin/python.
"""

import argparse
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic, ResourceType

from lab import Node
from lab.clients import CLIENT_LIMIT, ROOT, bench, quick
from vs_kafka.process import cpu_clock, parse_named

JARS = ROOT / ".test-deps/kafka-4.4.0"
PARTITIONS, MEMBERS, RATE = 4, 4, 1000
# The title, the make and the setting of each broker.
BROKERS = {
    "ringlog": ("Ringlog", "ringlog", ""),
    "flush": ("Kafka 4.4.0 with syncs", "kafka", "log.flush.interval.messages=1"),
    "write": ("Ringlog without syncs", "ringlog", "ringlog.durability=write"),
    "kafka": ("Kafka 4.4.0", "kafka", ""),
}
# Members get their partitions at once. With the default, they would wait for five seconds of the tool's time.
SETTINGS = """\
group.share.min.heartbeat.interval.ms=100
group.share.heartbeat.interval.ms=100
group.share.assignment.interval.ms=0
log.cleaner.backoff.ms=15000
"""


class Broker(Node):
    # The heap and the collector of Kafka's own start script.
    jvm = ("-Xms1g", "-Xmx1g", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35")

    def client(self, group, *words):
        """Runs a program with a new group. Returns the last line of its output, and the CPU seconds of the broker."""
        earliest = ConfigEntry("share.auto.offset.reset", "earliest", incremental_operation=AlterConfigOpType.SET)
        resource = ConfigResource(ResourceType.GROUP, group, incremental_configs=[earliest])
        self.admin.incremental_alter_configs([resource])[resource].result(CLIENT_LIMIT)
        command = ["java", "-XX:+UseSerialGC", "-Xms256m", "-cp", f"{self.home.parent}:{JARS}/*", *map(str, words)]
        before = cpu_clock(self.process.pid)
        done = subprocess.run(command, capture_output=True, text=True, timeout=CLIENT_LIMIT)
        if done.returncode or "WARNING: Exiting" in done.stdout:
            raise SystemExit(f"{words[0]} has failed:\n{done.stdout[-1000:]}{done.stderr[-1000:]}")
        return done.stdout.splitlines()[-1], cpu_clock(self.process.pid) - before

    def consume(self, group, records, *settings):
        """The records per second, and the broker's CPU seconds for each record."""
        said, cpu = self.client(group, "org.apache.kafka.tools.ShareConsumerPerformance", "--bootstrap-server", self.address,
                                "--topic", "jobs", "--group", group, "--num-records", records, "--threads", MEMBERS,
                                "--timeout", 60_000, *(f"--command-property={setting}" for setting in settings))
        rate, count = map(float, said.split(", ")[4:6])
        return rate, cpu / count


def figures(broker, options):
    """The rows of one broker."""
    broker.admin = AdminClient(quick(broker.address))
    for made in broker.admin.create_topics([NewTopic(topic, PARTITIONS, 1) for topic in ("jobs", "delivery")]).values():
        made.result(CLIENT_LIMIT)
    bench(options.ringlog, broker.address, "produce", topic="jobs", records=options.records, record_size=100)
    # The first group also creates the coordinators' topics.
    broker.consume("warm-up", options.records if broker.kind == "kafka" else 1)
    for name, records, *settings in (("batches", options.records),
                                     ("tens", options.records // 100, "share.acquire.mode=record_limit", "max.poll.records=10")):
        rate, cpu = broker.consume(name, records, *settings)
        yield f"{name}: records per second", f"{rate:,.0f}"
        yield f"{name}: broker CPU for each record, µs", f"{cpu * 1e6:,.2f}"
    said, cpu = broker.client("delivery", "ShareLatency", broker.address, "delivery", RATE, options.seconds)
    for name, ms in zip(("median", "p99"), said.split()):
        yield f"delivery: {name}, ms", f"{float(ms):,.1f}"
    yield "delivery: broker CPU for each record, µs", f"{cpu / (2 * RATE * options.seconds) * 1e6:,.0f}"
    status = Path(f"/proc/{broker.process.pid}/status").read_text()
    yield "resident memory at the end, MiB", f"{parse_named(status, 'VmRSS') / 1024:,.0f}"


def measure(name, home, options):
    title, kind, setting = BROKERS[name]
    print(f"{time.strftime('%H:%M:%S')} {title}", file=sys.stderr)
    home.mkdir()
    broker = Broker(home, options.ringlog, [JARS], settings=f"{SETTINGS}{setting}\n")
    try:
        broker.start(kind)
        return dict(figures(broker, options))
    finally:
        if broker.process:
            broker.end("killed")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--ringlog", default=str(ROOT / "target/release/ringlog"))
    parser.add_argument("--records", type=int, default=3_000_000, help="[%(default)s]")
    parser.add_argument("--seconds", type=int, default=6, help="of the delivery times, and of their warm-up [%(default)s]")
    parser.add_argument("--brokers", nargs="+", choices=BROKERS, default=list(BROKERS))
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as home:
        subprocess.run(["javac", "-cp", f"{JARS}/*", "-proc:none", "-d", home, ROOT / "tests/clients/java/ShareLatency.java"], check=True)
        columns = [measure(name, Path(home, name), options) for name in options.brokers]
    print("| | " + " | ".join(BROKERS[name][0] for name in options.brokers) + " |")
    print("| --- |" + " --: |" * len(columns))
    for row in columns[0]:
        print(f"| {row} | " + " | ".join(column[row] for column in columns) + " |")


if __name__ == "__main__":
    main()
