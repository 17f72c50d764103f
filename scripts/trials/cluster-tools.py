#!/usr/bin/env python3
"""Runs Kafka's own tools on a cluster of two Ringlog brokers and one of Kafka.

    scripts/trials/cluster-tools.py [--ringlog target/debug/ringlog]

A tool that only looks must print the same, whichever broker it asks first. Tools that change something ask a Ringlog broker:
they move replicas between the two makes and between directories, and elect leaders. The records must stay as they were.

It needs the clients and the jars that scripts/test.sh --all installs: run it with .test-deps/python/bin/python.
"""

import argparse
import difflib
import json
import re
import subprocess
import tempfile

from lab.cluster_clients import HEAL_LIMIT, Cluster, PatientWriter
from lab import SMALL_JVM
from lab.namespaces import PORT
from lab.clients import CLIENT_LIMIT, PARTITIONS, ROOT, read_all, wait_for

TOPIC = "orders"
TOOLS = {"topics": "TopicCommand", "reassign-partitions": "reassign.ReassignPartitionsCommand",
         "leader-election": "LeaderElectionCommand", "log-dirs": "LogDirsCommand", "metadata-quorum": "MetadataQuorumCommand",
         "features": "FeatureCommand"}
# These lines change by themselves.
PASSING = re.compile(r"HighWatermark|MaxFollowerLag|Epoch: \d+")


class Tools:
    def __init__(self, cluster):
        self.cluster = cluster
        self.ringlog, _, self.kafka = cluster.brokers

    def run(self, tool, *words, asked=None):
        address = f"{(asked or self.ringlog).host}:{PORT}"
        command = ["java", *SMALL_JVM, "-cp", f"{self.cluster.jars[0]}/*", f"org.apache.kafka.tools.{TOOLS[tool]}"]
        done = subprocess.run([*command, "--bootstrap-server", address, *words], capture_output=True, text=True, timeout=CLIENT_LIMIT)
        if done.returncode:
            raise SystemExit(f"kafka-{tool}.sh {' '.join(words)}:\n{done.stdout}{done.stderr}")
        return done.stdout

    def expect(self, text, tool, *words):
        said = self.run(tool, *words)
        if text not in said:
            raise SystemExit(f"kafka-{tool}.sh {' '.join(words)} does not say {text!r}:\n{said}")
        print(f"kafka-{tool}.sh {words[0]}: {text}", flush=True)

    def compare(self, tool, *words):
        lines = lambda asked: [line for line in self.run(tool, *words, asked=asked).splitlines() if not PASSING.match(line)]
        ours, theirs = lines(self.ringlog), lines(self.kafka)
        if ours != theirs or not ours:
            raise SystemExit("\n".join(difflib.unified_diff(theirs, ours, "Kafka", "Ringlog", lineterm="")) or f"{tool} is silent")
        print(f"kafka-{tool}.sh {words[0]}: the same {len(ours)} lines", flush=True)

    def replicas(self):
        """The directory and the size of each replica, by broker and partition."""
        described = json.loads(self.run("log-dirs", "--describe", "--topic-list", TOPIC).splitlines()[-1])
        return {(broker["broker"], it["partition"]): (directory["logDir"], it["size"])
                for broker in described["brokers"] for directory in broker["logDirs"] for it in directory["partitions"]}

    def reassign(self, replicas, *options, **more):
        plan = self.cluster.home / "plan.json"
        partitions = [{"topic": TOPIC, "partition": number, "replicas": replicas, **more} for number in range(PARTITIONS)]
        plan.write_text(json.dumps({"version": 1, "partitions": partitions}))
        words = ["--reassignment-json-file", str(plan)]
        self.expect("Successfully started", "reassign-partitions", "--execute", *words, *options)
        wait_for("the reassignment", HEAL_LIMIT, lambda: "in progress" not in self.run("reassign-partitions", "--verify", *words))
        if {broker for broker, _ in self.replicas()} != set(replicas):
            raise SystemExit(f"the replicas are not on the brokers {replicas}: {self.replicas()}")

    def elect(self, leader):
        self.expect("Successfully completed", "leader-election", "--election-type", "preferred", "--all-topic-partitions")
        wait_for("the new leader", HEAL_LIMIT, lambda: {it.leader for it in self.cluster.partitions().values()} == {leader})


def trial(cluster):
    tools = Tools(cluster)
    wait_for("all brokers", HEAL_LIMIT, cluster.has_all_brokers)
    tools.expect("Created topic", "topics", "--create", "--topic", TOPIC, "--replica-assignment", ",".join(["1:2"] * PARTITIONS))
    writer = PatientWriter(cluster.address, TOPIC)
    writer.start()
    tools.reassign([3, 2], "--throttle", "1000000")
    wait_for("Kafka to lead", HEAL_LIMIT, lambda: {it.leader for it in cluster.partitions().values()} == {3})
    directories = [f"{broker.home}/more" for broker in cluster.brokers]
    tools.reassign([1, 2, 3], log_dirs=directories)
    tools.elect(1)
    writer.stop()
    replicas = tools.replicas()
    if {directory for directory, _ in replicas.values()} != set(directories):
        raise SystemExit(f"the replicas are not in {directories}: {replicas}")
    if len({(partition, size) for (_, partition), (_, size) in replicas.items()}) != PARTITIONS:
        raise SystemExit(f"the replicas of a partition differ in size: {replicas}")
    tools.compare("topics", "--describe")
    tools.compare("metadata-quorum", "describe", "--status")
    tools.compare("reassign-partitions", "--list")
    tools.expect("FinalizedVersionLevel: 4.4", "features", "describe")
    tools.expect("can be", "features", "downgrade", "--feature", "group.version=0", "--dry-run")
    if faults := writer.fatal_errors + writer.faults(read_all(cluster.address, TOPIC)):
        raise SystemExit("\n".join(faults))
    print(f"all {len(writer.acknowledged)} records are there")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--ringlog", default=str(ROOT / "target/debug/ringlog"))
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as home:
        jars = [ROOT / ".test-deps/kafka-4.4.0"]
        cluster = Cluster(home, options.ringlog, jars, ["ringlog", "ringlog", "kafka"], 1, "auto.leader.rebalance.enable=false\n")
        try:
            trial(cluster)
        finally:
            cluster.kill()


if __name__ == "__main__":
    main()
