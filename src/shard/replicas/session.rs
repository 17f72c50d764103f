//! The fetch session with a leader (KIP-227). After the first request, a request names only the partitions that have
//! changed, and a response only those with news. It ends with the connection.

use std::collections::HashMap;

use crate::base::{TopicId, TopicPartition};
use crate::protocol::ErrorCode;
use crate::protocol::messages::fetch::{FetchPartition, FetchRequest, FetchTopic, ForgottenTopic};

/// A topic, and the index of a partition.
type Key = (TopicId, i32);

#[derive(Default)]
pub(crate) struct Session {
    id: i32,
    /// The number of the next request. 0 asks for a new session, with all partitions.
    epoch: i32,
    /// The partitions as the leader knows them.
    known: HashMap<Key, FetchPartition>,
}

impl Session {
    /// The request for exactly these partitions.
    pub(crate) fn request(
        &mut self,
        wanted: Vec<(TopicId, FetchPartition)>,
    ) -> FetchRequest<'static> {
        let mut request = self.empty_request();
        let mut known = std::mem::take(&mut self.known);
        if self.epoch == 0 {
            known.clear();
        }
        for (topic_id, partition) in wanted {
            let key = (topic_id, partition.partition);
            if known.remove(&key).as_ref() != Some(&partition) {
                add(&mut request.topics, topic_id, partition.clone());
            }
            self.known.insert(key, partition);
        }
        for (topic_id, partition) in known.into_keys() {
            forget(&mut request.forgotten_topics_data, topic_id, partition);
        }
        request
    }

    /// True if the leader knows the partitions of the last request.
    pub(crate) fn is_incremental(&self) -> bool {
        self.epoch != 0
    }

    /// Such a session's request for the same partitions as before, except these. One with `None` leaves the session.
    pub(crate) fn change(
        &mut self,
        changes: impl Iterator<Item = (TopicPartition, Option<FetchPartition>)>,
    ) -> FetchRequest<'static> {
        let mut request = self.empty_request();
        for (id, wanted) in changes {
            let key = (id.topic, id.partition.get());
            match wanted {
                Some(wanted) if self.known.get(&key) != Some(&wanted) => {
                    self.known.insert(key, wanted.clone());
                    add(&mut request.topics, key.0, wanted);
                }
                None if self.known.remove(&key).is_some() => {
                    forget(&mut request.forgotten_topics_data, key.0, key.1);
                }
                _ => {}
            }
        }
        request
    }

    fn empty_request(&self) -> FetchRequest<'static> {
        FetchRequest {
            session_id: self.id,
            session_epoch: self.epoch,
            ..FetchRequest::default()
        }
    }

    /// Takes the outcome of the last request. Returns false if the leader no longer knows the session: the next request
    /// begins a new one.
    pub(crate) fn answered(&mut self, error: ErrorCode, session_id: i32) -> bool {
        match error {
            ErrorCode::FetchSessionIdNotFound => *self = Session::default(),
            ErrorCode::InvalidFetchSessionEpoch | ErrorCode::FetchSessionTopicIdError => {
                self.restart();
            }
            ErrorCode::None if self.epoch == 0 => {
                self.id = session_id;
                // Without a session, each request has all partitions.
                self.epoch = i32::from(session_id != 0);
                return true;
            }
            _ => {
                self.epoch = self.epoch.checked_add(1).unwrap_or(1);
                return true;
            }
        }
        false
    }

    /// The next request replaces the session. Its response has news of all partitions again.
    pub(crate) fn restart(&mut self) {
        self.epoch = 0;
    }
}

fn add(topics: &mut Vec<FetchTopic<'_>>, topic_id: TopicId, partition: FetchPartition) {
    match topics.last_mut() {
        Some(topic) if topic.topic_id == topic_id => topic.partitions.push(partition),
        _ => topics.push(FetchTopic {
            topic_id,
            partitions: vec![partition],
            ..FetchTopic::default()
        }),
    }
}

fn forget(topics: &mut Vec<ForgottenTopic<'_>>, topic_id: TopicId, partition: i32) {
    match topics.last_mut() {
        Some(topic) if topic.topic_id == topic_id => topic.partitions.push(partition),
        _ => topics.push(ForgottenTopic {
            topic_id,
            partitions: vec![partition],
            ..ForgottenTopic::default()
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOPIC: TopicId = TopicId([7; 16]);

    /// The session and its epoch, the partitions that the request names, and those that it takes back.
    fn ask(session: &mut Session, wanted: &[(i32, i64)]) -> (i32, i32, Vec<i32>, Vec<i32>) {
        let partition = |&(partition, fetch_offset): &(i32, i64)| {
            let params = FetchPartition {
                partition,
                fetch_offset,
                ..FetchPartition::default()
            };
            (TOPIC, params)
        };
        let request = session.request(wanted.iter().map(partition).collect());
        let named = request.topics.iter().flat_map(|topic| &topic.partitions);
        let forgotten = request.forgotten_topics_data.iter();
        (
            request.session_id,
            request.session_epoch,
            named.map(|it| it.partition).collect(),
            forgotten.flat_map(|it| it.partitions.clone()).collect(),
        )
    }

    #[test]
    fn the_epoch_wraps_to_one() {
        let mut session = Session::default();
        ask(&mut session, &[(0, 0)]);
        assert!(session.answered(ErrorCode::None, 9));
        session.epoch = i32::MAX;
        for epoch in [i32::MAX, 1, 2] {
            assert_eq!(ask(&mut session, &[(0, 0)]), (9, epoch, vec![], vec![]));
            assert!(session.answered(ErrorCode::None, 9));
        }
    }

    #[test]
    fn a_request_names_only_what_has_changed() {
        let mut session = Session::default();
        let all = [(0, 5), (1, 5), (2, 5)];
        assert_eq!(ask(&mut session, &all), (0, 0, vec![0, 1, 2], vec![]));
        assert!(session.answered(ErrorCode::None, 9));
        assert_eq!(ask(&mut session, &all), (9, 1, vec![], vec![]));
        assert!(session.answered(ErrorCode::None, 9));
        let changed = [(0, 5), (2, 6), (3, 0)];
        assert_eq!(ask(&mut session, &changed), (9, 2, vec![2, 3], vec![1]));
        assert!(session.answered(ErrorCode::None, 9));
        assert_eq!(ask(&mut session, &all), (9, 3, vec![1, 2], vec![3]));
    }

    #[test]
    fn changes_leave_the_other_partitions_in_the_session() {
        let mut session = Session::default();
        ask(&mut session, &[(0, 5), (1, 5), (2, 5), (3, 5)]);
        assert!(!session.is_incremental());
        session.answered(ErrorCode::None, 9);
        assert!(session.is_incremental());
        let changes = [(0, Some(5)), (1, Some(6)), (2, None), (4, None)].map(|(index, offset)| {
            let (topic, partition) = (TOPIC, crate::base::PartitionIndex(index));
            let wanted = offset.map(|fetch_offset| FetchPartition {
                partition: index,
                fetch_offset,
                ..FetchPartition::default()
            });
            (TopicPartition { topic, partition }, wanted)
        });
        let request = session.change(changes.into_iter());
        let named = request.topics[0].partitions.iter().map(|it| it.partition);
        assert!(named.eq([1]) && request.forgotten_topics_data[0].partitions == [2]);
        session.answered(ErrorCode::None, 9);
        let same = ask(&mut session, &[(0, 5), (1, 6), (3, 5)]);
        assert_eq!(same, (9, 2, vec![], vec![]));
    }

    #[test]
    fn a_lost_session_begins_anew() {
        for (error, next_id) in [
            (ErrorCode::FetchSessionIdNotFound, 0),
            (ErrorCode::InvalidFetchSessionEpoch, 9),
        ] {
            let mut session = Session::default();
            ask(&mut session, &[(0, 5)]);
            session.answered(ErrorCode::None, 9);
            ask(&mut session, &[(0, 5)]);
            assert!(!session.answered(error, 0));
            let next = ask(&mut session, &[(0, 5)]);
            assert_eq!(next, (next_id, 0, vec![0], vec![]));
        }
    }

    #[test]
    fn without_a_session_each_request_names_everything() {
        let mut session = Session::default();
        for _ in 0..2 {
            assert_eq!(ask(&mut session, &[(0, 5)]), (0, 0, vec![0], vec![]));
            assert!(session.answered(ErrorCode::None, 0));
        }
    }
}
