"""A cluster for one trial: controllers and brokers of Ringlog and Kafka."""

import signal
import time
from collections.abc import Sequence
from pathlib import Path

from .disk import Disk
from .kafka import CLUSTER_ID, SMALL_JVM, format_storage, java_command, member_settings
from .namespaces import PORT, Network
from .node import replay_for_kafka, serve_command
from .process import Failed, Process

# The time limit for a cluster to be complete after a fault. Followers that are late leave the ISR after 30 s.
HEAL_LIMIT = 180


class Cluster:
    """`jars` are directories with releases of Kafka. Controllers have the first, and brokers have them in turn.

    With 0 `controllers`, the brokers are the controllers. Otherwise `make` is that of the controllers. With a `disk`,
    the nodes have their settings and their data there."""

    def __init__(self, home: str, ringlog: Path, jars: Sequence[Path], kinds: Sequence[str], controllers: int,
                 settings: str = "", cores: int = 1, jvm: Sequence[str] = SMALL_JVM, make: str = "kafka",
                 has_static_voters: bool = False, disk: Disk | None = None) -> None:
        self.home, self.ringlog, self.jars, self.replicas = Path(home), ringlog, jars, min(3, len(kinds))
        self.network, self.cores, self.jvm, self.disk = Network(), cores, jvm, disk
        self.settings = f"""\
initial.broker.registration.timeout.ms={HEAL_LIMIT * 1000}
offsets.topic.num.partitions=6
offsets.topic.replication.factor={self.replicas}
transaction.state.log.num.partitions=6
transaction.state.log.replication.factor={self.replicas}
transaction.state.log.min.isr={max(1, self.replicas - 1)}
{settings}"""
        self.is_combined, self.make = not controllers, make if controllers else kinds[0]
        numbers = range(100, 100 + controllers) or range(1, len(kinds) + 1)
        addresses = {number: f"{self.network.host(number)}:{PORT + self.is_combined}" for number in numbers}
        if has_static_voters:
            self.settings += f"controller.quorum.voters={','.join(f'{id}@{address}' for id, address in addresses.items())}\n"
        if self.make == "ringlog":
            self.settings += f"ringlog.cluster.id={CLUSTER_ID}\n"
        self.has_static_voters = has_static_voters
        self.controller_addresses = ",".join(addresses.values())
        self.voters = ",".join(f"{number}@{address}:{'A' * 18}{number:03}A" for number, address in addresses.items())
        separate = [Member(self, number, "controller") for number in addresses if controllers]
        self.brokers = [Member(self, number, kind) for number, kind in enumerate(kinds, 1)]
        self.controllers, self.nodes = separate or self.brokers, [*separate, *self.brokers]
        self.address = ",".join(f"{broker.host}:{PORT}" for broker in self.brokers)
        if disk:
            disk.sync()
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
        for node in [] if self.is_combined else self.brokers:
            node.start()

    def has_active_controller(self) -> bool:
        self.check_alive()
        signs = ("Becoming the active controller", "the controllers have a leader")
        return any(sign in node.output() for node in self.controllers for sign in signs)

    def java(self, *words: str) -> list[str]:
        return java_command(self.home, self.jars[0], *SMALL_JVM, *words)

    def check_alive(self) -> None:
        for node in self.nodes:
            node.check_alive()

    def kill_nodes(self) -> None:
        for node in self.nodes:
            node.kill()

    def cut_power(self) -> None:
        """Ends all nodes, and drops what they have not synced."""
        assert self.disk
        # Without power, a node cannot tell anybody about errors of the disk.
        for node in self.nodes:
            node.freeze()
        self.disk.cut_power()
        self.kill_nodes()
        self.disk.unmount()
        self.disk.mount()


class Member(Process):
    """A broker or a controller. A change of `kind` takes effect at the next start."""

    def __init__(self, cluster: Cluster, number: int, kind: str) -> None:
        self.number, self.kind, self.host = number, kind, cluster.network.host(number)
        self.home = home = (cluster.disk.at if cluster.disk else cluster.home) / f"{kind}-{number}"
        home.mkdir()
        super().__init__(home.name, cluster.home / f"{home.name}.log" if cluster.disk else home / "log")
        self.config, is_controller = home / "server.properties", kind == "controller"
        self.config.write_text(member_settings("controller" if is_controller else "broker", number, f"{self.host}:{PORT}",
                                               cluster.controller_addresses, f"{home}/data,{home}/more",
                                               f"{self.host}:{PORT + 1}" if cluster.is_combined else "") + cluster.settings)
        if is_controller and cluster.make == "ringlog":
            self.kind = "ringlog"
        self.inside = cluster.network.add(number)
        self.jars = cluster.jars[0 if is_controller else number % len(cluster.jars)]
        jvm: Sequence[str] = SMALL_JVM if is_controller else cluster.jvm
        # With TLS, Kafka looks up the names of its peers. In a namespace, each question to DNS would stall it for seconds.
        jvm = [*jvm, "-Djdk.net.hosts.file=/etc/hosts"]
        self.kafka = java_command(cluster.home, self.jars, *jvm, "kafka.Kafka", str(self.config))
        self.ringlog = serve_command(cluster.ringlog, "--config", self.config, "--cores", cluster.cores)
        if self.kind != "ringlog":
            is_voter = is_controller or cluster.is_combined
            voters = ["--initial-controllers", cluster.voters] if is_voter else ["--no-initial-controllers"]
            format_storage(cluster.java(), self.config, *([] if cluster.has_static_voters else voters))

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
