#!/usr/bin/env python3
"""Starts a broker of Kafka without a metadata log, after three controllers of Ringlog have deleted the beginning of theirs.

    scripts/trials/late-broker.py [--static-voters]

The broker must get a snapshot with FetchSnapshot, in several parts, and then copy and lead partitions.

Run it with .test-deps/python/bin/python.
"""

import shutil
import signal

from confluent_kafka.admin import NewTopic  # type: ignore[attr-defined]
from lab import Failed
from lab.metadata import folder, snapshots
from lab.quorums import parser_for, say, trial_of

# Kafka asks for so many bytes of a snapshot at once.
PART_BYTES = 4096


def main() -> None:
    options = parser_for(__doc__).parse_args()
    settings = f"controller.quorum.fetch.snapshot.max.bytes={PART_BYTES}\n"
    with trial_of(options, ["ringlog", "ringlog", "kafka"], 3, "ringlog", settings) as trial:
        trial.begin()
        trial.mark()
        cluster, late = trial.cluster, trial.cluster.brokers[-1]
        cluster.create(NewTopic("wide", 100, 1))
        late.end(signal.SIGTERM)
        late.process = None
        for path in (it for name in ("data", "more") for it in (late.home / name).iterdir() if it.name != "meta.properties"):
            shutil.rmtree(path) if path.is_dir() else path.unlink()

        def have_deleted() -> bool:
            trial.churn()
            return not any((folder(node) / f"{0:020}.log").exists() for node in cluster.controllers)

        trial.wait_until("the controllers to delete their first segments", have_deleted)
        say(f"{late} starts with empty directories")
        late.start()
        trial.wait_until("its start", lambda: "Kafka Server started" in late.output())
        if "Fetching snapshot" not in late.output() or not snapshots(late):
            raise Failed(f"{late} has started without a snapshot")
        size = min(it.stat().st_size for it in folder(late).glob("*.checkpoint"))
        if size <= PART_BYTES:
            raise Failed(f"a snapshot of {size} bytes needs only one part")
        say(f"it has started from a snapshot of {size} bytes")


if __name__ == "__main__":
    main()
