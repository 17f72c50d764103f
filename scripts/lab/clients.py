"""The clients and helpers that the trials and measurements share."""

import collections
import itertools
import json
import random
import subprocess
import threading
import time
import zlib
from pathlib import Path
from typing import NamedTuple

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

ROOT = Path(__file__).resolve().parents[2]
# The partitions of each topic.
PARTITIONS = 3
# The time limit for clients to catch up after the last change.
CLIENT_LIMIT = 120


def wait_for(event, seconds, has_happened):
    begun = time.monotonic()
    while not has_happened():
        if time.monotonic() - begun > seconds:
            raise SystemExit(f"waited {seconds} s for {event}")
        time.sleep(0.01)


def bench(ringlog, address, mode, **options):
    """The figures of `ringlog bench`. An option with the value True has none on the command line."""
    words = [f"--{name.replace('_', '-')}{'' if value is True else f'={value}'}" for name, value in options.items()]
    done = subprocess.run([ringlog, "bench", mode, "--bootstrap-server", address, "--json", *words], capture_output=True, text=True)
    if not done.stdout:
        raise SystemExit(f"ringlog bench {mode}: {done.stderr[-1000:]}")
    result = json.loads(done.stdout)
    if result["errors"]:
        print(f"ringlog bench {mode} had errors: {result['errors']}", flush=True)
    return result["totals"]


def quick(address, **settings):
    """Client settings that notice a new broker at once."""
    settings = {name.replace("_", "."): value for name, value in settings.items()}
    return {"bootstrap.servers": address, "reconnect.backoff.ms": 10, "reconnect.backoff.max.ms": 50,
            "retry.backoff.ms": 20, "log_level": 0, **settings}


def has_lost_broker(client):
    """True if a client of librdkafka does not find the broker, which must be running.

    While Kafka stops, it still answers requests for metadata, but no longer names itself. librdkafka then forgets its only
    broker, and never connects again (https://github.com/confluentinc/librdkafka/issues/5301).
    """
    try:
        client.list_topics(timeout=10)
        return False
    except KafkaException:
        return True


class Writer(threading.Thread):
    """Sends the numbers from 0 on, each once, to the partitions of its topic. This one uses librdkafka.

    A restarted Kafka knows only the last batch of each idempotent producer. Ringlog writes several batches of a producer
    before it answers the first. If it is killed then and Kafka follows, Kafka rejects the retries of all but the last batch.
    librdkafka ends the producer with a fatal error. As an application would, the writer starts a new one, which sends again
    what has no answer. Other clients continue by themselves. Only the records without an answer may be doubled then.
    """

    def __init__(self, address, topic, keys=None, **settings):
        super().__init__(daemon=True)
        self.topic, self.keys = topic, keys
        self.settings = quick(address, acks="all", linger_ms=5, message_timeout_ms=300_000, **settings)
        self.acknowledged, self.failed, self.sent = {}, {}, 0
        self.answer_times, self.stopping = [], False
        self.fatal_errors, self.doubtful = [], set()
        self.is_idempotent = settings.get("retries") != 0
        self.is_lost = False

    def key(self, number):
        return number % self.keys if self.keys else number

    def partition(self, number):
        return self.key(number) % PARTITIONS

    def waiting(self):
        return self.sent - len(self.acknowledged) - len(self.failed)

    def run(self):
        self.open()
        while not self.stopping or self.waiting():
            try:
                if self.is_lost:
                    self.begin_again()
                if not self.stopping and self.waiting() < 2_000:
                    self.send(range(self.sent, self.sent + 10))
                    self.sent += 10
                self.serve()
            except KafkaException as error:
                self.fatal_errors.append(f"{self.topic}: {self.cause(error)}")
                self.begin_again()

    def cause(self, error):
        """A new record that meets a fatal error gets no reason. A later poll has it."""
        deadline = time.monotonic() + CLIENT_LIMIT
        try:
            while error.args[0].code() == KafkaError._FATAL and time.monotonic() < deadline:
                self.producer.poll(0.1)
        except KafkaException as named:
            return named
        return error

    def begin_again(self):
        """Starts another producer, which sends what has no answer."""
        self.is_lost = False
        self.failed.clear()
        self.open()
        self.send([number for number in range(self.sent) if number not in self.acknowledged])

    def open(self):
        self.producer = Producer(self.settings)

    def send(self, numbers):
        for number in numbers:
            now = time.time_ns() // 1_000_000
            value = b"%d %d %s" % (number, now, random.randbytes(500))
            self.post(number, value, b"%d" % self.key(number), self.partition(number), now)

    def post(self, number, value, key, partition, now):
        self.producer.produce(self.topic, value, key, partition, timestamp=now, on_delivery=lambda error, message: self.note(
            number, message.partition(), message.offset(), error))

    def serve(self):
        self.producer.poll(0.01)

    def note(self, number, partition, offset, error=None):
        if error:
            self.failed[number] = str(error)
            return
        self.acknowledged[number] = (partition, offset)
        self.answer_times.append(time.monotonic())

    def doubt(self):
        """Notes the numbers that may have been written without an answer."""
        possible = range(max(self.acknowledged, default=0) + 10_000)
        self.doubtful.update(number for number in possible if number not in self.acknowledged)

    def stop(self):
        self.stopping = True
        self.join()

    def faults(self, partitions):
        """Compares the acknowledged records with all partitions."""
        found, faults = {}, []
        for partition, records in partitions.items():
            last = {record.number: record.offset for record in records}
            numbers = [number for number, offset, *_ in records if offset == last[number] or number not in self.doubtful]
            # Without idempotence, librdkafka changes the order itself when it connects again.
            numbers = numbers if self.is_idempotent else sorted(numbers)
            if any(later <= earlier for earlier, later in itertools.pairwise(numbers)):
                faults.append(f"{self.topic}-{partition}: records are doubled or out of order")
            if not all(record.has_its_time for record in records):
                faults.append(f"{self.topic}-{partition}: records have another time")
            found.update((number, (partition, offset)) for number, offset in last.items())
        newest = {self.key(number): number for number in sorted(self.acknowledged)}
        missing = [number for number in newest.values() if number not in found]
        # A broker that no longer knows the offset of a repeated batch confirms it without one.
        has_offset = lambda place: place is not None and place[1] is not None
        moved = [number for number, place in found.items()
                 if has_offset(self.acknowledged.get(number)) and self.acknowledged[number] != place]
        for what, numbers in (("are missing", missing), ("have another offset", moved)):
            if numbers:
                places = [self.acknowledged[number] for number in numbers[:3]]
                faults.append(f"{self.topic}: {len(numbers)} acknowledged records {what}, the first at {places}")
        return faults


class JavaWriter(Writer):
    """A writer with Kafka's own client, in its tool for tests. The values are only numbers. Its log is producer.log."""

    # The tool closes its producer from another thread, which may come before one last record. That record is never sent.
    CLOSED = ("Cannot perform operation after producer has been closed", "Producer closed while send in progress")

    def __init__(self, node, topic, *options, rate=200, settings=""):
        super().__init__(node.address, topic)
        self.log = node.home / "producer.log"
        config = node.home / "producer.properties"
        config.write_text("retries=2147483647\ndelivery.timeout.ms=300000\nlinger.ms=5\nreconnect.backoff.max.ms=50\n" + settings)
        command = node.java("org.apache.kafka.tools.VerifiableProducer", "--bootstrap-server", node.address, "--topic", topic,
                            "--throughput", str(rate), "--producer.config", str(config), *options)
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)

    def run(self):
        with open(self.log, "a", buffering=1) as log:
            for line in self.process.stdout:
                event = json.loads(line) if line.startswith("{") else {}
                if event.get("name") == "producer_send_success":
                    self.note(int(event["value"]), event["partition"], event["offset"])
                elif event.get("name") == "producer_send_error" and event["message"] not in self.CLOSED:
                    self.note(int(event["value"]), None, None, event["message"])
                else:
                    log.write(line)

    def warnings(self):
        """The lines about refused sequence numbers, and about new epochs, in which the producer sends its batches again."""
        words = ("OUT_OF_ORDER_SEQUENCE", "UNKNOWN_PRODUCER_ID", "ProducerId set to", "bump epoch")
        return [line for line in self.log.read_text().splitlines() if any(word in line for word in words)]

    def stop(self):
        self.process.terminate()
        self.join()


class Group(threading.Thread):
    """A member of a consumer group, which commits everything that it has read. This one uses librdkafka."""

    def __init__(self, node, name, topics):
        super().__init__(daemon=True)
        self.node, self.name, self.topics = node, name, topics
        self.next, self.committed, self.faults = collections.Counter(), collections.Counter(), []
        self.commits, self.stopping = 0, False

    def run(self):
        self.open()
        while not self.stopping:
            for message in self.consumer.consume(500, 0.1):
                if not message.error():
                    self.read((message.topic(), message.partition()), message.offset(), message.offset())
            try:
                # A client without a broker would wait for the answer, so `committed_now` gets it.
                self.consumer.commit()
            except KafkaException:
                pass  # Nothing new, or the broker is changing: the next commit has the same offsets.
        self.consumer.close()

    def open(self):
        """Starts a consumer, also in place of an earlier one."""
        settings = quick(self.node.address, group_id=self.name, enable_auto_commit=False, auto_offset_reset="earliest")
        consumer = Consumer({**settings, "on_commit": self.committed_now})
        consumer.subscribe(self.topics)
        self.consumer = consumer

    def read(self, place, first, last):
        if first > self.next[place]:
            self.faults.append(f"the group of {self.name} has skipped offsets {self.next[place]} to {first} of {place}")
        if first < self.committed[place]:
            self.faults.append(f"the group of {self.name} got offset {first} of {place} again after committing "
                               f"{self.committed[place]}")
        self.next[place] = max(self.next[place], last + 1)

    def committed_now(self, error, partitions):
        for done in [] if error else partitions:
            # A partition without a new record has no offset here.
            if not done.error and done.offset >= 0:
                self.note((done.topic, done.partition), done.offset)

    def note(self, place, offset):
        self.committed[place] = offset
        self.commits += 1

    def stop(self):
        self.stopping = True
        self.join()


class JavaGroup(Group):
    """A member with Kafka's own client, in its tool for tests."""

    process = None

    def run(self):
        config = self.node.home / "consumer.properties"
        config.write_text("reconnect.backoff.max.ms=50\n")
        topic, = self.topics
        command = self.node.java("org.apache.kafka.tools.VerifiableConsumer", "--bootstrap-server", self.node.address, "--topic",
                                 topic, "--group-id", self.name, "--consumer.config", str(config))
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
        for line in self.process.stdout:
            event = json.loads(line) if line.startswith("{") else {}
            if event.get("name") == "records_consumed":
                for read in event["partitions"]:
                    self.read((topic, read["partition"]), read["minOffset"], read["maxOffset"])
            if event.get("name") == "offsets_committed" and event["success"]:
                for done in event["offsets"]:
                    self.note((topic, done["partition"]), done["offset"])

    def stop(self):
        self.process.terminate()
        self.join()


class Record(NamedTuple):
    """A record that was read."""

    number: int
    offset: int
    # True if the time is that of the client.
    has_its_time: bool
    checksum: int


def read_all(address, topic):
    """All records of a topic by partition."""
    consumer = Consumer(quick(address, group_id="checks", enable_auto_commit=False, enable_partition_eof=True))
    consumer.assign([TopicPartition(topic, partition, 0) for partition in range(PARTITIONS)])
    records, open_partitions = {partition: [] for partition in range(PARTITIONS)}, set(range(PARTITIONS))
    deadline = time.monotonic() + CLIENT_LIMIT
    while open_partitions:
        if time.monotonic() > deadline:
            raise SystemExit(f"cannot read {topic} to its end within {CLIENT_LIMIT} s: partitions {open_partitions}")
        for message in consumer.consume(1_000, 0.2):
            if not message.error():
                number, *sent = message.value().split(maxsplit=2)[:2]
                has_its_time = not sent or int(sent[0]) == message.timestamp()[1]
                record = Record(int(number), message.offset(), has_its_time, zlib.crc32(message.value()))
                records[message.partition()].append(record)
            elif message.error().code() == KafkaError._PARTITION_EOF:
                open_partitions.discard(message.partition())
    consumer.close()
    return records
