"""Decides if a JVM is warm. A ratio to a cold one flatters Ringlog."""

from collections.abc import Sequence
from dataclasses import dataclass
from statistics import mean, median

# The last so many runs are compared with as many before them.
RUNS = 3
DRIFT_MAX = 0.05
# The CPU time is level, too, while the compilers are busy all the time.
COMPILERS_MAX = 0.1
# A fall by more than this in the rounds shows that the warm-up has ended too early.
LATE_FALL_MAX = 0.15


@dataclass(frozen=True)
class Sample:
    """One run."""
    # For each record.
    cpu: float
    # Their share in it.
    compilers: float


def why_cold(warm_up: Sequence[Sample], rounds: Sequence[Sample] = ()) -> str:
    """Empty if the CPU time is steady."""
    if len(warm_up) < 2 * RUNS:
        return f"it had only {len(warm_up)} of the {2 * RUNS} runs that show it"
    earlier, last = (median(it.cpu for it in runs) for runs in (warm_up[-2 * RUNS:-RUNS], warm_up[-RUNS:]))
    if (compilers := mean(it.compilers for it in warm_up[-RUNS:])) > COMPILERS_MAX:
        return f"its compilers still took {compilers:.0%} of it"
    if abs(drift := last / earlier - 1) > DRIFT_MAX:
        return f"it still changed by {drift:+.0%}"
    if rounds and (fall := 1 - median(it.cpu for it in rounds) / last) > LATE_FALL_MAX:
        return f"it fell by another {fall:.0%} in the rounds"
    return ""
