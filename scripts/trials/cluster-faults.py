#!/usr/bin/env python3
"""Injects faults into a cluster of Ringlog and Kafka under load, and checks that nothing is lost.

    scripts/trials/cluster-faults.py [--brokers ringlog,ringlog,kafka] [--faults N] [--seed N]

The controllers are those of Apache Kafka, or of Ringlog with --make ringlog. With --controllers 0, the brokers are the
controllers. Idempotent producers of librdkafka and Java write with acks=all, and consumers read, while brokers and controllers
are killed, stopped, frozen and cut off from each other. With "wipe", a broker that is a controller loses all its files.

A transactional producer writes to several partitions at once, and each transaction must be in all of them or in none. Each
fault prints a line with the longest time that a partition was without an answer. The next fault often begins before
all replicas are in sync again.

With "replace", a broker stops, and one of the other make continues with its id and its data directory. This moves a whole
cluster from Kafka to Ringlog and back:

    scripts/trials/cluster-faults.py --brokers kafka,kafka,kafka --kinds replace --faults 6

With --shares, a share group must get every record of one topic, and none again after its acknowledgement was confirmed. With
--power-cuts, which needs root, the nodes have their data in disk.img, and the fault "power" drops all that none has synced. It
happens only while all nodes are Ringlog. It must show a loss with --set ringlog.durability=write --set ringlog.journal.bytes=0.
The journal would hide it, because the disk has no cache that could lose its direct writes.

    scripts/trials/cluster-faults.py --brokers ringlog,ringlog,ringlog --controllers 0 --shares --power-cuts --without replace

At the end, each replica leads each partition in turn. All of them must return every acknowledged record once, in order, at its
offset, and the same records as the other replicas. No consumer may have read anything else. The seed chooses the faults.
After a defect, all data and logs stay, and the trial shows the batches of doubled records with their leaders.

It needs the clients and the jars that scripts/test.sh --all installs: run it with .test-deps/python/bin/python. Nodes are only cut off
if this process may create network namespaces, usually as root.
"""

import argparse
import collections
import logging
import os
import random
import shutil
import signal
import sys
import tempfile
import threading
import time
import zlib
from pathlib import Path

from confluent_kafka import Consumer, TopicPartition
from confluent_kafka.admin import NewTopic

import share_load
from lab.cluster_clients import HEAL_LIMIT, TRANSACTIONS, Cluster, PatientWriter, Transactions
from lab.evidence import Evidence
from lab import Disk
from lab.namespaces import enter
from lab.clients import CLIENT_LIMIT, PARTITIONS, ROOT, Group, JavaGroup, JavaWriter, quick, read_all, wait_for

TOPICS = {"zstd": {"compression_type": "zstd"}, "plain": {}, "lz4": {"compression_type": "lz4"}}
# The topic of Kafka's own producer and consumer.
JAVA = "java"
ALL_TOPICS = [*TOPICS, JAVA, TRANSACTIONS]
# Each fault with its weight.
FAULTS = {"kill": 4, "stop": 3, "freeze": 3, "cut": 2, "isolate": 3, "kill two": 1, "kill all": 1, "move": 2, "replace": 2,
          "kill controller": 1, "freeze controller": 2, "isolate controller": 2, "wipe": 1, "power": 2}

# Snapshots replace the metadata log so often that a broker that was away must read one.
SETTINGS = """\
broker.session.timeout.ms=6000
metadata.log.max.snapshot.interval.ms=5000
metadata.log.segment.ms=5000
metadata.max.retention.ms=10000
"""
# The same where Ringlog may be a controller. It chooses the sessions itself.
OWN_SETTINGS = SETTINGS.partition("\n")[2] + "metadata.log.max.record.bytes.between.snapshots=10000\n"


class Reader(threading.Thread):
    """Reads all topics as their records arrive, and remembers them."""

    def __init__(self, address):
        super().__init__(daemon=True)
        self.address, self.seen, self.faults, self.stopping = address, collections.defaultdict(dict), [], False

    def run(self):
        consumer = Consumer(quick(self.address, group_id="none", enable_auto_commit=False, auto_offset_reset="error"))
        consumer.assign([TopicPartition(topic, partition, 0) for topic in [*TOPICS, JAVA] for partition in range(PARTITIONS)])
        while not self.stopping:
            for message in consumer.consume(500, 0.1):
                place = message.topic(), message.partition()
                if message.error():
                    self.faults.append(f"a reader of {place} was told: {message.error()}")
                else:
                    self.seen[place][message.offset()] = zlib.crc32(message.value())
        consumer.close()

    def stop(self):
        self.stopping = True
        self.join()


class Trial:
    def __init__(self, cluster, seed, kinds, longest, has_shares):
        self.has_shares, self.shares = has_shares, None
        self.cluster, self.kinds, self.longest, self.chance = cluster, kinds, longest, random.Random(seed)
        self.faults, self.gaps, self.replaced, self.java = [], [], 0, []
        self.evidence, self.details = Evidence(cluster, [*TOPICS, JAVA]), []

    def begin(self):
        cluster = self.cluster
        wait_for("all brokers", HEAL_LIMIT, cluster.has_all_brokers)
        size = cluster.replicas
        settings = {"min.insync.replicas": str(min(2, size)), "segment.bytes": str(1 << 20)}
        for name in ALL_TOPICS:
            cluster.create(NewTopic(name, PARTITIONS, size, config=settings))
        wait_for("the replicas", HEAL_LIMIT, cluster.is_complete)
        # librdkafka leaves a topic out of its subscription for five minutes if the broker that it asks does not know it yet.
        wait_for("the topics at every broker", HEAL_LIMIT, lambda: cluster.all_know(ALL_TOPICS))
        self.writers = [PatientWriter(cluster.address, name, **settings) for name, settings in TOPICS.items()]
        self.group, self.reader = Group(cluster, "group", list(TOPICS)), Reader(cluster.address)
        self.transactions = Transactions(cluster.address)
        self.java = [JavaWriter(cluster, JAVA), JavaGroup(cluster, JAVA, [JAVA])]
        for client in [*self.writers, *self.java, self.group, self.reader, self.transactions, self.evidence]:
            client.start()
        if self.has_shares:
            self.shares = share_load.ShareGroup(cluster.address, self.writers[0].topic)
            self.shares.start()
            wait_for("the share group", HEAL_LIMIT, lambda: self.shares.confirmed)
        wait_for("all partitions to answer", HEAL_LIMIT, lambda: self.answers_since(0))
        wait_for("Java's clients", HEAL_LIMIT, lambda: len(self.java[1].committed) > 0)

    def answers_since(self, moment):
        return all(writer.has_answers_since(moment) for writer in self.writers)

    def inject(self, number):
        """One fault, and its end."""
        brokers, network = self.cluster.brokers, self.cluster.network
        names = [name for name in self.kinds if network.can_cut or not name.startswith(("cut", "isolate"))]
        names = [name for name in names if name != "wipe" or self.cluster.is_combined and self.cluster.make == "ringlog"]
        all_sync = all(node.kind == "ringlog" for node in self.cluster.nodes)
        names = [name for name in names if name != "power" or self.cluster.disk and all_sync]
        fault, = self.chance.choices(names, [FAULTS[name] for name in names])
        victims = self.chance.sample(brokers, {"kill two": 2, "kill all": len(brokers)}.get(fault, 1))
        # More often short than long.
        seconds = self.longest / 12 * 12 ** self.chance.random()
        # Both leave the quorum without a spare node.
        needs_all = self.cluster.is_combined and fault in ("wipe", "replace")
        if needs_all:
            wait_for("all replicas", HEAL_LIMIT, self.cluster.is_complete)
        begun = time.monotonic()
        for writer in self.writers:
            writer.gap = 0
        if fault == "move":
            victims, seconds = brokers, 0
        elif fault == "replace":
            victims, seconds = [brokers[self.replaced % len(brokers)]], 0
            self.replaced += 1
        elif fault == "power":
            victims = self.cluster.nodes
        elif fault.endswith("controller"):
            victims = [self.cluster.active_controller()]
        print(f"{number:3} {time.strftime('%H:%M:%S')} {fault}: {', '.join(map(str, victims))} for {seconds:.0f} s", end="", flush=True)
        if fault.startswith("freeze"):
            victims[0].send(signal.SIGSTOP)
            time.sleep(seconds)
            victims[0].send(signal.SIGCONT)
        elif fault == "move":
            self.cluster.move(ALL_TOPICS, self.chance)
        elif fault == "power":
            self.cluster.cut_power()
            time.sleep(seconds / 4)
            for victim in victims:
                victim.start()
        elif fault.startswith(("cut", "isolate")):
            # Without its controllers, a broker still follows and leads. Isolated, it can do neither.
            others = self.cluster.controllers if fault == "cut" else self.cluster.nodes
            others = [node.number for node in others if node != victims[0]]
            network.cut(victims[0].number, others)
            time.sleep(seconds)
            network.cut(victims[0].number, others, "delete")
        else:
            for victim in victims:
                victim.end(signal.SIGTERM if fault in ("stop", "replace") else signal.SIGKILL)
            time.sleep(seconds / 4)
            for victim in victims:
                if fault == "replace":
                    victim.kind = {"ringlog": "kafka", "kafka": "ringlog"}[victim.kind]
                for name in ("data", "more") if fault == "wipe" else ():
                    shutil.rmtree(victim.home / name)
                victim.start()
        ended = time.monotonic()
        wait_for("all partitions to answer", HEAL_LIMIT, lambda: self.answers_since(ended))
        if fault == "wipe":
            wait_for("the new voter", HEAL_LIMIT, lambda: "this controller is a voter" in victims[0].output())
        if self.chance.random() < 0.5 or needs_all:
            wait_for("all replicas", HEAL_LIMIT, self.cluster.is_complete)
        gap = max(writer.gap for writer in self.writers)
        self.gaps.append((fault, gap))
        print(f": {gap:.1f} s without an answer, {time.monotonic() - begun:.0f} s in all", flush=True)

    def finish(self):
        """Lets the clients finish, and compares all replicas."""
        wait_for("all replicas", HEAL_LIMIT, self.cluster.is_complete)
        self.transactions.stop()
        java_writer, java_group = self.java
        self.writers.append(java_writer)
        for writer in self.writers:
            writer.stop()
            self.faults += writer.fatal_errors + [f"{writer.topic}: {error}" for error in set(writer.failed.values())]
        ends = {(writer.topic, partition): offset + 1 for writer in self.writers
                for partition, offset in sorted(place for place in writer.acknowledged.values() if place[1] is not None)}
        for group in (self.group, java_group):
            wait_for("the groups to read everything", CLIENT_LIMIT,
                     lambda: all(group.committed[place] >= end for place, end in ends.items() if place[0] in group.topics))
        wait_for("the reader", CLIENT_LIMIT, lambda: all(end - 1 in self.reader.seen[place] for place, end in ends.items()))
        if self.shares:
            self.finish_shares()
        for client in (self.group, java_group, self.reader):
            client.stop()
            self.faults += client.faults
        for turn in range(self.cluster.replicas):
            self.cluster.lead(ALL_TOPICS, turn)
            self.compare(turn, ends)

    def finish_shares(self):
        deadline = time.monotonic() + CLIENT_LIMIT
        while (missing := self.shares.lacks(self.writers[0].acknowledged.values())) and time.monotonic() < deadline:
            time.sleep(1)
        self.shares.stop()
        self.faults += self.shares.faults
        if missing:
            self.faults.append(f"the share group has not got {len(missing)} records, from {min(missing)} on")

    def compare(self, turn, ends):
        self.faults += [f"replica {turn}: {fault}" for fault in self.transactions.faults()]
        print(f"replica {turn} of {TRANSACTIONS}: {len(self.transactions.committed)} committed, "
              f"{len(self.transactions.doubtful)} without an answer")
        for writer in self.writers:
            # A new leader learns the last high watermark from its followers.
            has_all = lambda records: all(
                (read[-1].offset + 1 if read else 0) >= ends.get((writer.topic, part), 0) for part, read in records.items())
            for _ in range(10):
                records = read_all(self.cluster.address, writer.topic)
                if has_all(records):
                    break
                time.sleep(1)
            faults = writer.faults(records)
            for partition, read in records.items():
                if turn == 0:
                    self.details += self.evidence.disorder(writer.topic, partition, read)
                seen, now = self.reader.seen[writer.topic, partition], {record.offset: record.checksum for record in read}
                different = sorted(offset for offset in seen.keys() | now.keys() if seen.get(offset) != now.get(offset))
                if different:
                    faults.append(f"{writer.topic}-{partition}: {len(different)} records differ from those that were read, "
                                  f"at {different[:3]} to {different[-1]}")
            self.faults += [f"replica {turn}: {fault}" for fault in faults]
            print(f"replica {turn} of {writer.topic}: {sum(map(len, records.values()))} records, {len(writer.acknowledged)} acknowledged")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--brokers", default="ringlog,ringlog,kafka", help="the makes of the brokers [%(default)s]")
    parser.add_argument("--controllers", type=int, default=3, help="the number of controllers [%(default)s]")
    parser.add_argument("--make", choices=["kafka", "ringlog"], default="kafka", help="the make of separate controllers")
    parser.add_argument("--static-voters", action="store_true", help="name the controllers in controller.quorum.voters")
    parser.add_argument("--faults", type=int, default=20, help="the number of faults [%(default)s]")
    parser.add_argument("--kinds", nargs="+", choices=FAULTS, default=list(FAULTS), help="only these kinds of faults")
    parser.add_argument("--without", nargs="+", choices=FAULTS, default=[], help="none of these kinds of faults")
    parser.add_argument("--shares", action="store_true", help="also run a share group")
    parser.add_argument("--power-cuts", action="store_true", help="keep the data on a disk whose power can be cut")
    parser.add_argument("--set", action="append", default=[], metavar="NAME=VALUE", help="a setting of all nodes")
    parser.add_argument("--longest", type=float, default=60, help="the seconds of the longest fault [%(default)s]")
    parser.add_argument("--seed", type=int, default=random.randrange(10_000))
    parser.add_argument("--ringlog", default=str(ROOT / "target/debug/ringlog"))
    parser.add_argument("--cores", type=int, default=1, help="the cores of each Ringlog broker [%(default)s]")
    jars = os.environ.get("KAFKA_JARS", ROOT / ".test-deps/kafka-4.4.0")
    parser.add_argument("--kafka", nargs="+", default=[jars], help="directories with the jars of releases, the oldest first")
    parser.add_argument("--home", help="keep data and logs in this new directory")
    options = parser.parse_args()
    enter([sys.executable, *sys.argv, "--seed", str(options.seed)])
    logging.getLogger("kafka").setLevel(logging.CRITICAL)  # kafka-python reports each refused connection.
    print(f"seed {options.seed}, brokers {options.brokers}", flush=True)
    if options.home:
        os.makedirs(options.home)
    home = options.home or tempfile.mkdtemp(prefix="cluster-faults-")
    print(f"data and logs are in {home}", flush=True)
    settings = SETTINGS if options.controllers and options.make == "kafka" else OWN_SETTINGS
    settings += (share_load.SETTINGS if options.shares else "") + "".join(f"{setting}\n" for setting in options.set)
    if options.power_cuts and "CLUSTER_NETWORK" not in os.environ:
        sys.exit("--power-cuts needs root, and namespaces of its own")
    disk = Disk(Path(home, "disk.img"), Path(home, "disk"), "32G") if options.power_cuts else None
    cluster = Cluster(home, options.ringlog, options.kafka, options.brokers.split(","), options.controllers, settings, options.cores,
                      make=options.make, has_static_voters=options.static_voters, disk=disk)
    kinds = [kind for kind in options.kinds if kind not in options.without]
    trial = Trial(cluster, options.seed, kinds, options.longest, options.shares)
    try:
        trial.begin()
        for number in range(1, options.faults + 1):
            trial.inject(number)
        trial.finish()
    finally:
        cluster.kill()
        for client in trial.java:
            if client.process:
                client.process.kill()
    if disk:
        disk.unmount()
    for fault in FAULTS:
        gaps = [gap for name, gap in trial.gaps if name == fault]
        if gaps:
            print(f"{fault}: {len(gaps)} times, at most {max(gaps):.1f} s without an answer")
    print(f"{len(trial.faults)} defects" if trial.faults else "nothing was lost")
    for fault in trial.faults[:20]:
        print(f"    {fault[:600]}")
    if trial.faults:
        warnings = trial.java[0].warnings()
        print(*trial.details, f"Java's producer has logged {len(warnings)} lines about sequences and epochs:", *warnings[:40], sep="\n")
    elif not options.home:
        shutil.rmtree(home)
    sys.exit(bool(trial.faults))


if __name__ == "__main__":
    main()
