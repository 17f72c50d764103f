#!/usr/bin/env python3
"""Measures a cluster of three nodes with both roles, of Apache Kafka and of Ringlog, and prints a table.

    scripts/measure/controllers.py [--parts start idle kill silence stop restart many] [--makes kafka ringlog] [--repeats N]

- start: from the start of three new nodes until each names all three to clients. Kafka's format step does not count. Two of
  Ringlog's nodes may get their votes a moment later.
- idle: the memory and the CPU time of a node without clients.
- kill, silence, stop: the longest time in which a partition gives a producer no acknowledgement, if a plain node or the active
  controller gets SIGKILL, falls silent, or gets SIGTERM. Before each fault, all ISRs are full, and the victim leads a third of
  the partitions. It stays away until the producers write again. Errors are the records that failed for the application,
  after a kill or a stop until the victim leads again. The pause at its return includes that election.
- restart: all nodes get SIGKILL. The time is from their start until the producers write to all partitions again.
- many: the time until leaders serve all of 100,000 new partitions, and until they do so again after SIGKILL for the active
  controller. In between, it measures the idle nodes.

Nodes and clients have their default settings, and Kafka has the JVM options of its start script. The producers of Java and
librdkafka are idempotent, and each writes to six partitions with min.insync.replicas=2 every 20 ms. No pause is shorter.
With --transactions, each of those rounds is a transaction, and a pause is the time between two commits.

A silent node is frozen, and its host sends no packet. That needs network namespaces, usually root. Without them, the host still
confirms packets. Clients wait for their own timeouts in both cases, Java for 30 s and librdkafka for 60 s. So this part also
has the time until other leaders serve, and waits for the producers only in the first --silent-repeats.
--timeout-ms gives the producers a shorter one.

For each replica, Kafka needs an open file and two memory maps: raise `ulimit -n`, vm.max_map_count and --heap for the last part.
If a part fails for one make, the table says why, the others go on, and the exit code is 1. A run takes about 15 minutes.

It needs the clients and the jars that scripts/test.sh --all installs: run it with .test-deps/python/bin/python.
"""

import argparse
import collections
import contextlib
import resource
import shutil
import signal
import statistics
import struct
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from lab import HEAL_LIMIT, SMALL_JVM, Failed, Process, format_storage, java_command, serve_command
from lab.brokers import call, text
from lab.evidence import Described, partitions_in
from lab.kafka import member_settings
from lab.namespaces import PORT, Network, enter, run
from vs_kafka.process import cpu_clock, parse_named

ROOT = Path(__file__).resolve().parents[2]
TITLES = {"kafka": "Kafka 4.4.0", "ringlog": "Ringlog"}
PARTS = ["start", "idle", "kill", "silence", "stop", "restart", "many"]
FAULTS = {"kill": "kill -9", "silence": "silent loss", "stop": "clean stop"}
NUMBERS = (1, 2, 3)
# The options of kafka-server-start.sh, except for the heap.
JVM = ["-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35",
       "-XX:+ExplicitGCInvokesConcurrent", "-XX:MaxInlineLevel=15"]
TOPIC, PARTITIONS, PULSE_MS = "pulse", 6, 20
# The producers write for this long before a fault, and after it. A second pause may follow the first.
CALM_SECONDS = 1.5
# The size of each topic in the last part.
TOPIC_PARTITIONS = 1_000
# The open files and the memory maps of a JVM without partitions, generously.
JVM_OWN = 1_000
LIST_OFFSETS, METADATA, CREATE_TOPICS, ELECT_LEADERS, DESCRIBE_QUORUM = 2, 3, 19, 43, 55
TOPIC_ALREADY_EXISTS = 36


class Figure(NamedTuple):
    """A sample for a row of the table. Less is better. The samples of a count are added."""

    row: str
    value: float
    is_count: bool = False


def array(items: Sequence[bytes]) -> bytes:
    return struct.pack(">i", len(items)) + b"".join(items)


class Node(Process):
    """Unlike the members of `lab.Cluster`, it has only the settings without which there is no cluster."""

    def __init__(self, home: Path, make: str, number: int, hosts: dict[int, str], inside: list[str],
                 options: argparse.Namespace) -> None:
        (own := home / f"node-{number}").mkdir()
        super().__init__(f"{make} {number}", own / "log")
        self.number, self.address, self.inside = number, f"{hosts[number]}:{PORT}", inside
        voters, config = {id: f"{host}:{PORT + 1}" for id, host in hosts.items()}, own / "server.properties"
        quorum = ",".join(voters.values())
        config.write_text(member_settings("broker", number, self.address, quorum, f"{own}/data", voters[number]))
        self.command: Sequence[object] = serve_command(options.ringlog, "--config", config)
        if make == "kafka":
            heap = f"-Xms{options.heap}", f"-Xmx{options.heap}"
            self.command = java_command(home, options.kafka, *heap, *JVM, "kafka.Kafka", str(config))
            first = ",".join(f"{id}@{address}:{'A' * 18}{id:03}A" for id, address in voters.items())
            format_storage(java_command(home, options.kafka, *SMALL_JVM), config, "--initial-controllers", first)

    def start(self) -> None:
        self.pid = self.launch([*self.inside, *self.command]).pid

    def end(self, number: int) -> None:
        self.stop(number)
        self.process = None

    @contextlib.contextmanager
    def silent(self) -> Iterator[None]:
        """Like a host without power. The node is dead afterwards."""
        self.send(signal.SIGSTOP)
        if self.inside:
            run(*self.inside, "ip", "rule", "add", "blackhole")
        try:
            yield
        finally:
            self.end(signal.SIGKILL)
            if self.inside:
                run(*self.inside, "ip", "rule", "delete", "blackhole")

    def ask(self, key: int, version: int, request: bytes, seconds: float = 10) -> bytes:
        """Empty without an answer."""
        try:
            return bytes(call(self.address, key, version, request, seconds))
        except (OSError, struct.error):
            return b""

    def knows_all(self) -> bool:
        return self.ask(METADATA, 7, array([]) + b"\0")[4:8] == struct.pack(">i", len(NUMBERS))

    def partitions(self, topic: str) -> list[Described]:
        answer = self.ask(METADATA, 7, array([text(topic)]) + b"\0")
        return list(partitions_in(answer)) if answer else []

    def create(self, topic: str, partitions: int, replicas: int) -> bool:
        settings = array([text("min.insync.replicas") + text("2")] if topic == TOPIC else [])
        wanted = text(topic) + struct.pack(">ih", partitions, replicas) + array([]) + settings
        answer = self.ask(CREATE_TOPICS, 2, array([wanted]) + struct.pack(">i?", 60_000, False), 70)
        return bool(answer) and struct.unpack_from(">h", answer, 8 + len(text(topic)))[0] in (0, TOPIC_ALREADY_EXISTS)

    def serves(self, topic: str, partitions: set[int]) -> set[int]:
        """Those that it leads. Metadata would not do: Kafka names a leader before that has opened the log."""
        latest = array([struct.pack(">iq", partition, -1) for partition in partitions])
        answer = self.ask(LIST_OFFSETS, 1, struct.pack(">i", -1) + array([text(topic) + latest]))
        return {partition for partition, error, _, _ in struct.iter_unpack(">ihqq", answer[8 + len(text(topic)):]) if not error}

    def active_controller(self) -> int | None:
        # This API has only flexible versions. The first byte ends the header.
        topic = b"\x02\x13__cluster_metadata\x02" + bytes(4)
        _, found, after = self.ask(DESCRIBE_QUORUM, 0, b"\0" + topic + bytes(3)).partition(topic)
        error, leader = struct.unpack_from(">hi", after) if found else (1, -1)
        return leader if not error and leader in NUMBERS else None


class Pulse(Process):
    """A producer, with the pauses and errors that it has seen since `reset`."""

    def __init__(self, name: str, home: Path, command: Sequence[object]) -> None:
        super().__init__(name, home / f"{name}.log")
        self.lock = threading.Lock()
        # For each partition: when its latest acknowledged record was sent, and answered.
        self.latest: dict[int, tuple[float, float]] = {}
        self.reset(0)
        threading.Thread(target=self.read, args=[self.launch(command, stdout=subprocess.PIPE).stdout], daemon=True).start()

    def reset(self, moment: float) -> None:
        with self.lock:
            self.since, self.pause, self.errors = moment, 0.0, collections.Counter[str]()
            # For each partition, the first acknowledgement.
            self.first: dict[int, float] = {}

    def read(self, lines: Iterator[bytes]) -> None:
        with open(self.log, "ab", buffering=0) as log:
            for line in lines:
                match line.decode(errors="replace").split():
                    case ["pulse", partition, sent, answered, outcome]:
                        self.note(int(partition), int(sent) / 1e9, int(answered) / 1e9, outcome)
                    case _:
                        log.write(line)

    def note(self, partition: int, sent: float, answered: float, outcome: str) -> None:
        with self.lock:
            if outcome != "ok":
                self.errors[outcome] += 1
                return
            if answered > self.since:
                self.pause = max(self.pause, answered - self.latest.get(partition, (sent, answered))[1])
                self.first.setdefault(partition, answered)
            self.latest[partition] = sent, answered

    def has_written_since(self, moment: float) -> bool:
        self.check_alive()
        with self.lock:
            return len(self.latest) == PARTITIONS and all(sent > moment for sent, _ in self.latest.values())


class Bench:
    """The parts for one make. A part continues with the cluster of the one before, if that has one."""

    def __init__(self, home: Path, make: str, hosts: dict[int, str], insides: dict[int, list[str]],
                 options: argparse.Namespace) -> None:
        self.home, self.make, self.hosts, self.insides, self.options = home, make, hosts, insides, options
        self.nodes: list[Node] = []
        self.producers: list[Pulse] = []

    def wait(self, event: str, has_happened: Callable[[], object], pause: float = 0.02, seconds: float = HEAL_LIMIT) -> None:
        deadline = time.monotonic() + seconds
        while not has_happened():
            for node in self.nodes:
                node.check_alive()
            if time.monotonic() > deadline:
                raise Failed(f"waited too long for {event}")
            time.sleep(pause)

    def close(self) -> None:
        for process in [*self.producers, *self.nodes]:
            process.kill()
        for node in [] if self.options.home else self.nodes:
            shutil.rmtree(node.log.parent)
        self.nodes, self.producers = [], []

    def found(self) -> float:
        """Starts a new cluster, and returns the seconds until it is ready."""
        self.close()
        home = Path(tempfile.mkdtemp(prefix=f"{self.make}-{time.strftime('%H%M%S')}-", dir=self.home))
        self.nodes = [Node(home, self.make, it, self.hosts, self.insides[it], self.options) for it in NUMBERS]
        begun = time.monotonic()
        for node in self.nodes:
            node.start()
        self.wait("a new cluster", lambda: all(node.knows_all() for node in self.nodes), 0.01)
        return time.monotonic() - begun

    def start(self) -> Iterator[Figure]:
        for _ in range(self.options.repeats):
            yield Figure("new cluster: start until ready, s", self.found())

    def idle(self, title: str = "no partitions") -> Iterator[Figure]:
        if not self.nodes:
            self.found()
        # A JVM still compiles after its work.
        time.sleep(self.options.seconds)
        before = [cpu_clock(node.pid) for node in self.nodes]
        time.sleep(self.options.seconds)
        for node, then in zip(self.nodes, before, strict=True):
            yield Figure(f"{title}: CPU of an idle node, % of a core", (cpu_clock(node.pid) - then) / self.options.seconds * 100)
            status = Path(f"/proc/{node.pid}/status").read_text()
            yield Figure(f"{title}: RSS of a node, MiB", parse_named(status, "VmRSS") / 1024)

    def is_settled(self) -> bool:
        """True if all nodes see full ISRs and the preferred leaders. Asks for those if only they are missing."""
        views = [node.partitions(TOPIC) for node in self.nodes]
        if not all(len(view) == PARTITIONS and all(len(it.in_sync) == len(NUMBERS) for it in view) for view in views):
            return False
        if all(it.leader == it.replicas[0] for view in views for it in view):
            return True
        partitions = array([struct.pack(">i", it) for it in range(PARTITIONS)])
        self.nodes[0].ask(ELECT_LEADERS, 0, array([text(TOPIC) + partitions]) + struct.pack(">i", 5_000))
        return False

    def wait_for_writes(self) -> None:
        """Until all partitions have taken new records, and again a little later."""
        for calm in (0, CALM_SECONDS):
            self.wait_for_writes_since(time.monotonic() + calm)

    def wait_for_writes_since(self, moment: float) -> None:
        self.wait("the producers to write", lambda: all(it.has_written_since(moment) for it in self.producers))

    def prepare(self) -> None:
        """Leaves a whole cluster, to which both producers write."""
        if not self.nodes:
            self.found()
        if not self.producers:
            self.wait("the topic", lambda: self.nodes[0].create(TOPIC, PARTITIONS, len(NUMBERS)), 0.2)
        self.wait("full ISRs and the preferred leaders", self.is_settled, 0.2)
        if not self.producers:
            home = self.nodes[0].log.parent.parent
            kind = "transactions" if self.options.transactions else "plain"
            words = ",".join(node.address for node in self.nodes), TOPIC, PARTITIONS, PULSE_MS, kind, *self.options.timeout_ms
            java = java_command(home, self.options.kafka, *SMALL_JVM, str(ROOT / "scripts/lab/Pulse.java"))
            self.producers.append(Pulse("Java", home, [*java, *words]))
            self.producers.append(Pulse("librdkafka", home, [sys.executable, ROOT / "scripts/lab/pulse.py", *words]))
        self.wait_for_writes()

    def victim(self, is_active: bool, turn: int = 0) -> Node:
        named: list[int | None] = []

        def is_named() -> bool:
            named.append(self.nodes[0].active_controller())
            return named[-1] is not None

        self.wait("the active controller", is_named, 0.2)
        candidates = [node for node in self.nodes if (node.number == named[-1]) == is_active]
        return candidates[turn % len(candidates)]

    def errors(self, title: str) -> Iterator[Figure]:
        for producer in self.producers:
            if producer.errors:
                print(f"{producer.name} saw {dict(producer.errors)}", file=sys.stderr)
            yield Figure(f"{title}: errors of {producer.name}", producer.errors.total(), is_count=True)

    def pauses(self, title: str) -> Iterator[Figure]:
        self.wait_for_writes()
        yield from [Figure(f"{title}: pause of {it.name}, s", it.pause) for it in self.producers]
        yield from self.errors(title)

    def faults(self, kind: str) -> Iterator[Figure]:
        for turn in range(self.options.repeats):
            for is_active in (False, True):
                title = f"{FAULTS[kind]} of {'the active controller' if is_active else 'a plain node'}"
                self.prepare()
                victim = self.victim(is_active, turn)
                led = self.led_by(victim, [TOPIC])
                begun = self.count_from_now()
                if kind == "silence":
                    with victim.silent():
                        self.wait_for_leaders(led, begun + HEAL_LIMIT, victim)
                        yield Figure(f"{title}: until other leaders serve, s", time.monotonic() - begun)
                        if turn < self.options.silent_repeats:
                            yield from self.pauses(title)
                else:
                    victim.end(signal.SIGKILL if kind == "kill" else signal.SIGTERM)
                    yield from self.pauses(title)
                self.count_from_now()
                victim.start()
                if kind != "silence":
                    self.prepare()
                    yield from [Figure(f"{title}: pause of {it.name} at its return, s", it.pause) for it in self.producers]
                    yield from self.errors(title)

    def count_from_now(self) -> float:
        now = time.monotonic()
        for producer in self.producers:
            producer.reset(now)
        return now

    def led_by(self, victim: Node, topics: Iterable[str]) -> dict[str, set[int]]:
        led = {topic: {it.partition for it in victim.partitions(topic) if it.leader == victim.number} for topic in topics}
        if not any(led.values()):
            raise Failed(f"{victim.name} leads no partition before the fault: is the machine overloaded?")
        print(f"{victim.name} leads {sum(map(len, led.values())):,} partitions", file=sys.stderr)
        return led

    def restart(self) -> Iterator[Figure]:
        for _ in range(self.options.repeats):
            self.prepare()
            for node in self.nodes:
                node.send(signal.SIGSTOP)  # None of them may see the end of another.
            for node in self.nodes:
                node.end(signal.SIGKILL)
            time.sleep(0.2)  # For the answers that are on their way.
            begun = self.count_from_now()
            for node in self.nodes:
                node.start()
            self.wait_for_writes()
            for it in self.producers:
                yield Figure(f"kill -9 of all nodes: start until {it.name} writes, s", max(it.first.values()) - begun)
            yield from self.errors("kill -9 of all nodes")

    def wait_for_leaders(self, topics: dict[str, set[int]], deadline: float, victim: Node | None = None) -> None:
        """Asks for one topic at a time, and not twice for a partition that is served, so that the nodes keep the cores."""
        for topic, partitions in topics.items():
            def are_served(topic: str = topic, missing: set[int] = partitions) -> bool:
                for node in self.nodes:
                    missing -= node.serves(topic, missing) if node is not victim and missing else set()
                return not missing

            self.wait(f"the leaders of {topic}", are_served, 0.05, deadline - time.monotonic())

    def many(self) -> Iterator[Figure]:
        count, replicas, limit = self.options.partitions, self.options.replicas, self.options.limit
        if self.make == "kafka":
            check_limits_for_kafka(count * replicas // len(NUMBERS))
        self.found()
        title = f"{count:,} partitions"
        sizes = {f"many-{first}": min(TOPIC_PARTITIONS, count - first) for first in range(0, count, TOPIC_PARTITIONS)}
        begun = time.monotonic()
        for topic, size in sizes.items():
            def exists(topic: str = topic, size: int = size) -> bool:
                return time.monotonic() < begun + limit and self.nodes[0].create(topic, size, replicas)

            self.wait(f"the topic {topic}", exists, 0.2, begun + limit - time.monotonic())
        self.wait_for_leaders({topic: set(range(size)) for topic, size in sizes.items()}, begun + limit)
        yield Figure(f"{title}: creation until all are served, s", time.monotonic() - begun)
        self.wait("full ISRs", lambda: all(
            sum(len(it.in_sync) == replicas for it in self.nodes[0].partitions(topic)) == size for topic, size in sizes.items()
        ), 1, limit)
        yield from self.idle(title)
        victim = self.victim(is_active=True)
        led = self.led_by(victim, sizes)
        begun = time.monotonic()
        victim.end(signal.SIGKILL)
        self.wait_for_leaders(led, begun + limit, victim)
        seconds = time.monotonic() - begun
        if not all(it.leader in NUMBERS and it.leader != victim.number and len(it.in_sync) >= replicas - 1
                   for topic in sizes for it in next(node for node in self.nodes if node is not victim).partitions(topic)):
            raise Failed("another node has failed, too")
        yield Figure(f"{title}: kill -9 of the active controller until all are served, s", seconds)

    def run(self, part: str) -> Iterator[Figure]:
        others: dict[str, Callable[[], Iterator[Figure]]] = {
            "start": self.start, "idle": self.idle, "restart": self.restart, "many": self.many}
        return self.faults(part) if part in FAULTS else others[part]()


def check_limits_for_kafka(replicas: int) -> None:
    """Kafka would fail only after minutes."""
    limits = (("ulimit -n", resource.getrlimit(resource.RLIMIT_NOFILE)[0], replicas + JVM_OWN),
              ("vm.max_map_count", int(Path("/proc/sys/vm/max_map_count").read_text()), 2 * replicas + JVM_OWN))
    if short := [f"{name} of {needed:,}, not {value:,}" for name, value, needed in limits if value < needed]:
        raise Failed(f"not tried, because {replicas:,} replicas on a node need {', and '.join(short)}")


def rounded(value: float) -> str:
    return f"{value:,.{0 if value >= 100 else 1 if value >= 10 else 2}f}"


def table(figures: dict[str, list[Figure]]) -> Iterator[str]:
    has_ratio = len(figures) == len(TITLES)
    titles = [*(TITLES[make] for make in figures), *(["Kafka / Ringlog"] if has_ratio else [])]
    yield f"| median; worst | {' | '.join(titles)} |"
    yield "| --- |" + " --: |" * len(titles)
    longest_first = sorted(figures.values(), key=len, reverse=True)
    for row, is_count in {it.row: it.is_count for column in longest_first for it in column}.items():
        samples = {make: [it.value for it in column if it.row == row] for make, column in figures.items()}
        summaries = {make: [statistics.median(values), max(values)][:len(values)] if values else []
                     for make, values in samples.items()}
        if is_count:
            cells = [f"{sum(values):,.0f}" if values else "" for values in samples.values()]
        else:
            cells = ["; ".join(map(rounded, summary)) for summary in summaries.values()]
        if has_ratio:
            pairs = zip(summaries["kafka"], summaries["ringlog"], strict=False)
            cells.append("" if is_count else "; ".join(rounded(kafka / own) if own else "-" for kafka, own in pairs))
        yield f"| {row} | {' | '.join(cells)} |"


def positive(word: str) -> int:
    if int(word) < 1:
        raise ValueError(word)
    return int(word)


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--parts", nargs="+", choices=PARTS, default=PARTS)
    parser.add_argument("--makes", nargs="+", choices=TITLES, default=list(TITLES))
    parser.add_argument("--repeats", type=positive, default=3, help="of each start and each fault [%(default)s]")
    parser.add_argument("--silent-repeats", type=positive, default=1, help="those that wait for the producers [%(default)s]")
    parser.add_argument("--timeout-ms", type=positive, nargs=1, default=[], help="of the producers, for requests and connections")
    parser.add_argument("--transactions", action="store_true", help="the producers write in transactions")
    parser.add_argument("--partitions", type=positive, default=100_000, help="for the last part [%(default)s]")
    parser.add_argument("--replicas", type=int, choices=(2, 3), default=3, help="of each of those [%(default)s]")
    parser.add_argument("--limit", type=positive, default=300, help="the seconds for each step of the last part [%(default)s]")
    parser.add_argument("--seconds", type=positive, default=10, help="for which idle nodes rest, and are measured [%(default)s]")
    parser.add_argument("--ringlog", type=Path, default=ROOT / "target/release/ringlog")
    parser.add_argument("--kafka", type=Path, default=ROOT / ".test-deps/kafka-4.4.0", help="the directory of the jars")
    parser.add_argument("--heap", default="1g", help="of each node of Kafka [%(default)s, as in its start script]")
    parser.add_argument("--home", type=Path, help="keep data and logs in this new directory")
    options = parser.parse_args()
    options.silent_repeats = min(options.silent_repeats, options.repeats)
    if "ringlog" in options.makes and not options.ringlog.is_file():
        parser.error(f"{options.ringlog} is missing: build it, or name another binary with --ringlog")
    if not options.kafka.is_dir():
        parser.error(f"{options.kafka} is missing: run scripts/test.sh --all")
    if options.home and options.home.exists():
        parser.error(f"{options.home} exists: name a new directory")
    return options


def main() -> None:
    options = parse()
    enter([sys.executable, *sys.argv])
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # No node may outlive the script.
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    network = Network()
    hosts, insides = {it: network.host(it) for it in NUMBERS}, {it: network.add(it) for it in NUMBERS}
    figures: dict[str, list[Figure]] = {make: [] for make in TITLES if make in options.makes}
    failures = []
    with tempfile.TemporaryDirectory(prefix="measure-controllers-") as scratch:
        (home := (options.home or Path(scratch)).resolve()).mkdir(parents=True, exist_ok=True)
        for make, column in figures.items():
            with contextlib.closing(Bench(home, make, hosts, insides, options)) as bench:
                for part in (it for it in PARTS if it in options.parts):
                    try:
                        for figure in bench.run(part):
                            column.append(figure)
                            print(f"{time.strftime('%H:%M:%S')} {TITLES[make]}: {figure.row}: {figure.value:g}", file=sys.stderr)
                    except Failed as failure:
                        print(f"{TITLES[make]}, {part}: {failure}", file=sys.stderr)
                        failures.append(f"{TITLES[make]}, {part}: {str(failure).splitlines()[0].rstrip(':')}.")
                        bench.close()
    print(*table(figures), sep="\n")
    print(f"\nRepeats: {options.repeats}, for the producers in a silent loss {options.silent_repeats}. Errors are sums. "
          "Memory and CPU are those of the median and the worst node.")
    if "silence" in options.parts and not network.can_cut:
        print("Without network namespaces, the silent nodes were only frozen.")
    for line in failures:
        print(line)
    sys.exit(bool(failures))


if __name__ == "__main__":
    main()
