"""An idempotent producer of librdkafka, for scripts/measure/controllers.py.

    pulse.py SERVERS TOPIC PARTITIONS MILLISECONDS plain|transactions [TIMEOUT]

It writes a record to each partition at this interval. For each answer it prints `pulse PARTITION SENT ANSWERED OUTCOME`, with the
times in nanoseconds. It is a process of its own, so that the measurement's other work does not delay it.
With transactions, each round is one, and its commit is the answer for all partitions.
It has its default settings, except for a TIMEOUT in milliseconds, after which it gives a connection up.
"""

import sys
import time
from collections.abc import Callable
from functools import partial

from confluent_kafka import KafkaError, KafkaException, Producer


def report(partition: int, sent: int, error: KafkaError | None, _message: object = None) -> None:
    print("pulse", partition, sent, time.monotonic_ns(), error.name() if error else "ok", flush=True)


def write(producer: Producer, topic: str, partitions: range) -> None:
    for partition in partitions:
        producer.produce(topic, bytes(100), partition=partition, on_delivery=partial(report, partition, time.monotonic_ns()))


def commit(producer: Producer, topic: str, partitions: range) -> None:
    sent = time.monotonic_ns()
    producer.begin_transaction()
    for partition in partitions:
        producer.produce(topic, bytes(100), partition=partition)
    producer.commit_transaction()
    for partition in partitions:
        report(partition, sent, None)


def repeat(one_round: Callable[[], None], producer: Producer, milliseconds: int) -> None:
    while True:
        one_round()
        due = time.monotonic() + milliseconds / 1000
        while (left := due - time.monotonic()) > 0:
            producer.poll(max(left, 0.001))


def main(servers: str, topic: str, partitions: str, milliseconds: str, kind: str, timeout: str = "") -> None:
    timeouts = ["socket.timeout.ms", "request.timeout.ms", "socket.connection.setup.timeout.ms"] if timeout else []
    named = {"transactional.id": "librdkafka"} if kind == "transactions" else {}
    settings = {"bootstrap.servers": servers, "enable.idempotence": True, **named, **dict.fromkeys(timeouts, timeout)}
    while True:
        producer = Producer(settings)
        try:
            if named:
                producer.init_transactions()
            repeat(partial(commit if named else write, producer, topic, range(int(partitions))), producer, int(milliseconds))
        except KafkaException as fatal:
            # As an application would, it continues with a new producer.
            report(0, time.monotonic_ns(), fatal.args[0])


if __name__ == "__main__":
    main(*sys.argv[1:])
