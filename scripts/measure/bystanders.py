#!/usr/bin/env python3
"""Measures the broker's CPU time for a piece of work, alone and beside much that only exists.

- A job of a share group is produced, fetched and acknowledged, beside 9,000 delayed records between finished ones.
- A topic is created, altered and deleted, beside 10,000 topics.

Two brokers take turns, and the figures are medians of five rounds. Run it with .test-deps/python/bin/python.
"""

import argparse
import statistics
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from confluent_kafka import Producer, ShareConsumer
from confluent_kafka.admin import (  # type: ignore[attr-defined]
    AdminClient,
    AlterConfigOpType,
    ConfigEntry,
    ConfigResource,
    NewTopic,
    ResourceType,
)
from lab import Failed, Ringlog
from vs_kafka.process import cpu_clock

ROUNDS, HOUR_MS, LIMIT = 5, 3_600_000, 60
Work = Callable[[], None]


def quiet(address: str) -> dict[str, Any]:
    """Clients would report the end of their broker."""
    return {"bootstrap.servers": address, "log_level": 0}


def finish(futures: dict[Any, Any]) -> None:
    for future in futures.values():
        future.result(LIMIT)


def configure(admin: AdminClient, kind: ResourceType, name: str, settings: dict[str, object]) -> None:
    entries = [ConfigEntry(key, str(value), incremental_operation=AlterConfigOpType.SET) for key, value in settings.items()]
    finish(admin.incremental_alter_configs([ConfigResource(kind, name, incremental_configs=entries)]))


@contextmanager
def jobs(address: str, delayed: int) -> Iterator[Work]:
    admin, producer = AdminClient(quiet(address)), Producer({**quiet(address), "linger.ms": 0})
    finish(admin.create_topics([NewTopic("jobs", 1, 1)]))
    configure(admin, ResourceType.GROUP, "g", {"share.auto.offset.reset": "earliest", "ringlog.delivery.delay.max.ms": HOUR_MS})
    member = ShareConsumer({**quiet(address), "group.id": "g"})
    member.subscribe(["jobs"])

    def take(count: int) -> None:
        producer.flush()
        until = time.monotonic() + LIMIT
        while count > 0:
            values = [record.value() for record in member.poll(1)]
            if b"later" in values or time.monotonic() > until:
                raise Failed("the member gets a delayed record, or none")
            count -= len(values)
        member.commit_sync()

    def job() -> None:
        producer.produce("jobs", b"now")
        take(1)

    try:
        for _ in range(delayed):
            producer.produce("jobs", b"later", headers=[("ringlog.not.before.ms", b"%d" % (time.time() * 1000 + HOUR_MS))])
            producer.produce("jobs", b"now")
        take(delayed)
        job()
        yield job
    finally:
        member.close()


@contextmanager
def changes(address: str, topics: int) -> Iterator[Work]:
    admin = AdminClient(quiet(address))
    for first in range(0, topics, 1000):
        finish(admin.create_topics([NewTopic(f"idle-{number}", 1, 1) for number in range(first, min(first + 1000, topics))]))

    def change() -> None:
        finish(admin.create_topics([NewTopic("changed", 1, 1)]))
        configure(admin, ResourceType.TOPIC, "changed", {"retention.ms": HOUR_MS})
        finish(admin.delete_topics(["changed"]))

    yield change


@contextmanager
def running(ringlog: Path) -> Iterator[Ringlog]:
    with tempfile.TemporaryDirectory() as home:
        broker = Ringlog(home, ringlog)
        try:
            broker.start()
            yield broker
        finally:
            broker.kill()


def cost(broker: Ringlog, work: Work, times: int) -> float:
    """Microseconds for each time."""
    assert broker.process
    before = cpu_clock(broker.process.pid)
    for _ in range(times):
        work()
    return float(cpu_clock(broker.process.pid) - before) / times * 1e6


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("ringlog", type=Path, help="the binary")
    ringlog = parser.parse_args().ringlog
    for what, prepare, count, times in (("a job", jobs, 9000, 500), ("three changes of a topic", changes, 10_000, 100)):
        with (running(ringlog) as empty, running(ringlog) as full,
              prepare(empty.address, 0) as lonely, prepare(full.address, count) as crowded):
            rounds = [(cost(empty, lonely, times), cost(full, crowded, times)) for _ in range(ROUNDS)]
        alone, beside = map(statistics.median, zip(*rounds, strict=True))
        print(f"{what}: {alone:.0f} µs alone, {beside:.0f} µs beside {count:,}: {beside / alone:.2f} times", flush=True)


if __name__ == "__main__":
    main()
