"""A memory cgroup for each node, below the cgroup of this process, to measure the node's kernel memory."""

import contextlib
import os
import time
from collections.abc import Iterator
from pathlib import Path

MOUNT = Path("/sys/fs/cgroup")


class Cgroup:
    def __init__(self, path: Path) -> None:
        self.path, self.is_v1 = path, (path / "memory.kmem.usage_in_bytes").exists()
        self.wrapper = ["sh", "-c", 'echo $$ > "$0" && exec "$@"', str(path / "cgroup.procs")]
        if self.is_v1:
            # Version 1 counts socket memory only after a limit has been set.
            (path / "memory.kmem.tcp.limit_in_bytes").write_text(str(1 << 40))

    def slab_bytes(self) -> int:
        """Excludes cached inodes and directory entries, which grow until the machine needs the memory. Needs version 2."""
        return self.statistic("slab_unreclaimable")

    def reclaim_caches(self) -> None:
        """Needs version 1. Some cached objects stay charged, so its sum of all kernel memory cannot show a small leak."""
        (self.path / "memory.force_empty").write_text("1")

    def socket_bytes(self) -> int:
        """The minimum of several readings. Requests in transit come and go, but a leak raises the minimum."""
        readings = []
        for _ in range(20):
            readings.append(self.current_socket_bytes())
            time.sleep(0.02)
        return min(readings)

    def current_socket_bytes(self) -> int:
        return int((self.path / "memory.kmem.tcp.usage_in_bytes").read_text()) if self.is_v1 else self.statistic("sock")

    def statistic(self, name: str) -> int:
        return int(dict(line.split() for line in (self.path / "memory.stat").read_text().splitlines())[name])


@contextlib.contextmanager
def memory_cgroups(count: int) -> Iterator[list[Cgroup]]:
    """Yields an empty list if this process may not create cgroups."""
    with contextlib.ExitStack() as cleanup:
        try:
            parent = prepare_parent(cleanup)
            cgroups = [Cgroup(create(parent, str(index + 1), cleanup)) for index in range(count)]
        except OSError as error:
            print(f"Cannot create cgroups ({error}), so the kernel's memory is known only for the whole machine. "
                  "Run the trial under `systemd-run --user --scope -p Delegate=yes`.", flush=True)
            cgroups = []
        yield cgroups


def prepare_parent(cleanup: contextlib.ExitStack) -> Path:
    own = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
    if "memory" in own:
        return MOUNT / "memory" / own["memory"].lstrip("/")
    parent = MOUNT / own.get("", "").lstrip("/")
    controllers = parent / "cgroup.subtree_control"
    if "memory" not in controllers.read_text():
        # In version 2, only a cgroup without processes can enable a controller for its children.
        (create(parent, "load", cleanup) / "cgroup.procs").write_text("0")
        cleanup.callback((parent / "cgroup.procs").write_text, "0")
        controllers.write_text("+memory")
        cleanup.callback(controllers.write_text, "-memory")
    return parent


def create(parent: Path, name: str, cleanup: contextlib.ExitStack) -> Path:
    path = parent / f"ringlog-aging-{os.getpid()}-{name}"
    path.mkdir()
    cleanup.callback(remove, path)
    return path


def remove(path: Path) -> None:
    """The child processes of a killed node need a moment to exit."""
    for _ in range(50):
        with contextlib.suppress(OSError):
            return path.rmdir()
        time.sleep(0.1)
    print(f"Cannot remove the cgroup {path}, because it still has processes.")
