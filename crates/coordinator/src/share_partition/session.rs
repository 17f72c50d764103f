//! A share session: the partitions that a member fetches, so that its requests name only changes.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::agenda::Agenda;
use crate::base::TopicPartition;
use crate::fetch_session::news::News;
use crate::protocol::ErrorCode;

/// The epoch of a request that opens a session.
pub const OPENING_EPOCH: i32 = 0;
/// The epoch of a request that closes a session.
pub const CLOSING_EPOCH: i32 = -1;

#[derive(Debug, Default)]
pub struct Session {
    /// The epoch of the next request.
    epoch: i32,
    /// The place at which the next fetch begins. The epoch would skip places, because it also counts acknowledgements.
    turn: usize,
    /// The flag is true if the next response must name the partition, because it is new or had an error.
    partitions: BTreeMap<TopicPartition, bool>,
    /// `None` while a fetch has it.
    agenda: Option<Agenda>,
    /// The news of the latest agenda, and the rules that it was made for. `None` if the partitions have changed since.
    latest: Option<(Arc<News>, u64)>,
}

impl Session {
    /// Counts a request.
    pub fn advance(&mut self, epoch: i32) -> Result<(), ErrorCode> {
        if epoch != self.epoch {
            return Err(ErrorCode::InvalidShareSessionEpoch);
        }
        self.epoch = epoch.checked_add(1).unwrap_or(1);
        Ok(())
    }

    /// Adds partitions, and then removes others.
    ///
    /// # Errors
    /// The session would have more than `len_max` partitions. It is empty then, and the member must open a new one.
    pub fn update(
        &mut self,
        added: impl Iterator<Item = TopicPartition>,
        forgotten: impl Iterator<Item = TopicPartition>,
        len_max: usize,
    ) -> Result<(), ErrorCode> {
        let before = self.partitions.len();
        for partition in added {
            self.partitions.entry(partition).or_insert(true);
        }
        let with_added = self.partitions.len();
        for partition in forgotten {
            self.partitions.remove(&partition);
        }
        if before < with_added || self.partitions.len() < with_added {
            (self.agenda, self.latest) = (None, None);
        }
        // The limit falls when topics are deleted. A session may keep what it has.
        if self.partitions.len() > len_max.max(before) {
            *self = Session::default();
            return Err(ErrorCode::InvalidRequest);
        }
        Ok(())
    }

    /// The partitions to fetch. Each request begins with another one, so that none starves.
    pub fn partitions(&mut self) -> Vec<TopicPartition> {
        let mut all: Vec<_> = self.partitions.keys().copied().collect();
        all.rotate_left(self.next_turn());
        all
    }

    /// The agenda for one fetch. All its partitions are due if `rules` has changed, or if another fetch still has the last one.
    #[doc(hidden)]
    pub fn lend_agenda(&mut self, rules: u64) -> Agenda {
        let is_current = self.latest.as_ref().is_some_and(|it| it.1 == rules);
        if let Some(mut agenda) = self.agenda.take().filter(|_| is_current) {
            self.next_turn();
            agenda.turn();
            return agenda;
        }
        let agenda = Agenda::new(self.partitions());
        self.latest = Some((agenda.news().clone(), rules));
        agenda
    }

    /// Keeps the agenda for the next fetch, unless it is outdated.
    #[doc(hidden)]
    pub fn return_agenda(&mut self, agenda: Agenda) {
        let latest = self.latest.as_ref();
        if latest.is_some_and(|(news, _)| Arc::ptr_eq(news, agenda.news())) {
            self.agenda = Some(agenda);
        }
    }

    /// Notes the outcome of a fetch. Returns true if the response must name the partition, even without records.
    pub fn must_report(&mut self, partition: TopicPartition, has_failed: bool) -> bool {
        let flag = self.partitions.get_mut(&partition);
        flag.is_some_and(|flag| std::mem::replace(flag, has_failed)) || has_failed
    }

    /// The place at which this fetch begins.
    fn next_turn(&mut self) -> usize {
        let first = self.turn.checked_rem(self.partitions.len()).unwrap_or(0);
        self.turn = first + 1;
        first
    }
}

#[test]
fn the_epoch_wraps_to_one() {
    let mut session = Session {
        epoch: i32::MAX,
        ..Session::default()
    };
    for epoch in [i32::MAX, 1, 2] {
        assert_eq!(session.advance(epoch), Ok(()));
    }
}
