#!/usr/bin/env python3
"""Measures tiered storage with a store that answers 100 ms late.

    .test-deps/python/bin/python scripts/measure/tiered.py [--parts read beside replica load kafka] [--rounds 3]

    read     one consumer reads old records, beside 16 bare requests at a time to the same store
    beside   the p99 of producers while a backlog is copied at full speed, without that, and beside a bare program that copies
    replica  the time until a new replica of a large partition is in sync
    load     the time from a start until 100,000 remote segments are known
    kafka    the CPU time for copying and reading, beside Kafka with Aiven's plugin

The plugin's jars for S3 are not installed, so the last part has a directory as the store of both. Each figure is the median of
the rounds, with the lowest and the highest one. The script fails if a median misses its bar.
"""

import argparse
import base64
import http.client
import json
import os
import re
import statistics
import struct
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from functools import partial
from pathlib import Path
from typing import Any

from confluent_kafka import Producer
from lab import Failed, Node, Process, Ringlog, free_port
from vs_kafka.process import cpu_clock

ROOT = Path(__file__).resolve().parents[2]
DELAY_MS, SEGMENT_BYTES, WINDOW_BYTES, SEGMENTS = 100, 128 << 20, 4 << 20, 100_000
TIERED = ("remote.storage.enable=true", "local.retention.bytes=1")
EAGER = """\
remote.log.storage.system.enable=true
remote.log.manager.task.interval.ms=500
log.initial.task.delay.ms=500
log.retention.check.interval.ms=500
log.segment.delete.delay.ms=0
rlmm.config.remote.log.metadata.topic.num.partitions=1
rlmm.config.remote.log.metadata.topic.replication.factor=1
rlmm.config.remote.log.metadata.topic.min.isr=1
"""
BUCKET = """\
ringlog.remote.url=s3://old
rsm.config.storage.aws.access.key.id=any
rsm.config.storage.aws.secret.access.key=any
"""
PLUGIN = f"""\
remote.log.storage.manager.class.path={ROOT}/.test-deps/tiered/*
remote.log.storage.manager.class.name=io.aiven.kafka.tieredstorage.RemoteStorageManager
remote.log.metadata.manager.listener.name=PLAINTEXT
rsm.config.chunk.size=4194304
rsm.config.fetch.chunk.cache.class=io.aiven.kafka.tieredstorage.fetch.cache.MemoryChunkCache
rsm.config.fetch.chunk.cache.size=268435456
rsm.config.storage.backend.class=io.aiven.kafka.tieredstorage.storage.filesystem.FileSystemStorage
"""
# The highest values.
BARS = {"read: 200 MB/s or the store's limit, to the consumer": 1.0, "beside: p99 with copying, to without": 1.3,
        "replica: s until it is in sync": 5.0, "load: s from the start": 2.0, "kafka: Ringlog's CPU, to Kafka's": 0.5}


def wait_for(what: str, is_reached: Callable[[], object], pause: float = 0.2) -> None:
    deadline = time.monotonic() + 300
    while not is_reached():
        if time.monotonic() > deadline:
            raise Failed(f"waited in vain for {what}")
        time.sleep(pause)


def has_one_segment(partition: Path) -> bool:
    """A request would cost the broker CPU time."""
    return len(list(partition.glob("*.log"))) == 1


def text(value: str) -> bytes:
    return bytes([len(value) + 1]) + value.encode()


class Bench:
    def __init__(self, options: argparse.Namespace) -> None:
        self.options, self.address, self.port = options, "", free_port()
        self.figures: defaultdict[str, list[float]] = defaultdict(list)

    def tool(self, *words: object) -> Any:
        server = "--bootstrap-server" if words[0] == "bench" else "--server"
        command = [self.options.ringlog, *map(str, words), server, self.address, "--json"]
        done = subprocess.run(command, capture_output=True, check=False)
        if done.returncode:
            raise Failed(f"{words}: {done.stderr.decode()[-2000:]}")
        return json.loads(done.stdout.splitlines()[-1])

    def fill(self, topic: str, gigabytes: float, *settings: str) -> None:
        self.tool("topic", "create", topic, "--replicas", 1, f"segment.bytes={SEGMENT_BYTES}", *settings)
        self.tool("bench", "produce", "--topic", topic, "--batch-size", 1 << 18,
                  "--records", int(gigabytes * 1e9 / 1024))

    def is_copied(self, topic: str) -> bool:
        return bool(self.tool("topic", topic)[0]["size"] <= SEGMENT_BYTES)

    def read(self, topic: str) -> float:
        """Returns the MB/s."""
        totals = self.tool("bench", "consume", "--topic", topic)["totals"]
        return float(max(it["mb_per_s"] or 0 for it in totals.values()))

    @contextmanager
    def store(self) -> Iterator[tuple[str, str]]:
        """Yields a directory, and the settings of a broker."""
        with tempfile.TemporaryDirectory() as home:
            store = Process("the store", Path(home) / "store.log")
            # A real store takes no core from the broker and its clients.
            store.launch(["chrt", "--idle", 0, sys.executable, "-m", "lab.store", self.port, DELAY_MS], cwd=ROOT / "scripts")
            try:
                yield home, f"{EAGER}{BUCKET}rsm.config.storage.s3.endpoint.url=http://127.0.0.1:{self.port}\n"
            finally:
                store.kill()

    @contextmanager
    def broker(self) -> Iterator[Ringlog]:
        with self.store() as (home, settings):
            broker = Ringlog(home, self.options.ringlog, "--cores", "1", settings=settings)
            try:
                broker.start()
                self.address = broker.address
                yield broker
            finally:
                broker.kill()

    def get(self, path: str, first: int = 0) -> bytes:
        with closing(http.client.HTTPConnection("127.0.0.1", self.port)) as connection:
            connection.request("GET", f"/old{path}", headers={"Range": f"bytes={first}-{first + WINDOW_BYTES - 1}"})
            return connection.getresponse().read()

    def floor(self) -> float:
        logs = re.findall(r"<Key>([^<]*\.log)</Key><Size>(\d+)", self.get("?list-type=2").decode())
        windows = [(f"/{key}", first) for key, size in logs for first in range(0, int(size), WINDOW_BYTES)]
        began = time.monotonic()
        with ThreadPoolExecutor(16) as pool:
            return sum(pool.map(lambda it: len(self.get(*it)), windows)) / 1e6 / (time.monotonic() - began)

    def part_read(self) -> None:
        with self.broker() as broker:
            assert broker.process
            self.fill("old", self.options.gigabytes, *TIERED)
            wait_for("the copies", lambda: self.is_copied("old"))
            for _ in range(self.options.rounds):
                before = cpu_clock(broker.process.pid)
                rate, floor = self.read("old"), self.floor()
                self.figures["read: MB/s of the consumer"].append(rate)
                self.figures["read: MB/s of bare requests"].append(floor)
                self.figures["read: CPU s a GB"].append((cpu_clock(broker.process.pid) - before) / self.options.gigabytes)
                self.figures["read: 200 MB/s or the store's limit, to the consumer"].append(min(200, floor) / rate)

    def p99(self) -> float:
        totals = self.tool("bench", "produce", "--topic", "live", "--partitions", 6, "--rate", 10_000, "--warm-up", 1,
                           "--duration", 4)["totals"]
        return float(max(it["latency_ms"].get("p99", 0) for it in totals.values()))

    def p99_of_floor(self, partition: Path) -> float:
        """The bare program has the lowest priority that Linux knows."""
        command = ["chrt", "--idle", 0, sys.executable, "-m", "lab.bare_copy", self.port, *sorted(partition.glob("*.log"))]
        with subprocess.Popen(list(map(str, command)), cwd=ROOT / "scripts", stdout=subprocess.PIPE) as bare:
            try:
                began, p99 = time.monotonic(), self.p99()
                if bare.poll() is not None:
                    raise Failed("the bare program has ended before the producers: give more --gigabytes")
            finally:
                bare.kill()
            copied = len(bare.communicate()[0].splitlines()) * SEGMENT_BYTES
        self.figures["beside: MB/s of the bare program"].append(copied / 1e6 / (time.monotonic() - began))
        return p99

    def part_beside(self) -> None:
        with self.broker() as broker:
            for turn in range(self.options.rounds):
                self.fill(topic := f"hollow-{turn}", self.options.gigabytes * 1.5)
                os.sync()
                quiet, floor, began = self.p99(), self.p99_of_floor(broker.home / f"data/{topic}-0"), time.monotonic()
                self.tool("topic", "set", topic, "remote.storage.enable=true")
                busy, sizes = self.p99(), self.tool("topic", topic)[0]
                if not sizes["copy_lag"]:
                    raise Failed("the copying has ended before the producers: give more --gigabytes")
                self.figures["beside: MB/s of copying"].append(sizes["remote_size"] / 1e6 / (time.monotonic() - began))
                self.figures["beside: p99 ms without copying"].append(quiet)
                self.figures["beside: p99 ms with copying"].append(busy)
                self.figures["beside: p99 ms with the bare program"].append(floor)
                self.figures["beside: p99 with copying, to without"].append(busy / quiet)
                self.figures["beside: p99 with the bare program, to without"].append(floor / quiet)
                self.tool("topic", "delete", topic, "--yes")

    def has_moved(self, leader: int) -> bool:
        return bool(self.tool("topic", "hollow")[0]["leader"] != leader)

    def part_replica(self) -> None:
        with self.store() as (home, settings):
            (Path(home) / "settings").write_text(settings)
            port = free_port()
            self.address = f"127.0.0.1:{port}"
            environment = {**os.environ, "CLUSTER_DIR": f"{home}/cluster", "SETTINGS": f"{home}/settings", "PORT": str(port),
                           "RINGLOG": self.options.ringlog, "CORES": "1"}
            try:
                subprocess.run([ROOT / "scripts/cluster.sh", "up", "3"], env=environment, check=True, stdout=subprocess.DEVNULL)
                self.fill("hollow", self.options.replica_gigabytes, *TIERED)
                wait_for("the copies", lambda: self.is_copied("hollow"))
                for _ in range(self.options.rounds):
                    state, began = self.tool("topic", "hollow")[0], time.monotonic()
                    self.tool("cluster", "move", "hollow", "-p", 0, "--to", state["leader"] % 3 + 1, "--no-wait", "--yes")
                    wait_for("the move", partial(self.has_moved, state["leader"]), 0.05)
                    self.figures["replica: s until it is in sync"].append(time.monotonic() - began)
                    self.figures["replica: MB on the leader's disk"].append(state["size"] / 1e6)
            finally:
                subprocess.run([ROOT / "scripts/cluster.sh", "down"], env=environment, check=False)

    def part_load(self) -> None:
        """The segments have only their records in `__remote_log_metadata`, because a start reads nothing else."""
        with self.broker() as broker:
            self.tool("topic", "create", "many", "remote.storage.enable=true")
            wait_for("the list of segments", lambda: self.tool("topic", "many")[0]["remote_size"] == 0)
            topic_id = base64.urlsafe_b64decode(re.findall(r"topic=many id=(\S+)", broker.output())[0] + "==")
            producer = Producer({"bootstrap.servers": self.address, "batch.num.messages": 1, "log_level": 4})
            now = int(time.time() * 1000)
            for at in range(SEGMENTS):
                name = text("many") + topic_id + struct.pack(">ib", 0, 0) + os.urandom(16) + b"\0"
                begun = struct.pack(">qqiqqbiqbibbb", at, at, 1, now, now, 2, 0, at, 0, SEGMENT_BYTES, 0, 0, 0)
                for value in (b"\1\0\0" + name + begun, b"\1\1\0" + name + struct.pack(">iqbbb", 1, now, 0, 1, 0)):
                    producer.produce("__remote_log_metadata", value)
                if at % 10_000 == 9999 and producer.flush(120):
                    raise Failed("the records of the segments were not written")
            del producer
            for _ in range(self.options.rounds):
                broker.stop()
                began = time.monotonic()
                broker.start()
                self.address = broker.address
                wait_for("all segments", lambda: self.tool("topic", "many")[0]["remote_size"] == SEGMENTS * SEGMENT_BYTES, 0.02)
                self.figures["load: s from the start"].append(time.monotonic() - began)

    def cpu_of(self, make: str) -> list[float]:
        """The seconds for a GB that is copied and read. The first turn warms the broker."""
        with tempfile.TemporaryDirectory() as home:
            (Path(home) / "store").mkdir()
            settings = f"{EAGER}{PLUGIN}rsm.config.storage.root={home}/store\n"
            node = Node(home, self.options.ringlog, [self.options.kafka], settings=settings)
            node.jvm, self.address, totals = ("-Xmx2g", "-XX:+UseG1GC"), node.address, []
            try:
                node.start(make)
                assert node.process
                for turn in range(self.options.rounds + 1):
                    self.fill(topic := f"old-{turn}", self.options.gigabytes / 2)
                    times = [cpu_clock(node.process.pid)]
                    self.tool("topic", "set", topic, *TIERED)
                    wait_for("the copies", partial(has_one_segment, Path(home) / f"data/{topic}-0"))
                    times.append(cpu_clock(node.process.pid))
                    self.read(topic)
                    times.append(cpu_clock(node.process.pid))
                    self.tool("topic", "delete", topic, "--yes")
                    copied, read = ((times[at + 1] - times[at]) / (self.options.gigabytes / 2) for at in (0, 1))
                    if turn:
                        self.figures[f"kafka: CPU s a GB copied, {make}"].append(copied)
                        self.figures[f"kafka: CPU s a GB read, {make}"].append(read)
                        totals.append(copied + read)
            finally:
                node.kill()
        return totals

    def part_kafka(self) -> None:
        pairs = zip(self.cpu_of("ringlog"), self.cpu_of("kafka"), strict=True)
        self.figures["kafka: Ringlog's CPU, to Kafka's"].extend(own / other for own, other in pairs)


def main() -> None:
    parts = ["read", "beside", "replica", "load", "kafka"]
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--parts", nargs="+", choices=parts, default=parts)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--gigabytes", type=float, default=2, help="what is read; the store keeps it in memory [%(default)s]")
    parser.add_argument("--replica-gigabytes", type=float, default=10, help="[%(default)s]")
    parser.add_argument("--ringlog", default=str(ROOT / "target/release/ringlog"))
    parser.add_argument("--kafka", type=Path, default=ROOT / ".test-deps/kafka-4.4.0", help="the directory of its jars")
    options, missed = parser.parse_args(), []
    for part in options.parts:
        getattr(bench := Bench(options), f"part_{part}")()
        for name, values in bench.figures.items():
            median = statistics.median(values)
            print(f"{name:56}{median:8.3g} ({min(values):.3g} to {max(values):.3g})", flush=True)
            if median > BARS.get(name, median):
                missed.append(f"missed: {name} is {median:.3g}, and the bar is {BARS[name]}")
    if missed:
        raise Failed("\n".join(missed))


if __name__ == "__main__":
    main()
