"""Kafka and Ringlog, which use one data directory in turns, and requests to them."""

import itertools
import os
import re
import signal
import socket
import struct
import subprocess
from pathlib import Path

from trials import free_port, java_command, wait_for

START_LIMIT = 120

PROPERTIES = """\
process.roles=broker,controller
node.id=1
controller.quorum.{voters}
listeners=PLAINTEXT://127.0.0.1:{client},CONTROLLER://127.0.0.1:{controller}
controller.listener.names=CONTROLLER
log.dirs={data}
offsets.topic.replication.factor=1
offsets.topic.num.partitions=8
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
log.cleaner.backoff.ms=500
"""

# Lines of every start and stop of Kafka, and of a start on a slow machine.
USUAL = ("is deprecated", "Performing controller activation", "is not recommended", "No meta.properties file",
         "Attempting to close NetworkClient", "Exceptionally slow controller event", "controller event queue overloaded",
         "channel manager timed out before sending the request",
         "Unexpected error handling request RequestHeader(apiKey=CONTROLLER_REGISTRATION")


class Node:
    """One data directory with its settings, and the broker that uses it at the moment."""

    def __init__(self, home, ringlog, jars, has_static_voters=False):
        self.home, self.ringlog, self.jars = Path(home), ringlog, jars[0]
        self.releases = itertools.cycle(jars)
        client, controller = free_port(), free_port()
        self.address = f"127.0.0.1:{client}"
        self.config = self.home / "server.properties"
        voters = f"voters=1@127.0.0.1:{controller}" if has_static_voters else f"bootstrap.servers=127.0.0.1:{controller}"
        self.config.write_text(PROPERTIES.format(client=client, controller=controller, voters=voters, data=self.home / "data"))
        self.voters = [] if has_static_voters else ["--standalone"]
        self.process, self.kind, self.release, self.starts = None, None, None, 0

    def java(self, *words):
        return java_command(self.home, self.jars, "-Xmx512m", "-XX:+UseSerialGC", *words)

    def format(self):
        subprocess.run(self.java("kafka.tools.StorageTool", "format", *self.voters, "-t", "MkU3OEVBNTcwNTJENDM2Qg",
                                 "-c", str(self.config)), check=True, stdout=subprocess.DEVNULL)

    def start(self, kind, **environment):
        self.kind, self.starts = kind, self.starts + 1
        if kind == "kafka":
            self.jars = next(self.releases)
        self.release = Path(self.jars if kind == "kafka" else self.ringlog).name
        self.log = self.home / f"{self.starts:02}-{kind}.log"
        kafka = self.java("kafka.Kafka", str(self.config))
        ringlog = [self.ringlog, "serve", "--config", str(self.config), "--admin", "127.0.0.1:0"]
        with open(self.log, "w") as log:
            command = kafka if kind == "kafka" else ringlog
            self.process = subprocess.Popen(command, stdout=log, stderr=subprocess.STDOUT, env={**os.environ, **environment})
        ready = "Kafka Server started" if kind == "kafka" else "ringlog ready"
        wait_for(f"{kind} to start ({self.log})", START_LIMIT, lambda: ready in self.log.read_text() or self.check_alive())

    def check_alive(self):
        if self.process.poll() is not None:
            raise SystemExit(f"{self.kind} has ended by itself:\n{self.log.read_text()[-3000:]}")

    def end(self, how):
        self.check_alive()
        self.process.send_signal(signal.SIGKILL if how == "killed" else signal.SIGTERM)
        self.process.wait(START_LIMIT)

    def complaints(self):
        lines = self.log.read_text(errors="replace").splitlines()
        complaints = [line for line, next in zip(lines, [*lines[1:], ""])
                      if re.search(r" (WARN|ERROR|FATAL) ", line) and not is_early(next)]
        return [line for line in complaints if not any(usual in line for usual in USUAL)]


def is_early(reason):
    """While Kafka starts, it may refuse a producer's first batch, and then miss it before the next one. The producer sends
    both again."""
    numbers = re.search(r"Out of order .*: (\d+) \(incoming seq\. number\), (\d+) \(current end", reason)
    return numbers is not None and int(numbers[1]) > int(numbers[2]) + 1


def framed(key, version, request, client_id=None):
    """A request without flexible fields, with its header and its length."""
    client = struct.pack(">h", -1) if client_id is None else text(client_id)
    request = struct.pack(">hhi", key, version, 1) + client + request
    return struct.pack(">i", len(request)) + request


def call(address, key, version, request, timeout=30):
    """The answer to a request without flexible fields."""
    host, port = address.split(":")
    with socket.create_connection((host, int(port)), timeout) as connection, connection.makefile("rb") as answer:
        connection.sendall(framed(key, version, request))
        size, = struct.unpack(">i", answer.read(4))
        return answer.read(size)[4:]


def text(value):
    return struct.pack(">h", len(value)) + value.encode()
