#!/usr/bin/env python3
"""Lets Kafka and Ringlog use one data directory in turns, under running clients, and checks that nothing is lost.

    scripts/trials/swap-brokers.py [--rounds N] [--ringlog target/debug/ringlog] [--kafka DIRECTORY_OF_JARS...]

Each round goes from Kafka to Ringlog and back, on one server.properties. Clean shutdowns and kills alternate, and so do the
releases of Kafka, if there are several. Producers of librdkafka, kafka-python and Java write without a break, with all
codecs, and consumer groups of the same three clients read and commit. While Kafka runs, transactions are committed and aborted.

At the end, both brokers must return each acknowledged record once, in order, with its offset and time. Topic ids, settings,
ends of leader epochs, transactions and committed offsets must be kept. After a clean shutdown, Kafka must not log a warning.

It needs the clients that scripts/test.sh --all installs: run it with .test-deps/python/bin/python.
"""

import argparse
import collections
import itertools
import logging
import os
import random
import statistics
import struct
import sys
import tempfile
import time

from confluent_kafka import Producer, TopicCollection
from confluent_kafka.admin import AdminClient, ConfigResource, NewTopic
from kafka import KafkaConsumer, KafkaProducer
from kafka.errors import KafkaError as KafkaPythonError
from kafka.structs import OffsetAndMetadata

from lab.brokers import Node, call, text
from lab.clients import CLIENT_LIMIT, PARTITIONS, ROOT, Group, JavaGroup, JavaWriter, Writer, has_lost_broker, quick, read_all, wait_for

# How Kafka and Ringlog end in the first four rounds. Then the list repeats.
ENDS = [("stopped", "stopped"), ("killed", "killed"), ("stopped", "killed"), ("killed", "stopped")]


class PythonWriter(Writer):
    """A writer with kafka-python."""

    def open(self):
        self.producer = KafkaProducer(
            bootstrap_servers=self.settings["bootstrap.servers"], linger_ms=5, delivery_timeout_ms=300_000, retry_backoff_ms=20,
            reconnect_backoff_ms=10, reconnect_backoff_max_ms=50, compression_type="gzip")

    def post(self, number, value, key, partition, now):
        sent = self.producer.send(self.topic, value, key, partition=partition, timestamp_ms=now)
        sent.add_callback(lambda place: self.note(number, place.partition, place.offset))
        sent.add_errback(lambda error: self.note(number, None, None, error))

    def serve(self):
        time.sleep(0.05)


class PythonGroup(Group):
    """A member with kafka-python."""

    def run(self):
        consumer = KafkaConsumer(
            *self.topics, bootstrap_servers=self.node.address, group_id=self.name, enable_auto_commit=False,
            auto_offset_reset="earliest", retry_backoff_ms=20, reconnect_backoff_ms=10, reconnect_backoff_max_ms=50)
        ends = {}
        while not self.stopping:
            try:
                for place, records in consumer.poll(100).items():
                    self.read((place.topic, place.partition), records[0].offset, records[-1].offset)
                    ends[place] = OffsetAndMetadata(records[-1].offset + 1, "", -1)
                if ends:
                    consumer.commit(ends)
            except KafkaPythonError:
                time.sleep(0.05)  # The broker is changing.
                continue
            for place, end in ends.items():
                self.note((place.topic, place.partition), end.offset)
            ends.clear()
        consumer.close()


class Cluster:
    """The topics, which must not change."""

    def __init__(self, address):
        self.address, self.admin = address, AdminClient(quick(address))
        self.topics, self.epochs = {}, {}

    def create(self, name, **settings):
        settings = {key.replace("_", "."): str(value) for key, value in settings.items()}
        self.admin.create_topics([NewTopic(name, PARTITIONS, 1, config=settings)])[name].result()
        # Kafka answers before the broker knows the topic.
        wait_for(f"topic {name}", CLIENT_LIMIT, lambda: name in self.admin.list_topics(timeout=30).topics)
        self.topics[name] = self.describe([name])[name]

    def delete(self, name):
        self.admin.delete_topics([name])[name].result()
        del self.topics[name]

    def describe(self, names):
        """The id and the settings of topics."""
        resources = [ConfigResource(ConfigResource.Type.TOPIC, name) for name in names]
        configs = {resource.name: future.result() for resource, future in self.admin.describe_configs(resources).items()}
        # Settings of source 1 are those of the topic itself.
        own = lambda entries: {key: entry.value for key, entry in entries.items() if entry.source == 1}
        ids = self.admin.describe_topics(TopicCollection(names))
        return {name: (str(ids[name].result().topic_id), own(configs[name])) for name in names}

    def faults(self):
        there = {name for name in self.admin.list_topics(timeout=30).topics if not name.startswith("__")}
        if there != set(self.topics):
            return [f"the topics are {sorted(there)}, not {sorted(self.topics)}"]
        now = self.describe(list(self.topics))
        faults = [f"{name} was {before}, and is {now[name]}" for name, before in self.topics.items() if now[name] != before]
        return faults + self.epoch_faults()

    def epoch_faults(self):
        faults = []
        for place in itertools.product(self.topics, range(PARTITIONS)):
            ends = epoch_ends(self.address, *place)
            before = self.epochs.get(place, {})
            # The last epoch continues until another one begins.
            for epoch in sorted(before)[:-1]:
                if ends.get(epoch) != before[epoch]:
                    faults.append(f"epoch {epoch} of {place} ended at {before[epoch]}, and now at {ends.get(epoch)}")
            self.epochs[place] = ends
        return faults


def epoch_ends(address, topic, partition, epochs=200):
    """The end offset of each leader epoch, by OffsetForLeaderEpoch."""
    asked = b"".join(struct.pack(">iii", partition, -1, epoch) for epoch in range(epochs))
    request = struct.pack(">i", 1) + text(topic) + struct.pack(">i", epochs) + asked
    entries = call(address, 23, 2, request)[4 + 4 + 2 + len(topic) + 4:]
    found = (struct.unpack_from(">hiiq", entries, at) for at in range(0, len(entries), 18))
    return {epoch: end for error, _, epoch, end in found if not error and epoch >= 0}


class Transactions:
    """A transactional producer."""

    def __init__(self, address):
        self.address, self.committed = address, []

    def write(self):
        """Commits a transaction and aborts another one."""
        producer = Producer(quick(self.address, transactional_id="transfers"))
        producer.init_transactions(CLIENT_LIMIT)
        for is_committed in (True, False):
            producer.begin_transaction()
            number = len(self.committed)
            producer.produce("transactions", b"%d" % (number if is_committed else -1), partition=number % PARTITIONS)
            # librdkafka may end a transaction to which the coordinator has not yet added the partition. Kafka refuses that.
            producer.flush(CLIENT_LIMIT)
            if is_committed:
                producer.commit_transaction(CLIENT_LIMIT)
                self.committed.append(number)
            else:
                producer.abort_transaction(CLIENT_LIMIT)

    def faults(self):
        records = read_all(self.address, "transactions").values()
        found = sorted(record.number for partition in records for record in partition)
        return [f"the committed transactions are {found}, not {self.committed}"] if found != self.committed else []


class Offsets:
    """Many groups with a committed offset, in all partitions of `__consumer_offsets`."""

    def __init__(self, address):
        self.address, self.committed = address, {}

    def faults(self):
        """Compares all offsets with those that were committed last, and commits new ones."""
        found = {group: self.fetch(group) for group in self.committed}
        faults = [f"the offsets of groups are {found}, not {self.committed}"] if found != self.committed else []
        self.committed = {f"group-{number}": random.randrange(1_000) for number in range(40)}
        for group, offset in self.committed.items():
            self.commit(group, offset)
        return faults

    def fetch(self, group):
        """OffsetFetch. The answer ends with the offset, the metadata, and the error."""
        request = text(group) + struct.pack(">i", 1) + text("transactions") + struct.pack(">ii", 1, 0)
        answer = self.ask(9, 1, request)
        return struct.unpack(">qhh", answer[-12:])[0]

    def commit(self, group, offset):
        """OffsetCommit."""
        place = text("transactions") + struct.pack(">iiq", 1, 0, offset) + text("")
        self.ask(8, 2, text(group) + struct.pack(">i", -1) + text("") + struct.pack(">qi", -1, 1) + place)

    def ask(self, key, version, request):
        """Repeats a request until the coordinator has loaded its groups. Both answers end with an error code."""
        answers = []

        def has_answered():
            answers.append(call(self.address, key, version, request))
            return answers[-1].endswith(b"\0\0")

        wait_for("the coordinator of a group", CLIENT_LIMIT, has_answered)
        return answers[-1]


class Trial:
    """The changes from one broker to the next, under load."""

    def __init__(self, node):
        self.node, self.faults, self.pauses = node, [], collections.defaultdict(list)
        self.cluster = Cluster(node.address)
        self.transactions = Transactions(node.address)
        self.offsets = Offsets(node.address)
        self.writers, self.groups = [], []

    def begin(self):
        self.node.start("kafka")
        small = {"segment_bytes": 1024 * 1024}
        self.cluster.create("idempotent", retention_ms=86_400_000, **small)
        self.cluster.create("plain", max_message_bytes=2_000_000, **small)
        self.cluster.create("compacted", cleanup_policy="compact", min_cleanable_dirty_ratio=0.01, **small)
        for name in ("java", "python", "transactions"):
            self.cluster.create(name, **small)
        address = self.node.address
        self.writers = [
            Writer(address, "idempotent", enable_idempotence=True, compression_type="zstd"),
            Writer(address, "plain", retries=0, compression_type="lz4"),
            Writer(address, "compacted", keys=100, enable_idempotence=True, compression_type="snappy"),
            PythonWriter(address, "python"),
            JavaWriter(self.node, "java"),
        ]
        self.groups = [
            Group(self.node, "librdkafka", ["idempotent", "plain"]),
            PythonGroup(self.node, "kafka-python", ["python", "java"]),
            JavaGroup(self.node, "java", ["java"]),
        ]
        for client in [*self.writers, *self.groups]:
            client.start()
        self.transactions.write()
        self.offsets.faults()
        for writer in self.writers:
            wait_for(f"the first answer to the producer of {writer.topic}", CLIENT_LIMIT, lambda: writer.answer_times)
        for group in self.groups:
            wait_for(f"the first commit of the group of {group.name}", CLIENT_LIMIT, lambda: group.commits)

    def swap(self, how, kind, seconds):
        """Ends the broker and starts the next one on its directory."""
        before = self.node.kind
        answers, errors = self.writers[0].answer_times, self.fatal_errors()
        self.node.end(how)
        ended = time.monotonic()
        last = answers[-1]
        may_double = (before, how, kind) == ("ringlog", "killed", "kafka")
        for writer in self.writers:
            # While Kafka stops, it rejects records that it has written. librdkafka sends them again even without retries.
            if may_double or not writer.is_idempotent:
                writer.doubt()
        self.node.start(kind)
        if (before, how) == ("kafka", "stopped"):
            self.replace_lost_clients()
        # Answers of the earlier broker may still arrive in `note`.
        is_new = lambda answer: answer > ended + 0.02
        wait_for("an answer to the producer", CLIENT_LIMIT, lambda: is_new(answers[-1]) or self.node.check_alive())
        first = next(filter(is_new, answers))
        change = f"{before} {how}, then {kind}"
        self.pauses[change].append(first - last)
        faults = self.check(f"made-by-{kind}-{self.node.starts}")
        commits = [group.commits for group in self.groups]
        time.sleep(seconds)
        for group, count in zip(self.groups, commits):
            wait_for(f"a commit of the group of {group.name}", CLIENT_LIMIT, lambda: group.commits > count)
        for writer in self.writers:
            wait_for(f"an answer to the producer of {writer.topic}", CLIENT_LIMIT, lambda: is_new(writer.answer_times[-1]))
        for error in set(self.fatal_errors()).difference(errors):
            if may_double and "OUT_OF_ORDER_SEQUENCE" in error:
                print("    Kafka rejected a retry, which ended a producer: see docs/reference/migration.md", flush=True)
            else:
                faults.append(error)
        complaints = self.node.complaints() if kind == "kafka" else []
        if how == "stopped":
            faults += complaints
        self.faults += [f"{change}: {fault}" for fault in faults]
        print(f"{change} ({self.node.release}): {first - last:.2f} s without an answer, {first - ended:.2f} s of them after the end "
              f"of {before}, {len(complaints)} warnings", flush=True)
        for fault in faults[:10]:
            print(f"    {fault[:600]}", flush=True)

    def replace_lost_clients(self):
        """Starts clients of librdkafka again that have lost their broker. A restart of Kafka alone has the same effect."""
        lost = [writer for writer in self.writers if type(writer) is Writer and has_lost_broker(writer.producer)]
        for writer in lost:
            writer.doubt()
            writer.is_lost = True
        for group in self.groups:
            if type(group) is Group and has_lost_broker(group.consumer):
                group.open()
                lost.append(group)
        if lost:
            print(f"    {len(lost)} clients of librdkafka had lost their broker when Kafka stopped, and were replaced", flush=True)

    def check(self, new_topic):
        """Compares what must stay, and changes some of it."""
        self.transactions.write()
        self.cluster.create(new_topic, retention_ms=3_600_000 + self.node.starts)
        faults = self.cluster.faults() + self.transactions.faults() + self.offsets.faults()
        older = [topic for topic in self.cluster.topics if topic.startswith("made-by")]
        if len(older) > 2:
            self.cluster.delete(older[0])
        return faults

    def fatal_errors(self):
        return [error for writer in self.writers for error in writer.fatal_errors]

    def finish(self):
        """Lets the clients finish, and compares everything in both brokers."""
        for writer in self.writers:
            writer.stop()
        ends = {(writer.topic, partition): offset + 1 for writer in self.writers
                for partition, offset in sorted(writer.acknowledged.values())}
        for group in self.groups:
            of_group = {place: end for place, end in ends.items() if place[0] in group.topics}
            has_all = lambda: all(group.committed[place] >= end for place, end in of_group.items())
            wait_for(f"the group of {group.name} to read everything", CLIENT_LIMIT, has_all)
            group.stop()
        self.compare()
        self.node.end("stopped")
        self.node.start("ringlog")
        self.compare()
        self.node.end("stopped")
        self.faults += [fault for group in self.groups for fault in group.faults]

    def compare(self):
        for writer in self.writers:
            records = read_all(self.node.address, writer.topic)
            self.faults += [f"in {self.node.kind}: {fault}" for fault in writer.faults(records)]
            kept = sum(map(len, records.values()))
            print(f"{self.node.kind}: {writer.topic} has {kept} records; {len(writer.acknowledged)} were acknowledged, "
                  f"{len(writer.failed)} failed, {len(writer.fatal_errors)} fatal errors", flush=True)
            if writer.failed and writer.topic != "plain":
                self.faults.append(f"{writer.topic}: {len(writer.failed)} failed: {set(writer.failed.values())}")
        self.faults += self.cluster.faults()


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=10)
    parser.add_argument("--seconds", type=float, default=3, help="how long each broker serves")
    parser.add_argument("--ringlog", default=ROOT / "target/debug/ringlog")
    jars = os.environ.get("KAFKA_JARS", ROOT / ".test-deps/kafka-4.4.0")
    parser.add_argument("--kafka", nargs="+", default=[jars], help="directories with the jars of releases, the oldest first")
    parser.add_argument("--static-voters", action="store_true", help="set controller.quorum.voters")
    parser.add_argument("--restarts", type=int, default=0, help="also restart Kafka so often, to compare the pauses")
    parser.add_argument("--home", help="keep data and logs in this new directory")
    options = parser.parse_args()
    logging.getLogger("kafka").setLevel(logging.CRITICAL)  # kafka-python reports each refused connection.
    with tempfile.TemporaryDirectory() as home:
        if options.home:
            home = options.home
            os.makedirs(home)
        trial = Trial(Node(home, options.ringlog, options.kafka, options.static_voters))
        try:
            trial.begin()
            for end_of_kafka, end_of_ringlog in itertools.islice(itertools.cycle(ENDS), options.rounds):
                trial.swap(end_of_kafka, "ringlog", options.seconds)
                trial.swap(end_of_ringlog, "kafka", options.seconds)
            for _ in range(options.restarts):
                trial.swap("stopped", "kafka", options.seconds)
            trial.finish()
        finally:
            for client in [*trial.writers, *trial.groups]:
                if isinstance(client, (JavaWriter, JavaGroup)) and client.process:
                    client.process.kill()
            trial.node.kill()
    for change, pauses in trial.pauses.items():
        print(f"{change}: median pause {statistics.median(pauses):.2f} s of {len(pauses)}")
    print(f"{len(trial.faults)} faults" if trial.faults else "nothing was lost")
    for fault in trial.faults[:20]:
        print(f"    {fault[:600]}")
    sys.exit(bool(trial.faults))


if __name__ == "__main__":
    main()
