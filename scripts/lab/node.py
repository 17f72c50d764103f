"""Single nodes."""

import itertools
import os
import re
import signal
import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from .kafka import format_storage, java_command, single_node_settings
from .process import LIMIT, Process, free_port

READY = re.compile(r"ringlog ready kafka=(\S+) admin=(\S+).*\n")


def serve_command(ringlog: object, *flags: object, admin: str = "127.0.0.1:0") -> list[object]:
    return [ringlog, "serve", "--admin", admin, *flags]


def replay_for_kafka(ringlog: object, data: Path) -> None:
    """Does what the manual asks for after a crash. Kafka refuses a data directory that still has Ringlog's journal."""
    if any(data.glob("journal.*")):
        subprocess.run([str(ringlog), "log", "replay", "--data-dir", data], check=True, stdout=subprocess.DEVNULL)


class Ringlog(Process):
    """Ringlog with its defaults, but for `flags` and `settings`. Each start takes free ports."""

    def __init__(self, home: str, ringlog: object, *flags: str, settings: str = "") -> None:
        self.home = Path(home)
        super().__init__("the broker", self.home / "log")
        self.command = serve_command(ringlog, "--listen", "127.0.0.1:0", "--data-dir", self.home / "data", *flags)
        if settings:
            (self.home / "server.properties").write_text(settings)
            self.command += ["--config", self.home / "server.properties"]

    def start(self, seconds: float = LIMIT, **options: Any) -> None:
        """Returns within a millisecond after the broker is ready, so callers can time the start."""
        self.launch(self.command, **options)
        self.wait_until(lambda: READY.search(self.output()), pause=0.001, seconds=seconds)
        self.address, self.admin = READY.findall(self.output())[0]
        self.port = int(self.address.rpartition(":")[2])


class Node(Process):
    """A data directory that Kafka and Ringlog use in turns. Each start of Kafka takes the next release in `jars`."""

    jvm: Sequence[str] = ("-Xmx512m", "-XX:+UseSerialGC")

    def __init__(self, home: str, ringlog: Path, jars: Sequence[Path], has_static_voters: bool = False,
                 settings: str = "") -> None:
        self.home, self.ringlog, self.jars, self.releases = Path(home), ringlog, jars[0], itertools.cycle(jars)
        super().__init__("the node", self.home / "log")
        self.address, self.config, self.starts = f"127.0.0.1:{free_port()}", self.home / "server.properties", 0
        common = single_node_settings(self.address, f"127.0.0.1:{free_port()}", self.home / "data", has_static_voters)
        self.config.write_text(f"{common}offsets.topic.num.partitions=8\nlog.cleaner.backoff.ms=500\n{settings}")
        self.voters = [] if has_static_voters else ["--standalone"]

    def java(self, *words: str) -> list[str]:
        return java_command(self.home, self.jars, *self.jvm, *words)

    def start(self, kind: str, **environment: str) -> None:
        self.name, self.kind, self.starts, is_kafka = kind, kind, self.starts + 1, kind == "kafka"
        if is_kafka:
            self.jars = next(self.releases)
            replay_for_kafka(self.ringlog, self.home / "data")
        if is_kafka and self.starts == 1:
            format_storage(self.java(), self.config, *self.voters)
        self.release = Path(self.jars if is_kafka else self.ringlog).name
        self.log = self.home / f"{self.starts:02}-{kind}.log"
        kafka, ringlog = self.java("kafka.Kafka", str(self.config)), serve_command(self.ringlog, "--config", self.config)
        self.launch(kafka if is_kafka else ringlog, env={**os.environ, **environment})
        self.wait_until(lambda: ("Kafka Server started" if is_kafka else "ringlog ready") in self.output())

    def end(self, how: str) -> None:
        self.stop(signal.SIGKILL if how == "killed" else signal.SIGTERM)
