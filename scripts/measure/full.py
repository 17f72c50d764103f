#!/usr/bin/env python3
"""Measures a full broker: its start after a clean shutdown and its idle memory, beside Kafka on the same directory.

One partition gets real records, and the others get copies of its files. Their indexes are complete, but their segments are sparse
files with only the first and the last batches. So a terabyte needs about 7 GB.

With --fill, it instead measures how much of a new ext4 file system records can use. That needs root.
"""

import argparse
import re
import shutil
import subprocess
import tempfile
import time
from pathlib import Path

from lab import Disk, Failed, Node, Process, Ringlog

TOPIC = "full"
# Each batch of this size gets an index entry, which is the worst case with Kafka's default interval.
RECORD_BYTES = 4100
COPIED_END_BYTES = 64 << 10
IDLE_SECONDS = 15


def produce(ringlog: Path, address: str, *flags: object) -> subprocess.CompletedProcess[str]:
    command = [ringlog, "bench", "produce", "--bootstrap-server", address, "--topic", TOPIC, *flags]
    return subprocess.run(list(map(str, command)), check=False, capture_output=True, text=True)


def grow_topic(address: str, partitions: int) -> None:
    """As in Kafka, a new topic can have at most 9,999 partitions."""
    from confluent_kafka.admin import AdminClient, NewPartitions  # type: ignore[attr-defined, unused-ignore]

    admin = AdminClient({"bootstrap.servers": address, "log_level": 0})
    admin.create_partitions([NewPartitions(TOPIC, partitions)])[TOPIC].result()


def create_first_partition(node: Node, partitions: int, segment_bytes: int) -> None:
    node.start("ringlog")
    done = produce(node.ringlog, node.address, "--partitions", 1, "--record-size", RECORD_BYTES, "--batch-size", RECORD_BYTES,
                   "--acks", 1, "--records", segment_bytes // RECORD_BYTES)
    if done.returncode:
        raise Failed(done.stderr)
    grow_topic(node.address, partitions)
    node.stop()


def copy_file(source: str, target: str) -> None:
    if not source.endswith(".log"):
        shutil.copy(source, target)
        return
    with open(source, "rb") as segment, open(target, "wb") as copy:
        copy.write(segment.read(COPIED_END_BYTES))
        copy.seek(segment.seek(-COPIED_END_BYTES, 2))
        copy.write(segment.read())


def copy_first_partition(data: Path, partitions: int) -> None:
    for number in range(1, partitions):
        shutil.copytree(data / f"{TOPIC}-0", data / f"{TOPIC}-{number}", copy_function=copy_file,
                        ignore=shutil.ignore_patterns("*waypoints*"))
    for name in ("recovery-point-offset-checkpoint", "replication-offset-checkpoint"):
        end = re.findall(rf"^{TOPIC} 0 (\d+)$", (data / name).read_text(), re.MULTILINE)[0]
        (data / name).write_text(f"0\n{partitions}\n" + "".join(f"{TOPIC} {it} {end}\n" for it in range(partitions)))
    subprocess.run(["sync", "--file-system", data], check=True)


def memory_mib(broker: Process, field: str) -> int:
    assert broker.process
    return int(re.findall(rf"{field}:\s+(\d+)", Path(f"/proc/{broker.process.pid}/status").read_text())[0]) >> 10


def measure_start(node: Node, kind: str, after: str) -> None:
    begun = time.monotonic()
    node.start(kind)
    seconds = time.monotonic() - begun
    time.sleep(IDLE_SECONDS)
    for line in re.findall(r"^\S+ +ERROR .*", node.output(), re.MULTILINE)[:3]:
        print(line)
    anonymous, resident = memory_mib(node, "RssAnon"), memory_mib(node, "VmRSS")
    # Polling Kafka's long log slows its start down.
    start = f"start in {seconds:.2f} s, " if kind == "ringlog" else ""
    # The segments are sparse, so their blocks say nothing.
    disk = sum(it.stat().st_blocks for it in (node.home / "data").rglob("*") if it.suffix != ".log") >> 11
    segments = sum(it.stat().st_size for it in (node.home / "data").glob("*/*.log")) >> 20
    print(f"{kind} after {after}: {start}{anonymous} MiB anonymous, {resident} MiB resident, "
          f"{segments} MiB of segments, {disk} MiB of other files", flush=True)


def measure_memory(options: argparse.Namespace, home: str) -> None:
    # The scrubber would report the holes as damage.
    node = Node(home, options.ringlog, [options.jars], settings="ringlog.scrub.interval.ms=0\n")
    node.jvm = ("-Xmx1g",)
    try:
        create_first_partition(node, options.partitions, options.megabytes * 10**6)
        copy_first_partition(node.home / "data", options.partitions)
        for _ in range(2):
            measure_start(node, "ringlog", "a clean shutdown")
            node.stop()
        measure_start(node, "ringlog", "a clean shutdown")
        node.end("killed")
        measure_start(node, "ringlog", "a kill")
        node.stop()
        if options.jars:
            measure_start(node, "kafka", "a clean shutdown")
    finally:
        node.kill()


def measure_fill(options: argparse.Namespace, home: str) -> None:
    broker = Ringlog(home, options.ringlog)
    disk = Disk(broker.home / "image", broker.home / "data", options.fill)
    try:
        # The blocks that ext4 keeps for root count, because the broker runs as root.
        usage = shutil.disk_usage(disk.at)
        broker.start()
        if options.partitions > 1:
            subprocess.run([options.ringlog, "topic", "create", TOPIC, "--bootstrap-server", broker.address], check=True)
            grow_topic(broker.address, options.partitions)
        while "out of disk space" not in broker.output():
            done = produce(options.ringlog, broker.address, "--partitions", options.partitions, "--batch-size", 65536,
                           "--batches-per-request", 8, "--acks", 1, "--warm-up", 0, "--duration", 5, "--timeout", 60)
            if done.returncode and "out of disk space" not in broker.output():
                raise Failed(done.stderr)
        broker.kill()
        stored = sum(used_bytes(it) for it in disk.at.glob(f"{TOPIC}-*/*.log"))
        print(f"{options.partitions} partitions: records fill {stored / (usage.total - usage.used):.1%} of the file system")
    finally:
        broker.kill()
        disk.unmount()


def used_bytes(segment: Path) -> int:
    """The size of the batches, without the reserved space after them."""
    end = 0
    with open(segment, "rb", buffering=0) as file:
        while length := int.from_bytes(file.read(12)[8:], "big"):
            end = file.seek(length, 1)
    return min(end, segment.stat().st_size)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("ringlog", type=Path, help="the binary")
    parser.add_argument("--jars", type=Path, help="a directory with Kafka's jars")
    parser.add_argument("--partitions", type=int, default=10_000)
    parser.add_argument("--megabytes", type=int, default=100, help="in the active segment of each partition")
    parser.add_argument("--fill", metavar="SIZE", help="of the file system, such as 20G")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as home:
        (measure_fill if options.fill else measure_memory)(options, home)


if __name__ == "__main__":
    main()
