"""An idempotent producer of librdkafka, for measure-controllers.py.

    pulse.py SERVERS TOPIC PARTITIONS MILLISECONDS [TIMEOUT]

It writes a record to each partition at this interval. For each answer it prints `pulse PARTITION SENT ANSWERED OUTCOME`, with the
times in nanoseconds. It is a process of its own, so that the measurement's other work does not delay it.
It has its default settings, except for a TIMEOUT in milliseconds, after which it gives a connection up.
"""

import sys
import time
from functools import partial

from confluent_kafka import KafkaError, KafkaException, Producer


def report(partition: int, sent: int, error: KafkaError | None, _message: object = None) -> None:
    print("pulse", partition, sent, time.monotonic_ns(), error.name() if error else "ok", flush=True)


def main(servers: str, topic: str, partitions: str, milliseconds: str, timeout: str = "") -> None:
    timeouts = ["socket.timeout.ms", "request.timeout.ms", "socket.connection.setup.timeout.ms"] if timeout else []
    while True:
        producer = Producer({"bootstrap.servers": servers, "enable.idempotence": True, **dict.fromkeys(timeouts, timeout)})
        try:
            while True:
                for partition in range(int(partitions)):
                    producer.produce(topic, bytes(100), partition=partition,
                                     on_delivery=partial(report, partition, time.monotonic_ns()))
                due = time.monotonic() + int(milliseconds) / 1000
                while (left := due - time.monotonic()) > 0:
                    producer.poll(max(left, 0.001))
        except KafkaException as fatal:
            # As an application would, it continues with a new producer.
            report(0, time.monotonic_ns(), fatal.args[0])


if __name__ == "__main__":
    main(*sys.argv[1:])
