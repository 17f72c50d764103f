#!/usr/bin/env python3
"""Copies a topic with stream processors, kills them and the broker, and compares the copies with the topic.

    scripts/trials/engines.py [--kills N | --minutes N] [--engines flink flink-pooling spark java librdkafka franz-go]
                              [--power-cuts] [--broker kafka] [--ringlog target/debug/ringlog]

Numbers are written into the topic `in`, each exactly once. Meanwhile, an engine or the broker is killed with SIGKILL and
started again. At the end, a consumer with read_committed must find every number in every copy:

- `flink` and `flink-pooling` are jobs of Apache Flink, whose sink writes exactly once. They name their transactions in
  different ways.
- `spark` makes two copies with Apache Spark. Spark's own sink writes `spark-sink`, and promises "at least once": numbers may
  come twice, and the script prints how many. `spark-batches` gets each of Spark's batches in a transaction, and so exactly
  once.
- `java`, `librdkafka` and `franz-go` each copy exactly once with two members of a group. Half the time, a member is frozen
  instead of killed, until the other one has its partitions. It then goes on with its old transaction, which must fail.

With --power-cuts, the data is on a file system of its own, which loses its power at every other kill. That needs root.

With --broker kafka, Apache Kafka is the broker. That shows whose fault a failure is. The script needs the clients that
scripts/test.sh --all installs: run it with .test-deps/python/bin/python. Maven downloads Flink and Spark, about 400 MB.
"""

import argparse
import itertools
import os
import random
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from confluent_kafka import Consumer, KafkaException, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from lab import Disk, Node, java_command
from pipeline import LOG4J
from lab.clients import PARTITIONS, ROOT, Writer, quick, read_all, wait_for

# The time limit for an engine to start, or to copy what is new.
LIMIT = 600
# The broker expects a killed member of a group for only this long.
GROUPS = """\
group.consumer.min.session.timeout.ms=6000
group.consumer.session.timeout.ms=6000
group.consumer.min.heartbeat.interval.ms=1000
group.consumer.heartbeat.interval.ms=1000
"""
# Longer than a session of these groups.
FREEZE_SECONDS = 10
# Spark uses these packages of Java, and so does Flink's serializer.
OPENED = ("java.io", "java.lang", "java.lang.invoke", "java.lang.reflect", "java.net", "java.nio", "java.util",
          "java.util.concurrent", "java.util.concurrent.atomic", "jdk.internal.ref", "sun.nio.ch", "sun.nio.cs",
          "sun.security.action", "sun.util.calendar")


class Feed(Writer):
    """Sends a few hundred numbers a second."""

    def post(self, number, value, key, partition, now):
        super().post(number, b"%d" % number, key, partition, now)

    def serve(self):
        time.sleep(0.05)
        super().serve()


class Engine:
    """Copies the topic `in` with one or more processes, each of which can be killed and started again."""

    def __init__(self, log, copies, commands):
        self.log, self.copies, self.commands, self.processes = log, copies, commands, {}

    def start(self):
        for number in range(len(self.commands)):
            self.run(number)

    def run(self, number):
        with open(self.log, "a") as log:
            self.processes[number] = subprocess.Popen(self.commands[number], stdout=log, stderr=subprocess.STDOUT)

    def check_alive(self):
        if any(process.poll() is not None for process in self.processes.values()):
            raise SystemExit(f"the engine of {self.copies[0]} has ended by itself:\n{self.log.read_text()[-3000:]}")

    def freeze(self, number):
        self.processes[number].send_signal(signal.SIGSTOP)
        time.sleep(FREEZE_SECONDS)
        self.processes[number].send_signal(signal.SIGCONT)

    def end(self, number):
        process = self.processes.pop(number)
        process.kill()
        process.wait()


def engine_of(name, home, address):
    log, checkpoints = home / f"{name}.log", home / f"checkpoints-{name}"
    members = {
        "java": java_command(home, ROOT / ".test-deps/kafka-4.4.0", "-Xmx128m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1",
                             ROOT / "tests/clients/java/Copy.java", address),
        "librdkafka": [sys.executable, ROOT / "tests/clients/python/copy_topic.py", address],
        "franz-go": ["env", f"BOOTSTRAP={address}", ROOT / ".test-deps/bin/franz-go", "copy"],
    }
    if name in members:
        return Engine(log, [name], [[*members[name], name, f"{name}-{number}"] for number in (1, 2)])
    if name == "spark":
        copies = ["spark-sink", "spark-batches"]
        return Engine(log, copies, [job(home, "SparkCopy", address, *copies, checkpoints)])
    naming = "POOLING" if name == "flink-pooling" else "INCREMENTING"
    return Engine(log, [name], [job(home, "FlinkCopy", address, name, checkpoints, naming)])


def job(home, program, *arguments):
    """The command that starts a job of Flink or Spark, which share the machine with the broker."""
    return ["nice", "-n", "15", "java", "-Xmx768m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1",
            f"-Dlog4j2.configurationFile={home}/engines.properties",
            *(f"--add-opens=java.base/{package}=ALL-UNNAMED" for package in OPENED),
            "-cp", f"{build(program)}/*", program, *arguments]


def build(program):
    """Downloads Flink or Spark and compiles the job, unless that is done. Returns the directory with all jars."""
    sources, product = ROOT / "tests/clients/java", program.removesuffix("Copy").lower()
    source, jars = sources / f"{program}.java", ROOT / ".test-deps" / product
    jar = jars / "copy.jar"
    if not any(jars.glob("*kafka*.jar")):
        subprocess.run(["mvn", "-B", "-q", "-f", sources / f"{product}.xml", "dependency:copy-dependencies",
                        "-DincludeScope=runtime", f"-DoutputDirectory={jars}"], check=True)
    if not jar.exists() or jar.stat().st_mtime < source.stat().st_mtime:
        with tempfile.TemporaryDirectory() as classes:
            subprocess.run(["javac", "-cp", f"{jars}/*", "-d", classes, source], check=True)
            subprocess.run(["jar", "--create", "--file", jar, "-C", classes, "."], check=True)
    return jars


class Trial:
    def __init__(self, node, engines, kind, disk):
        self.node, self.engines, self.kind, self.disk = node, engines, kind, disk
        self.feed = Feed(node.address, "in", enable_idempotence=True)
        self.reader = Consumer(quick(node.address, group_id="checks"))
        self.copies = [copy for engine in engines.values() for copy in engine.copies]

    def begin(self):
        self.node.start(self.kind)
        admin = AdminClient({"bootstrap.servers": self.node.address})
        for made in admin.create_topics([NewTopic(topic, PARTITIONS, 1) for topic in ["in", *self.copies]]).values():
            made.result(LIMIT)
        self.feed.start()
        for engine in self.engines.values():
            engine.start()

    def check_alive(self):
        self.node.check_alive()
        for engine in self.engines.values():
            engine.check_alive()

    def committed(self, copy):
        """The number of offsets that a consumer with read_committed may read."""
        time.sleep(0.5)
        self.check_alive()
        try:
            places = [TopicPartition(copy, partition) for partition in range(PARTITIONS)]
            return sum(self.reader.get_watermark_offsets(place, 30)[1] for place in places)
        except KafkaException:
            return 0  # The broker has just started.

    def wait_for_progress(self):
        """Waits until each copy has grown twice. Only the second time shows that a transaction began after the start."""
        for copy in self.copies:
            for _ in range(2):
                before = self.committed(copy)
                wait_for(f"new records in {copy}", LIMIT, lambda: self.committed(copy) > before)

    def hit_broker(self):
        """Returns what it did, like `hit_engine`."""
        has_no_power = self.disk and random.random() < 0.5
        if has_no_power:
            # Without power, a broker cannot tell its clients about errors of the disk.
            self.node.process.send_signal(signal.SIGSTOP)
            self.disk.cut_power()
        self.node.end("killed")
        if has_no_power:
            self.disk.unmount()
            self.disk.mount()
        time.sleep(random.choice([0, 0, 5]))
        self.node.start(self.kind)
        return "lost its power" if has_no_power else "was killed"

    @staticmethod
    def hit_engine(engine):
        number = random.choice(list(engine.processes))
        if len(engine.processes) > 1 and random.random() < 0.5:
            engine.freeze(number)
            return "was frozen"
        engine.end(number)
        engine.run(number)
        return "was killed"

    def end(self):
        for engine in self.engines.values():
            for number in list(engine.processes):
                engine.end(number)
        self.node.kill()
        if self.disk:
            self.disk.unmount()

    def finish(self):
        """Compares the copies with the topic."""
        self.feed.stop()
        faults = self.feed.faults(read_all(self.node.address, "in"))
        sent = set(range(self.feed.sent))
        for copy in self.copies:
            found = []

            def is_complete():
                self.check_alive()
                found[:] = [record.number for records in read_all(self.node.address, copy).values() for record in records]
                return sent <= set(found)

            try:
                wait_for(f"all {len(sent)} numbers in {copy}", LIMIT, is_complete)
            except SystemExit as error:
                faults.append(f"{error}: {len(sent - set(found))} are missing, such as {sorted(sent - set(found))[:5]}")
            doubled = len(found) - len(set(found))
            print(f"{copy}: {len(sent & set(found))} of {len(sent)} numbers, {doubled} doubled", flush=True)
            if doubled and copy != "spark-sink":
                faults.append(f"{copy}: {doubled} numbers are doubled")
        return faults


def victims(options):
    """The broker and the engines in turns. The broker is every other one."""
    turns = itertools.cycle(victim for engine in options.engines for victim in ("broker", engine))
    if options.minutes is None:
        return itertools.islice(turns, options.kills)
    end = time.monotonic() + options.minutes * 60
    return itertools.takewhile(lambda _: time.monotonic() < end, turns)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    names = ["flink", "flink-pooling", "spark", "java", "librdkafka", "franz-go"]
    parser.add_argument("--kills", type=int, default=12, help="how often something is killed [%(default)s]")
    parser.add_argument("--minutes", type=float, help="go on for this long instead")
    parser.add_argument("--power-cuts", action="store_true")
    parser.add_argument("--engines", nargs="+", choices=names, default=names)
    parser.add_argument("--broker", choices=["ringlog", "kafka"], default="ringlog")
    parser.add_argument("--ringlog", default=ROOT / "target/debug/ringlog")
    parser.add_argument("--home", help="keep data and logs in this new directory")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as home:
        if options.home:
            home = options.home
            os.makedirs(home)
        home = Path(home)
        (home / "engines.properties").write_text(LOG4J)
        node = Node(home, options.ringlog, [ROOT / ".test-deps/kafka-4.4.0"], settings=GROUPS)
        engines = {name: engine_of(name, home, node.address) for name in options.engines}
        trial = Trial(node, engines, options.broker, Disk(home / "disk.img", home / "data") if options.power_cuts else None)
        try:
            trial.begin()
            for victim in victims(options):
                trial.wait_for_progress()
                time.sleep(random.uniform(0, 2))
                what = trial.hit_broker() if victim == "broker" else trial.hit_engine(engines[victim])
                print(f"{time.strftime('%H:%M:%S')} {trial.feed.sent} numbers sent, {victim} {what}", flush=True)
            trial.wait_for_progress()
            faults = trial.finish()
        finally:
            trial.end()
    if faults:
        raise SystemExit("\n".join(faults))
    print("nothing was lost")


if __name__ == "__main__":
    main()
