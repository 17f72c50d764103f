"""A cluster on this machine: controllers and brokers of Ringlog and Kafka."""

import contextlib
import sys
import threading
import time

from confluent_kafka import KafkaException, Producer
from confluent_kafka.admin import AdminClient
from kafka import TopicPartition as Place
from kafka.admin import KafkaAdminClient
from kafka.errors import KafkaError

import lab
from lab import HEAL_LIMIT
from .stalls import explain, view_of
from .clients import PARTITIONS, Writer, quick, read_all, wait_for

# The topic of the transactional producer.
TRANSACTIONS = "transactions"


class Cluster(lab.Cluster):
    def __init__(self, *words, **options):
        super().__init__(*words, **options)
        self.admin = AdminClient(quick(self.address))

    def kill(self):
        """Ends all nodes. If the trial is giving up, this first says what the cluster lacks."""
        try:
            if isinstance(getattr(sys.exc_info()[1], "code", None), str):
                print("", *explain(self.brokers), sep="\n", flush=True)
        finally:
            self.kill_nodes()

    def has_all_brokers(self):
        time.sleep(0.1)
        self.check_alive()
        try:
            return len(self.admin.list_topics(timeout=5).brokers) == len(self.brokers)
        except KafkaException:
            return False

    def create(self, topic):
        """librdkafka gives a request up if another broker does not know its receiver yet, so this may need several attempts."""
        def exists():
            try:
                self.admin.create_topics([topic], request_timeout=HEAL_LIMIT)[topic.topic].result()
                return True
            except KafkaException as failure:
                print(f"creating {topic.topic}: {failure}", flush=True)
                time.sleep(1)
                return failure.args[0].name() == "TOPIC_ALREADY_EXISTS"

        wait_for(f"the topic {topic.topic}", HEAL_LIMIT, exists)

    def partitions(self):
        """The metadata of all partitions, by topic and number."""
        time.sleep(0.1)  # Callers ask in a loop, and the brokers need the cores.
        try:
            topics = self.admin.list_topics(timeout=5).topics
        except KafkaException:
            return {}
        return {(name, number): partition for name, topic in topics.items() for number, partition in topic.partitions.items()}

    def all_know(self, topics):
        """True if the metadata of each broker has these topics."""
        time.sleep(0.1)
        return all({topic for topic, _ in view_of(broker) or ()} >= set(topics) for broker in self.brokers)

    def is_complete(self):
        """True if all replicas are in sync."""
        self.check_alive()
        partitions = self.partitions()
        return partitions and all(len(it.isrs) == len(it.replicas) and it.leader > 0 for it in partitions.values())

    def tool(self):
        return KafkaAdminClient(bootstrap_servers=self.address.split(","), request_timeout_ms=30_000)

    def active_controller(self):
        while True:
            try:
                quorum = self.tool().describe_metadata_quorum()
                leader = quorum["topics"][0]["partitions"][0]["leader_id"]
                return next(node for node in self.controllers if node.number == leader)
            except (KafkaError, StopIteration):
                time.sleep(0.2)

    def move(self, topics, chance):
        """Gives each partition other replicas, in any order. They arrive while the next faults happen."""
        numbers = [broker.number for broker in self.brokers]
        places = [Place(topic, partition) for topic in topics for partition in range(PARTITIONS)]
        wanted = {place: chance.sample(numbers, min(3, len(numbers))) for place in places}
        wait_for("new replicas", HEAL_LIMIT, lambda: self.reassign(wanted))

    def reassign(self, wanted):
        """False if the controller must be asked again."""
        try:
            tool = self.tool()
            refused = [why for why in tool.alter_partition_reassignments(wanted).values() if why]
            tool.close()
        except KafkaError:
            return False
        return not refused

    def lead(self, topics, turn):
        """Moves each partition to another one of its replicas."""
        wanted = {}

        def has_order():
            before = {place: sorted(it.replicas) for place, it in self.partitions().items() if place[0] in topics}
            wanted.update((Place(*place), replicas[turn:] + replicas[:turn]) for place, replicas in before.items())
            return wanted and self.reassign(wanted)

        def has_leaders():
            now = self.partitions()
            if all(place in now and now[place].leader == replicas[0] for place, replicas in wanted.items()):
                return self.is_complete()
            self.elect(wanted)
            return False

        wait_for("a new order of replicas", HEAL_LIMIT, has_order)
        wait_for("the new leaders", HEAL_LIMIT, has_leaders)

    def elect(self, places):
        """Asks for the preferred leaders. That fails while one of them is out of the ISR, or the controller changes."""
        topics = {topic: [it.partition for it in places if it.topic == topic] for topic, _ in places}
        with contextlib.suppress(KafkaError), contextlib.closing(self.tool()) as tool:
            tool.elect_leaders(0, topics)


class PatientWriter(Writer):
    """Writes slowly, and notes how long each partition was without an answer."""

    def __init__(self, *words, **settings):
        super().__init__(*words, enable_idempotence=True, socket_timeout_ms=10_000, **settings)
        self.last, self.gap = {}, 0

    def serve(self):
        time.sleep(0.05)
        self.producer.poll(0)

    def note(self, number, partition, offset, error=None):
        super().note(number, partition, offset, error)
        now = time.monotonic()
        self.gap = max(self.gap, now - self.last.get(partition, now))
        self.last[partition] = now

    def has_answers_since(self, moment):
        return len(self.last) == PARTITIONS and min(self.last.values()) > moment


class Transactions(threading.Thread):
    """Writes a number to each partition in one transaction, and aborts every fourth. This one uses librdkafka."""

    def __init__(self, address):
        super().__init__(daemon=True)
        self.address, self.producer, self.stopping = address, None, False
        # The answer to the commit of a doubtful transaction was lost.
        self.committed, self.doubtful, self.number = set(), set(), 0

    def run(self):
        while not self.stopping:
            time.sleep(0.05)
            self.number += 1
            is_committed = self.number % 4 > 0
            try:
                self.write()
                if is_committed:
                    self.doubtful.add(self.number)
                    self.until_done(self.producer.commit_transaction)
                    self.doubtful.remove(self.number)
                    self.committed.add(self.number)
                else:
                    self.until_done(self.producer.abort_transaction)
            except KafkaException:
                # The next producer with this id ends the transaction.
                self.producer = None

    def write(self):
        if not self.producer:
            self.producer = Producer(quick(self.address, transactional_id="all-or-none"))
            self.until_done(self.producer.init_transactions)
        self.producer.begin_transaction()
        for partition in range(PARTITIONS):
            self.producer.produce(TRANSACTIONS, b"%d" % self.number, partition=partition)
        # librdkafka may end a transaction to which the coordinator has not yet added the partition. Kafka refuses that.
        self.producer.flush(HEAL_LIMIT)

    def until_done(self, step):
        """Repeats a step until its outcome is known."""
        while True:
            try:
                return step(10)
            except KafkaException as failure:
                if not failure.args[0].retriable():
                    raise

    def stop(self):
        self.stopping = True
        self.join(HEAL_LIMIT)

    def faults(self):
        if self.is_alive():
            return [f"transaction {self.number} does not end"]
        records = read_all(self.address, TRANSACTIONS)
        found, *others = ([record.number for record in partition] for partition in records.values())
        if any(other != found for other in others):
            return [f"transactions are not the same in all partitions: {[len(found), *map(len, others)]}"]
        lost, surplus = self.committed - set(found), set(found) - self.committed - self.doubtful
        if lost or surplus or found != sorted(set(found)):
            return [f"of {self.number} transactions, {lost} are lost, {surplus} were aborted, or some are doubled"]
        return []
