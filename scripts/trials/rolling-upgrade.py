#!/usr/bin/env python3
"""Upgrades three nodes one by one under load, and checks that clients lose nothing and see no error.

Idempotent and transactional producers write Avro records to local and tiered topics, two consumer groups read them, and another
client registers schemas. At the end, a new group reads everything again, including the segments that the old binary has moved to
remote storage. Each group must have read each acknowledged record once, at its offset, and no aborted record.

It needs the clients that scripts/test.sh installs: run it with .test-deps/python/bin/python.
"""

import argparse
import threading
import time
from collections.abc import Callable
from pathlib import Path

from lab import HEAL_LIMIT, Failed
from lab.loopback import PARTITIONS, LoopbackCluster, metric_sum, trial_directory
from lab.upgrade_clients import Reader, SchemaWriter, TransactionalWriter, Writer

TIERED = ("remote.storage.enable=true", "segment.ms=4000", "local.retention.ms=1000")
TOPICS = {"local": (), "local-transactions": (), "tiered": TIERED, "tiered-transactions": TIERED}
# The steps that each client must complete in each phase, and the seconds between two steps.
STEPS, PAUSE = 10, 0.2
Client = Writer | Reader | SchemaWriter


class Trial:
    def __init__(self, cluster: LoopbackCluster) -> None:
        self.cluster, self.stopping, self.longest_step = cluster, threading.Event(), (0.0, "")
        for topic, settings in TOPICS.items():
            cluster.command("topic", "create", topic, *settings)
        self.writers = [(TransactionalWriter if "transactions" in topic else Writer)(cluster, topic) for topic in TOPICS]
        self.readers = [Reader(cluster, protocol, protocol, list(TOPICS)) for protocol in ("classic", "consumer")]
        self.schemas = SchemaWriter(cluster)
        self.clients: list[Client] = [*self.writers, *self.readers, self.schemas]
        self.errors: list[Exception] = []

    def upgrade(self, binary: Path) -> None:
        # Daemon threads let the trial report a client call that never returns.
        threads = [threading.Thread(target=self.run_client, args=(client,), daemon=True) for client in self.clients]
        for thread in threads:
            thread.start()
        self.wait_for_clients("all nodes run the old binary")
        self.wait_for_tiering()
        for node in self.cluster.nodes:
            node.shut_down()
            self.wait_for_clients(f"{node.name} is down")
            node.binary = binary
            node.start()
            node.wait_until_ready()
            self.cluster.wait_until_in_sync()
            # Both binaries must lead partitions that the other one follows.
            self.cluster.command("cluster", "elect", "--yes")
            self.wait_for_clients(f"{node.name} runs the new binary")
            self.wait_for_tiering()
        self.stopping.set()
        self.wait_for("the clients to stop", lambda: not any(thread.is_alive() for thread in threads))
        self.check_clients()

    def run_client(self, client: Client) -> None:
        try:
            while not self.stopping.wait(PAUSE):
                begun = time.monotonic()
                client.step()
                self.longest_step = max(self.longest_step, (time.monotonic() - begun, type(client).__name__))
        except Exception as error:  # noqa: BLE001 - check_clients raises it in the main thread.
            self.errors.append(error)

    def check_clients(self) -> None:
        if self.errors:
            raise self.errors[0]

    def wait_for(self, what: str, is_reached: Callable[[], bool]) -> None:
        deadline = time.monotonic() + HEAL_LIMIT
        while not is_reached():
            self.check_clients()
            if time.monotonic() > deadline:
                raise Failed(f"timed out after {HEAL_LIMIT} s while waiting for {what}")
            time.sleep(0.2)

    def wait_for_clients(self, phase: str) -> None:
        goals = {client: client.progress + STEPS for client in self.clients}
        self.wait_for(f"the clients when {phase}", lambda: all(client.progress >= goal for client, goal in goals.items()))
        sent = sum(writer.sent for writer in self.writers)
        (seconds, slowest), self.longest_step = self.longest_step, (0.0, "")
        print(f"{phase}: {sent:,} records so far; the longest step took {seconds:.1f} s ({slowest})", flush=True)

    def wait_for_tiering(self) -> None:
        """Waits until the current segments of the tiered topics exist only in remote storage."""
        segments = [path for node in self.cluster.nodes for path in node.data.glob("tiered-*/*.log")]
        assert len(segments) >= PARTITIONS
        self.wait_for("segments to move to remote storage", lambda: not any(path.exists() for path in segments))

    def verify(self) -> list[str]:
        readers = [*self.readers, Reader(self.cluster, "after-the-upgrade", "classic", list(TOPICS))]
        problems = [problem for reader in readers for problem in reader.verify(self.writers)] + self.schemas.verify()
        self.cluster.check_alive()
        series = [line for node in self.cluster.nodes for line in node.metrics()]
        if not metric_sum(series, "ringlog_remote_loaded_bytes_total"):
            problems.append("no record was read from remote storage")
        aborted = sum(len(writer.aborted) for writer in self.writers)
        print(f"checked {sum(writer.sent for writer in self.writers) - aborted:,} acknowledged and {aborted:,} aborted records "
              f"in {len(readers)} groups, and {len(self.schemas.ids):,} schemas on each node")
        return problems


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("old", metavar="OLD_BINARY", type=Path)
    parser.add_argument("new", metavar="NEW_BINARY", type=Path)
    options = parser.parse_args()
    for binary in (options.old, options.new):
        if not binary.is_file():
            parser.error(f"{binary} does not exist")
    with trial_directory("upgrade") as home:
        cluster = LoopbackCluster(home, options.old.resolve())
        with cluster.running():
            trial = Trial(cluster)
            trial.upgrade(options.new.resolve())
            if problems := trial.verify():
                raise Failed("\n".join(f"FAILED: {problem}" for problem in problems))
    print("passed")


if __name__ == "__main__":
    main()
