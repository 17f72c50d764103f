"""Formats and starts the nodes of scripts/cluster.sh, whose header has the variables. The nodes outlive this program."""

import base64
import math
import os
import signal
import subprocess
import sys
from pathlib import Path

from vs_kafka.kafka_jars import classpath

from .kafka import SMALL_JVM, format_storage, member_settings
from .node import READY, serve_command
from .process import Process


def main(action: str, directory: Path, port: int, controllers: int, replicas: int, number: int = 0) -> None:
    quorum = {1000 + it: f"127.0.0.1:{port + 1000 + it}" for it in range(1, controllers + 1)}
    servers, home = ",".join(quorum.values()), directory / f"{action}-{number}"
    config = home / "server.properties"
    if action == "format":
        cluster_id, voters = new_id(), ",".join(f"{id}@{address}:{new_id()}" for id, address in quorum.items())
        for id, address in quorum.items():
            home = directory / f"controller-{id - 1000}"
            config = configure(home, member_settings("controller", id, address, servers, f"{home}/data"))
            format_storage(java(directory), config, "--initial-controllers", voters, cluster_id=cluster_id)
    elif action == "controller":
        detach(home, [*java(directory), "kafka.Kafka", config])
    else:
        if not config.exists():
            # Each broker has a rack of its own, so that client.rack=rack-2 reads from broker 2.
            configure(home, member_settings("broker", number, f"127.0.0.1:{port + number - 1}", servers, f"{home}/data") + f"""\
offsets.topic.replication.factor={replicas}
transaction.state.log.replication.factor={replicas}
broker.rack=rack-{number}
replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector
""")
        cores = ["--cores", os.environ["CORES"]] if os.environ.get("CORES") else []
        broker = detach(home, serve_command(os.environ["RINGLOG"], "--config", config, *cores))
        broker.wait_until(lambda: READY.search(broker.output()), pause=0.1, seconds=math.inf)
        print(next(READY.finditer(broker.output()))[0], end="")


def new_id() -> str:
    """Kafka's ids are 16 bytes in base64. They must not look like an option."""
    return base64.b64encode(os.urandom(16), b"ab").decode().rstrip("=")


def java(directory: Path) -> list[str]:
    """The cluster keeps the release of Kafka with which it began."""
    if not (kept := directory / "class-path").exists():
        kept.write_text(f"{classpath(directory / 'kafka')}\n")
    return ["java", *SMALL_JVM, "-cp", kept.read_text().rstrip("\n")]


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
