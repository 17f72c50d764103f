#!/usr/bin/env python3
"""Kills a broker at each step of a change, and lets the other broker continue with the data directory.

    scripts/trials/kill-steps.py [--every N] [--ringlog target/debug/ringlog] [--kafka DIRECTORY_OF_JARS] [CHANGE...]

A step is a call that creates, writes, renames, syncs or removes a file. Ringlog is killed in these changes, and Kafka continues:

    stop        a clean shutdown
    roll        new segments
    snapshot    a snapshot of the metadata log
    deletion    a topic is deleted and created again
    compaction  a topic is compacted

In the change `cleaning`, Kafka is killed while it compacts a topic, and Ringlog continues.

Afterwards, the other broker must return all acknowledged records, settings and committed offsets, and must not log an error.

It needs a C compiler, and the clients that scripts/test.sh --all installs: run it with .test-deps/python/bin/python.
"""

import argparse
import os
import random
import shutil
import struct
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, ConfigResource, NewTopic

from lab.brokers import Node, call, text
from lab.clients import CLIENT_LIMIT, PARTITIONS, ROOT, quick, read_all, wait_for

# The keys of the compacted topic.
KEYS = 100
# Ringlog takes a snapshot of a metadata log of this length.
METADATA_BYTES = 4 << 20
# A setting that is long enough to fill the metadata log with few changes.
LONG = ",".join(f"{partition}:1" for partition in range(4_000))
# A change has ended if no step follows for this time.
QUIET_SECONDS = 3


class Trial:
    """One data directory, and what clients know of it."""

    def __init__(self, home, options):
        self.node = Node(home, options.ringlog, [options.kafka])
        self.home, self.data = Path(home), Path(home) / "data"
        self.steps = self.home / "steps"
        self.preload = self.home / "kill_step.so"
        source = ROOT / "scripts/trials/kill_step.c"
        subprocess.run(["cc", "-O1", "-shared", "-fPIC", "-o", self.preload, source], check=True)
        # The number of each acknowledged record, by topic, partition and offset.
        self.written = {}

    def prepare(self):
        """Has both brokers write the directory that each attempt begins with."""
        self.node.start("kafka")
        admin = AdminClient(quick(self.node.address))
        topics = [NewTopic(name, PARTITIONS, 1, config={"segment.bytes": str(1 << 20)}) for name in ("kept", "gone", "compacted")]
        for created in admin.create_topics(topics).values():
            created.result()
        self.write("kept", 2_500)
        self.write("gone", 100)
        # The newest segment is never compacted.
        self.write("compacted", 8_000)
        self.commit_offset(7)
        self.node.end("stopped")
        self.node.start("ringlog")
        log = self.data / "__cluster_metadata-0"
        while sum(path.stat().st_size for path in log.glob("*.log")) < METADATA_BYTES - 2 * len(LONG):
            self.fill_metadata_log()
        self.node.end("stopped")
        self.data.rename(self.home / "original")

    def attempt(self, change, last):
        """Kills the broker before this step. Returns that step and the faults, or nothing if the change has fewer steps."""
        shutil.rmtree(self.data, ignore_errors=True)
        subprocess.run(["cp", "-a", "--sparse=always", self.home / "original", self.data], check=True)
        self.steps.unlink(missing_ok=True)
        before = dict(self.written)
        killed, next_one = ("kafka", "ringlog") if change == "cleaning" else ("ringlog", "kafka")
        settings = {"KILL_LOG": self.steps, "KILL_PATH": self.data, "KILL_STEP": last, "LD_PRELOAD": self.preload}
        self.node.start(killed, **{name: str(value) for name, value in settings.items()})
        self.write("kept", 100)
        self.steps.touch()
        try:
            getattr(self, change)()
            self.wait_until_quiet()
        except (OSError, struct.error):
            pass  # The broker was killed during a request.
        steps = self.steps.read_text().splitlines()
        if len(steps) < last:
            self.node.process.kill()
        self.node.process.wait()
        if len(steps) < last:
            return None
        self.node.start(next_one)
        faults = self.faults(change)
        self.node.kill()
        self.written = before
        return steps[-1].replace(str(self.data), ""), faults

    def wait_until_quiet(self):
        size, since = 0, time.monotonic()
        while self.node.process.poll() is None and time.monotonic() - since < QUIET_SECONDS:
            if self.steps.stat().st_size != size:
                size, since = self.steps.stat().st_size, time.monotonic()
            time.sleep(0.05)

    def stop(self):
        self.node.process.terminate()
        self.node.process.wait(CLIENT_LIMIT)

    def roll(self):
        self.write("kept", 4_000)

    def snapshot(self):
        for _ in range(4):
            self.fill_metadata_log()

    def fill_metadata_log(self):
        # Only a new value is written.
        value = f"{LONG},{random.randrange(1 << 30)}:1"
        self.configure("kept", "follower.replication.throttled.replicas", value)

    def deletion(self):
        self.forget("gone")
        names = struct.pack(">i", 1) + text("gone")
        call(self.node.address, 20, 1, names + struct.pack(">i", 30_000))
        call(self.node.address, 19, 2, names + struct.pack(">ihiii?", PARTITIONS, 1, 0, 0, 30_000, False))
        self.write("gone", 10)

    def compaction(self):
        # All segments become one.
        self.configure("compacted", "segment.bytes", str(100 << 20))
        self.configure("compacted", "min.cleanable.dirty.ratio", "0.01")
        self.configure("compacted", "cleanup.policy", "compact")

    cleaning = compaction

    def configure(self, topic, name, value):
        """IncrementalAlterConfigs."""
        setting = text(name) + struct.pack(">b", 0) + text(value)
        resource = struct.pack(">b", 2) + text(topic) + struct.pack(">i", 1) + setting
        call(self.node.address, 44, 0, struct.pack(">i", 1) + resource + struct.pack(">?", False))

    def commit_offset(self, offset):
        """FindCoordinator, which creates the topic for offsets, and OffsetCommit."""
        call(self.node.address, 10, 1, text("readers") + struct.pack(">b", 0))
        place = text("kept") + struct.pack(">iiq", 1, 0, offset) + text("")
        request = text("readers") + struct.pack(">i", -1) + text("") + struct.pack(">qi", -1, 1) + place
        wait_for("a commit", CLIENT_LIMIT, lambda: call(self.node.address, 8, 2, request).endswith(b"\0\0"))

    def committed_offset(self):
        """OffsetFetch. The answer ends with the offset, the metadata, and the error."""
        request = text("readers") + struct.pack(">i", 1) + text("kept") + struct.pack(">ii", 1, 0)
        answers = []

        def has_answered():
            answers.append(call(self.node.address, 9, 1, request))
            return answers[-1].endswith(b"\0\0")

        wait_for("the coordinator", CLIENT_LIMIT, has_answered)
        return struct.unpack(">qhh", answers[-1][-12:])[0]

    def write(self, topic, count):
        """Writes records until all are acknowledged or the broker has been killed."""
        producer = Producer(quick(self.node.address, acks="all", enable_idempotence=True))
        first = len(self.written)

        def note(number, error, message):
            if not error:
                self.written[topic, message.partition(), message.offset()] = number

        for number in range(first, first + count):
            now, key = time.time_ns() // 1_000_000, number % KEYS
            value = b"%d %d %s" % (number, now, random.randbytes(900))
            producer.produce(topic, value, b"%d" % key, key % PARTITIONS, timestamp=now,
                             on_delivery=lambda error, message, number=number: note(number, error, message))
        while len(producer) and self.node.process.poll() is None:
            producer.poll(0.05)
        producer.purge()
        producer.flush(CLIENT_LIMIT)

    def forget(self, topic):
        self.written = {place: number for place, number in self.written.items() if place[0] != topic}

    def faults(self, change):
        expected = self.written
        if change in ("compaction", "cleaning"):
            newest = {number % KEYS: number for (topic, *_), number in expected.items() if topic == "compacted"}
            expected = {place: number for place, number in expected.items()
                        if place[0] != "compacted" or newest[number % KEYS] == number}
        admin = AdminClient(quick(self.node.address))
        topics = [name for name in ("kept", "gone", "compacted") if name in admin.list_topics(timeout=30).topics]
        found = {(topic, partition, record.offset): record.number for topic in topics
                 for partition, records in read_all(self.node.address, topic).items() for record in records}
        missing = [place for place, number in expected.items() if found.get(place) != number]
        faults = [f"{len(missing)} acknowledged records are missing, the first at {missing[0]}"] if missing else []
        resource = ConfigResource(ConfigResource.Type.TOPIC, "kept")
        settings = admin.describe_configs([resource])[resource].result()
        if settings["segment.bytes"].value != str(1 << 20):
            faults.append("the settings of a topic are lost")
        if self.committed_offset() != 7:
            faults.append(f"the committed offset is {self.committed_offset()}")
        return faults + [line for line in self.node.complaints() if " WARN " not in line]


def main():
    changes = ["stop", "roll", "snapshot", "deletion", "compaction", "cleaning"]
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("changes", nargs="*", metavar="CHANGE", help="all of them by default")
    parser.add_argument("--every", type=int, default=1, help="kill only at each N-th step")
    parser.add_argument("--ringlog", default=ROOT / "target/debug/ringlog")
    parser.add_argument("--kafka", default=os.environ.get("KAFKA_JARS", ROOT / ".test-deps/kafka-4.4.0"))
    options = parser.parse_args()
    faulty = 0
    with tempfile.TemporaryDirectory() as home:
        trial = Trial(home, options)
        try:
            trial.prepare()
            for change in options.changes or changes:
                step = 1
                while done := trial.attempt(change, step):
                    place, faults = done
                    faulty += bool(faults)
                    result = "; ".join(faults)[:600] or "nothing was lost"
                    print(f"{change}, killed before step {step} ({place}): {result}", flush=True)
                    step += options.every
        finally:
            trial.node.kill()
    print(f"{faulty} attempts with faults")
    sys.exit(bool(faulty))


if __name__ == "__main__":
    main()
