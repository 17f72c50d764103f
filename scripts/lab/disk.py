"""A file system whose power can be cut. It needs root."""

import fcntl
import os
import struct
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

from .process import LIMIT, Failed

# The request EXT4_IOC_SHUTDOWN, and its flag that drops all parts of the journal that are not written yet.
SHUTDOWN, NO_LOG_FLUSH = 0x8004587d, 2


class Disk:
    """ext4 in a sparse file."""

    def __init__(self, image: Path, at: Path, size: str = "8G") -> None:
        self.image, self.at = image, at
        at.mkdir()
        run("mkfs.ext4", "-q", image, size)
        self.mount()
        (at / "lost+found").rmdir()

    def mount(self) -> None:
        run("mount", "-o", "loop", self.image, self.at)

    def unmount(self) -> None:
        # The kernel closes the files of a ring some time after its process has ended.
        self.wait_until(lambda: subprocess.run(["umount", self.at], check=False, stderr=subprocess.DEVNULL).returncode == 0)
        # The mount namespace of that process lasts as long. Until then, a new mount would get the file system without power.
        self.wait_until(lambda: not run("losetup", "--associated", self.image))

    def wait_until(self, is_free: Callable[[], bool]) -> None:
        deadline = time.monotonic() + LIMIT
        while not is_free():
            if time.monotonic() > deadline:
                raise Failed(f"{self.at} is still in use after {LIMIT} s")
            time.sleep(0.01)

    def sync(self) -> None:
        run("sync", "--file-system", self.at)

    def cut_power(self) -> None:
        """Drops all that is not synced. The files are unusable until the next mount."""
        directory = os.open(self.at, os.O_RDONLY)
        fcntl.ioctl(directory, SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))
        os.close(directory)


def run(*command: object) -> str:
    done = subprocess.run(list(map(str, command)), check=False, capture_output=True, text=True)
    if done.returncode:
        raise Failed(f"{command[0]}: {done.stderr[-2000:]}")
    return done.stdout
