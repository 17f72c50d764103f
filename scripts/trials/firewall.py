#!/usr/bin/env python3
"""Lets a firewall refuse the controllers' connections to a living leader of partitions. No acknowledged record may be lost.

    scripts/trials/firewall.py [--brokers ringlog,ringlog,kafka] [--rounds N]

Ringlog's controllers take a refused connection for the end of a process. Here they are wrong: clients and followers still reach
the broker. The topics allow unclean elections and need one replica in sync, so that only the elections protect the records.
The rounds differ in what else the firewall does:

    port       nothing, so the broker must stay a leader
    reset      it ends the broker's connections to the controllers once
    all        it refuses those, too
    followers  it also refuses the other brokers, so only clients reach the broker

It needs root and iptables. The rules exist only in the network namespaces of the trial. Run it with .test-deps/python/bin/python.
"""

import contextlib
import itertools
import time
from collections.abc import Iterator, Sequence

from lab import HEAL_LIMIT, Failed
from lab.cluster import Member
from lab.namespaces import PORT, run
from lab.quorums import TOPIC, Trial, parser_for, say, trial_of

KINDS = ("port", "reset", "all", "followers")
SECONDS = 6
# Longer than the time between two heartbeats of either make.
RESET_SECONDS = 2.5
SUSPICION = "its port refuses connections"


@contextlib.contextmanager
def refusing(node: Member, callers: Sequence[Member], port: int | None = PORT) -> Iterator[None]:
    """Answers the packets of `callers` to a port of `node`, or to any, with resets."""
    rule = ["INPUT", "--source", ",".join(it.host for it in callers), "--protocol", "tcp",
            *(["--dport", str(port)] if port else []), "--jump", "REJECT", "--reject-with", "tcp-reset"]
    run(*node.inside, "iptables", "--append", *rule)
    yield
    run(*node.inside, "iptables", "--delete", *rule)


def suspicions(trial: Trial) -> int:
    return sum(node.output().count(SUSPICION) for node in trial.cluster.controllers)


def disturb(trial: Trial, kind: str) -> None:
    cluster, before = trial.cluster, suspicions(trial)
    trial.wait_until("all replicas", cluster.is_complete)
    leaders = sorted({it.leader for place, it in cluster.partitions().items() if place[0] == TOPIC})
    victim = trial.chance.choice([node for node in cluster.brokers if node.number in leaders] or cluster.brokers)
    with contextlib.ExitStack() as rules:
        rules.enter_context(refusing(victim, cluster.controllers))
        if kind == "followers":
            rules.enter_context(refusing(victim, [node for node in cluster.brokers if node is not victim]))
        if kind == "reset":
            with refusing(victim, cluster.controllers, None):
                time.sleep(RESET_SECONDS)
        elif kind != "port":
            rules.enter_context(refusing(victim, cluster.controllers, None))
        time.sleep(SECONDS)
        is_listed = victim.number in cluster.admin.list_topics(timeout=HEAL_LIMIT).brokers
    count = suspicions(trial) - before
    say(f"{kind}: {victim} was fenced {count} times for its port")
    if kind == "port" and (count or not is_listed):
        raise Failed(f"{victim} was fenced although its heartbeats went on")
    trial.wait_for_clients()


def main() -> None:
    parser = parser_for(__doc__)
    parser.add_argument("--brokers", default="ringlog,ringlog,kafka", help="the makes of the brokers [%(default)s]")
    parser.add_argument("--rounds", type=int, default=12, help="[%(default)s]")
    options = parser.parse_args()
    with trial_of(options, options.brokers.split(","), 3, "ringlog") as trial:
        if not trial.cluster.network.can_cut:
            raise Failed("this trial needs network namespaces of its own: run it as root")
        trial.begin(min_insync_replicas="1", unclean_leader_election_enable="true")
        for kind in itertools.islice(itertools.cycle(KINDS), options.rounds):
            disturb(trial, kind)
        if options.rounds >= len(KINDS) and not suspicions(trial):
            raise Failed("no controller has suspected a broker, so the trial has shown nothing")


if __name__ == "__main__":
    main()
