#!/usr/bin/env python3
"""Cuts the power while adaptive placement moves partitions between shards, and checks every record. It needs root.

Cuts alternate between a light load that gathers and a flood that spreads. A cut counts only if the broker's log shows that some,
but not all, of the partitions had moved. No request may fail, and no acknowledged record may be lost, repeated or reordered.
"""

import argparse
import os
import random
import shutil
import signal
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

from lab import Disk, Failed
from lab.placement.broker import GATHER_SECONDS_MAX, AdaptiveBroker, add_options
from lab.placement.ledger import Ledger
from lab.placement.progress import Moves

PREFIX, PRODUCERS, PARTITIONS_PER_SHARD = "ledger", 2, 2
# The time between a producer's requests, and the same while partitions move.
LIGHT_SECONDS, MOVING_SECONDS = 0.025, 0.002
POLL_SECONDS = 0.0005
MISSES_IN_A_ROW_MAX = 10
FLOOD = ("--topic", "flood", "--producers", 8, "--acks", 0, "--record-size", 10, "--batch-size", 100, "--duration", 600)


class Trial:
    def __init__(self, home: Path, disk: Disk, broker: AdaptiveBroker) -> None:
        self.home, self.disk, self.broker = home, disk, broker
        self.ledgers = [Ledger(f"{PREFIX}{number}", PARTITIONS_PER_SHARD * broker.shards) for number in range(PRODUCERS)]

    def run(self, cuts: int) -> None:
        self.disk.sync()
        self.broker.start()
        for ledger in self.ledgers:
            self.broker.topic("create", ledger.topic, "-p", len(ledger.logs))
        hits = attempts = last_hit = records = 0
        while hits < cuts:
            attempts += 1
            self.cut(spreads := hits % 2 == 1)
            if is_hit := self.moves.are_under_way():
                hits, last_hit = hits + 1, attempts
            records += sum(it.acknowledged * len(it.logs) for it in self.ledgers)
            print(f"{f'cut {hits}' if is_hit else 'missed'}: from {self.moves.size_before} to {self.moves.size} shards, after "
                  f"{self.moves.done} of {self.moves.due} moves, with "
                  f"{sum(len(it.sent) - it.acknowledged for it in self.ledgers)} requests in flight", flush=True)
            self.broker.start()
            for ledger in self.ledgers:
                ledger.verify(self.broker.address, from_start=hits == cuts)
            if spreads:
                self.broker.topic("delete", "flood", "--yes")
            if attempts - last_hit >= MISSES_IN_A_ROW_MAX:
                raise Failed(f"{MISSES_IN_A_ROW_MAX} cuts in a row missed the handovers; more --shards make them last longer")
        print(f"passed: {hits} of {attempts} power cuts hit handovers; all {records:,} acknowledged records are there, in order")

    def cut(self, spreads: bool) -> None:
        broker, partitions = self.broker, sum(len(it.logs) for it in self.ledgers)
        broker.wait_until(lambda: sum(broker.metric("ringlog_partitions")) == partitions, 0.1)
        self.moves = moves = Moves(broker.metric("ringlog_partitions"), PREFIX)
        self.prioritize_log()
        with ExitStack() as stack:
            self.log, self.unread = stack.enter_context(broker.log.open("rb", buffering=0)), b""
            self.log.seek(broker.log_start)
            for ledger in self.ledgers:
                stack.enter_context(ledger.connect(broker.port))
            if spreads:
                self.produce_until("gather", lambda: 0 < moves.due == moves.done)
                broker.topic("create", "flood", "-p", 1)
                stack.enter_context(broker.load(self.home / "flood.log", *FLOOD))
                self.produce_until("spread", lambda: moves.size > moves.size_before)
            share = random.uniform(0, 0.7)
            self.produce_until("move", lambda: moves.done > share * moves.due > 0 or not moves.is_exact)
            # Without power, a broker cannot tell anybody about errors of the disk.
            broker.freeze()
            self.disk.cut_power()
            self.observe()
            broker.kill()
        self.disk.unmount()
        self.disk.mount()

    def prioritize_log(self) -> None:
        """A background thread writes the log. If it lagged, a cut after the last move would look like a hit."""
        assert self.broker.process
        for thread in sorted(Path(f"/proc/{self.broker.process.pid}/task").iterdir(), key=lambda it: int(it.name)):
            if (thread / "comm").read_text().startswith("tracing-app"):
                os.sched_setscheduler(int(thread.name), os.SCHED_FIFO, os.sched_param(2))
                return
        raise Failed("cannot find the thread that writes the broker's log")

    def produce_until(self, what: str, is_reached: Callable[[], bool]) -> None:
        begin = sent = time.monotonic()
        while not is_reached():
            if (now := time.monotonic()) > begin + GATHER_SECONDS_MAX:
                raise Failed(f"the partitions did not {what} within {GATHER_SECONDS_MAX} s: {self.moves.size} shards are active, "
                             f"after {self.moves.done} of {self.moves.due} moves")
            is_moving = self.moves.done < self.moves.due
            if now - sent >= (MOVING_SECONDS if is_moving else LIGHT_SECONDS):
                sent = now
                for ledger in self.ledgers:
                    ledger.send()
            time.sleep(POLL_SECONDS if is_moving else MOVING_SECONDS)
            self.observe()

    def observe(self) -> None:
        self.broker.check_alive()
        for ledger in self.ledgers:
            ledger.receive()
        *lines, self.unread = (self.unread + self.log.read()).split(b"\n")
        for line in lines:
            self.moves.read(line.decode())


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--cuts", metavar="N", type=int, default=100, help="the cuts that must hit handovers [%(default)s]")
    add_options(parser, shards=16)
    options = parser.parse_args()
    if os.geteuid() or options.cuts < 1:
        parser.error("power cuts need root, and --cuts of at least 1")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    # A cut must follow its line in the log at once, also under the flood.
    os.sched_setscheduler(0, os.SCHED_FIFO | os.SCHED_RESET_ON_FORK, os.sched_param(1))
    home = Path(tempfile.mkdtemp(prefix="handover-power-cuts-", dir=options.directory))
    print(f"{home} keeps the disk image and the logs unless the trial passes", flush=True)
    broker = AdaptiveBroker(home, options.broker, options.shards, ["log.segment.delete.delay.ms=0", *options.set],
                            "--log-level", "info,ringlog::shard::handover=debug")
    # In memory, the log never waits for a disk.
    with tempfile.NamedTemporaryFile(dir="/dev/shm") as log:
        broker.log = Path(log.name)
        disk = Disk(home / "image", home / "data", "32G")
        try:
            Trial(home, disk, broker).run(options.cuts)
        finally:
            broker.kill()
            shutil.copy(broker.log, home / "log")
            if disk.at.is_mount():
                disk.unmount()
    shutil.rmtree(home)


if __name__ == "__main__":
    main()
