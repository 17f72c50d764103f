"""confluent-kafka: moves records from the topic `in` to `out` in transactions, with their offsets.

The broker is killed while a transaction is open. Afterwards, a read_committed consumer must see each record once.
"""

import json
import os
import sys

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

BOOTSTRAP = os.environ["BOOTSTRAP"]
RECORDS = 300
BATCH = 20


def consumer(group, **config):
    return Consumer({
        "bootstrap.servers": BOOTSTRAP, "group.id": group, "isolation.level": "read_committed",
        "enable.auto.commit": False, "auto.offset.reset": "earliest", "enable.partition.eof": True, **config})


def new_producer():
    producer = Producer({
        "bootstrap.servers": BOOTSTRAP, "transactional.id": "mover", "transaction.timeout.ms": 60000, "linger.ms": 1,
        # After a restart of the only broker, the default would leave the cached coordinator unusable.
        "metadata.recovery.strategy": "none"})
    producer.init_transactions(60)
    return producer


def go_back(source):
    """Reads again from the committed offsets."""
    for place in source.committed(source.assignment(), 60):
        source.seek(TopicPartition(place.topic, place.partition, max(place.offset, 0)))


def next_batch(source):
    messages = []
    while len(messages) < BATCH:
        message = source.poll(60)
        assert message is not None, "no answer"
        if message.error():
            if message.error().code() == KafkaError._PARTITION_EOF:
                break
            continue
        messages.append(message)
    return messages


def move(producer, source, messages, is_aborted, before_end):
    producer.begin_transaction()
    for message in messages:
        producer.produce("out", message.value(), partition=int(message.value()) % 3)
    producer.flush(60)
    places = source.position(source.assignment())
    producer.send_offsets_to_transaction(places, source.consumer_group_metadata(), 60)
    before_end()
    if is_aborted:
        producer.abort_transaction(60)
        go_back(source)
    else:
        producer.commit_transaction(60)


def high_watermarks() -> dict[int, int]:
    """The end of each partition of `out`, with the records whose markers are not written yet."""
    asker = consumer("askers", **{"isolation.level": "read_uncommitted"})
    ends = {partition: asker.get_watermark_offsets(TopicPartition("out", partition), 60)[1] for partition in range(3)}
    asker.close()
    return ends


def restart():
    print("@restart", flush=True)
    assert sys.stdin.readline().strip() == "restarted"


def main():
    filler = Producer({"bootstrap.servers": BOOTSTRAP})
    for n in range(RECORDS):
        filler.produce("in", str(n), partition=0)
    assert filler.flush(60) == 0
    source, producer = consumer("movers"), new_producer()
    source.assign([TopicPartition("in", 0, 0)])
    rounds = 0
    while messages := next_batch(source):
        rounds += 1
        try:
            move(producer, source, messages, rounds % 5 == 0, restart if rounds == 8 else lambda: None)
        except KafkaException as failure:
            error = failure.args[0]
            if error.fatal():
                producer = new_producer()
            elif error.txn_requires_abort():
                producer.abort_transaction(60)
            else:
                raise
            go_back(source)
    source.close()
    # A commit is answered before its markers are written. Until then, a reader finds an earlier end.
    ends = high_watermarks()
    reader = consumer("readers")
    reader.assign([TopicPartition("out", partition, 0) for partition in range(3)])
    values, finished = [], set()
    while len(finished) < 3:
        message = reader.poll(60)
        assert message is not None, f"no answer after {len(values)} records"
        if message.error():
            assert message.error().code() == KafkaError._PARTITION_EOF, message.error()
            if message.offset() >= ends[message.partition()]:
                finished.add(message.partition())
        else:
            values.append(int(message.value()))
    reader.close()
    twice = sorted(value for value in set(values) if values.count(value) > 1)
    lost = sorted(set(range(RECORDS)) - set(values))
    assert not twice and not lost, f"lost {lost}, doubled {twice}"
    print(json.dumps({"moved": len(values)}))


main()
