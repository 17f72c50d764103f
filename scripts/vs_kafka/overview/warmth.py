"""Decides if a JVM is warm. A ratio to a cold one flatters Ringlog.

Only the time outside the kernel counts. Compilers change nothing else, and at full speed the kernel's share may triple
from one run to the next.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from statistics import mean, median

# The last so many runs are compared with as many before them.
RUNS = 3
# Warming only lowers the time, so a small rise is the machine's noise.
FALL_MAX, RISE_MAX = 0.05, 0.15
# The CPU time is level, too, while the compilers are busy all the time.
COMPILERS_MAX = 0.1
# A fall by more than this in the rounds shows that the warm-up has ended too early.
LATE_FALL_MAX = 0.15
# A rise by more than this shows that something has disturbed them.
LATE_RISE_MAX = 0.5


@dataclass(frozen=True)
class Sample:
    """One run."""
    # For each record, outside the kernel.
    cpu: float
    # Their share in all CPU time.
    compilers: float


def why_cold(warm_up: Sequence[Sample], rounds: Sequence[Sample] = ()) -> str:
    """Empty if the CPU time is steady."""
    if len(warm_up) < 2 * RUNS:
        return f"it had only {len(warm_up)} of the {2 * RUNS} runs that show it"
    earlier, last = (median(it.cpu for it in runs) for runs in (warm_up[-2 * RUNS:-RUNS], warm_up[-RUNS:]))
    if (compilers := mean(it.compilers for it in warm_up[-RUNS:])) > COMPILERS_MAX:
        return f"its compilers still took {compilers:.0%} of it"
    if not (1 - FALL_MAX) * earlier <= last <= (1 + RISE_MAX) * earlier:
        return f"it still changed by {last / earlier - 1:+.0%}"
    if rounds and (compilers := median(it.compilers for it in rounds)) > COMPILERS_MAX:
        return f"its compilers took {compilers:.0%} of it in the rounds"
    level = min(earlier, last)
    late = median(it.cpu for it in rounds) if rounds else level
    if not (1 - LATE_FALL_MAX) * level <= late <= (1 + LATE_RISE_MAX) * level:
        return f"it changed by {late / level - 1:+.0%} in the rounds"
    return ""
