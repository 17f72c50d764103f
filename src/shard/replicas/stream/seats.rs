//! The streams of a fetcher, one for each core of its leader that it needs, and the partitions that have a seat in them.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

pub(crate) use super::intake::Returned;
use super::intake::{Intake, State};
use super::wire::{Number, Opening};
use crate::base::{MonoMs, NodeId, ShardId, TopicPartition};
use crate::limits::STREAM_RETRY_MS;
use crate::node::calls::shard::Follower;
use crate::shard::calls::spawn;
use crate::shard::hosted::Hosted;
use crate::shard::partitions::Partitions;

/// The place of a partition in a stream. The partition leaves when this is dropped.
pub(crate) struct Seat {
    intake: Rc<Intake>,
    number: Number,
}

impl Seat {
    /// False once the stream has given the partition back.
    pub(crate) fn is_held(&self) -> bool {
        self.intake.has(self.number)
    }
}

impl Drop for Seat {
    fn drop(&mut self) {
        self.intake.leave(self.number);
    }
}

impl Returned {
    /// The partitions since the last call.
    pub(crate) fn take(&self) -> Vec<(TopicPartition, Option<ShardId>)> {
        self.list.take()
    }
}

pub(crate) struct Streams {
    partitions: Rc<Partitions>,
    leader: NodeId,
    returned: Rc<Returned>,
    by_core: BTreeMap<ShardId, Rc<Intake>>,
    /// The cores for which a seat was asked since the last [review](Self::review).
    wanted: BTreeSet<ShardId>,
}

impl Streams {
    pub(crate) fn new(
        partitions: &Rc<Partitions>,
        leader: NodeId,
        returned: &Rc<Returned>,
    ) -> Streams {
        Streams {
            partitions: partitions.clone(),
            leader,
            returned: returned.clone(),
            by_core: BTreeMap::new(),
            wanted: BTreeSet::new(),
        }
    }

    /// A seat in the stream from this core of the leader. `None` until that stream is open, so no partition waits for a connection.
    pub(crate) fn seat(
        &mut self,
        hosted: &Rc<Hosted>,
        core: ShardId,
        me: Follower,
    ) -> Option<Seat> {
        self.wanted.insert(core);
        let intake = self.by_core.entry(core).or_insert_with(|| {
            let opening = Opening { follower: me, core };
            let intake = Intake::new(&self.partitions, opening, &self.returned);
            spawn(intake.clone().run(self.leader));
            intake
        });
        (intake.state.get() == State::Open).then(|| Seat {
            intake: intake.clone(),
            number: intake.join(hosted),
        })
    }

    /// Ends the streams that nobody needs, or that name an earlier registration of this broker. Failed ones may be tried again.
    pub(crate) fn review(&mut self, now: MonoMs, me: Follower) {
        let wanted = std::mem::take(&mut self.wanted);
        self.by_core.retain(|core, intake| {
            if let State::Ended(since) = intake.state.get() {
                return now < since.plus_ms(STREAM_RETRY_MS);
            }
            let is_needed = wanted.contains(core) || !intake.is_empty();
            let stays = is_needed && intake.opening.follower == me;
            if !stays {
                intake.end();
            }
            stays
        });
    }

    pub(crate) fn end(&mut self) {
        let all = std::mem::take(&mut self.by_core);
        all.values().for_each(|intake| intake.end());
    }
}
