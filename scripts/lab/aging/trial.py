"""The long form. Every minute has the same schedule: node 3 restarts, leaders move, and then the nodes are sampled."""

import contextlib
import random
import time
from collections import Counter
from collections.abc import Sequence
from pathlib import Path

from ..loopback import PARTITIONS, LoopbackCluster, metric_sum
from . import wire
from .cgroups import Cgroup, memory_cgroups
from .client import OFFSETS_TOPIC, TRANSACTIONS_TOPIC, Client, TopicPartition
from .load import ROLL, TOPICS, WORKLOADS, Schemas
from .pacing import PacedWorkload, paused
from .report import LOAD, Samples, show
from .resources import cpu_seconds, disk_figures, disk_use, kernel_figures, machine_figures, metric_figures, node_figures
from .timings import compare, latency_figures, start_ms

# The caches have their smallest sizes, so that they fill during the warm-up. Core dumps make /proc/PID readable without root.
SETTINGS = """\
ringlog.core.dumps.enable=true
ringlog.journal.bytes=16777216
ringlog.remote.cache.bytes=16777216
max.incremental.fetch.session.cache.slots=100
ringlog.remote.orphan.retention.ms=30000
rlmm.config.remote.log.metadata.topic.retention.ms=150000
connections.max.idle.ms=10000
offsets.retention.minutes=1
offsets.retention.check.interval.ms=5000
group.consumer.min.session.timeout.ms=6000
group.consumer.session.timeout.ms=6000
producer.id.expiration.ms=30000
producer.id.expiration.check.interval.ms=2000
transactional.id.expiration.ms=30000
transaction.remove.expired.transaction.cleanup.interval.ms=2000
transaction.abort.timed.out.transaction.cleanup.interval.ms=2000
log.cleaner.backoff.ms=5000
log.cleaner.delete.retention.ms=10000
log.cleaner.min.cleanable.ratio=0.1
metadata.log.max.record.bytes.between.snapshots=65536
"""
# Single restarts vary by much more than the tolerance, so each minute has several.
RESTART_SECONDS = (0, 2, 4, 6, 8)
REMOTE_INDEX_TOPIC = "__remote_log_metadata"
LONG_LIVED_TOPICS = (*TOPICS, OFFSETS_TOPIC, TRANSACTIONS_TOPIC)
COUNTERS = {"compactions": "ringlog_compactions_total", "bytes copied to remote storage": "ringlog_remote_copied_bytes_total",
            "bytes read from remote storage": "ringlog_remote_loaded_bytes_total"}


def run(home: Path, binary: Path, minutes: int, scale: float, output: Path) -> list[str]:
    """Returns the failures."""
    (home / "control").mkdir()
    cluster = LoopbackCluster(home, binary, SETTINGS)
    with memory_cgroups(len(cluster.nodes)) as cgroups, output.open("w") as file:
        for node, cgroup in zip(cluster.nodes, cgroups, strict=False):
            node.wrapper = cgroup.wrapper
        # The control chooses its ports once the first cluster has bound its own.
        with cluster.running(), (control := LoopbackCluster(home / "control", binary, SETTINGS)).running():
            create_topics(cluster)
            create_topics(control)
            trial = Trial(cluster, control, cgroups, Samples(file), scale)
            trial.run(minutes)
            return trial.report_work() + trial.samples.report(minutes)


def create_topics(cluster: LoopbackCluster) -> None:
    for topic, settings in TOPICS.items():
        cluster.command("topic", "create", topic, *settings)
    # The first use creates an internal topic.
    schemas, lookups = Schemas(cluster, 1), [wire.find_coordinator(0), wire.find_coordinator(1)]
    schemas.step(0)
    cluster.nodes[0].wait_until(lambda: not any(it.error(schemas.client.call(it)) for it in lookups), pause=0.2)
    cluster.nodes[0].wait_until(lambda: wire.parse_metadata(schemas.client.call(wire.metadata([REMOTE_INDEX_TOPIC]))), pause=0.2)
    for topic in (OFFSETS_TOPIC, TRANSACTIONS_TOPIC, "_schemas", REMOTE_INDEX_TOPIC):
        cluster.command("topic", "set", topic, ROLL)


class Trial:
    def __init__(self, cluster: LoopbackCluster, control: LoopbackCluster, cgroups: Sequence[Cgroup], samples: Samples,
                 scale: float) -> None:
        self.cluster, self.control, self.samples = cluster, control, samples
        *self.aging_nodes, self.restarted_node = cluster.nodes
        self.cgroups = dict(zip(self.aging_nodes, cgroups, strict=False))
        self.workloads = [PacedWorkload(it(cluster, scale), index / len(WORKLOADS)) for index, it in enumerate(WORKLOADS)]
        self.client, self.control_client = Client(cluster.nodes), Client(control.nodes)
        self.events = Counter({"restarts": 0, "leader changes": 0})
        self.partitions: dict[TopicPartition, wire.Partition] = {}
        self.files: dict[str, set[Path]] = {}

    def run(self, minutes: int) -> None:
        with contextlib.ExitStack() as cleanup:
            for workload in self.workloads:
                workload.process.start()
                cleanup.callback(workload.stop)
            for minute in range(minutes):
                self.run_minute(minute)

    def run_minute(self, minute: int) -> None:
        begun, before = self.samples.seconds(), self.counts()
        for second in RESTART_SECONDS if minute else ():
            self.sleep_until(60 * minute + second)
            self.restart()
        self.sleep_until(60 * minute + 10)
        self.rotate_replicas()
        for turn, second in enumerate(range(14, 57, 3)):
            # The jitter keeps the samples from always meeting the same step of a workload.
            self.sleep_until(60 * minute + second + random.random())
            if turn % 4 == 0:
                self.client.call(wire.elect_preferred_leaders())
                self.count_events()
            # A busy machine skips samples to keep the schedule.
            is_full = turn % 6 == 5
            if is_full or self.samples.seconds() < 60 * minute + second + 3:
                self.sample(is_full)
        self.sleep_until(60 * minute + 59.5)
        seconds, after = self.samples.seconds() - begun, self.counts()
        self.samples.add(LOAD, {name: (count - before[name]) / seconds for name, count in after.items() if "," not in name})
        totals = ", ".join(f"{after[name]:,} {name}" for name in ("connections", "groups", "producer ids", "transactions"))
        print(f"minute {minute + 1}: {totals}", flush=True)

    def sleep_until(self, seconds: float) -> None:
        time.sleep(max(0, seconds - self.samples.seconds()))
        self.cluster.check_alive()
        self.control.check_alive()
        for workload in self.workloads:
            workload.refresh()

    def restart(self) -> None:
        node, control = self.restarted_node, self.control.nodes[-1]
        control.shut_down()
        node.shut_down()
        self.count_events()
        # Before each start, the other nodes finish the work that the previous step has caused.
        with paused(self.workloads, 0.4):
            control_ms = start_ms(control)
            time.sleep(0.1)
            figures = compare("restart time", start_ms(node), control_ms)
            self.samples.add(node.name, {**figures, "detail: CPU seconds of the restart": cpu_seconds(node.pid)})
        self.events["restarts"] += 1

    def rotate_replicas(self) -> None:
        """Gives half of the partitions another preferred leader. The others keep theirs, so that coordinators age too."""
        for (topic, index), (_, replicas) in self.partitions.items():
            if index >= PARTITIONS // 2:
                self.client.call(wire.reassign(topic, index, [node % len(replicas) + 1 for node in replicas]))

    def sample(self, is_full: bool) -> None:
        """Only a full sample has the figures that cost the nodes much CPU time."""
        with paused(self.workloads, 0.1):
            self.samples.add("cluster", latency_figures(self.client, self.control_client))
        for node in self.aging_nodes:
            figures = node_figures(node) | (metric_figures(node) if is_full else {})
            if is_full and (cgroup := self.cgroups.get(node)):
                if cgroup.is_v1:
                    # The kernel accounts for cached objects in unreclaimable memory, which would raise the machine's figure.
                    cgroup.reclaim_caches()
                else:
                    figures |= kernel_figures(cgroup.slab_bytes() / 1024, cgroup.socket_bytes() / 1024)
            self.samples.add(node.name, figures)
        self.samples.add(self.restarted_node.name, disk_figures(self.restarted_node))
        if all(it.is_v1 for it in self.cgroups.values()):
            self.samples.add("machine", machine_figures())
        kib, files = disk_use(self.cluster.bucket)
        self.samples.add("bucket", {"disk blocks, KiB": kib.total(), "files": files.total()})

    def count_events(self) -> None:
        """Compares the leaders and the files with the previous call, so the counts are lower bounds."""
        partitions = wire.parse_metadata(self.client.call(wire.metadata(LONG_LIVED_TOPICS)))
        self.events["leader changes"] += sum(self.partitions.get(key, it).leader != it.leader for key, it in partitions.items())
        self.partitions = partitions
        for name, pattern in (("segments of one topic", "retained-*/*.log"), ("snapshots", "__cluster_metadata-0/*.checkpoint")):
            files = set(self.aging_nodes[0].data.glob(pattern))
            earlier, self.files[name] = self.files.get(name, files), files
            self.events[f"node 1: {name} created"] += len(files - earlier)
            self.events[f"node 1: {name} deleted"] += len(earlier - files)

    def counts(self) -> Counter[str]:
        total = Counter[str]()
        for workload in self.workloads:
            total.update(workload.counts)
        return total

    def report_work(self) -> list[str]:
        """Prints what the trial has achieved. A kind of work that never happened is a failure."""
        series = self.aging_nodes[0].metrics()
        work = {**self.counts(), **self.events, **{f"node 1: {name}": metric_sum(series, it) for name, it in COUNTERS.items()}}
        print()
        for name, count in work.items():
            print(f"{show(count):>13}  {name}")
        for workload in self.workloads:
            for error, count in workload.errors.items():
                print(f"{count:>13,}  failed requests of the workload {workload.name}: {error}")
        idle = [workload.name for workload in self.workloads if not workload.counts]
        return [f"never happened: {name}" for name in idle + [name for name, count in work.items() if not count]]
