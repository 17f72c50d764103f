"""What the trials of controllers share: their options, a cluster under load, and the verdict."""

import argparse
import contextlib
import logging
import random
import shutil
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from confluent_kafka import KafkaException
from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic, ResourceType  # type: ignore[attr-defined]

from . import HEAL_LIMIT, Failed
from .clients import PARTITIONS, ROOT, read_all, wait_for
from .cluster import Member
from .cluster_clients import TRANSACTIONS, Cluster, PatientWriter, Transactions
from .metadata import Witness, ballot, batches
from .namespaces import enter

TOPIC = "numbers"
# Snapshots replace the metadata log so often that a node that was away must read one. With its usual timeouts, Kafka
# keeps no leader on a busy machine.
SETTINGS = """\
metadata.log.max.snapshot.interval.ms=5000
metadata.log.max.record.bytes.between.snapshots=10000
metadata.log.segment.ms=5000
metadata.max.retention.ms=10000
controller.quorum.election.timeout.ms=3000
controller.quorum.fetch.timeout.ms=6000
controller.quorum.request.timeout.ms=6000
"""


def parser_for(description: str | None) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--static-voters", action="store_true", help="name the controllers in controller.quorum.voters")
    parser.add_argument("--seed", type=int, default=random.randrange(10_000))
    parser.add_argument("--ringlog", type=Path, default=ROOT / "target/debug/ringlog")
    parser.add_argument("--kafka", type=Path, default=ROOT / ".test-deps/kafka-4.4.0", help="a directory with Kafka's jars")
    return parser


def say(text: str) -> None:
    print(time.strftime("%H:%M:%S"), text, flush=True)


class Trial:
    """An idempotent and a transactional producer, and a witness of the controllers' files."""

    def __init__(self, cluster: Cluster, seed: int) -> None:
        self.cluster, self.chance, self.witness = cluster, random.Random(seed), Witness(cluster.controllers)
        self.writer, self.transactions = PatientWriter(cluster.address, TOPIC), Transactions(cluster.address)
        self.marks: list[str] = []
        self.witness.start()

    def begin(self, **settings: str) -> None:
        """`settings` are those of the topics, with _ for each dot."""
        cluster, config = self.cluster, {name.replace("_", "."): value for name, value in settings.items()}
        wait_for("all brokers", HEAL_LIMIT, cluster.has_all_brokers)
        for topic in (TOPIC, TRANSACTIONS):
            cluster.create(NewTopic(topic, PARTITIONS, cluster.replicas, config={"min.insync.replicas": "2", **config}))
        wait_for("the topics at every broker", HEAL_LIMIT, lambda: cluster.all_know([TOPIC, TRANSACTIONS]))
        self.writer.start()
        self.transactions.start()
        self.wait_for_clients()

    def wait_until(self, event: str, has_happened: Any) -> None:
        def is_over() -> bool:
            time.sleep(0.1)
            self.cluster.check_alive()
            return bool(has_happened())

        wait_for(event, HEAL_LIMIT, is_over)

    def wait_for_clients(self) -> None:
        now, count = time.monotonic(), len(self.transactions.committed)
        self.wait_until("answers of all partitions", lambda: self.writer.has_answers_since(now))
        self.wait_until("a transaction", lambda: len(self.transactions.committed) > count)

    def leader(self) -> Member:
        """The leader of the newest epoch that has had one."""
        def newest() -> int:
            return max((it for it in map(ballot, self.cluster.controllers) if it[1] >= 0), default=(0, -1))[1]

        while (number := newest()) < 0:
            self.wait_until("a leader", lambda: newest() >= 0)
        return next(node for node in self.cluster.controllers if node.number == number)

    def mark(self) -> None:
        """Commits a change of the metadata, which must still be there at the end."""
        self.marks.append(f"mark-{len(self.marks)}")
        self.cluster.create(NewTopic(self.marks[-1], 1, self.cluster.replicas))

    def churn(self) -> None:
        """Tries to write 4 KB to the metadata log, so that snapshots follow."""
        value = ",".join([f"0:{self.chance.randrange(1000, 10_000)}"] * 600)
        entry = ConfigEntry("leader.replication.throttled.replicas", value, incremental_operation=AlterConfigOpType.SET)
        topic = ConfigResource(ResourceType.TOPIC, self.marks[0], incremental_configs=[entry])
        with contextlib.suppress(KafkaException):
            self.cluster.admin.incremental_alter_configs([topic], request_timeout=10)[topic].result()

    def wait_for_logs(self) -> None:
        """Waits until the witness has compared each controller's log beyond the present end."""
        self.mark()
        ends: list[int] = []
        while not ends:
            with contextlib.suppress(FileNotFoundError):
                ends = [it.end for node in self.cluster.controllers for it in batches(node)]

        def has_all() -> bool:
            self.churn()
            return all(self.witness.end_of(node) >= max(ends) for node in self.cluster.controllers)

        self.wait_until("the same log on all controllers", has_all)

    def finish(self) -> list[str]:
        """Each replica leads in turn, and must have all that was acknowledged, once. Returns the defects."""
        cluster, writer = self.cluster, self.writer
        self.wait_for_clients()
        self.transactions.stop()
        writer.stop()
        self.wait_for_logs()
        faults = [*writer.fatal_errors, *set(writer.failed.values())]
        self.wait_until("all replicas", cluster.is_complete)
        self.wait_until(f"{self.marks} at every broker", lambda: cluster.all_know(self.marks))
        for turn in range(cluster.replicas):
            cluster.lead([TOPIC, TRANSACTIONS], turn)
            # A new leader learns the last high watermark from its followers.
            for _ in range(5):
                if not (found := writer.faults(read_all(cluster.address, TOPIC)) + self.transactions.faults()):
                    break
                time.sleep(1)
            faults += [f"replica {turn}: {fault}" for fault in found]
        print(f"{len(writer.acknowledged)} records and {len(self.transactions.committed)} transactions were acknowledged")
        return faults + self.witness.stop()


@contextlib.contextmanager
def trial_of(options: argparse.Namespace, brokers: Sequence[str], controllers: int, make: str,
             settings: str = "") -> Iterator[Trial]:
    """Starts a cluster, in namespaces if that is allowed, and judges it after the block. Its files stay after a defect."""
    enter([sys.executable, *sys.argv, "--seed", str(options.seed)])
    logging.getLogger("kafka").setLevel(logging.CRITICAL)  # kafka-python reports each refused connection.
    home = tempfile.mkdtemp(prefix=f"{Path(sys.argv[0]).stem}-")
    say(f"seed {options.seed}, data and logs are in {home}")
    cluster = Cluster(home, options.ringlog, [options.kafka], brokers, controllers, SETTINGS + settings, make=make,
                      has_static_voters=options.static_voters)
    try:
        trial = Trial(cluster, options.seed)
        yield trial
        faults = trial.finish()
    finally:
        cluster.kill()
    if faults:
        raise Failed("\n".join([f"{len(faults)} defects", *faults[:20]]))
    shutil.rmtree(home)
    say("nothing was lost")
