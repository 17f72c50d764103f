#!/usr/bin/env python3
"""Measures how soon adaptive placement reaches 90% of its steady throughput after a jump to full load.

The jump starts from an idle broker, or from a light load that has gathered on one shard and goes on. The full load is the row
spread-100 of vs-kafka.sh. The script exits with 1 if a request fails, or if a median exceeds --limit.
"""

import argparse
import json
import math
import signal
import sys
import tempfile
import time
from contextlib import ExitStack
from itertools import pairwise
from pathlib import Path
from statistics import median

from lab import Failed, Process
from lab.placement.broker import GATHER_SECONDS_MAX, AdaptiveBroker, add_options
from lab.placement.progress import seconds_to_steady
from vs_kafka.overview.rows import FULL_SPEED, SPREAD

STARTS = ("idle", "gathered")
SHARED = ("--topic", "jump", "--producers", FULL_SPEED.producers)
LIGHT_RATE, IDLE_SECONDS, SAMPLE_SECONDS = 1000, 3, 0.1


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    add_options(parser, shards=32)
    parser.add_argument("--only", choices=STARTS, help="jump only from this state")
    parser.add_argument("--rounds", metavar="N", type=int, default=3, help="the jumps from each state [%(default)s]")
    parser.add_argument("--seconds", metavar="N", type=int, default=10,
                        help="the length of the full load; its second half is the steady throughput [%(default)s]")
    parser.add_argument("--limit", metavar="SECONDS", type=float, default=1, help="the longest median that passes [%(default)s]")
    options = parser.parse_args()
    if options.rounds < 1 or options.seconds < 2:
        parser.error("give at least 1 round and 2 seconds")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    starts = [options.only] if options.only else STARTS
    medians = {start: median(jump(start, options) for _ in range(options.rounds)) for start in starts}
    for start, seconds in medians.items():
        print(f"from {start}: median {seconds:.2f} s, limit {options.limit} s; no request failed")
    sys.exit(0 if max(medians.values()) <= options.limit else 1)


def jump(start: str, options: argparse.Namespace) -> float:
    with tempfile.TemporaryDirectory(prefix="jump-", dir=options.directory) as home, ExitStack() as stack:
        broker = AdaptiveBroker(Path(home), options.broker, options.shards, options.set)
        stack.callback(broker.kill)
        broker.start()
        broker.topic("create", "jump", "-p", FULL_SPEED.partitions)
        light = stack.enter_context(broker.load(Path(home, "light.log"), *SHARED, *SPREAD, "--rate", LIGHT_RATE,
                                                "--duration", 1 if start == "idle" else 3600))
        if start == "idle":
            # The partitions now have their files, as on a broker that is not new.
            check_result(light)
            time.sleep(IDLE_SECONDS)
        else:
            await_gathered(broker, light)
        before = sum(broker.metric("ringlog_shard_active"))
        full = stack.enter_context(broker.load(Path(home, "full.log"), *SHARED, *FULL_SPEED.options,
                                               "--duration", options.seconds + 1))
        samples = sample(broker, full, options.seconds)
        after = sum(broker.metric("ringlog_shard_active"))
        slowest_ms = check_result(full)
        if start == "gathered":
            light.send(signal.SIGINT)
            check_result(light)
    rates = [(end[0], rate(begin, end)) for begin, end in pairwise(samples)]
    steady = rate([it for it in samples if it[0] <= options.seconds / 2][-1], samples[-1])
    seconds = seconds_to_steady(rates, steady) or math.inf
    print(f"from {start}: 90% of {steady:.0f} MB/s after {seconds:.2f} s; {before} then {after} active shards; slowest request "
          f"{slowest_ms:.0f} ms\n  MB/s:", *(f"{at:.1f}s={it:.0f}" for at, it in rates if at <= seconds + 1), flush=True)
    return seconds


def await_gathered(broker: AdaptiveBroker, light: Process) -> None:
    deadline = time.monotonic() + GATHER_SECONDS_MAX
    while (partitions := broker.metric("ringlog_partitions"))[0] < FULL_SPEED.partitions:
        light.check_alive()
        if time.monotonic() > deadline:
            raise Failed(f"the light load did not gather within {GATHER_SECONDS_MAX} s; partitions by shard: {partitions}")
        time.sleep(1)


def sample(broker: AdaptiveBroker, load: Process, seconds: int) -> list[tuple[float, int]]:
    """The seconds since the load began, and the appended bytes. `ringlog bench` itself reports only whole seconds."""
    samples = [(0.0, sum(broker.metric("ringlog_appended_bytes_total")))]
    load.wait_until(lambda: "measuring\n" in load.output(), 0.002)
    begin = time.monotonic()
    while samples[-1][0] < seconds:
        time.sleep(SAMPLE_SECONDS)
        appended = sum(broker.metric("ringlog_appended_bytes_total"))
        samples.append((time.monotonic() - begin, appended))
    return samples


def rate(begin: tuple[float, int], end: tuple[float, int]) -> float:
    return (end[1] - begin[1]) / (end[0] - begin[0]) / 1e6


def check_result(load: Process) -> float:
    """Waits for the end of a load, and returns its highest latency in ms. A load that loses a connection has no result."""
    assert load.process
    result = json.loads(load.process.communicate()[0] or "{}")
    if "totals" not in result or result["errors"]:
        raise Failed(f"requests have failed: {result.get('errors') or load.output()[-2000:]}")
    return float(result["totals"]["produce"]["latency_ms"]["max"])


if __name__ == "__main__":
    main()
