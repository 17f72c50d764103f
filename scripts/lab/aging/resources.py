"""Reads the resource use of a node. A figure that cannot be read is None, never 0."""

import contextlib
import os
import re
from collections import Counter
from pathlib import Path

from ..loopback import LoopbackNode, metric_sum

Figures = dict[str, float | None]
# Figures with this prefix help to explain the others, and are not judged.
DETAIL = "detail: "
STRAY = "-stray"


def read_number(path: str, label: str) -> int | None:
    with contextlib.suppress(OSError):
        if found := re.search(rf"^{label}\s+(\d+)", Path(path).read_text(), re.MULTILINE):
            return int(found[1])
    return None


def cpu_seconds(pid: int) -> float:
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def descriptor_figures(pid: int) -> Figures:
    """Counts the open files, and the polls in all rings and epoll instances. An armed poll keeps a closed socket alive."""
    targets: dict[str, str] = {}
    polls: list[int | None] = []
    with contextlib.suppress(PermissionError):
        for name in os.listdir(f"/proc/{pid}/fd"):
            with contextlib.suppress(FileNotFoundError):
                targets[name] = os.readlink(f"/proc/{pid}/fd/{name}")
                if targets[name] in ("anon_inode:[io_uring]", "anon_inode:[eventpoll]"):
                    polls.append(armed_polls(Path(f"/proc/{pid}/fdinfo/{name}"), "io_uring" in targets[name]))
    return {"file descriptors": len(targets) or None,
            "armed polls": sum(filter(None, polls)) if polls and None not in polls else None}


def armed_polls(fdinfo: Path, is_ring: bool) -> int | None:
    # The kernel omits the list while the ring is locked.
    for _ in range(100):
        text = fdinfo.read_text()
        if not is_ring or "PollList" in text:
            return len(re.findall(r"^(?: +op=|tfd:)", text, re.MULTILINE))
    return None


def disk_use(root: Path) -> tuple[Counter[str], Counter[str]]:
    """The allocated KiB and the number of files and directories, by topic."""
    kib, files = Counter[str](), Counter[str]()
    for directory, _, names in os.walk(root):
        topic = STRAY if directory.endswith(STRAY) else os.path.relpath(directory, root).partition("-")[0]
        for name in [".", *names]:
            with contextlib.suppress(FileNotFoundError):
                kib[topic] += os.lstat(f"{directory}/{name}").st_blocks // 2
                files[topic] += 1
    return kib, files


def disk_figures(node: LoopbackNode) -> Figures:
    """Stray directories are judged separately, because only an operator deletes them."""
    kib, files = disk_use(node.data)
    figures: Figures = {"stray directories, KiB": kib.pop(STRAY, 0), "stray directories, files": files.pop(STRAY, 0)}
    for topic in kib:
        figures |= {f"{DETAIL}KiB of {topic}": kib[topic], f"{DETAIL}files of {topic}": files[topic]}
    return {**figures, "disk blocks, KiB": kib.total() or None, "files": files.total() or None}


def node_figures(node: LoopbackNode) -> Figures:
    status = f"/proc/{node.pid}/status"
    return {
        "RSS, KiB": read_number(status, "VmRSS:"), "anonymous RSS, KiB": read_number(status, "RssAnon:"),
        "threads": read_number(status, "Threads:"), **descriptor_figures(node.pid), **disk_figures(node),
        f"{DETAIL}huge pages, KiB": read_number(f"/proc/{node.pid}/smaps_rollup", "AnonHugePages:"),
        f"{DETAIL}page tables, KiB": read_number(status, "VmPTE:"),
        f"{DETAIL}CPU seconds": cpu_seconds(node.pid),
    }


def metric_figures(node: LoopbackNode) -> Figures:
    try:
        series = node.metrics()
    except OSError:
        series = []
    names = ["ringlog_record_cache_bytes", "ringlog_remote_cache_bytes", "ringlog_connections", "ringlog_partitions"]
    names += [line.rpartition(" ")[0] for line in series if line.startswith(("ringlog_limit_used", "ringlog_memory"))]
    return {"metric series": len(series) or None, "items omitted from metrics": metric_sum(series, "ringlog_metrics_omitted"),
            **{DETAIL + name: metric_sum(series, name) for name in names}}


def kernel_figures(slab_kib: float | None, socket_kib: float | None) -> Figures:
    """Only the sum is judged. Sockets hold a few pages of requests in transit, so 5% of that alone is less than one page."""
    total = None if slab_kib is None or socket_kib is None else slab_kib + socket_kib
    return {"slab and socket memory, KiB": total, f"{DETAIL}slab, KiB": slab_kib, f"{DETAIL}socket memory, KiB": socket_kib}


def machine_figures() -> Figures:
    pages = read_number("/proc/net/sockstat", "TCP:.* mem")
    return kernel_figures(read_number("/proc/meminfo", "SUnreclaim:"), pages and pages * os.sysconf("SC_PAGE_SIZE") / 1024)
