#!/usr/bin/env python3
"""Moves open transactions, a consumer group and a streams group from Apache Kafka to Ringlog and back.

    scripts/trials/handover.py [--way leaders|process] [--rounds N] [--ringlog target/debug/ringlog]

With `leaders`, a cluster has one broker of each make, and the leaders of the coordinators' partitions move. The other
partitions are on both brokers, so markers go to both makes. With `process`, the two use one data directory in turns.

Two transactions with records and offsets are open during each move. Afterwards, one is committed and the other one aborted.
Two consumers (KIP-848) must read exactly the committed records, and Kafka Streams (KIP-1071, exactly_once_v2) must count
exactly their words. Neither group may get a new epoch. Ringlog must get the description of the topology each time.

It needs the clients and the jars that scripts/test.sh --all installs: run it with .test-deps/python/bin/python. Maven downloads
Kafka Streams.
"""

import argparse
import collections
import contextlib
import logging
import struct
import subprocess
import tempfile
import time
from pathlib import Path

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from lab.brokers import Node, call
from lab.cluster_clients import Cluster
from lab import SMALL_JVM, java_command
from lab.namespaces import PORT
from pipeline import download
from lab.clients import PARTITIONS, ROOT, quick, wait_for

LIMIT = 180
CONSUMER_GROUP_DESCRIBE, STREAMS_GROUP_DESCRIBE = 69, 89
JARS = [ROOT / ".test-deps/kafka-4.4.0"]
SETTINGS = f"""\
offsets.topic.num.partitions={PARTITIONS}
transaction.state.log.num.partitions={PARTITIONS}
group.consumer.min.heartbeat.interval.ms=500
group.consumer.heartbeat.interval.ms=500
group.streams.min.heartbeat.interval.ms=500
group.streams.heartbeat.interval.ms=500
"""


class Leaders:
    """A cluster, in which one broker leads all partitions of coordinators."""

    KINDS = ["kafka", "ringlog"]

    def __init__(self, home, ringlog, cleanup):
        self.cluster = Cluster(home, ringlog, JARS, self.KINDS, 1, SETTINGS + "offsets.topic.replication.factor=2\n")
        cleanup.callback(self.cluster.kill)
        wait_for("the brokers", LIMIT, self.cluster.has_all_brokers)
        self.address, self.topics = self.cluster.address, ["__consumer_offsets", "__transaction_state"]
        self.coordinator = self.address.split(",")[0]
        on_kafka = [[1, 2]] * PARTITIONS
        create(self.address, [NewTopic(name, PARTITIONS, replica_assignment=on_kafka, config={"cleanup.policy": "compact"})
                              for name in self.topics])

    def move(self, kind):
        turn = self.KINDS.index(kind)
        wait_for("all replicas", LIMIT, self.cluster.is_complete)
        self.cluster.lead(self.topics, turn)
        self.coordinator = f"{self.cluster.brokers[turn].host}:{PORT}"


class Process:
    """A single node, whose process is killed and replaced."""

    def __init__(self, home, ringlog, cleanup):
        self.node = Node(home, ringlog, JARS, settings=SETTINGS)
        self.address = self.coordinator = self.node.address
        cleanup.callback(self.node.end, "killed")
        self.node.start("kafka")

    def move(self, kind):
        self.node.end("killed")
        self.node.start(kind)


def create(address, topics):
    admin = AdminClient(quick(address))
    for made in admin.create_topics(topics).values():
        made.result(LIMIT)


class Trial:
    def __init__(self, brokers):
        self.brokers = brokers
        self.members = [self.consumer("readers", group_protocol="consumer") for _ in range(2)]
        for member in self.members:
            member.subscribe(["lines"])
        self.checker = self.consumer("checks")
        self.checker.assign([TopicPartition("counts", partition, 0) for partition in range(PARTITIONS)])
        self.producers = []
        self.written, self.read, self.counts = collections.Counter(), collections.Counter(), {}

    def consumer(self, group, **settings):
        return Consumer(quick(self.brokers.address, group_id=group, auto_offset_reset="earliest", enable_auto_commit=False,
                              **settings))

    def wait(self, event, has_happened):
        """Reads in the meantime."""
        def records(consumer):
            return [record for record in consumer.consume(100, 0.1) if not record.error()]

        def step():
            for member in self.members:
                self.read.update(record.value() for record in records(member))
            self.counts.update((record.key(), int(record.value())) for record in records(self.checker))
            return has_happened()

        wait_for(event, LIMIT, step)

    def describe(self, key):
        """The encoded description of one of the groups. The Python clients show no epochs."""
        group, flags = (b"readers", b"\0") if key == CONSUMER_GROUP_DESCRIBE else (b"word-count", b"\0\1")
        return call(self.brokers.coordinator, key, 1, bytes([0, 2, len(group) + 1]) + group + flags + b"\0")

    def epoch(self, key):
        """The epoch of a group, which follows its state, once that is stable."""
        self.wait("a stable group", lambda: b"Stable" in self.describe(key))
        return struct.unpack_from(">i", self.describe(key).partition(b"Stable")[2])[0]

    def write(self):
        """Adds a word to each partition in both transactions."""
        for producer, word in zip(self.producers, (b"committed", b"aborted")):
            for partition in range(PARTITIONS):
                producer.produce("lines", word, partition=partition)
            producer.flush(LIMIT)
        self.written[b"committed"] += PARTITIONS

    def step(self, number, kind=None):
        """Moves the coordinators to this make while transactions are open. Returns the epochs of the groups."""
        # After a restart of its broker, an old producer of librdkafka sends offsets to a connection that it has given up.
        self.producers = [Producer(quick(self.brokers.address, transactional_id=name, transaction_timeout_ms=600_000))
                          for name in ("committed", "aborted")]
        for partition, producer in enumerate(self.producers):
            producer.init_transactions(LIMIT)
            producer.begin_transaction()
            offsets = [TopicPartition("lines", partition, number)]
            producer.send_offsets_to_transaction(offsets, self.checker.consumer_group_metadata(), LIMIT)
        self.write()
        if kind:
            self.brokers.move(kind)
        self.write()
        self.producers[0].commit_transaction(LIMIT)
        self.producers[1].abort_transaction(LIMIT)
        self.wait("the consumers to read exactly the committed records", lambda: self.read == self.written)
        self.wait("Streams to count exactly the committed words", lambda: self.counts == self.written)
        # An idle consumer would ask the old coordinator, and give up.
        with contextlib.closing(self.consumer("checks")) as fresh:
            kept, dropped = fresh.committed([TopicPartition("lines", partition) for partition in (0, 1)], LIMIT)
        if kept.offset != number or dropped.offset >= 0:
            raise SystemExit(f"the offsets of the transactions are {kept} and {dropped}")
        if kind == "ringlog":
            self.wait("the topology's description", lambda: b"KSTREAM-SOURCE" in self.describe(STREAMS_GROUP_DESCRIBE))
        self.wait("partitions for both consumers", lambda: all(member.assignment() for member in self.members))
        for member in self.members:
            # The coordinator accepts this only from a member with its epoch.
            member.commit(offsets=[TopicPartition("lines", it.partition, 0) for it in member.assignment()], asynchronous=False)
        time.sleep(2)  # For some heartbeats.
        return self.epoch(CONSUMER_GROUP_DESCRIBE), self.epoch(STREAMS_GROUP_DESCRIBE)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    ways = {"leaders": Leaders, "process": Process}
    parser.add_argument("--way", choices=ways, default="leaders")
    parser.add_argument("--rounds", type=int, default=2, help="each goes to Ringlog and back [%(default)s]")
    parser.add_argument("--ringlog", default=str(ROOT / "target/debug/ringlog"))
    parser.add_argument("--home", help="keep data and logs in this new directory")
    options = parser.parse_args()
    logging.getLogger("kafka").setLevel(logging.CRITICAL)
    with contextlib.ExitStack() as cleanup:
        home = Path(options.home or cleanup.enter_context(tempfile.TemporaryDirectory()))
        home.mkdir(exist_ok=True)
        streams = java_command(home, download(), *SMALL_JVM, ROOT / "tests/clients/java/WordCount.java")
        brokers = ways[options.way](home, options.ringlog, cleanup)
        create(brokers.address, [NewTopic(name, PARTITIONS, 1) for name in ("lines", "counts")])
        with open(home / "streams.log", "w") as log:
            command = [*streams, brokers.address, home / "state", "exactly_once_v2", "streams"]
            cleanup.callback(cleanup.enter_context(subprocess.Popen(command, stdout=log, stderr=log)).kill)
        trial = Trial(brokers)
        first = trial.step(0)
        for number, kind in enumerate(["ringlog", "kafka"] * options.rounds, 1):
            epochs = trial.step(number, kind)
            if epochs != first:
                raise SystemExit(f"the move to {kind} has changed the epochs of the groups from {first} to {epochs}")
            print(f"moved to {kind}: both transactions have ended, and the groups still have the epochs {epochs}", flush=True)
        for consumer in (*trial.members, trial.checker):
            consumer.close()
    print("nothing was lost, and no group has rebalanced")


if __name__ == "__main__":
    main()
