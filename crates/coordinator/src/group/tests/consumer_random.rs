//! Random members of a consumer group: no partition ever has two of them, and in the end each one has its share.

use proptest::prelude::*;

use super::consumer::joining;
use super::*;

const TOPIC: TopicId = TopicId([7; 16]);
const PARTITIONS: i32 = 12;

/// A client as Kafka's are: it releases partitions before it reports that, and reports only changes. After a lost response it
/// repeats everything.
#[derive(Clone, Debug, Default)]
struct Client {
    epoch: i32,
    /// The partitions that it uses.
    used: BTreeSet<PartitionIndex>,
    /// The partitions that it should use.
    wanted: BTreeSet<PartitionIndex>,
    /// The partitions that it has reported. `None` if it must report them again.
    reported: Option<BTreeSet<PartitionIndex>>,
}

#[derive(Clone, Debug)]
enum Event {
    /// A client sends a heartbeat. The response may be lost.
    Beat {
        who: usize,
        is_lost: bool,
    },
    /// A client uses what it should, and nothing else.
    Adopt {
        who: usize,
    },
    Leave {
        who: usize,
    },
    Wait {
        ms: u64,
    },
    /// Appends fail from now on, or work again.
    Fail {
        is_failing: bool,
    },
    Restart,
}

fn events() -> impl Strategy<Value = Event> {
    let who = 0..5usize;
    prop_oneof![
        20 => (who.clone(), proptest::bool::weighted(0.1))
            .prop_map(|(who, is_lost)| Event::Beat { who, is_lost }),
        12 => who.clone().prop_map(|who| Event::Adopt { who }),
        2 => who.prop_map(|who| Event::Leave { who }),
        6 => prop_oneof![Just(1_000u64), Just(5_000), Just(46_000)].prop_map(|ms| Event::Wait { ms }),
        1 => any::<bool>().prop_map(|is_failing| Event::Fail { is_failing }),
        1 => Just(Event::Restart),
    ]
}

fn name(who: usize) -> String {
    format!("m{who}")
}

fn beat(desk: &mut Desk, clients: &mut [Client], who: usize, is_lost: bool, is_failing: bool) {
    let client = &mut clients[who];
    let repeats_all = client.reported.is_none();
    if repeats_all {
        client.used = client.wanted.clone();
    }
    let is_news = client.reported.as_ref() != Some(&client.used);
    let owned = is_news.then(|| vec![(TOPIC, client.used.iter().copied().collect())]);
    client.reported = Some(client.used.clone()).filter(|_| !is_lost && !is_failing);
    let request = match client.epoch {
        0 => joining(&name(who), &["t"]),
        epoch => ConsumerHeartbeat {
            member_epoch: epoch,
            owned,
            topics: repeats_all.then(|| vec!["t".into()]),
            ..joining(&name(who), &[])
        },
    };
    let token = desk.ask(request);
    match is_failing {
        true => desk.fail(ErrorCode::NotEnoughReplicas),
        false => desk.land(),
    }
    match desk.reply(token).clone() {
        _ if is_lost => {}
        Err(_) => {}
        Ok(Response::ConsumerHeartbeat(Ok(heard))) => {
            client.epoch = heard.member_epoch;
            if let Some(mut assignment) = heard.assignment {
                client.wanted = assignment.remove(&TOPIC).unwrap_or_default();
            }
        }
        // The client abandons its partitions, and joins again.
        Ok(_) => *client = Client::default(),
    }
}

/// No partition has two users that are members.
fn check(desk: &Desk, clients: &[Client]) {
    let Some(Group::Consumer(group)) = desk.coordinator.groups.get("g") else {
        return;
    };
    let mut used = BTreeSet::new();
    for (who, client) in clients.iter().enumerate() {
        let member = group.members.get(name(who).as_str());
        if member.is_some_and(|it| client.epoch > 0 && it.current.epoch >= client.epoch) {
            for partition in &client.used {
                assert!(used.insert(*partition), "{partition} has two users");
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, ..ProptestConfig::default() })]

    #[test]
    fn no_partition_has_two_users(events in proptest::collection::vec(events(), 1..150)) {
        let mut desk = Desk::new();
        desk.create("t", TOPIC, PARTITIONS);
        desk.is_prompt = false;
        let mut clients = vec![Client::default(); 5];
        let mut is_failing = false;
        for event in events {
            match event {
                Event::Beat { who, is_lost } => {
                    beat(&mut desk, &mut clients, who, is_lost, is_failing);
                }
                Event::Adopt { who } => clients[who].used = clients[who].wanted.clone(),
                Event::Leave { who } if clients[who].epoch > 0 => {
                    let request = ConsumerHeartbeat { member_epoch: -1, ..joining(&name(who), &[]) };
                    desk.ask(request);
                    desk.land();
                    clients[who] = Client::default();
                }
                Event::Leave { .. } => {}
                Event::Wait { ms } => {
                    desk.wait(ms);
                    desk.land();
                }
                Event::Fail { is_failing: it } => is_failing = it,
                Event::Restart if is_failing => {}
                Event::Restart => {
                    desk = desk.restarted();
                    desk.is_prompt = false;
                }
            }
            check(&desk, &clients);
        }
        for _ in 0..40 {
            for who in 0..3 {
                beat(&mut desk, &mut clients, who, false, false);
                clients[who].used = clients[who].wanted.clone();
                check(&desk, &clients);
            }
            desk.wait(5_000);
            desk.land();
        }
        let shares: Vec<usize> = clients[..3].iter().map(|client| client.used.len()).collect();
        prop_assert_eq!(shares, [4, 4, 4]);
        prop_assert_eq!(desk.restarted().durable_state(), desk.durable_state());
    }
}
