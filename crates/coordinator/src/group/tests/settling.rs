//! Random members of all protocols that come, go, change their subscriptions and miss responses. Once that has ended, each
//! subscribed partition or task has exactly one member, in the view of the clients.

use proptest::prelude::*;

use super::consumer::{ORDERS, joining, steady};
use super::migration::{assignment, subscription};
use super::streams::{entering, running};
use super::*;
use crate::metadata::testing::partition;

const CLIENTS: usize = 4;
/// Rounds of requests with a pause of [`ROUND_MS`]. They outlast a rebalance that waits for a lost member, and a session.
const ROUNDS: usize = 50;
const ROUND_MS: u64 = 2_000;

/// The names and the pattern of a subscription, and whether they cover `orders`.
const SUBSCRIPTIONS: [(&[&str], &str, bool); 5] = [
    (&[], "ord.*", true),
    (&["orders"], "", true),
    (&[], ".*ers", true),
    (&[], "none", false),
    (&[], "", false),
];

#[derive(Clone, Debug)]
enum Event {
    /// A client sends its next request. The response may be lost.
    Step {
        who: usize,
        is_lost: bool,
    },
    /// A client stops. It says so, or its session ends.
    Stop {
        who: usize,
        is_silent: bool,
    },
    Subscribe {
        who: usize,
        to: usize,
    },
    AddPartition,
    /// Nothing goes wrong for some rounds.
    Calm,
    Wait {
        ms: u64,
    },
}

fn events() -> impl Strategy<Value = Vec<Event>> {
    let who = || 0..CLIENTS;
    let event = prop_oneof![
        16 => (who(), proptest::bool::weighted(0.2)).prop_map(|(who, is_lost)| Event::Step { who, is_lost }),
        4 => (who(), any::<bool>()).prop_map(|(who, is_silent)| Event::Stop { who, is_silent }),
        5 => (who(), 0..SUBSCRIPTIONS.len()).prop_map(|(who, to)| Event::Subscribe { who, to }),
        1 => Just(Event::AddPartition),
        3 => Just(Event::Calm),
        3 => prop_oneof![4 => Just(1_000u64), 1 => Just(7_000)].prop_map(|ms| Event::Wait { ms }),
    ];
    // A later join would hide what a departure has left undone, so some runs end with departures from a calm group.
    let stop = (who(), any::<bool>()).prop_map(|(who, is_silent)| Event::Stop { who, is_silent });
    let stops = proptest::collection::vec(stop, 0..CLIENTS);
    (proptest::collection::vec(event, 1..40), stops).prop_map(|(mut events, stops)| {
        events.extend((!stops.is_empty()).then_some(Event::Calm));
        events.extend(stops);
        events
    })
}

/// The next request of a client with the classic protocol.
#[derive(Clone, Debug, Default)]
enum Next {
    #[default]
    Join,
    Sync(Vec<(String, Bytes)>),
    Heartbeat,
}

/// A client that reports only changes, and does not notice a lost response. A classic one notices it, and joins again.
#[derive(Clone, Debug, Default)]
struct Client {
    /// Empty while it does not run, or has not got one yet.
    id: String,
    is_running: bool,
    epoch: i32,
    subscription: usize,
    has_new_subscription: bool,
    used: Vec<(Arc<str>, i32)>,
    reported: Vec<(Arc<str>, i32)>,
    next: Next,
    waits_for: Option<ReplyToken>,
    /// The partitions that it has divided as the leader of a classic group.
    divided: Option<usize>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Kind {
    Consumer,
    Static,
    Classic,
    Streams,
}

fn partitions(desk: &Desk) -> usize {
    desk.image.topic("orders").unwrap().partitions.len()
}

fn of_orders(indexes: impl Iterator<Item = i32>) -> Vec<(Arc<str>, i32)> {
    indexes.map(|index| (Arc::from("orders"), index)).collect()
}

impl Client {
    fn step(&mut self, desk: &mut Desk, who: usize, kind: Kind, is_lost: bool) {
        if !self.is_running && kind != Kind::Classic {
            self.id = format!("member-{}", desk.asked);
        }
        self.is_running = true;
        match kind {
            Kind::Consumer | Kind::Static => self.beat(desk, who, kind, is_lost),
            Kind::Classic => self.step_classic(desk, is_lost),
            Kind::Streams => self.beat_streams(desk, is_lost),
        }
    }

    fn stop(&mut self, desk: &mut Desk, who: usize, kind: Kind, is_silent: bool) {
        match kind {
            _ if is_silent || !self.is_running => {}
            Kind::Consumer => drop(desk.beat(steady(&self.id, -1))),
            Kind::Static => drop(desk.beat(ConsumerHeartbeat {
                instance_id: Some(who.to_string()),
                ..steady(&self.id, -2)
            })),
            Kind::Classic => {
                desk.leave(&[(self.id.as_str(), None)]);
            }
            Kind::Streams => drop(desk.streams_beat(running(&self.id, -1, &[]))),
        }
        *self = Client {
            subscription: self.subscription,
            ..Client::default()
        };
    }

    /// The partitions or tasks to report. A client that has lost a response repeats its request.
    fn report(&mut self, is_lost: bool) -> Option<Vec<(Arc<str>, i32)>> {
        let news = (self.used != self.reported).then(|| self.used.clone());
        if !is_lost {
            self.reported.clone_from(&self.used);
        }
        news
    }

    fn abandon(&mut self) {
        (self.epoch, self.used, self.reported) = (0, Vec::new(), Vec::new());
    }

    fn beat(&mut self, desk: &mut Desk, who: usize, kind: Kind, is_lost: bool) {
        let mut request = match self.epoch {
            0 => joining(&self.id, &[]),
            epoch => steady(&self.id, epoch),
        };
        request.instance_id = (kind == Kind::Static).then(|| who.to_string());
        if std::mem::take(&mut self.has_new_subscription) || self.epoch == 0 {
            let (names, pattern, _) = SUBSCRIPTIONS[self.subscription];
            request.topics = Some(names.iter().map(|it| (*it).to_owned()).collect());
            request.pattern = Some(pattern.to_owned());
        }
        if let Some(used) = self.report(is_lost) {
            let indexes = used.iter().map(|(_, index)| PartitionIndex(*index));
            request.owned = Some(vec![(ORDERS, indexes.collect())]);
        }
        match desk.beat(request) {
            Err(refusal) => {
                let is_fatal = self.epoch == 0 && refusal.error == ErrorCode::GroupIdNotFound;
                assert!(!is_fatal, "{}", refusal.message);
                self.abandon();
            }
            Ok(_) if is_lost => {}
            Ok(heard) => {
                self.epoch = heard.member_epoch;
                if let Some(assignment) = heard.assignment {
                    self.used = of_orders(assignment.values().flatten().map(|it| it.get()));
                }
            }
        }
    }

    fn beat_streams(&mut self, desk: &mut Desk, is_lost: bool) {
        let request = match self.epoch {
            0 => entering(&self.id),
            epoch => StreamsHeartbeat {
                owned: self.report(is_lost).map(|used| [used, Vec::new()]),
                ..running(&self.id, epoch, &[])
            },
        };
        match desk.streams_beat(request) {
            Err(_) => self.abandon(),
            Ok(_) if is_lost => {}
            Ok(heard) => {
                self.epoch = heard.member_epoch;
                if let Some([active, _]) = heard.tasks {
                    self.used = active;
                }
            }
        }
    }

    fn step_classic(&mut self, desk: &mut Desk, is_lost: bool) {
        let token = match (self.waits_for.take(), &self.next) {
            (Some(token), _) => token,
            (None, Next::Join) => {
                (self.used, self.divided) = (Vec::new(), None);
                desk.join(join(&self.id, &[("range", &subscription("orders", &[]))]))
            }
            (None, Next::Sync(assignments)) => desk.ask(SyncGroup {
                assignments: assignments.clone(),
                ..sync(&self.id, self.epoch)
            }),
            (None, Next::Heartbeat) => {
                let is_outdated = self.divided.is_some_and(|it| it != partitions(desk));
                if !desk.heartbeat(&self.id, self.epoch).is_none() || is_outdated {
                    self.next = Next::Join;
                }
                return;
            }
        };
        if !desk.has_reply(token) {
            self.waits_for = Some(token);
            return;
        }
        self.next = match desk.reply(token) {
            _ if is_lost => Next::Join,
            Ok(Response::JoinGroup(joined)) => self.on_joined(joined, partitions(desk)),
            Ok(Response::SyncGroup(synced)) if synced.error.is_none() => {
                // The numbers are between a header with one topic and the length of the user data.
                let end = synced.assignment.len().saturating_sub(4);
                let numbers = synced.assignment.get(18..end).unwrap_or_default().chunks(4);
                self.used = of_orders(numbers.map(|it| i32::from_be_bytes(it.try_into().unwrap())));
                Next::Heartbeat
            }
            _ => Next::Join,
        };
    }

    fn on_joined(&mut self, joined: &JoinGroupResponse, partitions: usize) -> Next {
        match joined.error {
            ErrorCode::None | ErrorCode::MemberIdRequired => self.id = joined.member_id.to_string(),
            ErrorCode::UnknownMemberId => self.id.clear(),
            _ => {}
        }
        if !joined.error.is_none() {
            return Next::Join;
        }
        self.epoch = joined.generation_id.get();
        self.divided = (!joined.members.is_empty()).then_some(partitions);
        let shares = joined.members.iter().enumerate().map(|(place, member)| {
            let share = (place as i32..partitions as i32).step_by(joined.members.len());
            let share = assignment("orders", &share.collect::<Vec<_>>());
            (member.member_id.to_string(), share.into())
        });
        Next::Sync(shares.collect())
    }
}

/// Runs the events, and lets the group settle. Returns the clients that still run.
fn settle(desk: &mut Desk, kinds: [Kind; CLIENTS], events: &[Event]) -> Vec<Client> {
    let mut clients = vec![Client::default(); CLIENTS];
    for event in events {
        match *event {
            Event::Step { who, is_lost } => clients[who].step(desk, who, kinds[who], is_lost),
            Event::Stop { who, is_silent } => clients[who].stop(desk, who, kinds[who], is_silent),
            Event::Subscribe { who, to } if kinds[who] != Kind::Classic => {
                clients[who].subscription = to;
                clients[who].has_new_subscription = true;
            }
            Event::Subscribe { .. } => {}
            Event::AddPartition => {
                let added = partition(ORDERS, partitions(desk) as i32, 0);
                desk.apply(&[added]);
            }
            Event::Calm => run_rounds(desk, &mut clients, kinds, 8),
            Event::Wait { ms } => desk.wait(ms),
        }
    }
    run_rounds(desk, &mut clients, kinds, ROUNDS);
    clients.retain(|client| client.is_running);
    clients
}

fn run_rounds(desk: &mut Desk, clients: &mut [Client], kinds: [Kind; CLIENTS], rounds: usize) {
    for _ in 0..rounds {
        for (who, client) in clients.iter_mut().enumerate() {
            if client.is_running {
                client.step(desk, who, kinds[who], false);
            }
        }
        desk.wait(ROUND_MS);
    }
}

fn all_used(clients: &[Client]) -> Vec<(Arc<str>, i32)> {
    let mut used: Vec<_> = clients.iter().flat_map(|it| it.used.clone()).collect();
    used.sort();
    used
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, ..ProptestConfig::default() })]

    #[test]
    fn each_subscribed_partition_gets_one_consumer(
        policy in prop_oneof![Just("upgrade"), Just("bidirectional")],
        kinds in prop::array::uniform4(prop_oneof![Just(Kind::Consumer), Just(Kind::Static), Just(Kind::Classic)]),
        events in events(),
    ) {
        let mut desk = Desk::configured(&[("group.consumer.migration.policy", policy)]);
        desk.create("orders", ORDERS, 4);
        let clients = settle(&mut desk, kinds, &events);
        let is_subscribed = |client: &Client| SUBSCRIPTIONS[client.subscription].2;
        prop_assert!(clients.iter().all(|it| is_subscribed(it) || it.used.is_empty()));
        let wanted = if clients.iter().any(is_subscribed) { partitions(&desk) } else { 0 };
        prop_assert_eq!(all_used(&clients), of_orders(0..wanted as i32));
    }

    #[test]
    fn each_task_gets_one_member(events in events()) {
        let mut desk = Desk::with_word_count();
        let is_of_members = |event: &Event| !matches!(event, Event::AddPartition);
        let events: Vec<Event> = events.into_iter().filter(is_of_members).collect();
        let clients = settle(&mut desk, [Kind::Streams; CLIENTS], &events);
        let tasks = [("0", 0), ("0", 1), ("1", 0), ("1", 1)].map(|(id, index)| (Arc::from(id), index));
        prop_assert!(clients.is_empty() || all_used(&clients) == tasks, "{:?}", clients);
    }
}
