#!/usr/bin/env python3
"""Checks the history of two share groups, while their members and their brokers fail.

    scripts/trials/share-faults.py [--seconds N] [--power-cuts] [--brokers ringlog | kafka | ringlog,kafka,ringlog]

Eight members use Java's KafkaShareConsumer: with implicit and explicit acknowledgements, in both acquire modes, with
commitSync, commitAsync or neither. They accept, release, reject and renew records, let locks expire, and close. One group has
read_committed, and half of all transactions are aborted. With one Ringlog, that group also gives records up by their age.

Members and brokers are killed in turns. In a cluster, the leaders of the topics and both kinds of coordinators also move. With
--power-cuts, which needs root, all nodes lose their power at once. scripts/trials/share_history.py has the rules. Each run also plants
a defect for each rule into its history, and fails if the rule misses it. These runs must fail, too:

    scripts/trials/share-faults.py --power-cuts --set ringlog.durability=write
    scripts/trials/share-faults.py --set group.share.min.record.lock.duration.ms=1000 --set group.share.record.lock.duration.ms=1000

Run it with .test-deps/python/bin/python.
"""

import argparse
import collections
import itertools
import os
import random
import signal
import subprocess
import tempfile
import threading
import time
from pathlib import Path

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic, ResourceType

from lab.cluster_clients import HEAL_LIMIT, Cluster
from lab import SMALL_JVM, Disk, Node, java_command
from share_history import DELIVERY_LIMIT, LOCK_SECONDS, History, Letter, blind_rules, doubled
from lab.clients import CLIENT_LIMIT, PARTITIONS, ROOT, quick, wait_for

JARS = ROOT / ".test-deps/kafka-4.4.0"
TOPIC = "jobs"
# The groups, by their isolation levels.
GROUPS = ("read_uncommitted", "read_committed")
SETTINGS = f"""\
offsets.topic.num.partitions={PARTITIONS}
transaction.state.log.num.partitions={PARTITIONS}
share.coordinator.state.topic.num.partitions={PARTITIONS}
share.coordinator.state.topic.prune.interval.ms=3000
share.coordinator.snapshot.update.records.per.snapshot=50
group.share.min.heartbeat.interval.ms=500
group.share.heartbeat.interval.ms=500
group.share.min.session.timeout.ms=10000
group.share.session.timeout.ms=10000
group.share.min.record.lock.duration.ms={LOCK_SECONDS * 1000}
group.share.record.lock.duration.ms={LOCK_SECONDS * 1000}
group.share.delivery.count.limit={DELIVERY_LIMIT}
"""


class Alone:
    """One broker that is its own controller."""

    moves, replicas = (), 1

    def __init__(self, home, options, settings):
        self.node, self.kind = Node(home, options.ringlog, [JARS], settings=settings), options.brokers
        self.address, self.nodes = self.node.address, [self.node]
        self.start(self.nodes)

    def victim(self):
        return self.node

    def start(self, _):
        self.node.start(self.kind)


class Several:
    """A cluster with one controller of Kafka."""

    moves = ((TOPIC,), ("__share_group_state",), ("__consumer_offsets", *(f"dlq.{group}" for group in GROUPS)))

    def __init__(self, home, options, settings):
        settings += "broker.session.timeout.ms=4000\nbroker.heartbeat.interval.ms=500\n"
        self.cluster = Cluster(home, options.ringlog, [JARS], options.brokers.split(","), 1, settings, cores=2)
        self.address, self.nodes, self.replicas = self.cluster.address, self.cluster.nodes, self.cluster.replicas
        self.turns = collections.Counter()
        wait_for("all brokers", HEAL_LIMIT, self.cluster.has_all_brokers)

    def victim(self):
        return random.choice(self.cluster.brokers)

    def start(self, nodes):
        for node in nodes:
            node.start()
        wait_for("all brokers", HEAL_LIMIT, self.cluster.has_all_brokers)
        wait_for("all replicas", HEAL_LIMIT, self.cluster.is_complete)

    def move(self, topics):
        self.turns[topics] += 1
        self.cluster.lead(topics, self.turns[topics] % self.replicas)


class Feed(threading.Thread):
    """Writes about a hundred records a second, with or without transactions. Each value is unique."""

    def __init__(self, address, has_transactions):
        super().__init__(daemon=True)
        self.settings = quick(address, enable_idempotence=True, linger_ms=5, socket_timeout_ms=10_000)
        if has_transactions:
            self.settings |= {"transactional.id": "feed", "transaction.timeout.ms": 20_000}
        self.has_transactions, self.stopping = has_transactions, False
        self.numbers, self.acknowledged = itertools.count(), set()

    def run(self):
        while True:
            try:
                producer = Producer(self.settings)
                if self.has_transactions:
                    producer.init_transactions(CLIENT_LIMIT)
                while not self.stopping:
                    time.sleep(0.1 if self.has_transactions else 0.08)
                    (self.transact if self.has_transactions else self.send)(producer, random.randrange(1, 20))
                producer.flush(CLIENT_LIMIT)
                return
            except KafkaException as error:
                print(f"a producer begins again: {error}", flush=True)

    def send(self, producer, count):
        def note(error, record):
            if not error:
                self.acknowledged.add(record.value().decode())

        for number in itertools.islice(self.numbers, count):
            producer.produce(TOPIC, f"plain-{number}", partition=number % PARTITIONS, on_delivery=note)
        producer.poll(0)

    def transact(self, producer, count):
        fate = random.choice(["committed", "aborted"])
        values = [f"{fate}-{number}" for number in itertools.islice(self.numbers, count)]
        producer.begin_transaction()
        for value in values:
            producer.produce(TOPIC, value, partition=random.randrange(PARTITIONS))
        producer.flush(CLIENT_LIMIT)
        if fate == "aborted":
            producer.abort_transaction(CLIENT_LIMIT)
        else:
            producer.commit_transaction(CLIENT_LIMIT)
            self.acknowledged.update(values)


def read(address, topic, isolation):
    """All records of a topic."""
    consumer = Consumer(quick(address, group_id="checks", isolation_level=isolation, enable_partition_eof=True,
                              enable_auto_commit=False, fetch_wait_max_ms=10))
    consumer.assign([TopicPartition(topic, partition, 0) for partition in range(PARTITIONS)])
    records, ended = [], set()

    def has_all():
        for record in consumer.consume(10_000, 0.1):
            if not record.error():
                records.append(record)
            elif record.error().name() == "_PARTITION_EOF":
                ended.add(record.partition())
        return len(ended) == PARTITIONS

    wait_for(f"the end of {topic}", CLIENT_LIMIT, has_all)
    consumer.close()
    return records


class Trial:
    def __init__(self, home, options):
        self.home, self.options = home, options
        self.members, self.names = {}, (f"process{number}" for number in itertools.count())
        self.deaths, self.faults = {}, []
        self.brokers, self.disk = None, None

    def begin(self):
        nodes = self.home / "nodes"
        if self.options.power_cuts:
            self.disk = Disk(self.home / "disk.img", nodes)
        nodes.mkdir(exist_ok=True)
        subprocess.run(["javac", "-cp", f"{JARS}/*", "-proc:none", "-d", self.home, ROOT / "tests/clients/java/ShareMembers.java"],
                       check=True)
        settings = SETTINGS + "".join(f"{setting}\n" for setting in self.options.set)
        self.brokers = (Several if "," in self.options.brokers else Alone)(nodes, self.options, settings)
        # The files with the settings must outlast a power cut.
        subprocess.run(["sync", "--file-system", nodes], check=True)
        self.create()
        self.feeds = [Feed(self.brokers.address, has_transactions) for has_transactions in (False, True)]
        for feed in self.feeds:
            feed.start()
            self.start_members()

    def create(self):
        admin = AdminClient(quick(self.brokers.address))
        topics = [NewTopic(f"dlq.{group}", PARTITIONS, self.brokers.replicas, config={"errors.deadletterqueue.group.enable": "true"})
                  for group in GROUPS]
        for made in admin.create_topics([*topics, NewTopic(TOPIC, PARTITIONS, self.brokers.replicas)]).values():
            made.result(CLIENT_LIMIT)
        for group in GROUPS:
            settings = {"share.auto.offset.reset": "earliest", "share.isolation.level": group,
                        "errors.deadletterqueue.topic.name": f"dlq.{group}", "errors.deadletterqueue.copy.record.enable": "true"}
            if group == "read_committed" and self.options.brokers == "ringlog":
                settings["ringlog.deadletterqueue.after.ms"] = str(2 * LOCK_SECONDS * 1000)
            entries = [ConfigEntry(*setting, incremental_operation=AlterConfigOpType.SET) for setting in settings.items()]
            resource = ConfigResource(ResourceType.GROUP, group, incremental_configs=entries)
            admin.incremental_alter_configs([resource])[resource].result(CLIENT_LIMIT)

    def java(self, *words):
        return java_command(self.home, f"{self.home}:{JARS}", *SMALL_JVM, "ShareMembers", *words)

    def start_members(self):
        name = next(self.names)
        with open(self.home / f"{name}.log", "a") as log, open(self.home / f"{name}.history", "a") as history:
            command = self.java("work", self.brokers.address, name, str(LOCK_SECONDS * 1000), *GROUPS)
            self.members[name] = subprocess.Popen(command, stdout=log, stderr=history)

    def end_members(self, name):
        self.deaths[name] = time.monotonic()
        process = self.members.pop(name)
        process.kill()
        process.wait()

    def check_alive(self):
        for node in self.brokers.nodes:
            node.check_alive()
        for name, process in self.members.items():
            if process.poll() is not None:
                raise SystemExit(f"{name} has ended by itself:\n{(self.home / f'{name}.log').read_text()[-3000:]}")

    def wait_for_progress(self):
        """Waits until each process has confirmations in both groups."""
        for name in self.members:
            with open(self.home / f"{name}.history") as history:
                history.seek(0, os.SEEK_END)
                missing = set(GROUPS)

                def has_progress():
                    time.sleep(0.1)
                    self.check_alive()
                    missing.difference_update(*(line.split() for line in history if line.endswith(" confirmed\n")))
                    return not missing

                wait_for(f"confirmations in {name}", CLIENT_LIMIT, has_progress)

    def kill_members(self):
        self.end_members(random.choice(list(self.members)))
        self.start_members()

    def kill_broker(self):
        node = self.brokers.victim()
        node.kill()
        self.brokers.start([node])

    def cut_power(self):
        # Without power, a broker cannot tell its clients about errors of the disk.
        for node in self.brokers.nodes:
            node.process.send_signal(signal.SIGSTOP)
        self.disk.cut_power()
        self.end_brokers()
        self.disk.mount()
        self.brokers.start(self.brokers.nodes)

    def end_brokers(self):
        for node in self.brokers.nodes if self.brokers else ():
            node.kill()
        if self.disk:
            self.disk.unmount()

    def disturb(self):
        faults = {"members are killed": self.kill_members, "a broker is killed": self.kill_broker}
        if self.disk:
            faults["the power is cut"] = self.cut_power
        for topics in self.brokers.moves:
            faults[f"the leaders of {', '.join(topics)} move"] = lambda topics=topics: self.brokers.move(topics)
        end = time.monotonic() + self.options.seconds
        self.wait_for_progress()
        for title, fault in itertools.cycle(faults.items()):
            # Some calm times are long enough for locks to expire and to be renewed.
            time.sleep(random.uniform(0, 2) if random.random() < 0.8 else 2 * LOCK_SECONDS)
            began = time.monotonic()
            if began > end:
                return
            print(f"{time.strftime('%H:%M:%S')} ({began:.1f}) {title}", flush=True)
            fault()
            self.wait_for_progress()
            if fault != self.kill_members:
                self.faults.append((began, time.monotonic()))

    def drain(self):
        """Ends the work. Returns the complaints."""
        for feed in self.feeds:
            feed.stopping = True
        for feed in self.feeds:
            feed.join()
        try:
            subprocess.run(self.java("wait", self.brokers.address, str(PARTITIONS), *GROUPS), timeout=CLIENT_LIMIT,
                           capture_output=True, check=True)
            return []
        except subprocess.SubprocessError as error:
            self.check_alive()
            return [f"a group keeps a lag: {error.output.decode()[-600:]}"]
        finally:
            for name in list(self.members):
                self.end_members(name)

    def history(self, group, events):
        records = {(it.partition(), it.offset()): it.value().decode() for it in read(self.brokers.address, TOPIC, group)}
        letters = {}
        for record in read(self.brokers.address, f"dlq.{group}", "read_committed"):
            header = {name.removeprefix("__dlq.errors."): value.decode() for name, value in record.headers()}
            letter = Letter((record.value() or b"").decode(), int(header["delivery.count"]), header["message"])
            letters.setdefault((int(header["partition"]), int(header["offset"])), []).append(letter)
        history = History(records, letters, self.faults)
        history.read(([time, *rest] for time, of, *rest in events if of == group), self.deaths)
        return history

    def judge(self):
        """Prints what has happened, and yields the complaints."""
        # A kill may cut the last line.
        lines = (line for path in self.home.glob("*.history") for line in path.read_text().split("\n")[:-1])
        events = [line.split() for line in lines if line[:1].isdigit()]
        steps = collections.Counter(event[-1] for event in events if event[3] in ("mode", "sent", "answer", "error"))
        print("members:", ", ".join(f"{count} {name}" for name, count in steps.most_common()))
        for group in GROUPS:
            history = self.history(group, events)
            causes = collections.Counter(letters[0].cause for letters in history.letters.values())
            deliveries = list(itertools.chain(*history.deliveries.values()))
            calm = sum(it.received < it.locked and history.is_calm(it.empty, it.received) for it in deliveries)
            print(f"{group}: {len(history.records)} records, {len(deliveries)} deliveries, {calm} with a certain lock, "
                  f"dead letters: {dict(causes)}")
            values = set(history.records.values())
            if missing := set.union(*(feed.acknowledged for feed in self.feeds)) - values:
                yield f"{group}: the log lacks {len(missing)} acknowledged records, such as {min(missing)}"
            if group == "read_committed" and any(value.startswith("aborted") for value in values):
                yield f"{group}: the log has aborted records as committed ones"
            for rule, places in history.violations().items():
                text = f"{group}: {len(places)} records: {rule.__doc__}"
                if rule is doubled and self.options.letters_may_repeat:
                    print(text)
                else:
                    yield "\n  ".join([text, *map(history.describe, places[:3])])
            for rule in blind_rules(history):
                yield f"{group}: the planted defect was not found: {rule.__doc__}"


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=float, default=60, help="for how long faults begin [%(default)s]")
    parser.add_argument("--brokers", default="ringlog", help="the make of one broker, or those of three [%(default)s]")
    parser.add_argument("--power-cuts", action="store_true")
    parser.add_argument("--letters-may-repeat", action="store_true", help="as with Kafka's brokers")
    parser.add_argument("--set", action="append", default=[], metavar="NAME=VALUE", help="a setting of the brokers")
    parser.add_argument("--ringlog", default=str(ROOT / "target/debug/ringlog"))
    parser.add_argument("--home", help="keep data, logs and histories in this new directory")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as home:
        if options.home:
            os.makedirs(options.home)
        trial = Trial(Path(options.home or home), options)
        try:
            trial.begin()
            trial.disturb()
            complaints = [*trial.drain(), *trial.judge()]
        finally:
            for name in list(trial.members):
                trial.end_members(name)
            trial.end_brokers()
    if complaints:
        raise SystemExit("\n".join(complaints))
    print("all rules hold")


if __name__ == "__main__":
    main()
