//! A session that subscribes to its partitions reads only those that are due.

use std::sync::Arc;

use super::super::news::{News, Slot, Waiter};
use super::super::partitions::View;
use super::*;
use crate::base::{NodeId, ShardId};

/// A session whose partitions all end at offset 0 at first.
struct Client {
    sessions: FetchSessions,
    id: i32,
    epoch: i32,
    view: View,
    context: Context,
    news: Arc<News>,
}

impl Client {
    /// Has fetched until none of its partitions is due.
    fn at_rest(partitions: i32, view: View) -> Client {
        let mut sessions = FetchSessions::new(0, 1, 10, 0);
        let answers = (0..partitions).map(|it| (wanted(it, 0), outcome(0, 0)));
        let id = sessions.create(&Payer::default(), NOW, false, &Vec::from_iter(answers));
        let mut client = Client {
            sessions,
            id,
            epoch: 0,
            view,
            context: Context::Full,
            news: Arc::default(),
        };
        for (slot, wanted) in client.fetch(vec![], &[]) {
            assert!(
                !client
                    .session()
                    .answer(slot, &wanted, &outcome(0, 0), Some(0))
            );
        }
        client
    }

    fn session(&mut self) -> &mut SessionPartitions {
        self.sessions.partitions(self.context).unwrap()
    }

    fn fetch(&mut self, mut asked: Vec<Wanted>, forgotten: &[PartitionKey]) -> Vec<(Slot, Wanted)> {
        self.epoch += 1;
        let opened = self
            .sessions
            .open(NOW, self.id, self.epoch, false, &mut asked, forgotten);
        self.context = opened.unwrap();
        let view = self.view.clone();
        self.news = self.session().look(Some(view)).unwrap();
        self.session().due().collect()
    }

    /// The partitions that a fetch would read.
    fn due(&mut self, asked: Vec<Wanted>) -> Vec<i32> {
        self.fetch(asked, &[]).iter().map(|it| it.1.key.1).collect()
    }

    /// A partition gets records up to offset 5, and the response has so many bytes of them.
    fn get_records(&mut self, partition: i32, bytes: usize) {
        self.news.tell(partition as Slot);
        let due = self.fetch(vec![], &[]);
        let (slot, wanted) = due.iter().find(|it| it.1.key.1 == partition).unwrap();
        assert!(
            self.session()
                .answer(*slot, wanted, &outcome(5, bytes), Some(5))
        );
    }
}

#[test]
fn only_partitions_with_news_or_new_parameters_are_read() {
    let mut client = Client::at_rest(1000, View::default());
    assert_eq!(client.due(vec![]), [0; 0]);
    client.news.tell(700);
    client.news.tell(3);
    assert_eq!(client.due(vec![wanted(20, 9), wanted(21, 0)]), [3, 20, 700]);
    assert_eq!(
        client.due(vec![]),
        [3, 20, 700],
        "no response has been sent"
    );
}

#[test]
fn records_are_due_until_the_client_is_past_them() {
    for bytes in [100, 0] {
        let mut client = Client::at_rest(3, View::default());
        client.get_records(1, bytes);
        assert_eq!(client.due(vec![]), [1]);
        assert_eq!(client.due(vec![wanted(1, 4)]), [1]);
    }
}

#[test]
fn a_consumer_that_moves_to_the_end_needs_no_read_but_a_follower_does() {
    for (follower, due) in [(None, vec![]), (Some((NodeId(2), 7)), vec![1])] {
        let view = View {
            follower,
            ..View::default()
        };
        let mut client = Client::at_rest(3, view);
        client.get_records(1, 100);
        assert_eq!(client.due(vec![wanted(1, 5)]), due);
    }
}

#[test]
fn news_during_a_response_is_not_lost() {
    let mut client = Client::at_rest(3, View::default());
    client.get_records(1, 100);
    client.news.tell(1);
    assert_eq!(client.due(vec![wanted(1, 5)]), [1]);
}

#[test]
fn partitions_with_records_go_to_the_end() {
    let mut client = Client::at_rest(3, View::default());
    client.get_records(1, 100);
    client.get_records(0, 100);
    client.news.tell(2);
    assert_eq!(client.due(vec![]), [2, 1, 0]);
}

#[test]
fn a_read_before_a_wait_keeps_what_the_client_must_hear() {
    let mut client = Client::at_rest(3, View::default());
    client.view.rules += 1;
    let due = client.fetch(vec![], &[]);
    let moved = FetchOutcome {
        log_start_offset: 1,
        ..outcome(0, 0)
    };
    let failed = FetchOutcome {
        failed: true,
        ..outcome(0, 0)
    };
    for ((slot, wanted), outcome) in due.iter().zip([outcome(0, 0), moved, failed]) {
        client.session().pass_over(*slot, wanted, &outcome, Some(0));
    }
    assert_eq!(client.session().changed().len(), 0);
    assert_eq!(Vec::from_iter(client.session().due()), due[1..]);
}

#[test]
fn forgotten_partitions_do_not_stay_subscribed_for_ever() {
    let mut client = Client::at_rest(1000, View::default());
    let first = Arc::downgrade(&client.news);
    client.fetch(vec![], &Vec::from_iter((0..100).map(key)));
    assert_eq!(first.strong_count(), 2);
    assert_eq!(client.news.tell(5), None);
    assert_eq!(client.due(vec![]), [0; 0]);
    client.fetch(vec![], &Vec::from_iter((100..997).map(key)));
    assert_eq!(first.strong_count(), 0);
    assert_eq!(client.due(vec![]), [997, 998, 999]);
}

#[test]
fn each_waiting_fetch_is_woken_once() {
    let waiter = |token| Waiter {
        shard: ShardId(1),
        token,
    };
    let news = News::default();
    assert_eq!(news.wait(waiter(1)), None);
    assert_eq!(news.wait(waiter(2)), Some(waiter(1)));
    assert_eq!((news.tell(0), news.tell(1)), (Some(waiter(2)), None));
    assert_eq!(news.wait(waiter(3)), Some(waiter(3)));
}
