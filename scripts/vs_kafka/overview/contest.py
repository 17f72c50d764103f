"""Runs the rows of the overview: starts the contestants, warms them up, and lets them take turns."""

import os
import sys
import time
from collections import defaultdict
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, ExitStack, suppress
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

from lab import Failed

from .. import machine, rounds
from ..loads import LoadFailed
from ..rounds import Run
from ..scenarios import BENCH
from ..session import tell
from . import retention, rows, shards, sites, space, turn, warmth
from .meter import Meter
from .rows import Row
from .sites import Programs, Site
from .turn import Player

KINDS = ("kafka", "ringlog", "floor")
# Reports give ratios only between runs with the same driver.
COLD = f"{BENCH}, Kafka not steady"
PROBE_SECONDS = 0.05
FIRST_SECONDS = 1
# OSError: the counters of a process that has ended.
FAILURES = (LoadFailed, Failed, OSError)


@dataclass(frozen=True)
class Plan:
    kinds: Sequence[str]
    rounds: int
    seconds: int
    # The least and the most seconds of a warm-up. The second counts for each broker of a cluster.
    warm_up: int
    warm_up_max: int
    repeats: int
    limits: machine.Limits
    has_cloud_volumes: bool = False
    retention_seconds: int = retention.SECONDS


@dataclass
class Entry:
    """The state of one row on one contestant."""
    kind: str
    row: Row
    player: Player | None = None
    failed: str = ""
    warm_up: list[warmth.Sample] = field(default_factory=list)
    warm_up_seconds: float = 0


@dataclass
class Contest:
    plan: Plan
    programs: Programs
    folder: Path
    runs: list[Run]
    # By row, how Kafka's warm-up has ended.
    notes: dict[str, str] = field(default_factory=dict)
    # By kind: the contestants that run, and their counters after their last turns.
    running: dict[str, tuple[Site, ExitStack]] = field(default_factory=dict)
    endings: dict[str, turn.Ending] = field(default_factory=dict)
    # By row, the disk space that its runs take.
    usage: defaultdict[str, space.Usage] = field(default_factory=lambda: defaultdict(space.Usage))
    # The one after the last run.
    probe: machine.Probe = field(init=False)

    def carry_out(self, chosen: Sequence[Row], report: Callable[[], None]) -> None:
        """Brokers live through all rows, so that Kafka stays warm. Commits come last, because their groups stay."""
        try:
            short = [row for row in chosen if not row.load.has_retention]
            for group in sorted(rows.groups(short), key=lambda it: (it[0].load.replicas, it[0].load.mode == "commits")):
                for kind, (site, _) in list(self.running.items()):
                    if kind == "floor" or not site.is_alive() or len(site.brokers) != group[0].load.replicas:
                        self.stop(kind)
                self.compare(group, self.plan.kinds, self.plan.rounds)
                report()
            # Retention needs brokers with other settings. They run one at a time, so that the disk holds only one log.
            for row in (row for row in chosen if row.load.has_retention):
                for kind in self.plan.kinds:
                    self.stop_all()
                    self.compare([row], [kind], 1)
                    report()
        finally:
            self.stop_all()

    def compare(self, group: Sequence[Row], kinds: Sequence[str], round_count: int) -> None:
        entries = [Entry(kind, row) for row in group for kind in kinds if kind != "floor" or row.load.has_floor]
        for step in (partial(self.prepare, group), self.warm_up):
            for entry in entries:
                try:
                    if not entry.failed:
                        step(entry)
                except FAILURES as failure:
                    entry.failed = str(failure)
        runs: list[Run] = []
        self.probe = machine.probe(self.folder, PROBE_SECONDS)
        for number, entry in rounds.in_turns(round_count, entries):
            runs += rounds.attempts(partial(self.attempt, entry, number), self.plan.repeats)
        for entry in entries:
            if entry.kind == "kafka" and entry.warm_up:
                self.judge(entry, [run for run in runs if (run.scenario, run.contestant) == (entry.row.name, entry.kind)])
        self.runs += runs
        for entry in entries:
            self.clean_up(entry)

    def start(self, kind: str, group: Sequence[Row]) -> AbstractContextManager[Site]:
        volumes = sites.Volumes(self.plan.has_cloud_volumes)
        if kind == "floor":
            return sites.floor(self.folder, self.programs, group, volumes)
        if (replicas := group[0].load.replicas) > 1:
            return sites.cluster(kind, self.folder, self.programs, replicas, len(os.sched_getaffinity(0)), volumes)
        return sites.single(kind, self.folder, self.programs, volumes, group[0].load.has_retention)

    def stop_all(self) -> None:
        """A failure or a second Ctrl-C does not leave the other contestants' volumes mounted."""
        with ExitStack() as stack:
            for kind in self.running:
                stack.callback(self.stop, kind)

    def stop(self, kind: str) -> None:
        self.endings.pop(kind, None)
        self.running.pop(kind)[1].close()

    def prepare(self, group: Sequence[Row], entry: Entry) -> None:
        if entry.kind not in self.running:
            stack = ExitStack()
            self.running[entry.kind] = stack.enter_context(self.start(entry.kind, group)), stack
        site = self.running[entry.kind][0]
        for volume in site.volumes:
            volume.trim()
        if entry.kind != "floor":
            self.create_topics(entry, site)
        entry.player = Player(self.programs, site, entry.row, self.folder)
        entry.player.fill()

    def create_topics(self, entry: Entry, site: Site) -> None:
        for topic, partitions in rows.topics(entry.row).items():
            sites.administer(self.programs, site, "create", topic, "-p", partitions, "-r", entry.row.load.replicas,
                             *entry.row.load.topic_settings(entry.kind))

    def clean_up(self, entry: Entry) -> None:
        """A broker that has failed is in an unknown state, so the next row gets a new one."""
        if entry.kind == "floor" or entry.kind not in self.running:
            return
        try:
            if entry.failed:
                raise Failed(entry.failed)
            for topic in rows.topics(entry.row):
                sites.administer(self.programs, self.running[entry.kind][0], "delete", topic, "--yes")
        except Failed:
            self.stop(entry.kind)

    def play(self, entry: Entry, run_up: int, seconds: int) -> dict[str, float]:
        assert entry.player
        for node in entry.player.site.processes:
            node.check_alive()
        waiting = [node for kind, (site, _) in self.running.items() if kind != entry.kind for node in site.processes]
        # A real volume takes no CPU time from the machine.
        waiting += [volume.server for site, _ in self.running.values() for volume in site.volumes]
        volumes = [volume.at for volume in entry.player.site.volumes]
        meter = Meter(sites.pids(entry.player.site.brokers), sites.pids(waiting), self.folder, volumes)
        seconds = turn.measured_seconds(run_up, seconds)
        free_before = space.free_bytes(self.folder)
        figures = entry.player.play(meter, run_up, seconds, self.endings.pop(entry.kind, None))
        # The timers and compilers of a JVM never rest, and the kernel has already written Kafka's records.
        self.endings[entry.kind] = turn.Ending(meter.written().brokers, None if entry.kind == "kafka" else meter.cpu().brokers)
        site, load = entry.player.site, entry.row.load
        if load.mode == "produce" and not load.has_retention and not volumes:
            is_short = self.usage[entry.row.name].is_short_after_run(free_before, space.free_bytes(self.folder))
            if is_short and site.data:
                self.recreate_topics(entry, site, site.data, meter)
        return figures

    def recreate_topics(self, entry: Entry, site: Site, data: Path, meter: Meter) -> None:
        """The work that the broker has deferred still counts for its next run, but the deletion does not."""
        print(f"{entry.row.name} {entry.kind}: recreating the topic, because the disk is filling up", file=sys.stderr, flush=True)
        if entry.kind != "kafka":
            time.sleep(space.WRITE_BACK_SECONDS)
            meter.settle()
        written, cpu = meter.written().brokers, meter.cpu().brokers
        for topic in rows.topics(entry.row):
            sites.administer(self.programs, site, "delete", topic, "--yes")
            space.wait_for_deletion(data, topic)
        self.create_topics(entry, site)
        meter.settle()
        ending = self.endings[entry.kind]
        self.endings[entry.kind] = ending.excluding(meter.written().brokers - written, meter.cpu().brokers - cpu)

    def play_round(self, entry: Entry) -> dict[str, float]:
        row, run_up = entry.row, run_up_seconds(entry.row, self.plan.kinds)
        if not row.load.has_retention:
            return self.play(entry, run_up, self.plan.seconds)
        assert entry.player and entry.player.site.data
        oldest = partial(retention.oldest_segments, entry.player.site.data, row.name, row.load.partitions)
        before = oldest()
        figures = self.play(entry, run_up, self.plan.retention_seconds)
        if why := retention.why_not_deleted(before, oldest()):
            raise Failed(why)
        return figures

    def warm_up(self, entry: Entry) -> None:
        begin, most = time.monotonic(), self.plan.warm_up_max * entry.row.load.replicas
        # Long run-ups must not use up the time for the runs that show steadiness.
        most += 2 * warmth.RUNS * (client_run_up(entry.row) - turn.RUN_UP_SECONDS)
        most += 2 * warmth.RUNS * (turn.measured_seconds(client_run_up(entry.row), self.plan.seconds) - self.plan.seconds)
        is_kafka = entry.kind == "kafka"
        if is_kafka:
            # A cold JVM may not answer in time at all.
            with suppress(LoadFailed):
                self.play(entry, 0, FIRST_SECONDS)
        while True:
            # Kafka's runs measure as long as those of the rounds, so that the CPU times can be compared.
            lengths = (client_run_up(entry.row), self.plan.seconds) if is_kafka else (0, FIRST_SECONDS)
            entry.warm_up.append(sample(self.play(entry, *lengths)))
            entry.warm_up_seconds = seconds = time.monotonic() - begin
            last = entry.warm_up[-1]
            print(f"{entry.row.name} warm-up {entry.kind}: {seconds:.0f} s, {last.cpu:.3g} µs a record outside the kernel"
                  + f", {last.compilers:.0%} of all in compilers" * is_kafka, file=sys.stderr, flush=True)
            if seconds >= self.plan.warm_up and (not is_kafka or seconds >= most or not warmth.why_cold(entry.warm_up)):
                return

    def attempt(self, entry: Entry, number: int) -> Run:
        run = Run(entry.row.name, BENCH, entry.kind, number, failed=entry.failed)
        if not run.failed:
            try:
                watch = machine.NoiseWatch()
                run.figures = self.play_round(entry)
                noise = watch.noise()
                before, self.probe = self.probe, machine.probe(self.folder, PROBE_SECONDS)
                run.busy = machine.why_busy(before, noise, self.probe, self.plan.limits)
                run.machine = machine.as_json(before, noise, self.probe)
                if run.figures[turn.ERRORS]:
                    run.failed = f"the load got {run.figures[turn.ERRORS]} errors"
            except FAILURES as failure:
                run.failed = entry.failed = str(failure)
        tell(run)
        return run

    def judge(self, entry: Entry, runs: Sequence[Run]) -> None:
        why = warmth.why_cold(entry.warm_up, [sample(run.figures) for run in runs if not run.failed and not run.discarded])
        after = f"after {entry.warm_up_seconds:.0f} s"
        self.notes[entry.row.name] = f"**not steady** {after}: {why}" if why else f"steady {after}"
        for run in runs:
            run.driver = COLD if why else BENCH


def run_up_seconds(row: Row, kinds: Sequence[str]) -> int:
    """The same for all contestants, so that their idle time weighs the same. Only a fixed rate is light enough to gather."""
    of_load = client_run_up(row)
    if row.load.mode in ("java", "e2e"):
        return max(of_load, *map(shards.run_up_seconds, kinds))
    has_small_batches = row.load.mode == "produce" and "--keyed" in row.load.options
    return shards.JOURNAL_RUN_UP_SECONDS if has_small_batches and any(map(shards.Shards.of, kinds)) else of_load


def client_run_up(row: Row) -> int:
    return turn.JAVA_RUN_UP_SECONDS if row.load.mode == "java" else turn.RUN_UP_SECONDS


def sample(figures: dict[str, float]) -> warmth.Sample:
    return warmth.Sample(figures[turn.USER_CPU], figures[turn.COMPILERS])
