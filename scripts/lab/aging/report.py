"""Stores the samples, and compares an early period with a late period."""

import json
import statistics
import time
from collections import defaultdict
from typing import TextIO

from .resources import DETAIL, Figures
from .timings import MILLISECONDS

GROWTH_MAX = 0.05
# Offsets expire after one minute. Then their tombstones must be compacted, and expire in turn.
WARM_UP_MINUTES = 4
# The source of the samples that hold the achieved rates.
LOAD = "load per second"


class Samples:
    def __init__(self, output: TextIO) -> None:
        self.output, self.begun = output, time.monotonic()
        self.series: dict[tuple[str, str], list[tuple[float, float | None]]] = defaultdict(list)

    def seconds(self) -> float:
        return time.monotonic() - self.begun

    def add(self, source: str, figures: Figures) -> None:
        now = self.seconds()
        print(json.dumps({"seconds": round(now, 1), "source": source, **figures}), file=self.output, flush=True)
        for name, value in figures.items():
            self.series[source, name].append((now, value))

    def median(self, source: str, name: str, minutes: range) -> float | None:
        values = [value for seconds, value in self.series[source, name] if value is not None and seconds // 60 in minutes]
        return statistics.median(values) if values else None

    def report(self, minutes: int) -> list[str]:
        """Prints the table, and returns the failures."""
        start = max(WARM_UP_MINUTES, minutes // 4)
        length = max(1, min(minutes // 4, (minutes - start) // 2))
        periods, failures = (range(start, start + length), range(minutes - length, minutes)), []
        print(f"\n{'median of minutes':<56}" + "".join(f"{f'{it.start} to {it.stop}':>13}" for it in periods) + "   change")
        for source, name in sorted(key for key in self.series if not key[1].startswith(DETAIL)):
            early, late = (self.median(source, name, period) for period in periods)
            problem = "" if name.endswith(MILLISECONDS) else judge(early, late, source == LOAD)
            change = f"{late / early - 1:+.1%}" if early and late is not None else ""
            print(f"{f'{source}: {name}':<56}{show(early):>13}{show(late):>13}{change:>9}  {problem.upper()}".rstrip())
            if problem:
                failures.append(f"{source}: {name} {problem}")
        return failures


def judge(early: float | None, late: float | None, is_load: bool) -> str:
    if early is None or late is None:
        return "is unknown"
    if is_load:
        # A falling load could hide a leak, and a rising load would look like one.
        return "" if early and abs(late / early - 1) <= GROWTH_MAX else "is not steady"
    return "grows" if late > early * (1 + GROWTH_MAX) else ""


def show(value: float | None) -> str:
    return "unknown" if value is None else f"{value:,.0f}" if value >= 100 else f"{value:.3g}"
