#!/usr/bin/env python3
"""Checks that the next leader recognizes the retries of Java's idempotent producer, in the two hardest cases.

    scripts/trials/cluster-retries.py restart --brokers ringlog,kafka,ringlog
    scripts/trials/cluster-retries.py freeze --brokers ringlog,ringlog,ringlog

Broker 1 leads. Broker 3 freezes, so the batches that broker 2 copies get no answer. Then broker 2 becomes the leader:

- restart: all brokers are killed. After a start, Kafka knows only the last batch of each producer.
- freeze: broker 1 freezes. The producer sends new batches to broker 2, and only later those that broker 1 has not answered.

Run it with .test-deps/python/bin/python. With --brokers kafka,kafka,kafka it shows what Kafka does alone.
"""

import argparse
import os
import signal
import sys
import tempfile
import time

from confluent_kafka.admin import NewTopic

from lab.cluster_clients import HEAL_LIMIT, Cluster
from lab.evidence import Evidence
from lab.clients import PARTITIONS, ROOT, JavaWriter, read_all, wait_for

TOPIC = "java"
# Longer than the producer waits for an answer, and shorter than it repeats a batch.
ANSWER_LIMIT = 60


def wait_for_leader(cluster, number):
    leaders = lambda: {it.leader for (topic, _), it in cluster.partitions().items() if topic == TOPIC}
    wait_for(f"broker {number} to lead", HEAL_LIMIT, lambda: leaders() == {number})


def wait_for_more(writer):
    """Waits for the answers to many new batches."""
    enough = len(writer.acknowledged) + 3_000
    wait_for("answers", ANSWER_LIMIT, lambda: len(writer.acknowledged) >= enough)


def restart(cluster, writer):
    first, second, third = cluster.brokers
    first.end()
    third.end()
    wait_for_leader(cluster, 2)
    second.end()
    # No replica has stopped cleanly, so the controller elects the last leader again.
    for broker in cluster.brokers:
        broker.start()
    # Kafka's start does not count as time without an answer.
    wait_for("the replicas", HEAL_LIMIT, cluster.is_complete)


def freeze(cluster, writer):
    first, _, third = cluster.brokers
    first.send(signal.SIGSTOP)
    third.send(signal.SIGCONT)
    try:
        wait_for_more(writer)
    finally:
        first.send(signal.SIGCONT)


def check(cluster, fault):
    """True if each record is in the topic once, in order."""
    wait_for("all brokers", HEAL_LIMIT, cluster.has_all_brokers)
    cluster.create(NewTopic(TOPIC, PARTITIONS, replica_assignment=[[1, 2, 3]] * PARTITIONS, config={"min.insync.replicas": "2"}))
    wait_for("the replicas", HEAL_LIMIT, cluster.is_complete)
    # All records have one key, and so one partition. The producer learns of a new leader within a second.
    writer = JavaWriter(cluster, TOPIC, "--repeating-keys", "1", rate=500, settings="metadata.max.age.ms=1000\n")
    evidence = Evidence(cluster, [TOPIC])
    try:
        writer.start()
        evidence.start()
        wait_for("the producer", HEAL_LIMIT, lambda: len(writer.acknowledged) > 500)
        cluster.brokers[2].send(signal.SIGSTOP)
        time.sleep(1)
        fault(cluster, writer)
        wait_for_more(writer)
        writer.stop()
    finally:
        writer.process.kill()
        print(*writer.warnings()[:10], sep="\n")
    records = read_all(cluster.address, TOPIC)
    faults = [*writer.faults(records), *set(writer.failed.values())]
    for partition, read in records.items():
        faults += evidence.disorder(TOPIC, partition, read)
    print(f"{sum(map(len, records.values()))} records, {len(writer.acknowledged)} acknowledged", *faults, sep="\n")
    return not faults


def main():
    faults = {"restart": restart, "freeze": freeze}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("fault", choices=faults)
    parser.add_argument("--brokers", default="ringlog,kafka,ringlog", help="the makes of the three brokers [%(default)s]")
    parser.add_argument("--ringlog", default=str(ROOT / "target/debug/ringlog"))
    options = parser.parse_args()
    jars = os.environ.get("KAFKA_JARS", ROOT / ".test-deps/kafka-4.4.0")
    with tempfile.TemporaryDirectory() as home:
        cluster = Cluster(home, options.ringlog, [jars], options.brokers.split(","), 1, "broker.session.timeout.ms=6000\n")
        try:
            sys.exit(not check(cluster, faults[options.fault]))
        finally:
            cluster.kill()


if __name__ == "__main__":
    main()
