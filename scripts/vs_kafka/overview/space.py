"""Decides when a contestant's records must be deleted. At full speed, the runs of one row can fill a fast disk."""

import shutil
import time
from pathlib import Path

# The next run may be that of a much faster contestant, and the others keep their records until their own next runs.
RUNS_OF_ROOM = 8
DELETION_SECONDS_MAX = 60


def free_bytes(folder: Path) -> int:
    return shutil.disk_usage(folder).free


def is_short(free_before: int, free_after: int) -> bool:
    """True if a few more runs like this one would fill the disk."""
    return free_after < RUNS_OF_ROOM * (free_before - free_after)


def wait_for_deletion(data: Path, topic: str) -> None:
    """Both brokers rename the directories of a deleted topic, and remove them in the background."""
    deadline = time.monotonic() + DELETION_SECONDS_MAX
    while any(data.glob(f"{topic}-[0-9]*")) and time.monotonic() < deadline:
        time.sleep(0.1)
