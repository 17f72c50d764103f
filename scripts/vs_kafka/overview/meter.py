"""The counters of a contestant and of the machine."""

import contextlib
import ctypes
import os
import time
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from .. import process

SECTOR_BYTES = 512
# The completed writes, which include flushes, and the written sectors in the statistics of a block device.
WRITES_FIELD, SECTORS_FIELD = 4, 6
# The milliseconds with an operation in flight.
BUSY_FIELD = 9
# The completed flushes of the device's write cache.
FLUSHES_FIELD = 15
# After a load, brokers have finished when they write nothing for a pause, or after so many pauses.
PAUSE_SECONDS, PAUSES_MAX = 0.1, 30
# A device that gets less in a pause is idle: Kafka's metadata log never rests. A slow device may need many pauses.
IDLE_BYTES_MAX, DRAIN_PAUSES_MAX = 64 << 10, 600


@dataclass(frozen=True)
class Cpu:
    """Seconds."""
    brokers: float
    # The part of `brokers` in the compiler threads of JVMs.
    compilers: float
    # All busy time, with the load generator and the kernel's threads, but without the contestants that wait.
    machine: float
    # The part of `brokers` outside the kernel.
    user: float = 0


@dataclass(frozen=True)
class Written:
    """Bytes."""
    brokers: int
    # With those of the file system, but without the contestants that wait. None if the directory is not on a block device.
    device: int | None


@dataclass(frozen=True)
class Meter:
    brokers: Sequence[int]
    waiting: Sequence[int]
    folder: Path
    # The mount points of volumes that only these brokers use. They count instead of the device of `folder`.
    volumes: Sequence[Path] = ()

    def cpu(self) -> Cpu:
        return Cpu(sum(map(process.cpu_clock, self.brokers)), sum(map(compiler_seconds, self.brokers)),
                   busy_seconds() - sum(map(process.cpu_clock, self.waiting)), sum(map(user_seconds, self.brokers)))

    def written(self) -> Written:
        own, others = (sum(map(written_bytes, pids)) for pids in (self.brokers, self.waiting))
        sectors = self.device_counter(SECTORS_FIELD)
        return Written(own, None if sectors is None else sectors * SECTOR_BYTES - (0 if self.volumes else others))

    def device_counter(self, field: int) -> int | None:
        devices = [folder.stat().st_dev for folder in self.volumes or [self.folder]]
        files = [Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat") for device in devices]
        counters = [file.read_text().split() if file.exists() else [] for file in files]
        # Older kernels have fewer fields.
        return sum(int(it[field]) for it in counters) if all(field < len(it) for it in counters) else None

    def drain(self) -> float:
        """Like `settle`, but it syncs at once. Returns the monotonic time at which all data was on the devices."""
        for _ in range(DRAIN_PAUSES_MAX):
            for folder in self.volumes or [self.folder]:
                sync_file_system(folder)
            synced, before = time.monotonic(), self.written()
            time.sleep(PAUSE_SECONDS)
            after = self.written()
            on_volumes = (after.device or 0) - (before.device or 0) if self.volumes else 0
            if max(after.brokers - before.brokers, on_volumes) <= IDLE_BYTES_MAX:
                break
        return synced

    def settle(self) -> None:
        """Waits for the writes that were put off, by the brokers or by the page cache."""
        for _ in range(PAUSES_MAX):
            before = self.written().brokers
            time.sleep(PAUSE_SECONDS)
            if self.written().brokers == before:
                break
        os.sync()


def sync_file_system(folder: Path) -> None:
    directory = os.open(folder, os.O_RDONLY)
    try:
        if ctypes.CDLL(None, use_errno=True).syncfs(directory):
            raise OSError(ctypes.get_errno(), f"cannot sync {folder}: {os.strerror(ctypes.get_errno())}")
    finally:
        os.close(directory)


def busy_seconds() -> float:
    """The time in which the cores worked, from an arbitrary start. The scheduler counts it exactly, but only version 1 of cgroups
    shows that. Otherwise it is the time that is not idle: the busy times in /proc/stat are sampled, with a clock that a load of a
    fixed rate can be in step with."""
    with contextlib.suppress(OSError):
        return int(Path("/sys/fs/cgroup/cpuacct/cpuacct.usage").read_text()) / 1e9
    idle, io_wait = map(int, Path("/proc/stat").read_text().split()[4:6])
    return (os.cpu_count() or 1) * time.monotonic() - (idle + io_wait) / process.TICKS_PER_SECOND


def written_bytes(pid: int) -> int:
    return int(process.parse_named(Path(f"/proc/{pid}/io").read_text(), "write_bytes"))


def user_seconds(pid: int) -> float:
    return float(process.parse_stat(Path(f"/proc/{pid}/stat").read_text()).user)


def compiler_seconds(pid: int) -> float:
    seconds = 0.0
    for path in Path(f"/proc/{pid}/task").glob("*/stat"):
        with contextlib.suppress(OSError):  # The thread has ended.
            if " CompilerThre)" in (text := path.read_text()):
                stat = process.parse_stat(text)
                seconds += stat.user + stat.system
    return seconds
