"""How far a broker has followed a change of its load."""

import re
from collections.abc import Sequence
from statistics import mean

STEADY_SHARE = 0.9
# The throughput must also hold on average for this long, so that a burst into empty buffers does not count.
HOLD_SECONDS = 1


class Moves:
    """Follows the broker's log. A busy partition belongs on shard `home % size` of the active set."""

    def __init__(self, homes: Sequence[int], topic_prefix: str) -> None:
        """`homes` has the number of partitions that each shard has at the start."""
        self.homes, self.topic_prefix = homes, topic_prefix
        self.size = self.size_before = len(homes)
        # The moves since the last change of the size, and those that it calls for.
        self.done = self.due = 0
        # False once the size has changed during moves. `due` is unknown from then on.
        self.is_exact = True

    def read(self, line: str) -> None:
        if found := re.search(r"changed the number of active cores.* to=(\d+)", line):
            self.is_exact &= self.done == self.due
            self.size_before, self.size, self.done = self.size, int(found[1]), 0
            self.due = sum(count for home, count in enumerate(self.homes) if home % self.size != home % self.size_before)
        elif f"moved a partition to another core partition={self.topic_prefix}" in line:
            self.done += 1

    def are_under_way(self) -> bool:
        return self.is_exact and 0 < self.done < self.due


def seconds_to_steady(rates: Sequence[tuple[float, float]], steady: float) -> float | None:
    """The end of the first interval at 90% of `steady`. `rates` has the end and the rate of each interval."""
    for end, rate in rates:
        held = mean(later for at, later in rates if end <= at <= end + HOLD_SECONDS)
        if min(rate, held) >= STEADY_SHARE * steady > 0:
            return end
    return None
