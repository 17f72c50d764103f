"""A record that nobody consumes in time becomes a dead letter, and a redrive brings it back (pip install kafka-python)."""

import json
import os
import subprocess
import time

from kafka import KafkaConsumer, KafkaProducer, OffsetAndMetadata, TopicPartition
from kafka.admin import ConfigResource, ConfigResourceType, KafkaAdminClient, NewTopic

server = os.environ.get("BOOTSTRAP", "127.0.0.1:9092")
ringlog = os.environ.get("RINGLOG", "ringlog")
invoices = TopicPartition("invoices", 0)
admin = KafkaAdminClient(bootstrap_servers=server)


def configure_group(settings):
    result = admin.alter_configs([ConfigResource(ConfigResourceType.GROUP, "billing", settings)], raise_on_unknown=False)
    assert result == {"group": {"billing": "OK"}}, result


def first_record(topic, **settings):
    consumer = KafkaConsumer(topic, bootstrap_servers=server, auto_offset_reset="earliest", **settings)
    record = next(consumer)
    consumer.close()
    return record, {name: value.decode() for name, value in record.headers}


# The group `billing` has one second for each record. Only partitions with a committed offset count.
admin.create_topics([
    NewTopic("invoices", 1, 1),
    NewTopic("dlq.invoices", 1, 1, topic_configs={"errors.deadletterqueue.group.enable": "true"})])
billing = KafkaConsumer(bootstrap_servers=server, group_id="billing", enable_auto_commit=False)
billing.commit({invoices: OffsetAndMetadata(0, "", -1)})
configure_group({
    "errors.deadletterqueue.topic.name": "dlq.invoices",
    "errors.deadletterqueue.copy.record.enable": "true",
    "ringlog.deadletterqueue.after.ms": "1000",
    "ringlog.deadletterqueue.skip.enable": "true"})

producer = KafkaProducer(bootstrap_servers=server, acks="all")
print("produced: invoice 17 at offset", producer.send("invoices", b"invoice 17").get().offset)
producer.close()

# Nobody consumes it. The broker writes a letter, and then moves the group's offset past the record.
letter, headers = first_record("dlq.invoices")
print(f"dead letter: {letter.value.decode()} from offset {headers['__dlq.errors.offset']}: {headers['__dlq.errors.message']}")
while billing.committed(invoices) == 0:
    time.sleep(0.1)
billing.close()

# Give the group more time, and put the record back.
configure_group({"ringlog.deadletterqueue.after.ms": "3600000"})
said = subprocess.check_output([ringlog, "dlq", "redrive", "dlq.invoices", "--server", server, "--yes", "--json"])
print("redriven:", json.loads(said)[0]["redriven"])

record, headers = first_record("invoices", group_id="billing")
print(f"arrived: {record.value.decode()} at offset {record.offset}, redrive {headers['__dlq.redrive.count']}")
admin.close()
