#!/usr/bin/env python3
"""Leaves a node of Kafka 3.9.1 without the other two voters for a minute. They return as Ringlog, and it must follow them.

    scripts/trials/lone-voter.py [--static-voters] [--seconds N]

Before 4.0, a voter that is alone raises its epoch with each attempt to be elected. It must not end, it must copy the log, and
it must leave the new leader in office. Maven brings the jars into .test-deps/kafka-3.9.1, unless --kafka names others.

Run it with .test-deps/python/bin/python.
"""

import signal
import time

from lab import Failed
from lab.clients import ROOT
from lab.metadata import ballot
from lab.quorums import parser_for, say, trial_of
from vs_kafka.kafka_jars import maven

RELEASE = "3.9.1"
# Longer than several of Kafka's timeouts for a fetch and for an election.
CALM_SECONDS = 15


def main() -> None:
    parser = parser_for(__doc__)
    parser.add_argument("--seconds", type=float, default=60, help="how long the voter is alone [%(default)s]")
    parser.set_defaults(kafka=ROOT / f".test-deps/kafka-{RELEASE}")
    options = parser.parse_args()
    if not any(options.kafka.glob("kafka_2.13-*.jar")):
        options.kafka.mkdir(parents=True, exist_ok=True)
        if output := maven(options.kafka, f"[{RELEASE}]"):
            raise Failed(f"Maven could not bring Kafka {RELEASE}:\n{output[-2000:]}")
    with trial_of(options, ["kafka"] * 3, 0, "kafka") as trial:
        trial.begin()
        lone, *others = trial.chance.sample(trial.cluster.controllers, 3)
        first_epoch = ballot(lone)[0]
        say(f"{lone} stays, in epoch {first_epoch}; the leader is {trial.leader()}")
        for node in others:
            node.end(signal.SIGTERM)
            node.process = None
        time.sleep(options.seconds)
        say(f"it has reached epoch {ballot(lone)[0]}")
        if ballot(lone)[0] < first_epoch + 3:
            raise Failed("its epoch has hardly risen: is it a release before 4.0, and was it alone long enough?")
        for node in others:
            node.kind = "ringlog"
            node.start()
        trial.wait_until("it to follow", lambda: ballot(lone)[1] in [node.number for node in others])
        trial.wait_for_logs()
        epoch, leader = ballot(lone)
        say(f"it follows node {leader} in epoch {epoch}")
        time.sleep(CALM_SECONDS)
        if (now := [ballot(node) for node in trial.cluster.controllers]) != [(epoch, leader)] * 3:
            raise Failed(f"the leader has not stayed: the epochs and leaders are {now}")


if __name__ == "__main__":
    main()
