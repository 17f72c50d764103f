"""A consumer group whose members come, go and are killed, while the broker restarts.

    consumer_group.py PROTOCOL[,PROTOCOL...] [COMMAND OF A JAVA MEMBER...]

Every record must be read, and no partition may have two members at a time. With the consumer protocol, only partitions that move
may be revoked. Each new member uses the next protocol and the next client: librdkafka, Kafka's own if its command is given, and
franz-go if FRANZ_GO names its program.
"""

import collections
import json
import os
import signal
import subprocess
import sys
import threading
import time

from confluent_kafka import Consumer, KafkaException, Producer

BOOTSTRAP = os.environ["BOOTSTRAP"]
TOPIC = "jobs"
PARTITIONS = 12
LIMIT = 60


def member(protocol):
    """One member, in a process of its own."""
    stopped = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stopped.set())

    def say(what, partitions=()):
        numbers = "".join(f" {partition.partition}" for partition in partitions)
        print(f"{time.monotonic_ns()} {what}{numbers}", flush=True)

    consumer = Consumer({
        "bootstrap.servers": BOOTSTRAP, "group.id": "workers", "group.protocol": protocol, "auto.offset.reset": "earliest",
        "enable.auto.commit": False, "reconnect.backoff.max.ms": 500, "log_level": 0,
        # With the cooperative assignor of librdkafka, a group cannot change its protocol, neither with Kafka.
        **({"partition.assignment.strategy": "range"} if protocol == "classic" else {})})
    consumer.subscribe([TOPIC], on_assign=lambda _, partitions: say("+", partitions),
                       on_revoke=lambda _, partitions: say("-", partitions),
                       on_lost=lambda _, partitions: (say("fenced"), say("-", partitions)))
    while not stopped.is_set():
        message = consumer.poll(0.2)
        if message is None or message.error():
            continue
        say(f"={message.value().decode()}")
        try:
            consumer.commit(message, asynchronous=False)
        except KafkaException as error:
            say(f"! {error}")
    consumer.close()


class Member:
    """A running member, and what it has said: when it got and lost each partition, and the values that it read."""

    def __init__(self, number, protocol, java):
        clients = [("librdkafka", [sys.executable, __file__, "member"])]
        if java:
            clients.append(("Java", java))
        if "FRANZ_GO" in os.environ:
            clients.append(("franz-go", [os.environ["FRANZ_GO"], "member"]))
        client, command = clients[number % len(clients)]
        self.name = f"{number} ({protocol}, {client})"
        self.process = subprocess.Popen([*command, protocol, TOPIC], stdout=subprocess.PIPE, text=True)
        self.since, self.times, self.values = {}, collections.defaultdict(list), set()
        self.was_fenced = False
        self.reader = threading.Thread(target=self.listen)
        self.reader.start()

    def listen(self):
        for line in self.process.stdout:
            at, what, *partitions = line.split()
            if what.startswith("="):
                self.values.add(int(what[1:]))
            elif what == "+":
                self.since.update({int(partition): int(at) for partition in partitions})
            elif what == "-":
                for partition in map(int, partitions):
                    # When franz-go stops, it also revokes new partitions that it has not announced yet.
                    self.times[partition].append((self.since.pop(partition, int(at)), int(at)))
            else:
                self.was_fenced |= what == "fenced"
                print(self.name, line.strip())

    def revoked(self):
        return sum(map(len, list(self.times.values())))

    def end(self, how):
        self.process.send_signal(how)
        at = time.monotonic_ns()
        self.process.wait(LIMIT)
        self.reader.join()
        for partition, since in self.since.items():
            self.times[partition].append((since, at))
        self.since = {}


def wait_for(event, has_happened):
    begun = time.monotonic()
    while not has_happened():
        assert time.monotonic() - begun < LIMIT, f"waited {LIMIT} s for {event}"
        time.sleep(0.05)


def main(protocols, java):
    producer = Producer({"bootstrap.servers": BOOTSTRAP, "acks": "all", "reconnect.backoff.max.ms": 500, "log_level": 0})
    sent = 0
    members, running = [], []

    def start():
        members.append(Member(len(members), protocols[len(members) % len(protocols)], java))
        running.append(members[-1])

    def settle(event):
        """Waits until the running members have all partitions in equal shares, and have read everything."""
        nonlocal sent
        for sent in range(sent + 1, sent + 241):
            producer.produce(TOPIC, str(sent), partition=sent % PARTITIONS)
        producer.flush(LIMIT)
        shares = lambda: sorted(len(it.since) for it in running)
        equal = [PARTITIONS // len(running)] * len(running)
        try:
            wait_for(event, lambda: shares() == equal)
            wait_for(event, lambda: len(set().union(*(it.values for it in members))) == sent)
        except AssertionError:
            print(event, {it.name: (sorted(it.since), len(it.values)) for it in running})
            raise

    try:
        start()
        settle("the first member")
        start()
        start()
        settle("three members")
        before = [it.revoked() for it in running]
        running.pop(0).end(signal.SIGTERM)
        settle("a member left")
        # On a slow machine, librdkafka may give up on a response with its next epoch. It then loses all its partitions.
        if protocols == ["consumer"] and not any(it.was_fenced for it in members):
            assert before[0] == PARTITIONS * 2 // 3, f"the first of three members lost {before[0]} partitions"
            assert [it.revoked() for it in running] == before[1:], "members lost partitions because another one left"
        start()
        running.pop(0).end(signal.SIGKILL)
        start()
        settle("a member was killed")
        print("@restart", flush=True)
        assert sys.stdin.readline().strip() == "restarted"
        settle("the broker was killed")
        for _ in range(3):
            running.pop(0).end(signal.SIGTERM)
            start()
        settle("all members restarted one by one")
    finally:
        for it in running:
            it.end(signal.SIGTERM)
    for partition in range(PARTITIONS):
        times = sorted((*span, it.name) for it in members for span in it.times[partition])
        for (_, end, first), (begin, _, second) in zip(times, times[1:]):
            assert end <= begin, f"partition {partition} belonged to {first} and {second}"
    print(json.dumps({"read": sent}))


if sys.argv[1] == "member":
    member(sys.argv[2])
else:
    main(sys.argv[1].split(","), sys.argv[2:])
