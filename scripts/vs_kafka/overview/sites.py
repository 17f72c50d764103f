"""The contestants: a broker, a cluster of brokers, or the floor's servers."""

import shutil
import subprocess
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from lab import HEAL_LIMIT, Cluster, Failed, Process, cloud_volume, free_port, serve_command
from lab.cloud_volume import Volume

from .. import brokers
from . import retention
from .rows import Row, topics
from .shards import Shards

CERTIFICATES = Path(__file__).resolve().parents[3] / "tests" / "certificates"
# The files of a finished row must not be removed during the next one.
SETTINGS = "log.segment.delete.delay.ms=0\n"
# Ringlog without io_uring.
EPOLL, ON_EPOLL = "epoll", "ringlog.io=epoll\n"
# Another build of Ringlog.
BASELINE = "baseline"
CLUSTER_SETTINGS = f"{SETTINGS}auto.leader.rebalance.enable=false\nmin.insync.replicas=2\n"
# On two cores a JVM has one optimizing compiler, which a full load starves for minutes. More of them only shorten the warm-up.
# They must not end, because their CPU time is counted by thread.
COMPILERS = ["-XX:CICompilerCount=6", "-XX:-UseDynamicNumberOfCompilerThreads"]


@dataclass(frozen=True)
class Programs:
    ringlog: Path
    floor: Path
    # The directory with Kafka's jars.
    jars: Path
    baseline: Path | None = None

    def broker(self, kind: str) -> Path:
        """The load always comes from `ringlog`, so that only the brokers differ."""
        return self.baseline if kind == BASELINE and self.baseline else self.ringlog


@dataclass(frozen=True)
class Site:
    address: str
    tls_address: str
    brokers: Sequence[Process]
    controllers: Sequence[Process] = ()
    # One for each broker, or none.
    volumes: Sequence[Volume] = ()
    # The data directory of a single broker.
    data: Path | None = None

    @property
    def processes(self) -> list[Process]:
        return [*self.brokers, *self.controllers]

    def is_alive(self) -> bool:
        return all(node.process and node.process.poll() is None for node in self.processes)


def pids(nodes: Sequence[Process]) -> list[int]:
    """Those of the nodes that run."""
    return [node.process.pid for node in nodes if node.process and node.process.poll() is None]


def free_addresses(count: int) -> list[str]:
    ports: set[int] = set()
    while len(ports) < count:
        ports.add(free_port())
    return [f"127.0.0.1:{port}" for port in ports]


@contextmanager
def home_in(folder: Path, kind: str) -> Iterator[Path]:
    home = Path(tempfile.mkdtemp(prefix=f"{kind}-", dir=folder)).resolve()
    try:
        yield home
    finally:
        shutil.rmtree(home, ignore_errors=True)


class Volumes(ExitStack):
    """The emulated cloud volumes of a contestant. Leave this context after its processes have exited."""

    def __init__(self, is_enabled: bool) -> None:
        super().__init__()
        self.is_enabled = is_enabled
        self.mounted: list[Volume] = []

    def place(self, directory: Path) -> Path:
        """Creates the directory if it is missing. With volumes, it moves to a new volume with its files."""
        directory.mkdir(exist_ok=True)
        if self.is_enabled:
            original = directory.rename(directory.with_suffix(".original"))
            self.mounted.append(self.enter_context(cloud_volume.mounted(directory)))
            shutil.copytree(original, directory, dirs_exist_ok=True)
        return directory


def listeners(address: str, tls_address: str, more: str = "") -> str:
    both = f"PLAINTEXT://{address},SSL://{tls_address}"
    return f"""\
listeners={both}{more}
advertised.listeners={both}
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL
ssl.keystore.type=PEM
ssl.keystore.location={CERTIFICATES / "broker.pem"}
{SETTINGS}"""


class Kafka(brokers.Kafka):
    more_settings = ""

    def prepare(self) -> None:
        self.tls_address, controller = free_addresses(2)
        # The last value of a setting counts.
        self.settings = (f"controller.quorum.bootstrap.servers={controller}",  # type: ignore[assignment]
                         listeners(self.address, self.tls_address, f",CONTROLLER://{controller}"), self.more_settings)
        super().prepare()

    def command(self) -> list[object]:
        java, *rest = super().command()
        return [java, *COMPILERS, *rest]


class Ringlog(brokers.Ringlog):
    binary: Path  # type: ignore[assignment]
    more_settings = ""
    more_flags: Sequence[object] = ()

    def prepare(self) -> None:
        self.tls_address, = free_addresses(1)
        (self.home / "server.properties").write_text(listeners(self.address, self.tls_address) + self.more_settings)

    def command(self) -> list[object]:
        return serve_command(self.binary, "--data-dir", self.data, "--config", self.home / "server.properties",
                             "--log-level", "warn", *self.more_flags)


class RinglogOnEpoll(Ringlog):
    more_settings = ON_EPOLL


@contextmanager
def single(kind: str, folder: Path, programs: Programs, volumes: Volumes, has_retention: bool) -> Iterator[Site]:
    with home_in(folder, kind) as home, volumes:
        broker = single_broker(kind, volumes.place(home / "disk"), programs)
        if has_retention:
            broker.more_settings += retention.BROKER_SETTINGS
        with broker:
            yield Site(broker.address, broker.tls_address, [broker], volumes=volumes.mounted, data=broker.data)


def single_broker(kind: str, folder: Path, programs: Programs) -> Kafka | Ringlog:
    broker: Kafka | Ringlog = Kafka(folder) if kind == "kafka" else (RinglogOnEpoll if kind == EPOLL else Ringlog)(folder)
    if isinstance(broker, Ringlog):
        broker.binary = programs.broker(kind)
        if shards := Shards.of(kind):
            broker.binary = shards.program(programs.ringlog, broker.home)
            broker.more_settings, broker.more_flags = shards.settings, ("--cores", shards.count)
    return broker


class PlainCluster(Cluster):
    """Each broker has one data directory, like a single node."""

    def __init__(self, volumes: Volumes, *arguments: Any) -> None:
        self.volumes = volumes
        super().__init__(*arguments)

    def start(self) -> None:
        for node in self.brokers:
            node.config.write_text(node.config.read_text().replace(f",{node.home}/more", ""))
            self.volumes.place(node.home / "data")
        try:
            super().start()
            for node in self.brokers:
                self.await_ready(node)
        except BaseException:
            self.kill_nodes()
            raise

    @staticmethod
    def await_ready(node: Process) -> None:
        node.wait_until(lambda: any(line in node.output() for line in ("Kafka Server started", "ringlog ready")), 0.1, HEAL_LIMIT)


@contextmanager
def cluster(kind: str, folder: Path, programs: Programs, size: int, cores: int, volumes: Volumes) -> Iterator[Site]:
    with home_in(folder, kind) as home, volumes:
        program, settings = "kafka" if kind == "kafka" else "ringlog", CLUSTER_SETTINGS + ON_EPOLL * (kind == EPOLL)
        binary = programs.broker(kind)
        if shards := Shards.of(kind):
            binary, settings, cores = shards.program(binary, home), settings + shards.settings, shards.count
        nodes = PlainCluster(volumes, str(home), binary, [programs.jars], [program] * size, 1, settings, cores,
                             [*brokers.KAFKA_JVM, *COMPILERS])
        try:
            yield Site(nodes.address.split(",")[0], "", nodes.brokers, nodes.controllers, volumes.mounted)
        finally:
            nodes.kill_nodes()


@contextmanager
def floor(folder: Path, programs: Programs, rows: Sequence[Row], volumes: Volumes) -> Iterator[Site]:
    """It has the topics of these rows from its start."""
    load = rows[0].load
    addresses = free_addresses(load.replicas)
    wanted = ",".join(f"{topic}={partitions}" for row in rows for topic, partitions in topics(row).items())
    tls = ["--tls", CERTIFICATES / "broker.pem"] if load.has_tls else []
    with home_in(folder, "floor") as home, volumes, ExitStack() as stack:
        nodes = [Process(f"node {number} of the floor", home / f"log-{number}") for number in range(load.replicas)]
        directories = [volumes.place(home / str(number)) for number in range(load.replicas)]
        for number, node in enumerate(nodes):
            stack.callback(node.kill)
            node.launch([programs.floor, "serve", "--nodes", ",".join(addresses), "--node", number, "--topics", wanted,
                         "--directory", directories[number], *tls])

        def is_ready() -> bool:
            for node in nodes:
                node.check_alive()
            return all("floor ready" in node.output() for node in nodes)

        nodes[0].wait_until(is_ready)
        yield Site(addresses[0], addresses[0], nodes, volumes=volumes.mounted)


def administer(programs: Programs, site: Site, *words: object) -> None:
    """Runs `ringlog topic`. In a new cluster, a broker may not know all others yet."""
    command = [str(word) for word in (programs.ringlog, "topic", *words, "--server", site.address, "--timeout", HEAL_LIMIT)]
    for _ in range(5):
        done = subprocess.run(command, check=False, capture_output=True, text=True)
        if done.returncode == 0:
            return
        time.sleep(1)
    raise Failed(f"{done.stderr.strip()}\n{' '.join(command)}")
