"""The rules for the history of a share group: what its members got, sent and heard, and its dead letters.

A member sees when it receives a record, but not when the broker has locked it. A record may wait in the client while its
lock ends and another member finishes it. So each delivery also has the time at which the client was last empty, and the rules
use the delivery counts: a delivery that was overtaken has a lower one. Only a change of the leader repeats a count.
"""

import collections
import itertools
import math
from dataclasses import dataclass, field
from typing import NamedTuple

LOCK_SECONDS = 5
DELIVERY_LIMIT = 4
# The time that an answer with records may need to reach the client, while no broker has a fault.
TRANSIT_SECONDS = 2


@dataclass
class Delivery:
    member: str
    value: str
    count: int
    # The client had no records at the first time, and returned this one at the second.
    empty: float
    received: float
    # The member may rely on its lock until `locked`. It gives the record up at `ended`.
    locked: float
    ended: float = math.inf
    verdict: str = None
    confirmed: float = math.inf


class Letter(NamedTuple):
    value: str
    count: int
    cause: str


@dataclass
class History:
    """All dictionaries have a partition and an offset as their key."""
    # The values that the group must get, from the log.
    records: dict
    letters: dict
    # The beginning and the end of each time in which locks may be lost.
    faults: list
    deliveries: dict = field(default_factory=lambda: collections.defaultdict(list))

    def read(self, events, deaths):
        """`events` are the lines of ShareMembers.java without the group. `deaths` has the time of each killed process."""
        unanswered, left = collections.defaultdict(list), {}
        for time, member, kind, *words in events:
            time = int(time) / 1e9
            place = (int(words[0]), int(words[1])) if kind in ("got", "sent", "answer") else None
            if kind == "left":
                left[member] = time
            elif kind == "got":
                empty = int(words[4]) / 1e9
                locked = empty + LOCK_SECONDS - TRANSIT_SECONDS
                self.deliveries[place].append(Delivery(member, words[2], int(words[3]), empty, time, locked))
            elif kind == "sent":
                delivery = next(it for it in reversed(self.deliveries[place]) if it.member == member)
                unanswered[member, place].append((delivery, words[2], time))
                if words[2] != "renew":
                    delivery.verdict, delivery.ended = words[2], time
            elif kind == "answer" and unanswered[member, place]:
                # An answer names only the offset. Among different acknowledgements, it confirms none for sure.
                is_clear = len({verdict for _, verdict, _ in unanswered[member, place]}) == 1
                delivery, verdict, sent = unanswered[member, place].pop(0)
                if words[2] == "confirmed" and is_clear and verdict != "renew":
                    delivery.confirmed = time
                elif words[2] == "confirmed" and is_clear and time < delivery.locked:
                    delivery.locked = sent + LOCK_SECONDS
        for it in itertools.chain(*self.deliveries.values()):
            it.ended = min(it.ended, left.get(it.member, math.inf), deaths.get(it.member.split("/")[0], math.inf))

    def is_calm(self, begin, end):
        return not any(first <= end and begin <= last + TRANSIT_SECONDS for first, last in self.faults)

    def pairs(self, place):
        return itertools.permutations(self.deliveries[place], 2)

    def is_surely_accepted(self, it):
        """Brokers also confirm an acknowledgement that comes too late, if the record is finished."""
        return it.verdict == "accept" and it.confirmed < it.locked and self.is_calm(it.empty, it.confirmed)

    def violations(self):
        """The places that break each rule."""
        places = sorted({*self.records, *self.deliveries, *self.letters})
        return {rule: found for rule in RULES if (found := [place for place in places if rule(self, place)])}

    def describe(self, place):
        lines = [f"partition {place[0]}, offset {place[1]}: {self.records.get(place)} {self.letters.get(place, '')}"]
        return "\n    ".join(lines + [str(it) for it in self.deliveries[place]])


def lost(history, place):
    """neither accepted nor a dead letter"""
    is_accepted = any(it.verdict == "accept" for it in history.deliveries[place])
    return place in history.records and not is_accepted and not history.letters.get(place)


def foreign(history, place):
    """aborted, or not as in the log"""
    found = [*history.deliveries[place], *history.letters.get(place, ())]
    return any(place not in history.records or it.value != history.records[place] for it in found)


def again(history, place):
    """delivered after its acknowledgement was confirmed"""
    return any(first.verdict in ("accept", "reject") and first.confirmed < second.empty and first.count <= second.count
               for first, second in history.pairs(place))


def shared(history, place):
    """delivered within the lock of another member"""
    return any(first.received <= second.received < min(first.locked, first.ended) and first.count <= second.count
               and history.is_calm(min(first.empty, second.empty), second.received) for first, second in history.pairs(place))


def uncounted(history, place):
    """delivered twice with the same count, by the same leader"""
    return any(first.received <= second.received and first.count == second.count
               and history.is_calm(min(first.empty, second.empty), second.received) for first, second in history.pairs(place))


def too_often(history, place):
    """a delivery count above the limit"""
    return any(it.count > DELIVERY_LIMIT for it in [*history.deliveries[place], *history.letters.get(place, ())])


def groundless(history, place):
    """a dead letter without a cause"""
    deliveries = history.deliveries[place]
    is_rejected = any(it.verdict == "reject" for it in deliveries)
    return any(any(map(history.is_surely_accepted, deliveries))
               or not (is_rejected or letter.count == DELIVERY_LIMIT or "in time" in letter.cause)
               for letter in history.letters.get(place, ()))


def doubled(history, place):
    """more than one dead letter"""
    return len(history.letters.get(place, ())) > 1


RULES = (lost, foreign, again, shared, uncounted, too_often, groundless, doubled)


def blind_rules(history):
    """Plants a defect for each rule into a record of a real history. Returns the rules that miss theirs."""
    def is_plain(place):
        all = history.deliveries[place]
        return len(all) == 1 and history.is_surely_accepted(all[0]) and not any(rule(history, place) for rule in RULES)

    place = next(filter(is_plain, history.records), None)
    if place is None:
        return RULES
    first, = history.deliveries[place]

    def other(**changes):
        return Delivery(**{**vars(first), "member": "other", "count": first.count + 1, **changes})

    letter = Letter(first.value, DELIVERY_LIMIT, "")
    defects = {
        lost: ([other(verdict="release")], []),
        foreign: ([other(value="aborted")], []),
        again: ([first, other(empty=first.confirmed + 1, received=first.confirmed + 2)], []),
        shared: ([first, other()], []),
        uncounted: ([first, other(count=first.count)], []),
        too_often: ([other(count=DELIVERY_LIMIT + 1)], []),
        groundless: ([first], [letter]),
        doubled: ([], [letter, letter]),
    }
    planted = lambda deliveries, letters: History(history.records, {place: letters}, history.faults, {place: deliveries})
    return [rule for rule in RULES if not rule(planted(*defects[rule]), place)]
