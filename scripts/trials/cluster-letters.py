#!/usr/bin/env python3
"""Checks that each record gets exactly one dead letter in a cluster of both makes, while its leader is killed or frozen.

    scripts/trials/cluster-letters.py

Brokers of Ringlog lead the partitions of a share group and of a consumer group, which nobody reads. First a broker of Kafka has the
dead-letter topic and all coordinators, and then another broker of Ringlog. One record in each partition is delayed.

Run it with .test-deps/python/bin/python.
"""

import argparse
import collections
import os
import signal
import sys
import tempfile
import time

from confluent_kafka import Consumer, KafkaException, Producer, ShareConsumer, TopicPartition
from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic, ResourceType

from lab.cluster_clients import HEAL_LIMIT, Cluster
from lab.clients import CLIENT_LIMIT, PARTITIONS, ROOT, quick, wait_for

TOPIC, LETTERS, SHARE_GROUP, CONSUMER_GROUP = "jobs", "dlq.jobs", "workers", "readers"
OFFSETS, STATE = "__consumer_offsets", "__share_group_state"
# For each partition. With small batches, their letters take long enough for a fault to hit them.
RECORDS_PER_ROUND = 300
DELAYED = 1

SETTINGS = f"""\
broker.session.timeout.ms=6000
offsets.topic.num.partitions={PARTITIONS}
share.coordinator.state.topic.num.partitions={PARTITIONS}
group.share.min.heartbeat.interval.ms=500
group.share.heartbeat.interval.ms=500
"""

OVERRIDES = [
    f"{SHARE_GROUP}:ringlog.deadletterqueue.after.ms:1000",
    f"{SHARE_GROUP}:ringlog.delivery.delay.max.ms:86400000",
    f"{CONSUMER_GROUP}:ringlog.deadletterqueue.after.ms:1000",
    f"{CONSUMER_GROUP}:ringlog.deadletterqueue.skip.enable:true",
]


class Trial:
    def __init__(self, cluster):
        self.cluster, self.end, self.letters = cluster, 0, collections.Counter()
        self.producer = Producer(quick(cluster.address, enable_idempotence=True))
        self.reader = Consumer(quick(cluster.address, group_id=CONSUMER_GROUP, enable_auto_commit=False))

    def configure(self, kind, name, settings):
        entries = [ConfigEntry(*it, incremental_operation=AlterConfigOpType.SET) for it in settings.items()]
        resource = ConfigResource(kind, name, incremental_configs=entries)
        self.cluster.admin.incremental_alter_configs([resource])[resource].result()

    def prepare(self):
        """Both groups finish the first record of each partition, so they know the topic."""
        self.cluster.create(NewTopic(TOPIC, PARTITIONS, replica_assignment=[[1, 3]] * PARTITIONS))
        settings = {"errors.deadletterqueue.group.enable": "true", "max.message.bytes": "1000"}
        self.cluster.create(NewTopic(LETTERS, PARTITIONS, 3, config=settings))
        for group in (SHARE_GROUP, CONSUMER_GROUP):
            settings = {"errors.deadletterqueue.topic.name": LETTERS, "share.auto.offset.reset": "earliest"}
            self.configure(ResourceType.GROUP, group, settings)
        self.produce(1)
        member, taken = ShareConsumer(quick(self.cluster.address, group_id=SHARE_GROUP)), []
        member.subscribe([TOPIC])
        wait_for("the first records", CLIENT_LIMIT, lambda: taken.extend(member.poll(0.2)) or len(taken) == PARTITIONS)
        member.commit_sync(20)
        member.close()
        self.reader.commit(offsets=self.places(TOPIC, 1), asynchronous=False)
        for broker in (1, 3):
            self.configure(ResourceType.BROKER, str(broker), {"ringlog.group.overrides": ",".join(OVERRIDES)})
        self.produce(1, headers={"ringlog.not.before.ms": str(int(time.time() + 3600) * 1000)})
        self.reader.assign(self.places(LETTERS, 0))

    @staticmethod
    def places(topic, offset):
        return [TopicPartition(topic, partition, offset) for partition in range(PARTITIONS)]

    def produce(self, count, **more):
        for number in range(count * PARTITIONS):
            self.producer.produce(TOPIC, "job", partition=number % PARTITIONS, **more)
        if self.producer.flush(CLIENT_LIMIT):
            raise SystemExit("the producer has no answer")
        self.end += count

    def read(self):
        """The number of records with a letter."""
        for letter in self.reader.consume(20, 0.1):
            if not letter.error():
                headers = {name.removeprefix("__dlq.errors."): value.decode() for name, value in letter.headers()}
                self.letters[headers["group"], int(headers["partition"]), int(headers["offset"])] += 1
        return len(self.letters)

    def expected(self):
        groups, offsets = (SHARE_GROUP, CONSUMER_GROUP), range(1, self.end)
        every = ((group, partition, offset) for group in groups for partition in range(PARTITIONS) for offset in offsets)
        return {it for it in every if (it[0], it[2]) != (SHARE_GROUP, DELAYED)}

    def round(self, fault):
        self.cluster.lead([TOPIC], 0)
        leader, before = self.cluster.brokers[0], self.read()
        self.produce(RECORDS_PER_ROUND)
        wait_for("the first letters", CLIENT_LIMIT, lambda: self.read() > before + 100)
        leader.end() if fault == "kill" else leader.send(signal.SIGSTOP)
        count = len(self.expected())
        missing = count - self.read()
        wait_for(f"the letters after the {fault}", HEAL_LIMIT, lambda: self.read() >= count)
        leader.start() if fault == "kill" else leader.send(signal.SIGCONT)
        wait_for("the replicas", HEAL_LIMIT, self.cluster.is_complete)
        wait_for("the skip", CLIENT_LIMIT, self.has_skipped)
        print(f"{fault} with {missing} letters missing: {self.letters.total()} letters for {count} records", flush=True)

    def has_skipped(self):
        """A new client asks, because the coordinator has moved."""
        consumer = Consumer(quick(self.cluster.address, group_id=CONSUMER_GROUP))
        try:
            return all(it.offset == self.end for it in consumer.committed(self.places(TOPIC, 0), timeout=10))
        except KafkaException:
            return False
        finally:
            consumer.close()
            time.sleep(0.2)

    def is_exact(self):
        ends = sum(self.reader.get_watermark_offsets(it)[1] for it in self.places(LETTERS, 0))
        return self.letters.keys() == self.expected() and ends == len(self.letters)


def check(cluster):
    wait_for("all brokers", HEAL_LIMIT, cluster.has_all_brokers)
    trial = Trial(cluster)
    trial.prepare()
    for turn, faults in ((1, ("kill", "freeze")), (2, ("kill",))):
        cluster.lead([LETTERS, OFFSETS, STATE], turn)
        print(f"{cluster.brokers[turn]} has the dead letters and the coordinators", flush=True)
        for fault in faults:
            trial.round(fault)
    return trial.is_exact()


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--ringlog", default=str(ROOT / "target/debug/ringlog"))
    options = parser.parse_args()
    jars = os.environ.get("KAFKA_JARS", ROOT / ".test-deps/kafka-4.4.0")
    with tempfile.TemporaryDirectory() as home:
        cluster = Cluster(home, options.ringlog, [jars], ["ringlog", "kafka", "ringlog"], 1, SETTINGS, cores=2)
        try:
            is_exact = check(cluster)
            print("each record has one letter" if is_exact else "letters are repeated or wrong")
            sys.exit(not is_exact)
        finally:
            cluster.kill()
            for broker in cluster.brokers:
                lines = broker.log.read_text(errors="replace").splitlines()
                complaints = [line for line in lines if " ERROR " in line or "panicked" in line or "dead" in line and " WARN " in line]
                print(f"{broker}: {len(complaints)} complaints in its log", *complaints[:10], sep="\n")


if __name__ == "__main__":
    main()
