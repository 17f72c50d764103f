"""The clients of scripts/trials/rolling-upgrade.py: librdkafka over TLS, and Confluent's registry client and Avro serializer.

The clients retry by their own default rules. This code repeats no call, so every error that reaches it fails the trial.
"""

import json
import time
from collections import Counter, defaultdict
from collections.abc import Sequence
from typing import Any, NamedTuple

from confluent_kafka import Consumer, KafkaException, Producer
from confluent_kafka.schema_registry import Schema, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

from .loopback import CA_FILE, HOST, PARTITIONS, LoopbackCluster, LoopbackNode

TIMEOUT = 120


class Record(NamedTuple):
    offset: int
    number: int


# The records of each partition of a topic.
Log = defaultdict[int, list[Record]]


def client_settings(cluster: LoopbackCluster) -> dict[str, Any]:
    return {"bootstrap.servers": ",".join(f"{HOST}:{node.tls_port}" for node in cluster.nodes), "security.protocol": "ssl",
            "ssl.ca.location": str(CA_FILE), "log_level": 2}


def registry_client(nodes: Sequence[LoopbackNode]) -> Any:
    return SchemaRegistryClient({"url": ",".join(f"http://{HOST}:{node.registry_port}" for node in nodes), "timeout": TIMEOUT})


def event_schema(version: int) -> str:
    """All versions are compatible with each other."""
    fields = [{"name": "number", "type": "long"}, {"name": f"extra{version}", "type": "string", "default": ""}]
    return json.dumps({"type": "record", "name": "Event", "fields": fields})


class Writer:
    """An idempotent producer of numbered Avro records, which changes to a new schema version every 50 steps."""

    def __init__(self, cluster: LoopbackCluster, topic: str, settings: dict[str, str] | None = None) -> None:
        self.topic, self.registry, self.progress, self.sent = topic, registry_client(cluster.nodes), 0, 0
        self.producer = Producer({**client_settings(cluster), "enable.idempotence": True, **(settings or {})})
        self.committed: Log = defaultdict(list)
        self.aborted: set[int] = set()

    def step(self) -> None:
        for partition, record in self.send():
            self.committed[partition].append(record)
        self.progress += 1

    def send(self) -> list[tuple[int, Record]]:
        """Returns when all records are acknowledged."""
        if self.progress % 50 == 0:
            self.serialize = AvroSerializer(self.registry, event_schema(self.progress))
        reports: list[Any] = []
        for _ in range(5 * PARTITIONS):
            value = self.serialize({"number": self.sent}, SerializationContext(self.topic, MessageField.VALUE))
            self.producer.produce(self.topic, value, str(self.sent), self.sent % PARTITIONS,
                                  on_delivery=lambda *report: reports.append(report))
            self.sent += 1
        if self.producer.flush(TIMEOUT):
            raise TimeoutError(f"records for {self.topic} were not acknowledged within {TIMEOUT} s")
        for error, _ in reports:
            if error:
                raise KafkaException(error)
        return [(message.partition(), Record(message.offset(), int(message.key()))) for _, message in reports]

    def compare(self, log: Log) -> list[str]:
        """The differences between what a consumer has read and what was acknowledged."""
        read = Counter(record.number for records in log.values() for record in records)
        expected = {record.number for records in self.committed.values() for record in records}
        wrong = {"are lost": expected - read.keys(), "are duplicated": {number for number in read if read[number] > 1},
                 "were aborted, but are visible": self.aborted & read.keys()}
        problems = [f"{len(numbers)} records {what}, first number {min(numbers)}" for what, numbers in wrong.items() if numbers]
        return problems or [f"partition {partition} differs from the acknowledgements in its records, offsets or order"
                            for partition in range(PARTITIONS) if log[partition] != self.committed[partition]]


class TransactionalWriter(Writer):
    """Aborts every third transaction after its records are written.

    The transactions have no consumer offsets, because librdkafka's `send_offsets_to_transaction` can hang forever after the group
    coordinator has shut down (https://github.com/confluentinc/librdkafka/issues/5511)."""

    def __init__(self, cluster: LoopbackCluster, topic: str) -> None:
        super().__init__(cluster, topic, {"transactional.id": topic})
        self.producer.init_transactions(TIMEOUT)

    def step(self) -> None:
        self.producer.begin_transaction()
        records = self.send()
        if self.progress % 3 == 2:
            self.producer.abort_transaction(TIMEOUT)
            self.aborted.update(record.number for _, record in records)
        else:
            self.producer.commit_transaction(TIMEOUT)
            for partition, record in records:
                self.committed[partition].append(record)
        self.progress += 1


class Reader:
    """The only member of a consumer group. It reads committed records from the beginning, and commits automatically."""

    def __init__(self, cluster: LoopbackCluster, group: str, protocol: str, topics: list[str]) -> None:
        self.group, self.progress = group, 0
        self.deserialize: Any = AvroDeserializer(registry_client(cluster.nodes))
        self.consumer: Any = Consumer({**client_settings(cluster), "group.id": group, "group.protocol": protocol,
                                       "auto.offset.reset": "earliest", "isolation.level": "read_committed", "check.crcs": True})
        self.consumer.subscribe(topics)
        self.logs: dict[str, Log] = {topic: defaultdict(list) for topic in topics}

    def step(self) -> None:
        messages = self.consumer.consume(5000, 0.05)
        for message in messages:
            if message.error():
                raise KafkaException(message.error())
            event = self.deserialize(message.value(), SerializationContext(message.topic(), MessageField.VALUE))
            self.logs[message.topic()][message.partition()].append(Record(message.offset(), event["number"]))
        self.progress += bool(messages)

    def verify(self, writers: Sequence[Writer]) -> list[str]:
        """Reads up to the last records of the writers, which must have stopped. Returns the problems."""
        deadline = time.monotonic() + TIMEOUT
        while time.monotonic() < deadline and any(self.logs[writer.topic][partition][-1:] < records[-1:]
                                                  for writer in writers for partition, records in writer.committed.items()):
            self.step()
        self.consumer.close()
        return [f"group {self.group}, topic {writer.topic}: {problem}"
                for writer in writers for problem in writer.compare(self.logs[writer.topic])]


class SchemaWriter:
    """Registers new subjects, through each node in turn. The client moves on to the next node if that one is down."""

    def __init__(self, cluster: LoopbackCluster) -> None:
        self.nodes, self.progress = cluster.nodes, 0
        self.clients = [registry_client(self.nodes[first:] + self.nodes[:first]) for first in range(len(self.nodes))]
        self.ids: list[int] = []

    def step(self) -> None:
        client = self.clients[self.progress % len(self.clients)]
        self.ids.append(client.register_schema(f"subject-{self.progress}", Schema(event_schema(self.progress), "AVRO")))
        self.progress += 1

    def verify(self) -> list[str]:
        problems = []
        for node in self.nodes:
            for number, schema_id in enumerate(self.ids):
                found = node.registry("GET", f"/subjects/subject-{number}/versions/latest")
                expected = schema_id, 1, json.loads(event_schema(number))
                if (found["id"], found["version"], json.loads(found["schema"])) != expected:
                    problems.append(f"{node.name} returns {found} for the schema that was registered with the id {schema_id}")
        return problems
