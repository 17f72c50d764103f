"""An emulated cloud volume with the limits of a default gp3: ext4 on a loop device, whose file cloud_volume.c serves.

It needs root, FUSE and a C compiler.
"""

import fcntl
import itertools
import mmap
import os
import signal
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from statistics import median

from .disk import run
from .process import Failed, Process

OPERATIONS_PER_SECOND, BYTES_PER_SECOND, LATENCY_NS = 3000, 125_000_000, 1_000_000
OPERATION_BYTES_MAX = 256 * 1024
# An idle volume saves its allowance for this long, so that operations which arrive together also complete together.
BURST_NS = 10_000_000
# The image is sparse.
SIZE_BYTES = 128 << 30
QUEUE_SETTINGS = {"write_cache": "write through", "max_sectors_kb": OPERATION_BYTES_MAX // 1024, "scheduler": "none",
                  "rotational": 0, "read_ahead_kb": 128}
LOOP_CTL_ADD, LOOP_CTL_REMOVE = 0x4C80, 0x4C81
# The kernel closes the files of a ring some time after its process has exited.
RELEASE_SECONDS = 10
CHECK_SECONDS, CHECK_FILE_BYTES = 1, 32 << 20


@dataclass(frozen=True)
class Volume:
    at: Path
    device: Path
    server: Process

    def trim(self) -> None:
        """Returns the space of deleted files to the disk under the image."""
        run("sync", "--file-system", self.at)
        run("fstrim", self.at)


@contextmanager
def mounted(at: Path) -> Iterator[Volume]:
    """An empty volume at this directory. Its image is on the file system of the directory's parent."""
    if os.geteuid():
        raise Failed("an emulated cloud volume needs root")
    if at.exists() and (not at.is_dir() or at.is_mount() or any(at.iterdir())):
        raise Failed(f"cannot mount a volume at {at}: it must be an empty directory, and not a mount point")
    stack = ExitStack()
    try:
        with uninterrupted():
            volume = create(at.resolve(), stack)
        yield volume
    finally:
        with uninterrupted():
            stack.close()


@contextmanager
def uninterrupted() -> Iterator[None]:
    """Delays Ctrl-C, also for child processes, so that no step loses its cleanup."""
    before = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT, signal.SIGTERM, signal.SIGHUP})
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)


def create(at: Path, stack: ExitStack) -> Volume:
    """In the end, only the mount at `at` holds the device, the server and the image. So `umount` frees them after a SIGKILL."""
    is_new = not at.exists()
    at.parent.mkdir(parents=True, exist_ok=True)
    with ExitStack() as setup:
        home = Path(setup.enter_context(tempfile.TemporaryDirectory(prefix="volume-", dir=at.parent)))
        image, served, program = home / "image", home / "served", home / "cloud_volume"
        run("cc", "-O2", "-o", program, Path(__file__).with_suffix(".c"))
        run("truncate", "--size", SIZE_BYTES, image)
        served.touch()
        server = Process("the server of the volume", home / "log")
        stack.callback(server.kill)
        server.launch([program, image, served, OPERATIONS_PER_SECOND, BYTES_PER_SECOND, LATENCY_NS, BURST_NS],
                      start_new_session=True)
        server.wait_until(lambda: "volume ready" in server.output())
        setup.callback(run, "umount", "--lazy", served)
        sys.stderr.write(server.output().replace("volume ready\n", ""))

        device = stack.enter_context(loop_device())
        run("losetup", "--direct-io=on", device, served)
        # The kernel delays this until the file system is unmounted.
        setup.callback(run, "losetup", "--detach", device)
        for name, value in QUEUE_SETTINGS.items():
            Path("/sys/block", device.name, "queue", name).write_text(str(value))
        # A new image is all zeros, so neither mkfs nor a kernel thread (noinit_itable) needs to initialize it.
        run("mkfs.ext4", "-q", "-E", "nodiscard,lazy_itable_init=1,lazy_journal_init=1", device)
        if is_new:
            at.mkdir()
            # This also removes the mount from mount namespaces that have copied it.
            stack.callback(at.rmdir)
        run("mount", "-o", "noatime,noinit_itable,no_prefetch_block_bitmaps", device, at)
        stack.callback(run, "umount", "--lazy", at)
    (at / "lost+found").rmdir()
    return Volume(at, device, server)


@contextmanager
def loop_device() -> Iterator[Path]:
    """A new device, because the settings of a queue would stay for the next user of an existing device."""
    with open("/dev/loop-control", "rb", buffering=0) as control:
        number = fcntl.ioctl(control, LOOP_CTL_ADD, -1)
        try:
            yield Path(f"/dev/loop{number}")
        finally:
            deadline = time.monotonic() + RELEASE_SECONDS
            while time.monotonic() < deadline:
                with suppress(OSError):
                    fcntl.ioctl(control, LOOP_CTL_REMOVE, number)
                    break
                time.sleep(0.02)
            else:
                print(f"/dev/loop{number} is still in use, and its I/O fails from now on: stop its users", file=sys.stderr)


@dataclass(frozen=True)
class Writes:
    per_second: float
    median_ms: float


@dataclass(frozen=True)
class Check:
    """Synced direct writes: 4 KiB at depth 1 and at depth 32, and 256 KiB at depth 32."""
    single: Writes
    deep: Writes
    large: Writes

    def deviations(self) -> list[str]:
        # The latency includes the kernel's path and three wake-ups.
        ratios = (("latency", self.single.median_ms * 1e6 / LATENCY_NS, 1.3),
                  ("IOPS", self.deep.per_second / OPERATIONS_PER_SECOND, 1.05),
                  ("bandwidth", self.large.per_second * OPERATION_BYTES_MAX / BYTES_PER_SECOND, 1.05))
        return [f"{name} {ratio - 1:+.0%}" for name, ratio, most in ratios if not 0.95 <= ratio <= most]

    def __str__(self) -> str:
        verdict = f"FAILED ({', '.join(self.deviations())})" if self.deviations() else "passed"
        return (f"self-check {verdict}: synced 4 KiB writes reach {self.single.per_second:,.0f} IOPS with a median of "
                f"{self.single.median_ms:.2f} ms at depth 1, and {self.deep.per_second:,.0f} IOPS with {self.deep.median_ms:.1f} "
                f"ms at depth 32; 256 KiB writes reach {self.large.per_second * OPERATION_BYTES_MAX / 1e6:.0f} MB/s")


def check(volume: Volume) -> Check:
    file = os.open(volume.at, os.O_TMPFILE | os.O_WRONLY | os.O_DIRECT | os.O_DSYNC)
    try:
        # Overwrites need no commit of the file system's journal.
        os.write(file, mmap.mmap(-1, CHECK_FILE_BYTES))
        return Check(measure(file, 4096, 1), measure(file, 4096, 32), measure(file, OPERATION_BYTES_MAX, 32))
    finally:
        os.close(file)


def measure(file: int, size: int, depth: int) -> Writes:
    # The gaps keep the kernel from merging writes.
    block, offsets = mmap.mmap(-1, size), itertools.count(0, 2 * size)
    latencies: list[float] = []
    begin = time.monotonic()

    def write(_: int) -> None:
        while (start := time.monotonic()) < begin + CHECK_SECONDS:
            os.pwrite(file, block, next(offsets) % CHECK_FILE_BYTES)
            latencies.append(time.monotonic() - start)

    with ThreadPoolExecutor(depth) as threads:
        list(threads.map(write, range(depth)))
    return Writes(len(latencies) / (time.monotonic() - begin), median(latencies) * 1000)
