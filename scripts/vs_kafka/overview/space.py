"""Decides when a contestant's records must be deleted. At full speed, the runs of one row can fill a fast disk."""

import shutil
import time
from dataclasses import dataclass
from pathlib import Path

# A contestant's records are deleted only after its own run, so the runs of all others must fit in between.
RUNS_OF_ROOM = 8
DELETION_SECONDS_MAX = 60
# Ringlog writes journaled records to their segments after five seconds. An earlier deletion would save it that work.
WRITE_BACK_SECONDS = 7


def free_bytes(folder: Path) -> int:
    return shutil.disk_usage(folder).free


@dataclass
class Usage:
    """The disk space that the runs of one row take."""
    largest_run_bytes: int = 0

    def is_short_after_run(self, free_before: int, free_after: int) -> bool:
        """Notes a run, and returns True if a few more runs of the fastest contestant would fill the disk."""
        self.largest_run_bytes = max(self.largest_run_bytes, free_before - free_after)
        return free_after < RUNS_OF_ROOM * self.largest_run_bytes


def wait_for_deletion(data: Path, topic: str) -> None:
    """Both brokers rename the directories of a deleted topic, and remove them in the background."""
    deadline = time.monotonic() + DELETION_SECONDS_MAX
    while any(data.glob(f"{topic}-[0-9]*")) and time.monotonic() < deadline:
        time.sleep(0.1)
