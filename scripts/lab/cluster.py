"""A cluster for one trial: controllers of Apache Kafka, and brokers of Ringlog and Kafka."""

import signal
import time
from collections.abc import Sequence
from pathlib import Path

from namespaces import PORT, Network

from .kafka import SMALL_JVM, format_storage, java_command, member_settings
from .node import replay_for_kafka, serve_command
from .process import Failed, Process

# The time limit for a cluster to be complete after a fault. Followers that are late leave the ISR after 30 s.
HEAL_LIMIT = 180


class Cluster:
    """`jars` are directories with releases of Kafka. Controllers have the first, and brokers have them in turn."""

    def __init__(self, home: str, ringlog: Path, jars: Sequence[Path], kinds: Sequence[str], controllers: int,
                 settings: str = "", cores: int = 1, jvm: Sequence[str] = SMALL_JVM) -> None:
        self.home, self.ringlog, self.jars, self.replicas = Path(home), ringlog, jars, min(3, len(kinds))
        self.network, self.cores, self.jvm = Network(), cores, jvm
        self.settings = f"""\
initial.broker.registration.timeout.ms={HEAL_LIMIT * 1000}
offsets.topic.num.partitions=6
offsets.topic.replication.factor={self.replicas}
transaction.state.log.num.partitions=6
transaction.state.log.replication.factor={self.replicas}
transaction.state.log.min.isr={max(1, self.replicas - 1)}
{settings}"""
        addresses = {number: f"{self.network.host(number)}:{PORT}" for number in range(100, 100 + controllers)}
        self.controller_addresses = ",".join(addresses.values())
        self.voters = ",".join(f"{number}@{address}:{'A' * 18}{number}A" for number, address in addresses.items())
        self.controllers = [Member(self, number, "controller") for number in addresses]
        self.brokers = [Member(self, number, kind) for number, kind in enumerate(kinds, 1)]
        self.nodes = [*self.controllers, *self.brokers]
        self.address = ",".join(f"{broker.host}:{PORT}" for broker in self.brokers)
        self.start()

    def start(self) -> None:
        """Brokers start after the quorum has committed its list of voters. If a broker of Kafka 4.4 has read that list from a
        leader that is replaced before the commit, it cuts the list off and never reads it again. It then finds no controller for
        its changes of the ISR, so no follower can return to the partitions that it leads."""
        for node in self.controllers:
            node.start()
        try:
            self.controllers[0].wait_until(self.has_active_controller, 0.1, HEAL_LIMIT)
        except Failed:
            self.kill_nodes()
            raise
        for node in self.brokers:
            node.start()

    def has_active_controller(self) -> bool:
        self.check_alive()
        return any("Becoming the active controller" in node.output() for node in self.controllers)

    def java(self, *words: str) -> list[str]:
        return java_command(self.home, self.jars[0], *SMALL_JVM, *words)

    def check_alive(self) -> None:
        for node in self.nodes:
            node.check_alive()

    def kill_nodes(self) -> None:
        for node in self.nodes:
            node.kill()


class Member(Process):
    """A broker or a controller. A change of `kind` takes effect at the next start."""

    def __init__(self, cluster: Cluster, number: int, kind: str) -> None:
        self.number, self.kind, self.host = number, kind, cluster.network.host(number)
        self.home = home = cluster.home / f"{kind}-{number}"
        home.mkdir()
        super().__init__(home.name, home / "log")
        self.config, is_controller = home / "server.properties", kind == "controller"
        self.config.write_text(member_settings("controller" if is_controller else "broker", number, f"{self.host}:{PORT}",
                                               cluster.controller_addresses, f"{home}/data,{home}/more") + cluster.settings)
        self.inside = cluster.network.add(number)
        self.jars = cluster.jars[0 if is_controller else number % len(cluster.jars)]
        jvm = SMALL_JVM if is_controller else cluster.jvm
        self.kafka = java_command(cluster.home, self.jars, *jvm, "kafka.Kafka", str(self.config))
        self.ringlog = serve_command(cluster.ringlog, "--config", self.config, "--cores", cluster.cores)
        if kind != "ringlog":
            voters = ["--initial-controllers", cluster.voters] if is_controller else ["--no-initial-controllers"]
            format_storage(cluster.java(), self.config, *voters)

    def __str__(self) -> str:
        return f"{Path(self.jars).name if self.kind == 'kafka' else self.kind} {self.number}"

    def start(self) -> None:
        self.name = str(self)
        with open(self.log, "a") as log:
            log.write(f"-- {time.strftime('%H:%M:%S')} start of {self.kind}\n")
        if self.kind == "kafka":
            for name in ("data", "more"):
                replay_for_kafka(self.ringlog[0], self.home / name)
        self.launch([*self.inside, *(self.ringlog if self.kind == "ringlog" else self.kafka)])

    def end(self, number: int = signal.SIGKILL) -> None:
        self.stop(number)
