"""Explains why a cluster has not healed: the partitions, their leaders, and the node that is probably at fault."""

import collections
import re
import struct
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple, Protocol

from .brokers import call
from .evidence import Described, batches, partitions_in
from .namespaces import PORT

# Metadata of version 7 for all topics, without creating one.
ALL_TOPICS = struct.pack(">ib", -1, 0)
# A follower that keeps up has the leader's records after this time.
CATCH_UP_SECONDS = 3
# The lines of a log that are shown for each suspect.
COMPLAINTS_MAX = 8

Place = tuple[str, int]


class Node(Protocol):
    number: int
    host: str
    home: Path
    log: Path


class Stall(NamedTuple):
    """The problem that some partitions have in common."""

    problem: str
    suspect: Node | None


def explain(brokers: Sequence[Node]) -> Iterator[str]:
    """Lines for the person who reads why a trial gave up."""
    nodes = {broker.number: broker for broker in brokers}
    views = {number: view for number, broker in nodes.items() if (view := view_of(broker)) is not None}
    stalls: dict[Stall, list[Place]] = collections.defaultdict(list)
    for number in nodes.keys() - views.keys():
        stalls[Stall(f"{nodes[number]} does not answer", nodes[number])] = []
    places = sorted({place for view in views.values() for place in view})
    # A broker that has lost its controllers keeps an old state, so the highest leader epoch counts.
    newest = {place: max((view[place] for view in views.values() if place in view), key=freshness) for place in places}
    ends = {place: end_of(nodes[it.leader], place) for place, it in newest.items() if it.leader in nodes}
    time.sleep(CATCH_UP_SECONDS)
    for place, partition in newest.items():
        for number, view in views.items():
            if view.get(place) != partition:
                stalls[Stall(f"{nodes[number]} has an old state", nodes[number])].append(place)
        for stall in stalls_of(partition, nodes, ends.get(place, 0)):
            stalls[stall].append(place)
    for stall, stalled in stalls.items():
        names = ", ".join(f"{topic}-{index}" for topic, index in stalled)
        yield f"{stall.problem}: {names}" if names else stall.problem
    for suspect in {stall.suspect for stall in stalls if stall.suspect}:
        yield f"The likely side is {suspect}. The last warnings in {suspect.log}:"
        yield from complaints(suspect)
    if not stalls:
        yield "All brokers agree, and all replicas are in sync. The likely side is a client of the trial."


def freshness(partition: Described) -> tuple[int, int]:
    return partition.epoch, len(partition.in_sync)


def stalls_of(partition: Described, nodes: dict[int, Node], leader_end: int) -> Iterator[Stall]:
    leader = nodes.get(partition.leader)
    if leader is None:
        yield Stall("the controllers have elected no leader", None)
        return
    for number in sorted(set(partition.replicas) - set(partition.in_sync)):
        follower = nodes[number]
        if end_of(follower, (partition.topic, partition.partition)) >= leader_end:
            yield Stall(f"{follower} has all records, but the leader {leader} has not had it added to the ISR", leader)
        else:
            yield Stall(f"{follower} does not catch up with the leader {leader}", follower)


def view_of(broker: Node) -> dict[Place, Described] | None:
    """All partitions as one broker sees them. `None` if it does not answer."""
    try:
        answer = call(f"{broker.host}:{PORT}", 3, 7, ALL_TOPICS, timeout=5)
    except (OSError, struct.error):
        return None
    return {(it.topic, it.partition): it for it in partitions_in(answer)}


def end_of(broker: Node, place: Place) -> int:
    """The offset after the last record in a replica's files."""
    directories = broker.home.glob(f"*/{place[0]}-{place[1]}")
    return max((it.offset + it.delta + 1 for directory in directories for it in batches(directory)), default=0)


def complaints(node: Node) -> list[str]:
    lines = node.log.read_text(errors="replace").splitlines()
    return [f"    {line[:300]}" for line in lines if re.search(r" (WARN|ERROR|FATAL) ", line)][-COMPLAINTS_MAX:]
