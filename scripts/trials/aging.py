#!/usr/bin/env python3
"""Compresses months of use into an hour, and checks that the brokers' resource use does not grow with their age.

Three nodes with TLS, the schema registry and tiered storage get new connections, groups, producer ids, transactions, topics and
schemas at fixed rates. Everything expires within minutes. Each minute, node 3 restarts and leaders move. Nodes 1 and 2 never
restart, and their resources are sampled.

The trial compares the medians of the second and the last quarter of the run. It fails if a figure grows by more than 5% or is
unknown, or if the load was not steady. Latency and restart time are measured during short pauses of the load. They are
judged as ratios to a control cluster without load, because the speed of a shared host drifts by more than 5% in an hour.

--short checks in a few seconds, on one node, that closed connections leave nothing behind. It also works with a debug build.
"""

import argparse
from pathlib import Path

from lab import Failed
from lab.aging import short, trial
from lab.aging.report import WARM_UP_MINUTES
from lab.loopback import ROOT, trial_directory


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--ringlog", type=Path, help="default: target/release/ringlog, or target/debug/ringlog with --short")
    parser.add_argument("--minutes", type=int, default=60, help="default: 60")
    parser.add_argument("--scale", type=float, default=1, help="multiplies the rates of the load; default: 1")
    parser.add_argument("--samples", type=Path, default=ROOT / "target/aging.jsonl", help="default: target/aging.jsonl")
    parser.add_argument("--short", action="store_true", help="check only for leaked connections")
    options = parser.parse_args()
    binary = (options.ringlog or ROOT / "target" / ("debug" if options.short else "release") / "ringlog").resolve()
    if not binary.is_file():
        parser.error(f"{binary} does not exist: build it, or name another binary with --ringlog")
    if options.minutes < WARM_UP_MINUTES + 2:
        parser.error(f"--minutes must be at least {WARM_UP_MINUTES + 2}, because the warm-up takes {WARM_UP_MINUTES} minutes")
    with trial_directory("aging") as home:
        if options.short:
            failures = short.run(home, binary)
        else:
            options.samples.parent.mkdir(parents=True, exist_ok=True)
            failures = trial.run(home, binary, options.minutes, options.scale, options.samples)
        if failures:
            raise Failed("\n".join(f"FAILED: {failure}" for failure in failures))
    print("passed")


if __name__ == "__main__":
    main()
