"""Collects what explains records that are doubled or out of order: their batches, and the brokers that wrote them."""

import collections
import itertools
import random
import struct
import threading
import time
from typing import NamedTuple

from .brokers import call, text
from .namespaces import PORT

# Offset, length, leader epoch, last offset delta, largest timestamp, producer id, producer epoch, first sequence number.
HEADER = struct.Struct(">qii7xi8xqqhi4x")
# The batches that are shown before and after each place. A producer has at most five without an answer.
NEIGHBOURS = 6


class Batch(NamedTuple):
    offset: int
    length: int
    leader_epoch: int
    delta: int
    timestamp: int
    producer: int
    producer_epoch: int
    sequence: int


class Described(NamedTuple):
    topic: str
    partition: int
    epoch: int
    leader: int
    replicas: tuple[int, ...]
    in_sync: tuple[int, ...]


def batches(directory):
    """The batch headers in a partition's directory."""
    for segment in sorted(directory.glob("*.log")):
        content, at = segment.read_bytes(), 0
        while at + HEADER.size <= len(content) and (batch := Batch(*HEADER.unpack_from(content, at))).length > 0:
            yield batch
            at += 12 + batch.length


def partitions_in(answer):
    """Each partition in a Metadata response of version 7."""
    at = 4

    def take(form):
        nonlocal at
        values = struct.unpack_from(f">{form}", answer, at)
        at += struct.calcsize(f">{form}")
        return values

    count = lambda: take("i")[0]
    string = lambda: take(f"{max(0, *take('h'))}s")[0].decode()
    for _ in range(count()):
        count(), string(), count(), string()
    string(), count()
    for _ in range(count()):
        _, topic, _ = take("h"), string(), take("b")
        for _ in range(count()):
            _, partition, leader, epoch = take("hiii")
            replicas, in_sync, _ = (take(f"{count()}i") for _ in ("replicas", "in sync", "offline"))
            yield Described(topic, partition, epoch, leader, replicas, tuple(sorted(in_sync)))


class Evidence(threading.Thread):
    """Notes the leader of each epoch while the trial runs, because the metadata log forgets it."""

    def __init__(self, cluster, topics):
        super().__init__(daemon=True)
        self.cluster, self.leaders = cluster, {}
        self.request = struct.pack(">i", len(topics)) + b"".join(map(text, topics)) + b"\0"

    def run(self):
        nodes = {broker.number: broker for broker in self.cluster.brokers}
        while True:
            time.sleep(0.2)
            try:
                answer = call(f"{random.choice(self.cluster.brokers).host}:{PORT}", 3, 7, self.request, timeout=0.5)
                for topic, partition, epoch, leader, *_ in partitions_in(answer):
                    if leader in nodes:
                        self.leaders.setdefault((topic, partition, epoch), str(nodes[leader]))
            except (OSError, struct.error):
                pass  # This broker is the victim of a fault.

    def disorder(self, topic, partition, records):
        """Lines about the first places where the numbers of the records do not ascend."""
        offsets = collections.defaultdict(list)
        for record in records:
            offsets[record.number].append(record.offset)
        steps_back = [later for earlier, later in itertools.pairwise(records) if later.number <= earlier.number]
        if not steps_back:
            return
        doubled = sum(len(places) > 1 for places in offsets.values())
        yield f"{topic}-{partition}: {doubled} numbers are doubled, and the order breaks {len(steps_back)} times"
        copies = [list(batches(it)) for node in self.cluster.brokers for it in node.home.glob(f"*/{topic}-{partition}")]
        log = max(copies, key=len, default=[])
        for record in steps_back[:3]:
            yield f"  number {record.number} is at the offsets {offsets[record.number]}"
            holders = [at for at, it in enumerate(log) for offset in offsets[record.number] if 0 <= offset - it.offset <= it.delta]
            for at in sorted({near for at in holders for near in range(max(0, at - NEIGHBOURS), min(len(log), at + NEIGHBOURS + 1))}):
                yield f"  {'>' if at in holders else ' '} {self.describe(topic, partition, log[at])}"

    def describe(self, topic, partition, batch):
        leader = self.leaders.get((topic, partition, batch.leader_epoch), "a broker that was not seen")
        return (f"offsets {batch.offset} to {batch.offset + batch.delta}: producer {batch.producer}, epoch {batch.producer_epoch}, "
                f"sequence {batch.sequence}, created {time.strftime('%H:%M:%S', time.localtime(batch.timestamp / 1000))}, "
                f"leader epoch {batch.leader_epoch} of {leader}")
