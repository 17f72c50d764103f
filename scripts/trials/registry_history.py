"""The history of scripts/trials/registry-faults.py, and the rules that it must obey.

Requests overlap, and some get no answer. So a rule complains only if no order of the requests explains what a client has seen.
A node that cannot reach the end of the topic may answer from an old state, but never with "not found".
"""

import math
from collections import defaultdict
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field, replace

REGISTER, SOFT, HARD = "register", "soft deletion", "hard deletion"


@dataclass(frozen=True)
class Change:
    """A request that was not refused. Without a confirmation it has no end, because it may take effect at any later time."""

    kind: str
    node: int
    subject: str
    began: float
    ended: float = math.inf
    # None if they are unknown.
    versions: tuple[int, ...] | None = None
    schema: str = ""
    id: int = 0

    @property
    def is_confirmed(self) -> bool:
        return self.ended < math.inf


@dataclass(frozen=True)
class Look:
    """One version as a node has shown it. The id 0 means "not found"."""

    node: int
    subject: str
    version: int
    began: float
    ended: float
    id: int = 0
    schema: str = ""
    is_deleted: bool = False


@dataclass
class History:
    changes: list[Change] = field(default_factory=list)
    looks: list[Look] = field(default_factory=list)
    # The ids and schemas of the topic's records, and of look-ups by id.
    claims: list[tuple[int, str]] = field(default_factory=list)
    # The look-ups by id that were answered with "not found", each with the registration before it.
    misses: list[tuple[Change, Look]] = field(default_factory=list)
    # From each fault until the cluster is whole again.
    faults: list[tuple[float, float]] = field(default_factory=list)

    def confirmed(self, kind: str) -> list[Change]:
        return [it for it in self.changes if it.kind == kind and it.is_confirmed]

    def is_calm(self, event: Change | Look) -> bool:
        return not any(began < event.ended and event.began < ended for began, ended in self.faults)

    def places(self) -> Iterator["Place"]:
        changes, looks = defaultdict(list), defaultdict(list)
        for change in self.changes:
            changes[change.subject].append(change)
        for look in self.looks:
            looks[look.subject, look.version].append(look)
        for (subject, version), seen in looks.items():
            yield Place(self, [it for it in changes[subject] if it.versions is None or version in it.versions], seen)


@dataclass
class Place:
    """One version of one subject, with all changes that may concern it."""

    history: History
    changes: list[Change]
    looks: list[Look]

    def confirmed(self, kind: str) -> list[Change]:
        return [it for it in self.changes if it.kind == kind and it.is_confirmed]

    def between(self, kind: str, first: Change, last: Change | Look) -> list[Change]:
        """The changes that may have taken effect after `first` and before `last`."""
        began = first.began
        if first.kind == REGISTER and not self.history.is_calm(first):
            # The node may have repeated the answer to an earlier registration.
            began = min(it.began for it in self.changes if it.schema == first.schema)
        return [it for it in self.changes if it.kind == kind and began < it.ended and it.began < last.ended]

    def after(self, kind: str) -> Iterator[tuple[Change, Look]]:
        """Each confirmed change with each later look that must reflect it."""
        looks = [it for it in self.looks if not it.id or self.history.is_calm(it)]
        return ((change, look) for change in self.confirmed(kind) for look in looks if change.ended < look.began)


def shared_ids(history: History) -> Iterator[str]:
    """An id never has two schemas, not even after its deletion."""
    schemas = defaultdict(set)
    events: list[Change | Look] = [*history.changes, *history.looks]
    for id, schema in [*history.claims, *((it.id, it.schema) for it in events if it.id)]:
        schemas[id].add(schema)
    return (f"{id}: {sorted(texts)}" for id, texts in schemas.items() if len(texts) > 1)


def lost(history: History) -> Iterator[str]:
    """Every node shows a confirmed registration at once, and until its deletion."""
    for place in history.places():
        for change, look in place.after(REGISTER):
            deletion = HARD if look.id != change.id else SOFT if look.is_deleted else None
            if deletion and not place.between(deletion, change, look):
                yield f"{change}, then {look}"


def unknown_ids(history: History) -> Iterator[str]:
    """Every node finds a confirmed registration by its id at once."""
    for change, look in history.misses:
        place = Place(history, [it for it in history.changes if it.subject == change.subject], [])
        if not place.between(HARD, change, look):
            yield f"{change}, then {look}"


def shared_versions(history: History) -> Iterator[str]:
    """A version of a subject has one schema until its hard deletion."""
    for place in history.places():
        registered = place.confirmed(REGISTER)
        for at, one in enumerate(registered):
            for other in registered[:at]:
                if one.id != other.id and not place.between(HARD, one, other) and not place.between(HARD, other, one):
                    yield f"{other} and {one}"


def returned(history: History) -> Iterator[str]:
    """A deleted version comes back only by a new registration of its schema."""
    for place in history.places():
        for change, look in [*place.after(SOFT), *place.after(HARD)]:
            is_back = look.id and (change.kind == HARD or not look.is_deleted)
            if is_back and not any(it.schema == look.schema for it in place.between(REGISTER, change, look)):
                yield f"{change}, then {look}"


def invented(history: History) -> Iterator[str]:
    """A node shows only what a client has registered. A refused registration has no effect."""
    for place in history.places():
        for look in place.looks:
            if look.id and not any(it.schema == look.schema and it.began < look.ended for it in place.changes):
                yield str(look)


Rule = Callable[[History], Iterator[str]]
RULES: tuple[Rule, ...] = (shared_ids, lost, unknown_ids, shared_versions, returned, invented)


def blind_rules(history: History) -> list[Rule]:
    """Plants a defect for each rule into a copy of the history. Returns the rules that miss theirs."""
    deleted = {it.subject for it in history.changes if it.kind != REGISTER}
    kept = next(it for it in history.confirmed(REGISTER) if it.subject not in deleted)
    gone, end = history.confirmed(HARD)[-1], max(it.ended for it in history.looks) + 1
    assert kept.versions and gone.versions
    was = next(it for it in history.confirmed(REGISTER) if it.subject == gone.subject)
    absent = Look(kept.node, kept.subject, kept.versions[0], end, end)
    back = Look(gone.node, gone.subject, gone.versions[0], end, end, was.id, was.schema)
    planted: dict[Rule, History] = {
        shared_ids: replace(history, claims=[(kept.id, "another")]),
        lost: replace(history, looks=[absent]),
        unknown_ids: replace(history, misses=[(kept, absent)]),
        shared_versions: replace(history, changes=[*history.changes, replace(kept, id=kept.id + 1)]),
        returned: replace(history, looks=[back]),
        invented: replace(history, looks=[replace(back, schema="another")]),
    }
    return [rule for rule in RULES if not any(rule(planted[rule]))]
