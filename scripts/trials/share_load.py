"""A share group as a part of a trial's load. scripts/trials/share-faults.py checks share groups in more depth."""

import collections
import threading
from collections.abc import Iterable
from typing import Any

from confluent_kafka import KafkaException, ShareConsumer
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, ResourceType  # type: ignore[attr-defined]
from lab.clients import CLIENT_LIMIT, quick

GROUP = "shares"
# For the brokers. A record that reaches the limit of deliveries is given up, which would look like a loss.
SETTINGS = """\
share.coordinator.state.topic.num.partitions=6
share.coordinator.state.topic.prune.interval.ms=5000
group.share.min.heartbeat.interval.ms=500
group.share.heartbeat.interval.ms=500
group.share.min.record.lock.duration.ms=5000
group.share.record.lock.duration.ms=5000
group.share.delivery.count.limit=10
"""

# A partition and an offset.
Place = tuple[int, int]


class ShareGroup(threading.Thread):
    """A member that accepts all records of a topic. None may come again after the broker has confirmed that."""

    def __init__(self, address: str, topic: str) -> None:
        super().__init__(daemon=True)
        self.address, self.topic, self.stopping = address, topic, False
        self.delivered: set[Place] = set()
        self.confirmed: set[Place] = set()
        self.errors: collections.Counter[str] = collections.Counter()
        self.faults: list[str] = []
        earliest = ConfigEntry("share.auto.offset.reset", "earliest", incremental_operation=AlterConfigOpType.SET)
        group = ConfigResource(ResourceType.GROUP, GROUP, incremental_configs=[earliest])
        admin = AdminClient(quick(address))
        admin.incremental_alter_configs([group])[group].result(CLIENT_LIMIT)

    def run(self) -> None:
        member = self.join_group()
        while not self.stopping:
            try:
                self.work(member)
            except KafkaException as failure:
                self.errors[failure.args[0].name()] += 1
                if failure.args[0].fatal():
                    self.faults.append(f"a member of the share group has ended: {failure}")
                    member = self.join_group()
        member.close()

    def join_group(self) -> Any:
        member = ShareConsumer(quick(self.address, group_id=GROUP, socket_timeout_ms=10_000))
        member.subscribe([self.topic])
        return member

    def work(self, member: Any) -> None:
        places = {(record.partition(), record.offset()) for record in member.poll(0.2) if not record.error()}
        if again := places & self.confirmed:
            self.faults.append(f"the share group got {len(again)} records again after their confirmation, from {min(again)} on")
        self.delivered |= places
        for answered, error in member.commit_sync(20).items() if places else ():
            if error is None:
                self.confirmed.update(place for place in places if place[0] == answered.partition)
            else:
                self.errors[error.args[0].name()] += 1

    def lacks(self, places: Iterable[tuple[int, int | None]]) -> list[Place]:
        """Those of a writer's acknowledged records that were not delivered yet."""
        known = ((partition, offset) for partition, offset in places if offset is not None)
        return [place for place in known if place not in self.delivered]

    def stop(self) -> None:
        self.stopping = True
        self.join(CLIENT_LIMIT)
        print(f"the share group: {len(self.delivered)} delivered, {len(self.confirmed)} confirmed, errors: {dict(self.errors)}")
