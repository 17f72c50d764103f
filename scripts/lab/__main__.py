"""Formats and starts the nodes of scripts/cluster.sh, whose header has the variables. The nodes outlive this program."""

import base64
import math
import os
import shutil
import signal
import subprocess
import sys
import threading
from functools import partial
from pathlib import Path

from vs_kafka.kafka_jars import classpath

from .kafka import SMALL_JVM, archive_options, format_storage, member_settings
from .node import READY, serve_command
from .process import Process

HINT_SECONDS = 5


def main(action: str, directory: Path, port: int, controllers: int, replicas: int, *numbers: int) -> None:
    quorum = {1000 + it: f"127.0.0.1:{port + 1000 + it}" for it in range(1, controllers + 1)}
    if action == "format":
        format_controllers(directory, quorum)
    elif action == "controller":
        home = directory / f"controller-{numbers[0]}"
        config, is_kafka = home / "server.properties", (directory / "class-path").exists()
        detach(home, [*java(directory), "kafka.Kafka", config] if is_kafka else serve(config))
    else:
        homes = [configure_broker(directory, port, list(quorum.values()), replicas, it) for it in numbers]
        brokers = [detach(home, serve(home / "server.properties")) for home in homes]
        hint = threading.Timer(HINT_SECONDS, print, [f"not ready yet: most controllers must run. See {brokers[0].log}"],
                               {"file": sys.stderr})
        hint.daemon = True
        hint.start()
        for broker in brokers:
            broker.wait_until(partial(is_ready, broker, brokers), seconds=math.inf)
            print(next(READY.finditer(broker.output()))[0], end="")


def is_ready(broker: Process, others: list[Process]) -> bool:
    """A node may wait for another one that has failed."""
    for other in others:
        other.check_alive()
    return bool(READY.search(broker.output()))


def serve(config: Path) -> list[object]:
    cores = ["--cores", os.environ["CORES"]] if os.environ.get("CORES") else []
    return serve_command(os.environ["RINGLOG"], "--config", config, *cores)


def format_controllers(directory: Path, quorum: dict[int, str]) -> None:
    """Ringlog's controllers need only their settings."""
    is_kafka = os.environ.get("CONTROLLER_MAKE", "kafka") == "kafka"
    if is_kafka and not shutil.which("java"):
        sys.exit("Kafka's controllers need Java 17 or later")
    cluster_id, voters = new_id(), ",".join(f"{id}@{address}:{new_id()}" for id, address in quorum.items())
    for id, address in quorum.items():
        home = directory / f"controller-{id - 1000}"
        config = configure(home, member_settings("controller", id, address, ",".join(quorum.values()), f"{home}/data"))
        if is_kafka:
            format_storage(java(directory), config, "--initial-controllers", voters, cluster_id=cluster_id)


def configure_broker(directory: Path, port: int, controllers: list[str], replicas: int, number: int) -> Path:
    """Without separate controllers, the first brokers are the controllers. Returns the broker's directory."""
    home, address, own = directory / f"broker-{number}", f"127.0.0.1:{port + number - 1}", ""
    if (home / "server.properties").exists():
        return home
    if not controllers:
        if not (kept := directory / "voters").exists():
            kept.write_text(" ".join(f"127.0.0.1:{port + 1000 + it}" for it in range(1, replicas + 1)))
        controllers = kept.read_text().split()
        own = controllers[number - 1] if number <= len(controllers) else ""
    settings = member_settings("broker", number, address, ",".join(controllers), f"{home}/data", own)
    if own:
        settings += f"ringlog.quorum.enable=true\ndefault.replication.factor={replicas}\n"
    # Each broker has a rack of its own, so that client.rack=rack-2 reads from broker 2.
    configure(home, f"""{settings}\
offsets.topic.replication.factor={replicas}
transaction.state.log.replication.factor={replicas}
broker.rack=rack-{number}
replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector
""")
    return home


def new_id() -> str:
    """Kafka's ids are 16 bytes in base64. They must not look like an option."""
    return base64.b64encode(os.urandom(16), b"ab").decode().rstrip("=")


def java(directory: Path) -> list[str]:
    """The cluster keeps the release of Kafka with which it began."""
    if not (kept := directory / "class-path").exists():
        kept.write_text(f"{classpath(directory / 'kafka')}\n")
    jars = kept.read_text().rstrip("\n")
    return ["java", *SMALL_JVM, *archive_options(Path(jars).parent), "-cp", jars]


def configure(home: Path, settings: str) -> Path:
    home.mkdir(parents=True, exist_ok=True)
    more = Path(os.environ.get("SETTINGS") or os.devnull).read_bytes()
    (home / "server.properties").write_bytes(os.fsencode(settings) + more)
    return home / "server.properties"


def detach(home: Path, command: list[object]) -> Process:
    """As with a shell's `&`, Ctrl-C does not reach the node."""
    node = Process(home.name.replace("-", " "), home / "log")
    node.log.write_text("")
    process = node.launch(command, stdin=subprocess.DEVNULL, preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_IGN))
    (home / "pid").write_text(f"{process.pid}\n")
    return node


main(sys.argv[1], Path(sys.argv[2]), *map(int, sys.argv[3:]))
