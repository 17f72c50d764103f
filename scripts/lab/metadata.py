"""Watches the files of a cluster's controllers: no epoch may have two leaders, and no committed batch two contents."""

import collections
import contextlib
import json
import re
import struct
import threading
import zlib
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from .cluster import Member

# Offset, length, epoch, last offset delta.
HEADER = struct.Struct(">qii7xi")
# The lines in which Ringlog and Kafka name a leader.
NAMED = (re.compile(r"the controllers have a leader.* leader=(?P<leader>\d+) epoch=(?P<epoch>\d+)"),
         re.compile(r"RaftManager id=(?P<leader>\d+)\] Completed transition to Leader\w*\(.*?\bepoch=(?P<epoch>\d+)"))


class Batch(NamedTuple):
    offset: int
    end: int
    epoch: int
    checksum: int


def folder(node: Member) -> Path:
    return node.home / "data/__cluster_metadata-0"


def batches(node: Member) -> Iterator[Batch]:
    for segment in sorted(folder(node).glob("*.log")):
        content, at = segment.read_bytes(), 0
        while at + HEADER.size <= len(content):
            offset, length, epoch, delta = HEADER.unpack_from(content, at)
            if length <= 0:
                break
            yield Batch(offset, offset + delta + 1, epoch, zlib.crc32(content[at:at + 12 + length]))
            at += 12 + length


def snapshots(node: Member) -> list[tuple[int, ...]]:
    """The end and the epoch of each, without the one of a new cluster."""
    names = (tuple(map(int, it.stem.split("-"))) for it in folder(node).glob("*.checkpoint"))
    return sorted(name for name in names if name[0] > 0)


def ballot(node: Member) -> tuple[int, int]:
    """The node's epoch, and its leader or -1."""
    try:
        state = json.loads((folder(node) / "quorum-state").read_text())
        return state["leaderEpoch"], state["leaderId"]
    except FileNotFoundError:
        return 0, -1


class Witness(threading.Thread):
    """Reads often, because snapshots replace the logs. A log is committed up to a batch at which any node's snapshot ends."""

    def __init__(self, nodes: Sequence[Member]) -> None:
        super().__init__(daemon=True)
        self.nodes, self.stopping = nodes, threading.Event()
        self.leaders: dict[int, int] = {}
        # The last readings of each log, and the ends and epochs of all snapshots.
        self.logs = {node.number: collections.deque[list[Batch]](maxlen=8) for node in nodes}
        self.snapshots: set[tuple[int, ...]] = set()
        # By each of their offsets.
        self.committed: dict[int, Batch] = {}
        self.seen: dict[int, set[Batch]] = {node.number: set() for node in nodes}
        self.faults: set[str] = set()

    def run(self) -> None:
        while not self.stopping.wait(0.5):
            for node in self.nodes:
                self.note_leader(node, *ballot(node))
                with contextlib.suppress(FileNotFoundError):
                    self.snapshots.update(snapshots(node))
                    self.logs[node.number].append(list(batches(node)))
                for log in self.logs[node.number]:
                    self.compare(node, log)

    def note_leader(self, node: Member, epoch: int, leader: int) -> None:
        if leader >= 0 and self.leaders.setdefault(epoch, leader) != leader:
            self.faults.add(f"epoch {epoch} has the leader {self.leaders[epoch]}, and for node {node.number}, {leader}")

    def compare(self, node: Member, log: list[Batch]) -> None:
        end = max((it.end for it in log if (it.end, it.epoch) in self.snapshots), default=0)
        for batch in {it for it in log if it.end <= end} - self.seen[node.number]:
            self.seen[node.number].add(batch)
            for offset in range(batch.offset, batch.end):
                if self.committed.setdefault(offset, batch) != batch:
                    self.faults.add(f"node {node.number} has committed {batch}, and another one {self.committed[offset]}")

    def end_of(self, node: Member) -> int:
        """The end of the node's batches that were compared."""
        return max((it.end for it in list(self.seen[node.number])), default=0)

    def stop(self) -> list[str]:
        """Returns the defects."""
        self.stopping.set()
        self.join()
        for node in self.nodes:
            log = node.log.read_text(errors="replace")
            for found in (it for pattern in NAMED for it in pattern.finditer(log)):
                self.note_leader(node, int(found["epoch"]), int(found["leader"]))
        counts = ", ".join(str(len(it)) for it in self.seen.values())
        print(f"{len(self.leaders)} epochs had a leader; committed batches that were compared, by controller: {counts}")
        return sorted(self.faults)
