"""The workloads. Each does a fixed amount of work per second, so the steady state does not depend on the machine's speed."""

import json
import time
from collections import Counter

from ..loopback import PARTITIONS, LoopbackCluster
from . import wire
from .client import OFFSETS_TOPIC, TRANSACTIONS_TOPIC, Client, coordinator
from .connections import CLEAN, ENDINGS, HALF_OPEN, RESET, ConnectionChurn

ROLL = "segment.ms=10000"
TOPICS = {
    "retained": (ROLL, "retention.ms=30000"),
    "compacted": (ROLL, "cleanup.policy=compact"),
    "tiered": (ROLL, "remote.storage.enable=true", "local.retention.ms=5000", "retention.ms=60000"),
}


class Workload:
    """`counts` has only the work that the brokers have confirmed. `scale` multiplies the rates."""

    POOL_SIZE = 1

    def __init__(self, cluster: LoopbackCluster, scale: float) -> None:
        self.nodes, self.scale, self.counts = cluster.nodes, scale, Counter[str]()
        self.client = Client(cluster.nodes, self.POOL_SIZE)

    def step(self, second: int) -> None:
        raise NotImplementedError

    def scaled(self, rate: int) -> int:
        return max(1, round(rate * self.scale))

    def names(self, prefix: str, second: int, rate: int) -> dict[int, str]:
        """New names by their numbers. All have the same length, so that later records are not larger."""
        count = self.scaled(rate)
        return {number: f"{prefix}-{number:09}" for number in range(second * count, (second + 1) * count)}


class Connections(Workload):
    def __init__(self, cluster: LoopbackCluster, scale: float) -> None:
        super().__init__(cluster, scale)
        self.churn = ConnectionChurn()

    def step(self, second: int) -> None:
        self.churn.release_closed()
        for node in self.nodes:
            for ending, rate in ((CLEAN, 90), (RESET, 90), (HALF_OPEN, 20)):
                served = self.churn.run(node.port, False, ending, self.scaled(rate))
                self.counts.update({"connections": served, f"connections, {ending}": served})


class TlsConnections(Connections):
    """The rate is low, because a TLS handshake costs as much CPU time as dozens of plain connections."""

    def step(self, second: int) -> None:
        self.churn.release_closed()
        ending = ENDINGS[second % len(ENDINGS)]
        for node in self.nodes:
            served = self.churn.run(node.tls_port, True, ending, self.scaled(1))
            self.counts.update({"connections": served, f"connections, {ending}": served, "connections, TLS": served})


class Groups(Workload):
    """Each group commits an offset. Some also get a member, which never sends a heartbeat. All are left to expire."""

    POOL_SIZE = 4

    def step(self, second: int) -> None:
        groups = list(self.names("group", second, 600).values())
        for label, request, names in (("groups", wire.offset_commit, groups),
                                      ("groups, classic member", wire.join_classic_group, groups[::40]),
                                      ("groups, consumer member", wire.join_consumer_group, groups[1::40])):
            requests = {name: (coordinator(OFFSETS_TOPIC, name), request(name, "retained")) for name in names}
            self.counts[label] += len(self.client.route(requests))


class Producers(Workload):
    """Each idempotent producer writes one record to the compacted topic."""

    def step(self, second: int) -> None:
        places = {number: ("compacted", number % PARTITIONS) for number in range(self.scaled(300))}
        ids = self.client.route({number: (place, wire.init_producer_id(None)) for number, place in places.items()})
        batches = {number: wire.batch(b"%d" % number, b"v", wire.parse_producer(response)) for number, response in ids.items()}
        written = self.client.route({it: (places[it], wire.produce(*places[it], batch)) for it, batch in batches.items()})
        self.counts["producer ids"] += len(written)


class Transactions(Workload):
    """Each transaction has a new transactional id. One in five aborts, and one in 101 is left to time out."""

    POOL_SIZE = 32

    def step(self, second: int) -> None:
        names, route, topics = self.names("txn", second, 300), self.client.route, list(TOPICS)
        owners = {it: coordinator(TRANSACTIONS_TOPIC, name) for it, name in names.items()}
        places = {it: (topics[it // PARTITIONS % len(topics)], it % PARTITIONS) for it in names}
        created = route({it: (owners[it], wire.init_producer_id(name)) for it, name in names.items()})
        ids = {it: wire.parse_producer(response) for it, response in created.items()}
        begun = route({it: (owners[it], wire.add_partition_to_txn(names[it], ids[it], *places[it])) for it in ids})
        written = route({it: (places[it], wire.produce(*places[it], wire.batch(b"k", b"v", ids[it], True), names[it]))
                         for it in begun})
        ended = route({it: (owners[it], wire.end_txn(names[it], ids[it], it % 5 > 0)) for it in written if it % 101})
        self.counts.update({"producer ids": len(written), "transactions": len(ended)})


class Topics(Workload):
    """Each topic gets records, and is deleted a few seconds later. Some are tiered, and roll a segment before that."""

    LAST_WRITE, LIFETIME, UNKNOWN_TOPIC = 2, 5, 3

    def __init__(self, cluster: LoopbackCluster, scale: float) -> None:
        super().__init__(cluster, scale)
        self.created: dict[str, int] = {}

    def step(self, second: int) -> None:
        tiered = {"remote.storage.enable": "true", "segment.ms": "100"}
        new = {name: {} if number % 20 else tiered for number, name in self.names("topic", second, 6).items()}
        self.created.update(dict.fromkeys(new, second))
        for name, reason in wire.parse_created_topics(self.client.call(wire.create_topics(new))).items():
            self.client.errors[f"CreateTopics, {reason}"] += 1
            # It gets no records, but is deleted: after a timeout, it may exist.
            self.created[name] = second - self.LAST_WRITE - 1
        self.client.route({name: ((name, 0), wire.produce(name, 0, wire.batch(b"k", b"v")))
                           for name, created in self.created.items() if 0 < second - created <= self.LAST_WRITE})
        if old := [name for name, created in self.created.items() if second - created >= self.LIFETIME]:
            for name, error in wire.parse_deleted_topics(self.client.call(wire.delete_topics(old))).items():
                self.counts["topics created and deleted"] += not error
                if error in (0, self.UNKNOWN_TOPIC):
                    del self.created[name]


class Records(Workload):
    """Fills segments, and reads old records from the disk and from remote storage in fetch sessions that it never closes."""

    def step(self, second: int) -> None:
        batch = wire.batch(b"%d" % (second % 10), bytes(8192))
        places = [(topic, partition) for topic in TOPICS for partition in range(PARTITIONS)]
        self.counts["large records"] += len(self.client.route({it: (it, wire.produce(*it, batch)) for it in places}))
        since_ms = int(time.time() - 25) * 1000
        found = self.client.route({it: (it, wire.list_offsets(*it, since_ms)) for it in places[second % PARTITIONS::PARTITIONS]})
        fetches = {it: (it, wire.fetch(*it, wire.Reader(response[-8:]).integer(8))) for it, response in found.items()}
        self.counts["fetches"] += len(self.client.route(fetches))


class Schemas(Workload):
    """Registers two versions of a new subject on one node, and deletes the subject permanently on another node."""

    def step(self, second: int) -> None:
        subject = f"/subjects/subject-{second:09}"
        for field in "ab":
            schema = {"type": "record", "name": f"Event{second:09}", "fields": [{"name": field, "type": "long", "default": 0}]}
            self.nodes[second % 2].registry("POST", f"{subject}/versions", {"schema": json.dumps(schema)})
        for query in ("", "?permanent=true"):
            self.nodes[1 - second % 2].registry("DELETE", subject + query)
        self.counts["schemas registered and deleted"] += 2


WORKLOADS = (Connections, TlsConnections, Groups, Producers, Transactions, Topics, Records, Schemas)
