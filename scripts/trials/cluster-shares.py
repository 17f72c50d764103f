#!/usr/bin/env python3
"""Checks a share group in a cluster of both makes, while its coordinators and the leaders of its partitions move.

    scripts/trials/cluster-shares.py --brokers ringlog,kafka,ringlog

Each round moves the group coordinator, the share coordinators or the leaders, so that they meet in many combinations. Last, a
broker is killed. Every record must be delivered, and none again after its acknowledgement was confirmed. Then
kafka-share-groups.sh shows the lag, resets the offsets and deletes the group.

Run it with .test-deps/python/bin/python.
"""

import argparse
import os
import struct
import sys
import tempfile

from confluent_kafka import KafkaException, Producer, ShareConsumer, TopicCollection
from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic, ResourceType

from lab.brokers import call
from lab.cluster_clients import HEAL_LIMIT, Cluster
from lab.namespaces import PORT, run
from lab.clients import CLIENT_LIMIT, PARTITIONS, ROOT, quick, wait_for

TOPIC, GROUP = "jobs", "workers"
OFFSETS, STATE = "__consumer_offsets", "__share_group_state"
RECORDS_PER_ROUND = 300
SHARE_FETCH, NOT_LEADER_OR_FOLLOWER = 78, 6

SETTINGS = f"""\
broker.session.timeout.ms=6000
offsets.topic.num.partitions={PARTITIONS}
share.coordinator.state.topic.num.partitions={PARTITIONS}
share.coordinator.state.topic.prune.interval.ms=3000
group.share.min.heartbeat.interval.ms=500
group.share.heartbeat.interval.ms=500
group.share.min.record.lock.duration.ms=5000
group.share.record.lock.duration.ms=5000
"""


class Workers:
    """A producer of numbers, and two members of the group."""

    def __init__(self, address):
        self.producer = Producer(quick(address, enable_idempotence=True))
        self.members = [ShareConsumer(quick(address, group_id=GROUP)) for _ in range(2)]
        for member in self.members:
            member.subscribe([TOPIC])
        self.sent, self.delivered, self.confirmed, self.again = 0, set(), set(), set()

    def work(self, step):
        for number in range(self.sent, self.sent + RECORDS_PER_ROUND):
            self.producer.produce(TOPIC, str(number), partition=number % PARTITIONS)
        self.sent += RECORDS_PER_ROUND
        if self.producer.flush(CLIENT_LIMIT):
            raise SystemExit(f"{step}: the producer has no answer")
        wait_for(f"the records after {step}", CLIENT_LIMIT, self.has_all)
        print(f"{step}: {len(self.delivered)} delivered, {len(self.confirmed)} confirmed, {len(self.again)} again", flush=True)

    def has_all(self):
        for member in self.members:
            try:
                self.poll(member)
            except KafkaException as failure:
                print(failure, flush=True)
        return len(self.delivered) == self.sent

    def poll(self, member):
        records = {int(record.value()) for record in member.poll(0.2) if not record.error()}
        self.again |= records & self.confirmed
        self.delivered |= records
        for place, error in member.commit_sync(20).items() if records else ():
            if error is None:
                self.confirmed |= {number for number in records if number % PARTITIONS == place.partition}

    def close(self):
        for member in self.members:
            member.close()


def check_hints(cluster):
    """A broker that does not lead a partition must name its leader in the answer to a ShareFetch (KIP-951)."""
    topic = cluster.admin.describe_topics(TopicCollection([TOPIC]))[TOPIC].result()
    leader, id = topic.partitions[0].leader, topic.topic_id
    compact = lambda value: bytes([len(value) + 1]) + value.encode()
    # The header's tags, a new session, and the first partition of the topic.
    request = b"\0" + compact(GROUP) + compact("stranger") + struct.pack(">6i", 0, 500, 1, 1000, 1, 1)
    request += struct.pack(">bqqbi", 2, id.get_most_significant_bits(), id.get_least_significant_bits(), 2, 0) + b"\1\0\0\1\0"
    for broker in cluster.brokers:
        if broker.number != leader.id:
            answer = call(f"{broker.host}:{PORT}", SHARE_FETCH, 1, request)
            endpoint = struct.pack(">i", leader.id) + compact(leader.host) + struct.pack(">i", leader.port)
            if struct.pack(">hbhbi", NOT_LEADER_OR_FOLLOWER, 0, 0, 0, leader.id) not in answer or endpoint not in answer:
                raise SystemExit(f"{broker} does not name the leader {leader.id}: {answer}")


def administer(cluster):
    def tool(*words):
        command = cluster.java("org.apache.kafka.tools.consumer.group.ShareGroupCommand", "--bootstrap-server", cluster.address)
        lines = run(*command, "--group", GROUP, *words).splitlines()
        return [line.split() for line in lines if line.startswith((GROUP, "Deletion"))]

    print("offsets:", tool("--describe"))
    tool("--reset-offsets", "--to-earliest", "--topic", TOPIC, "--execute")
    lag = sum(int(row[-1]) for row in tool("--describe"))
    return lag, tool("--delete")


def check(cluster):
    wait_for("all brokers", HEAL_LIMIT, cluster.has_all_brokers)
    cluster.create(NewTopic(TOPIC, PARTITIONS, cluster.replicas))
    earliest = ConfigEntry("share.auto.offset.reset", "earliest", incremental_operation=AlterConfigOpType.SET)
    group = ConfigResource(ResourceType.GROUP, GROUP, incremental_configs=[earliest])
    cluster.admin.incremental_alter_configs([group])[group].result()
    workers = Workers(cluster.address)
    workers.work("the start")
    for turn in range(1, cluster.replicas + 1):
        for topic in (STATE, OFFSETS, TOPIC):
            cluster.lead([topic], turn % cluster.replicas)
            workers.work(f"move {turn} of {topic}")
        check_hints(cluster)
    victim = cluster.brokers[0]
    victim.end()
    workers.work(f"the kill of {victim}")
    victim.start()
    wait_for("the replicas", HEAL_LIMIT, cluster.is_complete)
    workers.work(f"the start of {victim}")
    workers.close()
    lag, deletion = administer(cluster)
    print(f"the lag after a reset is {lag} of {workers.sent};", *deletion[0])
    return not workers.again and lag == workers.sent and deletion[0][-1] == "successful."


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--brokers", default="ringlog,kafka,ringlog", help="the makes of the three brokers [%(default)s]")
    parser.add_argument("--ringlog", default=str(ROOT / "target/debug/ringlog"))
    options = parser.parse_args()
    jars = os.environ.get("KAFKA_JARS", ROOT / ".test-deps/kafka-4.4.0")
    with tempfile.TemporaryDirectory() as home:
        cluster = Cluster(home, options.ringlog, [jars], options.brokers.split(","), 1, SETTINGS, cores=2)
        try:
            sys.exit(not check(cluster))
        finally:
            cluster.kill()
            for broker in cluster.brokers:
                lines = broker.log.read_text(errors="replace").splitlines()
                complaints = [line for line in lines if " ERROR " in line or "panicked" in line]
                print(f"{broker}: {len(complaints)} errors in its log", *complaints[:10], sep="\n")


if __name__ == "__main__":
    main()
