#!/usr/bin/env python3
"""Measures three brokers of Apache Kafka and three of Ringlog with the same controller, and prints a table.

    scripts/measure/cluster.py [--ringlog target/release/ringlog] [--seconds N] [--partitions N]

- replication: one broker leads six partitions with three replicas, and a producer sends 1 KiB records with acks=all.
- catch-up: a second replica copies 2 GB, while a producer writes to another topic.
- outages: the longest time without an answer for a librdkafka producer that writes every 50 ms, when a leader ends.
- many partitions: the same cluster with 10,000 more partitions of three replicas each.

The brokers of one make replace those of the other in place. Ringlog syncs its disk before each answer, and Kafka does not. All
nodes and clients share the machine, so the CPU times say more than the rates. A run takes about ten minutes.

It needs the clients and the jars that scripts/test.sh --all installs: run it with .test-deps/python/bin/python.
"""

import argparse
import logging
import os
import resource
import signal
import statistics
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from confluent_kafka.admin import NewTopic
from kafka import TopicPartition as Place

from lab.cluster_clients import HEAL_LIMIT, Cluster, PatientWriter
from lab.clients import PARTITIONS, ROOT, bench, wait_for
from vs_kafka.process import cpu_clock, parse_named

TITLES = {"ringlog": "Ringlog", "kafka": "Kafka 4.4.0"}
# The heap and the collector of Kafka's own start script.
JVM = ["-Xms1g", "-Xmx1g", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35"]
JVM_WARM_UP = 60
# One batch of each partition in a request, as Java's producer sends them.
FULL = {"batch_size": 65_536, "batches_per_request": 6}
# Leaders stay where they are.
SETTINGS = "auto.leader.rebalance.enable=false\nmin.insync.replicas=2\n"
# Each broker uses all cores, as Kafka does.
CORES = len(os.sched_getaffinity(0))
RECORD_BYTES, BACKLOG_RECORDS = 1024, 2_000_000
# The time limit for a cluster with many partitions to be complete.
LARGE_LIMIT = 900


class Bench:
    """The measurements of one make. Each of them yields rows of the table."""

    def __init__(self, cluster, kind, seconds):
        self.cluster, self.kind, self.seconds = cluster, kind, seconds

    def create(self, name, replicas, partitions):
        """The first of the replicas leads all partitions."""
        topic = f"{self.kind}-{name}"
        self.cluster.create(NewTopic(topic, partitions, replica_assignment=[replicas] * partitions))
        wait_for(topic, HEAL_LIMIT, lambda: (topic, 0) in self.cluster.partitions() and self.cluster.is_complete())
        return topic

    def produce(self, topic, **load):
        address = self.cluster.address.split(",")[0]
        if "duration" in load:
            load["warm_up"] = 0
        return bench(self.cluster.ringlog, address, "produce", topic=topic, record_size=RECORD_BYTES, **load)["produce"]

    def cpu_seconds(self):
        return [cpu_clock(broker.process.pid) for broker in self.cluster.brokers]

    def replication(self):
        topic = self.create("copied", [1, 2, 3], 6)
        loads = {"1,000 records/s": {"rate": 1_000, "linger_ms": 0}, "20 MB/s": {"rate": 20_000, "linger_ms": 5, **FULL},
                 "highest rate": FULL}
        if self.kind == "kafka":
            # The JVMs compile their code first.
            self.produce(topic, acks="all", duration=JVM_WARM_UP, batch_size=2_000)
        for title, load in loads.items():
            self.produce(topic, acks="all", duration=2, **load)
            before = self.cpu_seconds()
            result = self.produce(topic, acks="all", duration=self.seconds, **load)
            gigabytes = result["records"] * RECORD_BYTES / 1e9
            leader, *followers = ((now - then) / gigabytes for then, now in zip(before, self.cpu_seconds()))
            if "rate" not in load:
                yield f"{title}: MB/s", f"{gigabytes * 1e3 / self.seconds:.0f}"
            yield f"{title}: p50 / p99, ms", "{p50:.1f} / {p99:.1f}".format(**result["latency_ms"])
            yield f"{title}: CPU s/GB of the leader / a follower", f"{leader:.1f} / {statistics.mean(followers):.1f}"
        self.cluster.admin.delete_topics([topic])[topic].result()

    def catch_up(self):
        steady, backlog = self.create("steady", [1, 2, 3], 2), self.create("backlog", [1], 1)
        self.produce(backlog, acks=1, batch_size=500_000, records=BACKLOG_RECORDS)
        p99 = lambda: self.produce(steady, acks="all", rate=1_000, linger_ms=0, duration=2)["latency_ms"]["p99"]
        alone, beside = statistics.median(p99() for _ in range(3)), []
        wait_for("a reassignment", HEAL_LIMIT, lambda: self.cluster.reassign({Place(backlog, 0): [1, 2]}))
        begun = time.monotonic()

        def seconds_of_copy():
            wait_for("the copy", HEAL_LIMIT, lambda: any(
                place[0] == backlog and len(it.isrs) == 2 for place, it in self.cluster.partitions().items()))
            return time.monotonic() - begun

        with ThreadPoolExecutor() as pool:
            copy = pool.submit(seconds_of_copy)
            while not beside or not copy.done():
                beside.append(p99())
        yield "catch-up of a new replica: MB/s", f"{BACKLOG_RECORDS * RECORD_BYTES / 1e6 / copy.result():.0f}"
        yield "p99 of another producer before / at worst meanwhile, ms", f"{alone:.1f} / {max(beside):.1f}"
        self.cluster.admin.delete_topics([backlog])[backlog].result()

    def outage(self, name, victims, how):
        """The longest time without an answer if these brokers end, and the time from their start until all is in sync."""
        topic = self.create(name, [1, 2, 3], PARTITIONS)
        writer = PatientWriter(self.cluster.address, topic)
        writer.start()
        answers_since = lambda moment: wait_for("all partitions to answer", LARGE_LIMIT, lambda: writer.has_answers_since(moment))
        answers_since(time.monotonic() + 1)
        writer.gap = 0
        for victim in victims:
            victim.end(how)
        if len(victims) == 1:
            # The victim's last answers may arrive after its end.
            answers_since(time.monotonic() + 1)
        gap, begun = writer.gap, time.monotonic()
        for victim in victims:
            victim.start()
        answers_since(time.monotonic())
        wait_for("all replicas", LARGE_LIMIT, self.cluster.is_complete)
        lasted = time.monotonic() - begun
        writer.stop()
        return f"{gap if len(victims) == 1 else writer.gap:.1f} / {lasted:.1f}"

    def outages(self):
        brokers = self.cluster.brokers
        for name, title, victims, how in (("stop", "clean shutdown of the leader", brokers[:1], signal.SIGTERM),
                                          ("kill", "kill of the leader", brokers[:1], signal.SIGKILL),
                                          ("kill-all", "kill of all brokers", brokers, signal.SIGKILL)):
            yield f"{title}: without an answer / restart until in sync, s", self.outage(name, victims, how)

    def many(self, count):
        time.sleep(self.seconds)
        before = self.cpu_seconds()
        time.sleep(self.seconds)
        idle = (sum(self.cpu_seconds()) - sum(before)) / len(before) / self.seconds
        yield f"{count:,} partitions: CPU of an idle broker, % of a core", f"{idle * 100:.1f}"
        statuses = (Path(f"/proc/{broker.process.pid}/status").read_text() for broker in self.cluster.brokers)
        memory = statistics.mean(parse_named(status, "VmRSS") for status in statuses)
        yield f"{count:,} partitions: memory of a broker, MiB", f"{memory / 1024:,.0f}"
        yield (f"{count:,} partitions, clean shutdown: without an answer / restart until in sync, s",
               self.outage("many", self.cluster.brokers[:1], signal.SIGTERM))


def replace(cluster, kind):
    """One broker after the other."""
    for broker in cluster.brokers:
        broker.end(signal.SIGTERM)
        broker.kind = kind
        broker.start()
        wait_for("all replicas", LARGE_LIMIT, lambda: cluster.has_all_brokers() and cluster.is_complete())


def measure(cluster, options):
    """The rows of each make."""
    columns = {kind: {} for kind in TITLES}
    benches = {kind: Bench(cluster, kind, options.seconds) for kind in TITLES}

    def note(kind, *measurements):
        for rows in measurements:
            for row, value in rows:
                columns[kind][row] = value
                print(f"{time.strftime('%H:%M:%S')} {TITLES[kind]}: {row}: {value}", file=sys.stderr)

    wait_for("all brokers", HEAL_LIMIT, cluster.has_all_brokers)
    for kind in ("kafka", "ringlog"):
        if kind == "ringlog":
            replace(cluster, kind)
        note(kind, benches[kind].replication(), benches[kind].catch_up(), benches[kind].outages())
    if options.partitions:
        for first in range(0, options.partitions, 1_000):
            cluster.create(NewTopic(f"many-{first}", min(1_000, options.partitions - first), 3))
        wait_for("all replicas", LARGE_LIMIT, cluster.is_complete)
        note("ringlog", benches["ringlog"].many(options.partitions))
        replace(cluster, "kafka")
        note("kafka", benches["kafka"].many(options.partitions))
    return columns


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--ringlog", default=str(ROOT / "target/release/ringlog"))
    parser.add_argument("--seconds", type=int, default=5, help="for each load [%(default)s]")
    parser.add_argument("--partitions", type=int, default=10_000, help="for the last part; 0 leaves it out [%(default)s]")
    parser.add_argument("--home", help="keep data and logs in this new directory")
    options = parser.parse_args()
    logging.getLogger("kafka").setLevel(logging.CRITICAL)  # kafka-python reports each refused connection.
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    with tempfile.TemporaryDirectory() as home:
        if options.home:
            home = options.home
            Path(home).mkdir()
        cluster = Cluster(home, options.ringlog, [ROOT / ".test-deps/kafka-4.4.0"], ["kafka"] * 3, 1, SETTINGS, CORES, JVM)
        try:
            columns = measure(cluster, options)
        finally:
            cluster.kill()
    print("| | " + " | ".join(TITLES.values()) + " |")
    print("| --- |" + " --: |" * len(TITLES))
    for row in columns["ringlog"]:
        print(f"| {row} | " + " | ".join(columns[kind][row] for kind in TITLES) + " |")


if __name__ == "__main__":
    main()
