#!/usr/bin/env python3
"""Measures how much a compaction delays the producers of another topic.

    scripts/measure/compaction.py [--rounds 3] [--ringlog target/release/ringlog] [--set NAME=VALUE ...]

Each key of the compacted topic occurs once, which is the worst case: the compaction writes every record again. A producer sends
20,000 records per second to another topic, in turns without a compaction and while it writes.

It needs the clients that scripts/test.sh installs: run it with .test-deps/python/bin/python.
"""

import argparse
import os
import re
import statistics
import tempfile
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor

from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic

from lab import Node
from lab.clients import CLIENT_LIMIT, ROOT, bench, quick, wait_for

WARM_UP, SECONDS = 2, 3


def fill(node, records):
    admin = AdminClient(quick(node.address))
    admin.create_topics([NewTopic("keys", 1, 1, config={"segment.bytes": str(256 << 20)})])["keys"].result()
    producer, value = Producer(quick(node.address, acks=1)), os.urandom(4_000)
    for number in range(records):
        producer.produce("keys", value, b"%d" % number)
        if number % 20_000 == 0:
            producer.flush()
    producer.flush()
    os.sync()


def set_policy(node, policy):
    entry = ConfigEntry("cleanup.policy", policy, incremental_operation=AlterConfigOpType.SET)
    resource, admin = ConfigResource("topic", "keys", incremental_configs=[entry]), AdminClient(quick(node.address))
    admin.incremental_alter_configs([resource])[resource].result()


def count(node, metric):
    admin = re.search(r"admin=(\S+)", node.log.read_text())[1]
    page = urllib.request.urlopen(f"http://{admin}/metrics").read().decode()
    return sum(map(float, re.findall(rf"^ringlog_{metric}\S* (\S+)", page, re.MULTILINE)))


def p99(node, acks):
    load = {"topic": "steady", "partitions": 2, "rate": 20_000, "linger_ms": 0.5, "warm_up": WARM_UP, "duration": SECONDS}
    return bench(node.ringlog, node.address, "produce", acks=acks, **load)["produce"]["latency_ms"]["p99"]


def one_round(node, acks):
    """The p99 without and with a compaction, and the MB that it writes per second."""
    written = lambda: count(node, "compaction_written_bytes_total")
    quiet, before = p99(node, acks), written()
    set_policy(node, "compact")
    wait_for("the compaction to write", CLIENT_LIMIT, lambda: written() > before)
    with ThreadPoolExecutor() as pool:
        running = pool.submit(p99, node, acks)
        time.sleep(WARM_UP)
        before, begun = written(), time.monotonic()
        beside = running.result()
    rate = (written() - before) / 1e6 / (time.monotonic() - begun)
    if count(node, "compactions_total"):
        raise SystemExit("the compaction has ended before the measurement: raise --records")
    set_policy(node, "delete")
    time.sleep(1)
    os.sync()
    return quiet, beside, rate


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--records", type=int, default=1_000_000, help="the compacted records of 4 KB [%(default)s]")
    parser.add_argument("--ringlog", default=str(ROOT / "target/release/ringlog"))
    parser.add_argument("--set", nargs="+", default=[], metavar="NAME=VALUE", help="settings of the broker")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as home:
        node = Node(home, options.ringlog, [None], settings="\n".join(options.set))
        node.start("ringlog")
        try:
            fill(node, options.records)
            for acks in ("1", "all"):
                rounds = [one_round(node, acks) for _ in range(options.rounds)]
                quiet, beside, rate = map(statistics.median, zip(*rounds))
                print(f"acks={acks}: p99 {quiet:.2f} ms alone, {beside:.2f} ms beside a compaction that writes {rate:.0f} MB/s: "
                      f"{beside / quiet:.2f} times (rounds: {', '.join(f'{a:.2f} and {b:.2f}' for a, b, _ in rounds)})", flush=True)
        finally:
            node.end("killed")


if __name__ == "__main__":
    main()
