#!/usr/bin/env python3
"""Measures the console's answers with many partitions, and health probes while the console is busy.

    scripts/measure/console.py [--topics N] [--partitions N] [--ringlog target/release/ringlog]
"""

import argparse
import json
import statistics
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.request import Request, urlopen

from lab import Ringlog

ROOT = Path(__file__).resolve().parents[2]
PATHS = ["overview", "topics", "topics?sort=-size", "topics?sort=-records", "topic?name=t0", "records?topic=t0", "groups", "letters"]
HEADERS = {}


def seconds(url, body=None):
    began = time.monotonic()
    urlopen(Request(url, body and json.dumps(body).encode(), HEADERS)).read()
    return time.monotonic() - began


def measure(admin, topics, partitions):
    key_url = json.load(urlopen(f"{admin}/api/session"))["key_url"]
    HEADERS["X-Ringlog-Console"] = urlopen(key_url).read().decode()
    for number in range(topics):
        seconds(f"{admin}/api/topic/create", {"name": f"t{number}", "partitions": partitions})
    for path in PATHS:
        times = [seconds(f"{admin}/api/{path}") for _ in range(5)]
        print(f"{path:24} median {statistics.median(times) * 1000:7.1f} ms")
    with ThreadPoolExecutor(4) as pool:
        busy = [pool.submit(seconds, f"{admin}/api/topics?sort=-records") for _ in range(8)]
        slowest = 0
        while not all(future.done() for future in busy):
            slowest = max(slowest, seconds(f"{admin}/health/live"))
            time.sleep(0.02)
        for future in busy:
            future.result()
    print(f"slowest probe meanwhile: {slowest * 1000:.1f} ms")


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--topics", type=int, default=1000)
    parser.add_argument("--partitions", type=int, default=100, help="of each topic")
    parser.add_argument("--ringlog", default=ROOT / "target/release/ringlog")
    args = parser.parse_args()
    with tempfile.TemporaryDirectory() as data:
        broker = Ringlog(data, args.ringlog, "--log-level", "warn")
        try:
            broker.start(stderr=None)
            measure(f"http://{broker.admin}", args.topics, args.partitions)
        finally:
            broker.kill()


main()
