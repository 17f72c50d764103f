"""confluent-kafka: copies the topic `in` in transactions until it is killed, as a member of a classic group.

    copy_topic.py ADDRESS TOPIC TRANSACTIONAL_ID
"""

import itertools
import sys

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

ADDRESS, TOPIC, ID = sys.argv[1:]
# After a restart of the only broker, the default would leave the cached coordinator unusable.
COMMON = {"bootstrap.servers": ADDRESS, "metadata.recovery.strategy": "none", "reconnect.backoff.max.ms": 500, "log_level": 0}
LIMIT = 60


def copy(source, producer):
    producer.init_transactions(LIMIT)
    source.subscribe(["in"])
    for number in itertools.count():
        message = source.poll(1)
        if message is None or message.error():
            continue
        # If the group changes while the batch grows, the coordinator refuses this generation.
        member = source.consumer_group_metadata()
        messages = [message]
        while len(messages) < 500 and (message := source.poll(0)) and not message.error():
            messages.append(message)
        ends = {message.partition(): message.offset() + 1 for message in messages}
        offsets = [TopicPartition("in", partition, end) for partition, end in ends.items()]
        # Every fifth batch is written twice, and aborted the first time.
        for end in [producer.abort_transaction] * (number % 5 == 0) + [producer.commit_transaction]:
            producer.begin_transaction()
            for message in messages:
                producer.produce(TOPIC, message.value(), message.key())
            producer.flush(LIMIT)
            producer.send_offsets_to_transaction(offsets, member, LIMIT)
            end(LIMIT)


while True:
    consumer = Consumer({**COMMON, "group.id": f"transfer-{TOPIC}", "isolation.level": "read_committed", "enable.auto.commit": False,
                         "auto.offset.reset": "earliest", "session.timeout.ms": 6000, "heartbeat.interval.ms": 1000})
    try:
        copy(consumer, Producer({**COMMON, "transactional.id": ID}))
    except KafkaException as failure:
        # The next producer with this id ends the transaction, and the next consumer reads its records again.
        print(f"{ID}: {failure}", flush=True)
    consumer.close()
