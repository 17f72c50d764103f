"""The settings of a row in which retention deletes segments, and the check that it does."""

from collections.abc import Mapping
from pathlib import Path

SECONDS = 300
TOPIC_SETTINGS = (f"retention.bytes={1 << 30}", f"segment.bytes={128 << 20}")
BROKER_SETTINGS = "log.retention.check.interval.ms=1000\nlog.initial.task.delay.ms=1000\n"


def oldest_segments(data: Path, topic: str, partitions: int) -> dict[int, int]:
    """The lowest base offset of each partition's files. A segment that is only renamed for deletion still counts."""
    return {number: min((int(file.name[:20]) for file in data.glob(f"{topic}-{number}/[0-9]*.log*")), default=0)
            for number in range(partitions)}


def why_not_deleted(before: Mapping[int, int], after: Mapping[int, int]) -> str:
    """Empty if each partition has lost its oldest segment."""
    kept = [number for number, offset in before.items() if after[number] <= offset]
    return f"retention deleted no segment of partitions {kept}; a slow disk needs more --retention-seconds" if kept else ""
