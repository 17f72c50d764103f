"""Three Ringlog nodes on the loopback interface, with TLS, the schema registry and tiered storage. Needs no root."""

import contextlib
import json
import re
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any
from urllib.request import ProxyHandler, Request, build_opener

from .cluster import HEAL_LIMIT
from .node import READY, serve_command
from .process import Failed, Process, free_port

ROOT = Path(__file__).resolve().parents[2]
CA_FILE, KEYSTORE = ROOT / "tests/certificates/authority.pem", ROOT / "tests/certificates/broker.pem"
HOST, PARTITIONS = "127.0.0.1", 6
HTTP = build_opener(ProxyHandler({}))
SETTINGS = f"""\
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL
inter.broker.listener.name=SSL
ssl.keystore.type=PEM
ssl.keystore.location={KEYSTORE}
ssl.truststore.type=PEM
ssl.truststore.location={CA_FILE}
ringlog.registry.listener.name=PLAINTEXT
auto.create.topics.enable=false
default.replication.factor=3
min.insync.replicas=2
num.partitions={PARTITIONS}
offsets.topic.num.partitions={PARTITIONS}
transaction.state.log.num.partitions={PARTITIONS}
rlmm.config.remote.log.metadata.topic.num.partitions=3
group.initial.rebalance.delay.ms=0
remote.log.manager.task.interval.ms=1000
log.retention.check.interval.ms=1000
log.segment.delete.delay.ms=1000
"""


@contextlib.contextmanager
def trial_directory(name: str) -> Iterator[Path]:
    """A temporary directory that is kept if the trial fails. SIGTERM unwinds the stack, so that the trial stops its nodes."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    home = Path(tempfile.mkdtemp(prefix=f"ringlog-{name}-"))
    try:
        yield home
    except BaseException:
        print(f"The logs and the data are in {home}", flush=True)
        raise
    shutil.rmtree(home)


def free_ports(count: int) -> list[int]:
    ports: set[int] = set()
    while len(ports) < count:
        ports.add(free_port())
    return list(ports)


def metric_sum(series: Sequence[str], name: str) -> float | None:
    """The sum over all labels, or None if the metric is missing."""
    values = [float(line.rpartition(" ")[2]) for line in series if line.startswith((name + " ", name + "{"))]
    return sum(values) if values else None


class LoopbackNode(Process):
    """A broker and controller. Changes of `binary` and of `wrapper`, a command prefix, take effect at the next start."""

    def __init__(self, home: Path, number: int, binary: Path, ports: Sequence[int], settings: str) -> None:
        super().__init__(f"node {number}", home / f"{number}.log")
        self.number, self.binary = number, binary
        self.data, self.config = home / f"data-{number}", home / f"{number}.properties"
        controller_port, self.port, self.tls_port, self.registry_port = ports
        self.wrapper: Sequence[object] = ()
        self.config.write_text(f"""\
node.id={number}
log.dirs={self.data}
listeners=PLAINTEXT://{HOST}:{self.port},SSL://{HOST}:{self.tls_port},CONTROLLER://{HOST}:{controller_port}
ringlog.registry.listeners=http://{HOST}:{self.registry_port}
{SETTINGS}{settings}""")

    def start(self) -> None:
        # One node with two shards covers the calls between cores.
        cores = 2 if self.number == 1 else 1
        self.pid = self.launch([*self.wrapper, *serve_command(self.binary, "--config", self.config, "--cores", cores)]).pid

    def wait_until_ready(self) -> None:
        self.wait_until(lambda: READY.search(self.output()), pause=0.002)
        self.admin = READY.findall(self.output())[0][1]

    def shut_down(self) -> None:
        self.stop()
        assert self.process
        if self.process.returncode:
            raise Failed(f"{self.name} exited with {self.process.returncode} after SIGTERM:\n{self.output()[-3000:]}")

    def metrics(self) -> list[str]:
        """One line for each series."""
        with HTTP.open(f"http://{self.admin}/metrics", timeout=60) as response:
            return re.findall(r"^\w.*", response.read().decode(), re.MULTILINE)

    def registry(self, method: str, path: str, body: object = None) -> Any:
        request = Request(f"http://{HOST}:{self.registry_port}{path}", None if body is None else json.dumps(body).encode(),
                          {"Content-Type": "application/json"}, method=method)
        with HTTP.open(request, timeout=60) as response:
            return json.load(response)


class LoopbackCluster:
    def __init__(self, home: Path, binary: Path, settings: str = "") -> None:
        self.home, self.bucket, ports = home, home / "bucket", free_ports(12)
        self.bucket.mkdir()
        voters = ",".join(f"{HOST}:{port}" for port in ports[:3])
        settings += f"controller.quorum.bootstrap.servers={voters}\nringlog.remote.url=file://{self.bucket}\n"
        self.nodes = [LoopbackNode(home, index + 1, binary, ports[index::3], settings) for index in range(3)]

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        try:
            for node in self.nodes:
                node.start()
            for node in self.nodes:
                node.wait_until_ready()
            self.wait_until_in_sync()
            yield
        finally:
            for node in self.nodes:
                node.kill()

    def command(self, *words: object) -> None:
        """Runs a subcommand of `ringlog` against the cluster."""
        servers = ",".join(f"{HOST}:{node.port}" for node in self.nodes)
        done = subprocess.run([self.nodes[0].binary, *map(str, words), "--server", servers, "--timeout", "60"],
                              capture_output=True, text=True, check=False)
        if done.returncode:
            raise Failed(f"`ringlog {' '.join(map(str, words))}` failed:\n{(done.stdout + done.stderr)[-2000:]}")

    def wait_until_in_sync(self) -> None:
        self.command("cluster", "wait", "--within", f"{HEAL_LIMIT}s")

    def check_alive(self) -> None:
        for node in self.nodes:
            node.check_alive()
