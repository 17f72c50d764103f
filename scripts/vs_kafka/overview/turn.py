"""Runs one load on one contestant, and turns the counters into figures."""

import json
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from lab import cloud_volume

from ..loads import failure
from . import rows
from .meter import BUSY_FIELD, FLUSHES_FIELD, WRITES_FIELD, Cpu, Meter
from .rows import Row
from .sites import CERTIFICATES, Programs, Site

# The time limit for preparing and ending a run, in addition to its own time.
SLACK_SECONDS = 300
# The seconds of each turn that do not count: connections and fetch sessions begin.
RUN_UP_SECONDS = 1
# The JVM of the Java clients compiles meanwhile.
JAVA_RUN_UP_SECONDS = 20
# Several periods of the journal's write-back and checkpoints.
STEADY_RUN_UP_SECONDS = 20
# The shortest measurement after such a run-up. A shorter one could fall between two write-backs.
STEADY_SECONDS_MIN = 10
# The records of 1 KiB that a consumer reads again and again. They fit into the floor's memory.
FILLED_RECORDS = 200_000

ERRORS, COMPILERS = "errors", "share of the JVM's compilers in the CPU time"
# Without the work after the end of the load.
RUNNING_CPU = "broker CPU while the load runs, µs a record"
USER_CPU = "the same outside the kernel"

Document = dict[str, Any]


@dataclass(frozen=True)
class Ending:
    """The brokers' counters after their last turn. With them, work that was put off counts however late it is done."""
    written: int
    # None if the brokers also work while they are idle.
    cpu: float | None

    def excluding(self, written: int, cpu: float) -> "Ending":
        """The same ending, except that this later work does not count for the next turn."""
        return Ending(self.written + written, None if self.cpu is None else self.cpu + cpu)

    def deferred_cpu(self, now: float, run_up: int) -> float:
        """The CPU time since then that counts for the next turn. After a long run-up, the measurement already includes
        periodic work, and this time would only be that of idling through the long turns of all other contestants."""
        return 0 if self.cpu is None or run_up >= STEADY_RUN_UP_SECONDS else now - self.cpu


@dataclass
class Player:
    """A row on a contestant."""
    programs: Programs
    site: Site
    row: Row
    folder: Path

    def bench(self, mode: str) -> list[object]:
        load = self.row.load
        words: list[object] = [self.programs.ringlog, "bench", mode, "--json", "--live", "--topic", self.row.name,
                               "--bootstrap-server", self.site.tls_address if load.has_tls else self.site.address]
        if load.has_tls:
            config = self.folder / "tls.properties"
            config.write_text(f"security.protocol=SSL\nssl.truststore.location={CERTIFICATES / 'authority.pem'}\n")
            words += ["--command-config", config]
        return words

    def command(self, run_up: int, seconds: int) -> list[object]:
        load = self.row.load
        if load.mode == "java":
            # The optimizing compiler would take a core from the broker for the whole turn.
            return ["java", "-XX:TieredStopAtLevel=1", "-cp", self.programs.jars / "*", Path(__file__).with_name("JavaLoad.java"),
                    self.site.address, self.row.name, load.producers, *load.options, run_up, seconds]
        words = [*load.options, "--warm-up", run_up, "--duration", seconds]
        if load.mode == "commits":
            return [self.programs.floor, "commits", "--bootstrap-server", self.site.address, "--topic", self.row.name,
                    "--groups", load.groups, *words]
        if load.mode != "consume":
            words += ["--producers", load.producers]
        if load.mode == "e2e":
            words += ["--consumers", load.groups]
        if load.idle_partitions:
            words += ["--idle-partitions", load.idle_partitions]
        return [*self.bench(load.mode), "--partitions", load.partitions, *words]

    def fill(self) -> None:
        if self.row.load.mode == "consume":
            call([*self.bench("produce"), "--batch-size", 65536, "--records", FILLED_RECORDS], 0, lambda _: None)

    def play(self, meter: Meter, run_up: int, seconds: int, last: Ending | None = None) -> dict[str, float]:
        marks: dict[str, Cpu] = {}
        operations: dict[str, dict[str, int]] = {}
        times: dict[str, float] = {}

        def mark(phase: str) -> None:
            times[phase], marks[phase] = time.monotonic(), meter.cpu()
            for figure, field in ((rows.WRITES, WRITES_FIELD), (rows.FLUSHES, FLUSHES_FIELD)):
                if (count := meter.device_counter(field)) is not None:
                    operations.setdefault(figure, {})[phase] = count

        before, busy_ms = meter.written(), meter.device_counter(BUSY_FIELD) or 0
        late_bytes = before.brokers - last.written if last else 0
        between = last.deferred_cpu(meter.cpu().brokers, run_up) if last else 0
        command = self.command(run_up, seconds)
        *live, result = call(command, run_up + seconds, mark)
        if meter.volumes or rows.SUSTAINED in self.row.figures:
            times["drained"] = meter.drain()
        else:
            meter.settle()
        settled, after = meter.cpu(), meter.written()
        if not counted(result["totals"])["records"]:
            raise failure(f"no record has arrived; errors: {result['errors']}", command)
        # The work after the end is for the records of the run-up, too.
        records = sum(counted(second["flows"])["records"] for second in live)
        share = min(1, counted(result["totals"])["records"] / records) if records else seconds / (run_up + seconds)
        found = figures(result, marks["measuring"], marks["measured"], settled, share, between)
        for figure, counts in operations.items():
            found[figure] = (counts["measured"] - counts["measuring"]) / result["measured_s"]
        if produced := sum(second["flows"].get("produce", {}).get("bytes", 0) for second in live):
            found[rows.DISK] = (after.brokers - before.brokers + late_bytes) / produced
            if after.device is not None and before.device is not None:
                found[rows.MACHINE_DISK] = (after.device - before.device + late_bytes) / produced
            if rows.SUSTAINED in self.row.figures:
                # A broker must not gain by writing during the turns of the others.
                late_seconds = late_bytes / cloud_volume.BYTES_PER_SECOND if meter.volumes else 0
                elapsed = run_up + times["drained"] - times["measuring"] + late_seconds
                found[rows.SUSTAINED] = sustained(produced, elapsed, found.get(rows.MACHINE_DISK, 1))
                if meter.volumes:
                    # The kernel starts Kafka's writeback late, so its volume is idle for much of a short load.
                    busy = ((meter.device_counter(BUSY_FIELD) or 0) - busy_ms) / 1000 + late_seconds
                    found[rows.OVERLAPPED] = found[rows.SUSTAINED] * elapsed / max(run_up + result["measured_s"], busy)
        return found


def measured_seconds(run_up: int, wanted: int) -> int:
    return max(wanted, STEADY_SECONDS_MIN) if run_up >= STEADY_RUN_UP_SECONDS else wanted


def sustained(produced: int, seconds: float, device_bytes_per_byte: float) -> float:
    """MB/s. Records that were deleted before they left the page cache do not count."""
    return produced * min(1, device_bytes_per_byte) / seconds / 1e6


def counted(flows: Document) -> Document:
    """The flow whose records the costs are divided by: the consumers', if there are any."""
    kinds = ("end-to-end", "consume", "produce", "commit")
    return next((flows[kind] for kind in kinds if kind in flows), {"records": 0})


def figures(result: Document, begin: Cpu, end: Cpu, settled: Cpu, share: float, between: float = 0) -> dict[str, float]:
    """`share` of the time from `end` to `settled`, and of that `between` two turns, belongs to the measured records."""
    flow, running = counted(result["totals"]), end.brokers - begin.brokers
    own = running + share * (settled.brokers - end.brokers + between)
    machine = end.machine - begin.machine + share * (settled.machine - end.machine + between)
    found = {rows.CPU: own * 1e6 / flow["records"], rows.MACHINE_CPU: machine * 1e6 / flow["records"],
             rows.RATE: flow["records"] / result["measured_s"]}
    if flow["bytes"]:
        found |= {rows.MB: flow["mb_per_s"], rows.CPU_GB: own * 1e9 / flow["bytes"],
                  rows.MACHINE_CPU_GB: machine * 1e9 / flow["bytes"]}
    if machine < own:  # Some kernels count more idle time than there was.
        found = {name: value for name, value in found.items() if name not in (rows.MACHINE_CPU, rows.MACHINE_CPU_GB)}
    if "end-to-end" in result["totals"]:
        found |= {rows.P50: flow["latency_ms"]["p50"], rows.P99: flow["latency_ms"]["p99"]}
    elif "produce" in result["totals"]:
        found[rows.ACK_P99] = flow["latency_ms"]["p99"]
    return found | {RUNNING_CPU: running * 1e6 / flow["records"], ERRORS: sum(result["errors"].values()),
                    USER_CPU: (end.user - begin.user) * 1e6 / flow["records"],
                    COMPILERS: (end.compilers - begin.compilers) / running if running else 0}


def call(command: Sequence[object], seconds: int, hear: Callable[[str], None]) -> list[Document]:
    """The lines of JSON from a load generator. `hear` gets the start and the end of the measurement at once."""
    told = ""
    with tempfile.TemporaryFile("w+") as out:
        with subprocess.Popen(list(map(str, command)), stdout=out, stderr=subprocess.PIPE, text=True) as tool:
            limit = threading.Timer(seconds + SLACK_SECONDS, tool.kill)
            limit.start()
            try:
                for line in tool.stderr or ():
                    told += line
                    if line in ("measuring\n", "measured\n"):
                        hear(line.strip())
                tool.wait()
            finally:
                limit.cancel()
                tool.kill()
        out.seek(0)
        documents = [json.loads(line) for line in out if line.endswith("\n")]
    if not documents or "totals" not in documents[-1]:
        raise failure(told, command)
    return documents
