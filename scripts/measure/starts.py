#!/usr/bin/env python3
"""Measures the start after a kill and after a power cut under load, until the line `ringlog ready`. This needs root.

The broker runs on a new file system in a file. That is mounted again before the start, so its page cache is empty.
"""

import argparse
import fcntl
import os
import struct
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from lab import Failed, Ringlog

SMALL = ("--keyed", "--batches-per-request", "64", "--record-size", "512", "--batch-size", "4096", "--producers", "8")
LARGE = ("--batches-per-request", "6", "--batch-size", "65536")
LOADS = {
    "small-1000": (*SMALL, "--partitions", "1000", "--acks", "all", "--idempotence"),
    "small-100": (*SMALL, "--partitions", "100", "--acks", "all", "--idempotence"),
    "large-6": (*LARGE, "--partitions", "6", "--acks", "all", "--idempotence"),
    "large-6-acks-1": (*LARGE, "--partitions", "6", "--acks", "1"),
    "large-1000-acks-1": (*LARGE, "--partitions", "1000", "--acks", "1"),
}
# EXT4_IOC_SHUTDOWN, which XFS knows too, with the flag that drops all that is not written yet.
SHUT_DOWN, WITHOUT_FLUSH = 0x8004587D, 2


def run(*command: object) -> str:
    return subprocess.run(list(map(str, command)), check=True, stdout=subprocess.PIPE, text=True).stdout.strip()


def unmount(at: Path) -> None:
    """The kernel closes the files of a ring some time after its process has ended."""
    for _ in range(600):
        if subprocess.run(["umount", at], check=False, stderr=subprocess.DEVNULL).returncode == 0:
            return
        time.sleep(0.1)
    raise Failed(f"{at} is still in use")


@contextmanager
def disk(home: Path, file_system: str) -> Iterator[str]:
    """A device that is mounted at the data directory. It bypasses the page cache of its file."""
    image, at = home / "disk", home / "data"
    run("truncate", "--size", "64G", image)
    run(f"mkfs.{file_system}", "-q", image)
    device = run("losetup", "--find", "--show", "--direct-io=on", image)
    try:
        at.mkdir()
        run("mount", device, at)
        yield device
    finally:
        if at.is_mount():
            unmount(at)
        run("losetup", "--detach", device)


def cut_power(at: Path) -> None:
    directory = os.open(at, os.O_RDONLY)
    fcntl.ioctl(directory, SHUT_DOWN, struct.pack("I", WITHOUT_FLUSH))
    os.close(directory)


def measure(options: argparse.Namespace, home: Path, load: str, crash: str) -> str:
    data, broker = home / "data", Ringlog(str(home), options.ringlog)
    with disk(home, options.file_system) as device:
        try:
            broker.start()
            command = [options.ringlog, "bench", "produce", "--bootstrap-server", broker.address, "--topic", "t", *LOADS[load]]
            with subprocess.Popen([*command, "--duration", "3600"], stdout=subprocess.DEVNULL, stderr=subprocess.PIPE) as bench:
                time.sleep(options.seconds)
                if bench.poll() is not None:
                    raise Failed(f"the load has ended early: {bench.communicate()[1].decode()}")
                if crash == "power cut":
                    cut_power(data)
                broker.kill()
                bench.kill()
            unmount(data)
            run("mount", device, data)
            begun = time.monotonic()
            broker.start()
            seconds = time.monotonic() - begun
            if "offline" in broker.output():
                raise Failed(f"a partition is offline:\n{broker.output()[-3000:]}")
            broker.stop()
            size = sum(it.stat().st_size for it in data.glob("t-*/*.log"))
            return f"{load:18} {crash:10} {size / 1e9:5.1f} GB {seconds:6.2f} s"
        finally:
            broker.kill()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("ringlog", type=Path, help="the binary")
    parser.add_argument("--only", nargs="+", choices=LOADS, default=list(LOADS), help="some of the loads")
    parser.add_argument("--seconds", type=float, default=20, help="of load before each crash")
    parser.add_argument("--file-system", choices=("ext4", "xfs"), default="ext4")
    options = parser.parse_args()
    if os.geteuid() != 0:
        sys.exit("only root may mount file systems")
    for load in options.only:
        for crash in ("kill", "power cut"):
            with tempfile.TemporaryDirectory() as home:
                print(measure(options, Path(home), load, crash), flush=True)


if __name__ == "__main__":
    main()
