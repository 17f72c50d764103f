"""A cluster on this machine: controllers of Apache Kafka, and brokers of Ringlog and Kafka."""

import contextlib
import signal
import subprocess
import sys
import time
from pathlib import Path

from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient
from kafka import TopicPartition as Place
from kafka.admin import KafkaAdminClient
from kafka.errors import KafkaError

from namespaces import PORT, Network, run
from stalls import explain
from trials import CLIENT_LIMIT, PARTITIONS, Writer, java_command, quick, wait_for

CLUSTER_ID = "MkU3OEVBNTcwNTJENDM2Qg"
# The time limit for a cluster to be complete after a fault. Followers that are late leave the ISR after 30 s.
HEAL_LIMIT = 180
# Many small JVMs start sooner without the optimizing compiler.
SMALL_JVM = ["-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]

PROPERTIES = """\
process.roles={role}
node.id={id}
controller.quorum.bootstrap.servers={controllers}
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT
listeners={listener}://{host}:{port}
log.dirs={home}/data,{home}/more
initial.broker.registration.timeout.ms={patience_ms}
offsets.topic.num.partitions=6
offsets.topic.replication.factor={replicas}
transaction.state.log.num.partitions=6
transaction.state.log.replication.factor={replicas}
transaction.state.log.min.isr={replicas_min}
"""


class Node:
    """A broker or a controller."""

    def __init__(self, cluster, number, kind):
        self.number, self.kind, self.process = number, kind, None
        self.host = cluster.network.host(number)
        self.home = cluster.home / f"{kind}-{number}"
        self.home.mkdir()
        self.log, self.config = self.home / "log", self.home / "server.properties"
        is_controller = kind == "controller"
        self.config.write_text(PROPERTIES.format(
            role="controller" if is_controller else "broker", id=number, home=self.home, host=self.host, port=PORT,
            patience_ms=HEAL_LIMIT * 1000, replicas=cluster.replicas, replicas_min=max(1, cluster.replicas - 1),
            controllers=cluster.controller_addresses, listener="CONTROLLER" if is_controller else "PLAINTEXT") + cluster.settings)
        inside = cluster.network.add(number)
        ringlog = [cluster.ringlog, "serve", "--config", str(self.config), "--admin", "127.0.0.1:0", "--cores", str(cluster.cores)]
        self.jars = cluster.jars[0 if is_controller else number % len(cluster.jars)]
        jvm = SMALL_JVM if is_controller else cluster.jvm
        kafka = java_command(cluster.home, self.jars, *jvm, "kafka.Kafka", str(self.config))
        self.commands = {"ringlog": [*inside, *ringlog], "kafka": [*inside, *kafka], "controller": [*inside, *kafka]}
        if kind != "ringlog":
            voters = ["--initial-controllers", cluster.voters] if is_controller else ["--no-initial-controllers"]
            run(*cluster.java("kafka.tools.StorageTool", "format", "-t", CLUSTER_ID, "-c", str(self.config)), *voters)

    def __str__(self):
        return f"{Path(self.jars).name if self.kind == 'kafka' else self.kind} {self.number}"

    def start(self):
        with open(self.log, "a") as log:
            log.write(f"-- {time.strftime('%H:%M:%S')} start of {self.kind}\n")
            log.flush()
            self.process = subprocess.Popen(self.commands[self.kind], stdout=log, stderr=subprocess.STDOUT)

    def check_alive(self):
        if self.process.poll() is not None:
            raise SystemExit(f"{self} has ended by itself:\n{self.log.read_text(errors='replace')[-3000:]}")

    def send(self, number):
        self.check_alive()
        self.process.send_signal(number)

    def end(self, number=signal.SIGKILL):
        self.send(number)
        self.process.wait(CLIENT_LIMIT)


class Cluster:
    """`jars` are directories with releases of Kafka. Controllers have the first, and brokers have them in turn."""

    def __init__(self, home, ringlog, jars, kinds, controllers, settings="", cores=1, jvm=SMALL_JVM):
        self.home, self.ringlog, self.jars, self.replicas = Path(home), ringlog, jars, min(3, len(kinds))
        self.settings, self.cores, self.jvm = settings, cores, jvm
        self.network = Network()
        numbers = [100 + number for number in range(controllers)]
        addresses = [f"{self.network.host(number)}:{PORT}" for number in numbers]
        self.controller_addresses = ",".join(addresses)
        ids = [f"{'A' * 18}{number}A" for number in numbers]
        self.voters = ",".join(f"{number}@{address}:{id}" for number, address, id in zip(numbers, addresses, ids))
        self.controllers = [Node(self, number, "controller") for number in numbers]
        self.brokers = [Node(self, number, kind) for number, kind in enumerate(kinds, 1)]
        self.nodes = [*self.controllers, *self.brokers]
        self.address = ",".join(f"{broker.host}:{PORT}" for broker in self.brokers)
        self.start()
        self.admin = AdminClient(quick(self.address))

    def start(self):
        """Brokers start after the quorum has committed its list of voters. If a broker of Kafka 4.4 has read that list from a
        leader that is replaced before the commit, it cuts the list off and never reads it again. It then finds no controller for
        its changes of the ISR, so no follower can return to the partitions that it leads."""
        for node in self.controllers:
            node.start()
        try:
            wait_for("an active controller", HEAL_LIMIT, self.has_active_controller)
        except SystemExit:
            self.kill_nodes()
            raise
        for node in self.brokers:
            node.start()

    def has_active_controller(self):
        time.sleep(0.1)
        for node in self.controllers:
            node.check_alive()
        return any("Becoming the active controller" in node.log.read_text(errors="replace") for node in self.controllers)

    def java(self, *words):
        return java_command(self.home, self.jars[0], *SMALL_JVM, *words)

    def kill(self):
        """Ends all nodes. If the trial is giving up, this first says what the cluster lacks."""
        try:
            if isinstance(getattr(sys.exc_info()[1], "code", None), str):
                print("", *explain(self.brokers), sep="\n", flush=True)
        finally:
            self.kill_nodes()

    def kill_nodes(self):
        for node in filter(lambda it: it.process, self.nodes):
            node.process.kill()
            node.process.wait()

    def check_alive(self):
        for node in self.nodes:
            node.check_alive()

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
