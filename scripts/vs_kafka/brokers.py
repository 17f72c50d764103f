"""The brokers to compare. Each one starts on an empty directory, which is removed afterwards."""

import os
import shutil
import socket
import struct
import tempfile
import time
from pathlib import Path

from lab import Process, format_storage, free_port, serve_command, single_node_settings

POLL_SECONDS = 0.002
ANSWER_SECONDS_MAX = 1

# An ApiVersions request, which every client sends first: version 0, correlation id 1, client id "vs".
API_VERSIONS = struct.pack(">hhih2s", 18, 0, 1, 2, b"vs")

# The JVM options of Kafka's own kafka-server-start.sh.
KAFKA_JVM = ["-Xmx1G", "-Xms1G", "-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20",
             "-XX:InitiatingHeapOccupancyPercent=35", "-XX:+ExplicitGCInvokesConcurrent", "-Djava.awt.headless=true"]

LOG4J = """rootLogger.level = warn
rootLogger.appenderRef.out.ref = out
appender.out.type = Console
appender.out.name = out
appender.out.layout.type = PatternLayout
appender.out.layout.pattern = %d %p %m%n
"""


def answers(port):
    """True if a broker answers ApiVersions on this port."""
    try:
        with socket.create_connection(("127.0.0.1", port), ANSWER_SECONDS_MAX) as connection:
            connection.sendall(struct.pack(">i", len(API_VERSIONS)) + API_VERSIONS)
            return len(connection.recv(4)) > 0
    except OSError:
        return False


class Broker(Process):
    """A broker process with its own directory. Entering the context starts it."""
    title = ""

    def __init__(self, folder):
        self.home = Path(tempfile.mkdtemp(prefix=f"{type(self).__name__.lower()}-", dir=folder)).resolve()
        self.data = self.home / "data"
        self.port = free_port()
        self.address = f"127.0.0.1:{self.port}"
        super().__init__(self.title, self.home / "log")
        # The time from the start of the process to its first answer.
        self.start_s = None

    def __enter__(self):
        try:
            self.prepare()
            self.start()
        except BaseException:
            self.remove()
            raise
        return self

    def __exit__(self, *_):
        self.remove()

    @property
    def pid(self):
        return self.process.pid

    def prepare(self):
        """Prepares the first start."""

    def command(self):
        raise NotImplementedError

    def start(self):
        begin = time.perf_counter()
        self.launch(self.command(), cwd=self.home)
        self.wait_until(lambda: answers(self.port), POLL_SECONDS)
        self.start_s = time.perf_counter() - begin

    def renew(self):
        """Starts the broker again on an empty directory."""
        self.stop()
        shutil.rmtree(self.data, ignore_errors=True)
        self.prepare()
        self.start()

    def remove(self):
        self.kill()
        shutil.rmtree(self.home, ignore_errors=True)

    def settle(self):
        """Writes the broker's data from the page cache to the disk, so that it does not disturb a probe or the next run.
        Returns the time that this took."""
        begin = time.perf_counter()
        os.sync()
        return time.perf_counter() - begin

    def evict(self):
        """Removes the broker's files from the page cache. Data in the broker's own memory stays."""
        self.settle()
        for path in self.data.rglob("*"):
            if path.is_file():
                file = os.open(path, os.O_RDONLY)
                os.posix_fadvise(file, 0, 0, os.POSIX_FADV_DONTNEED)
                os.close(file)


class Ringlog(Broker):
    """Ringlog with its defaults: it answers acks=all after a sync."""
    title = "Ringlog"
    binary = None

    def command(self):
        return serve_command(self.binary, "--data-dir", self.data, "--listen", self.address, "--log-level", "warn")


class Kafka(Broker):
    """Apache Kafka with its defaults, as one node. It answers acks=all without an fsync."""
    title = "Kafka"
    classpath = None
    settings = ()

    def prepare(self):
        self.properties = self.home / "server.properties"
        self.properties.write_text(single_node_settings(self.address, f"127.0.0.1:{free_port()}", self.data) + "\n".join([
            f"advertised.listeners=PLAINTEXT://{self.address}",
            "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT", *self.settings, ""]))
        (self.home / "log4j2.properties").write_text(LOG4J)
        format_storage(["java", "-cp", self.classpath], self.properties, "--standalone")

    def command(self):
        return ["java", *KAFKA_JVM, f"-Dlog4j2.configurationFile={self.home}/log4j2.properties", "-cp", self.classpath,
                "kafka.Kafka", self.properties]


class KafkaFlush(Kafka):
    """Apache Kafka with a sync before every answer, like Ringlog with acks=all."""
    title = "Kafka, flush.messages=1"
    # The broker's name for the default of the topics' flush.messages.
    settings = ("log.flush.interval.messages=1",)


class NoBroker(Broker):
    """Only a directory, to measure the CPU time for the same bytes without a broker."""
    title = "Floor"

    def start(self):
        """There is nothing to start."""


# The brokers, in the order of their turns.
CONTESTANTS = {"ringlog": Ringlog, "kafka": Kafka, "kafka-flush": KafkaFlush, "floor": NoBroker}


def contestant_title(contestant: str) -> str:
    """The further contestants of the overview have only their names."""
    return CONTESTANTS[contestant].title if contestant in CONTESTANTS else contestant
