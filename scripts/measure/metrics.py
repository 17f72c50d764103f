#!/usr/bin/env python3
"""Measures what the metrics cost a saturated broker. It takes about 90 seconds, and needs a quiet machine.

    .test-deps/python/bin/python scripts/measure/metrics.py [--ringlog target/release/ringlog] [--partitions 2000] [--groups 200]

The broker has many partitions, and groups with offsets in them. The script has two parts:

idle       the CPU time of one scrape, by kind of thread. Nothing else runs, so this figure is exact.
saturated  small produce requests as fast as the broker takes them, in turns with a scrape each second and with none.

The goal is at most 1% of the broker's cores. The exit code says whether one scrape each second meets it.
"""

import argparse
import collections
import json
import os
import statistics
import struct
import subprocess
import tempfile
import threading
import time
import urllib.request
from pathlib import Path

from lab.brokers import call, text
from lab import Ringlog
from lab.clients import ROOT, wait_for

PARTITIONS_PER_TOPIC = 20
GOAL = 0.01


class Broker(Ringlog):
    def __init__(self, home, options):
        self.ringlog = options.ringlog
        allowed = sorted(os.sched_getaffinity(0))
        half = max(1, len(allowed) // 2)
        self.cores, self.other_cores = allowed[:half], allowed[half:] or allowed
        # One core would be read as a count, so each is a range.
        cores = ",".join(f"{core}-{core}" for core in self.cores)
        super().__init__(home, self.ringlog, "--cores", cores)
        # The admin thread shares the cores of the shards, as it does in a broker that has the whole machine.
        self.start(30, env={**os.environ, "RINGLOG_DURABILITY": "write"}, preexec_fn=lambda: os.sched_setaffinity(0, self.cores))

    def scrape(self):
        with urllib.request.urlopen(f"http://{self.admin}/metrics") as page:
            return page.read()

    def cpu_seconds(self):
        """By kind of thread."""
        seconds = collections.Counter()
        for task in Path(f"/proc/{self.process.pid}/task").iterdir():
            try:
                name, nanoseconds = (task / "comm").read_text(), int((task / "schedstat").read_text().split()[0])
            except (FileNotFoundError, ProcessLookupError):
                continue
            seconds[next((kind for kind in ("admin", "shard") if name.startswith(kind)), "other")] += nanoseconds / 1e9
        return seconds

    def bench(self, mode, *words):
        cores = ",".join(f"{core}-{core}" for core in self.other_cores)
        command = [self.ringlog, "bench", mode, "--bootstrap-server", self.address, "--cores", cores, "--json", *map(str, words)]
        return json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL).stdout)


def commit(broker, group, topics):
    """OffsetCommit, version 2, of a group without members. True if every partition has taken it."""
    partitions = b"".join(struct.pack(">iq", index, 0) + text("") for index in range(PARTITIONS_PER_TOPIC))
    offsets = b"".join(text(topic) + struct.pack(">i", PARTITIONS_PER_TOPIC) + partitions for topic in topics)
    request = text(group) + struct.pack(">i", -1) + text("") + struct.pack(">qi", -1, len(topics)) + offsets
    return call(broker.address, 8, 2, request).endswith(b"\0\0")


def prepare(broker, options):
    broker.bench("partitions", "--topic", "t", "--keep", "--partitions", options.partitions, "--partitions-per-topic",
                 PARTITIONS_PER_TOPIC, "--record-size", 100, "--batch-size", 200, "--records", 2 * options.partitions)
    topics = options.partitions // PARTITIONS_PER_TOPIC
    call(broker.address, 10, 0, text("g"))  # FindCoordinator creates the topic of offsets.
    for group in range(options.groups):
        read = [f"t-{(group + step) % topics}" for step in range(min(3, topics))]
        wait_for("a commit", 30, lambda: commit(broker, f"g{group}", read))
    page = broker.scrape()
    lags = page.count(b"\nringlog_group_lag_records{")
    assert lags >= options.groups, "the groups are not on the page"
    series = sum(not line.startswith(b"#") for line in page.splitlines())
    print(f"{options.partitions} partitions in {topics} topics, {options.groups} groups with {lags} lags; "
          f"the page has {series} series in {len(page) / 1e3:.0f} kB; cores of the broker: {len(broker.cores)}")


def idle(broker, scrapes=10):
    def cost(work):
        before = broker.cpu_seconds()
        for _ in range(scrapes):
            work()
            time.sleep(1)
        return broker.cpu_seconds() - before

    without, with_scrapes = cost(lambda: None), cost(broker.scrape)
    each = {kind: max(0, with_scrapes[kind] - without[kind]) / scrapes for kind in ("admin", "shard", "other")}
    share = sum(each.values()) / len(broker.cores)
    print("idle: one scrape takes " + ", ".join(f"{seconds * 1e3:.2f} ms of {kind} threads" for kind, seconds in each.items()))
    print(f"      that is {share:.2%} of the broker's cores with a scrape each second, and {share / 15:.3%} with one in 15 s")
    return share


def saturated(broker, rounds=5, seconds=4):
    def scrape_until(done):
        while not done.wait(1):
            broker.scrape()

    rates, admin = {False: [], True: []}, {False: [], True: []}
    for turn in range(2 * rounds):
        is_scraped, done = turn % 4 in (1, 2), threading.Event()
        scraper = threading.Thread(target=scrape_until, args=(done,), daemon=True)
        if is_scraped:
            scraper.start()
        before = broker.cpu_seconds()
        result = broker.bench("produce", "--topic", f"load-{turn}", "--delete", "--partitions", 8, "--producers", 16, "--acks", 1,
                              "--in-flight", 64, "--record-size", 100, "--batch-size", 200, "--warm-up", 1, "--duration", seconds)
        used = broker.cpu_seconds() - before
        done.set()
        rates[is_scraped].append(result["totals"]["produce"]["requests_per_s"])
        admin[is_scraped].append((used["admin"] / sum(used.values()), used["shard"] / (seconds + 1) / len(broker.cores)))
    for is_scraped, name in ((False, "no scrapes"), (True, "a scrape each second")):
        of_admin, busy = map(statistics.median, zip(*admin[is_scraped]))
        runs = rates[is_scraped]
        print(f"saturated, {name}: {statistics.median(runs):,.0f} requests/s ({min(runs):,.0f} to {max(runs):,.0f}), "
              f"shards {busy:.0%} busy, admin thread {of_admin:.2%} of the CPU time")
    print(f"      the scrapes change the median by {statistics.median(rates[True]) / statistics.median(rates[False]) - 1:+.1%}")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--ringlog", default=str(ROOT / "target/release/ringlog"))
    parser.add_argument("--partitions", type=int, default=2000)
    parser.add_argument("--groups", type=int, default=200)
    parser.add_argument("--rounds", type=int, default=5)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as home:
        broker = Broker(home, options)
        try:
            prepare(broker, options)
            share = idle(broker)
            saturated(broker, options.rounds)
        finally:
            broker.kill()
    raise SystemExit(0 if share <= GOAL else f"a scrape each second costs more than {GOAL:.0%}")


if __name__ == "__main__":
    main()
