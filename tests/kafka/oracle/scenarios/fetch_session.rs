//! Incremental fetch sessions (KIP-227).

use ringlog::protocol::ApiKey;
use ringlog::protocol::messages::FetchResponse;

use super::fetch::{Fetch, Part, fetch_request};
use super::log_admin;
use super::produce::produce;
use super::topics::delete_request;
use crate::oracle::batches::plain;
use crate::oracle::client::Request;
use crate::oracle::pair::{Pair, Side};

pub fn run(pair: &mut Pair) {
    for version in pair.versions(ApiKey::Fetch) {
        if version >= 7 {
            session(pair, version, (0, 0));
            wrong(pair, version);
            outlived(pair, version);
        }
        // A client that waits is subscribed to its partitions. These versions name topics in both ways.
        if matches!(version, 12 | 17) {
            session(pair, version, SHORT_WAIT);
            quiet(pair, version);
        }
    }
}

const SHORT_WAIT: (i32, i32) = (1, 1);

/// A request in a session: the partitions that get records before it, its epoch, the partitions to fetch with offset
/// and limit, and the partitions to remove.
type Step = (
    &'static str,
    &'static [i32],
    i32,
    &'static [(i32, i64, i32)],
    &'static [i32],
);

#[rustfmt::skip]
const SESSION: &[Step] = &[
    ("nothing new", &[], 1, &[], &[]),
    ("one partition has more", &[1], 2, &[], &[]),
    ("the same again", &[], 3, &[], &[]),
    ("one moves on", &[], 4, &[(1, 1, 1000)], &[]),
    ("one joins", &[], 5, &[(2, 0, 1000)], &[]),
    ("one out of range", &[], 6, &[(2, 9, 1000)], &[]),
    ("still out of range", &[], 7, &[], &[]),
    ("one is forgotten", &[], 8, &[], &[2]),
    ("the forgotten one is silent", &[2, 0], 9, &[], &[]),
    ("an unknown partition joins", &[], 10, &[(9, 0, 1000)], &[]),
    ("an unknown partition stays", &[], 11, &[], &[]),
    ("forgotten and asked at once", &[], 12, &[(1, 0, 1000)], &[1]),
    ("one is bounded", &[], 13, &[(0, 0, 1)], &[]),
    ("an epoch skipped", &[], 15, &[], &[]),
    ("an epoch again", &[], 13, &[], &[]),
    ("the right epoch after wrong ones", &[], 14, &[], &[]),
];

fn session(pair: &mut Pair, version: i16, wait: (i32, i32)) {
    let topic = format!("fs-{version}{}", if wait.0 > 0 { "-waits" } else { "" });
    let topic = topic.as_str();
    pair.create_topic(topic, 3, &[]);
    let all = [(topic, 0, 0, 1000), (topic, 1, 0, 1000)];
    open(pair, version, "session", &all);
    for (what, appended, epoch, parts, forgotten) in SESSION {
        for partition in *appended {
            add(pair, topic, *partition);
        }
        let parts: Vec<Part<'_>> = parts.iter().map(|it| (topic, it.0, it.1, it.2)).collect();
        let forgotten: Vec<_> = forgotten.iter().map(|index| (topic, *index)).collect();
        let fetch = Fetch {
            forgotten,
            wait,
            ..Fetch::parts(&parts)
        };
        continued(pair, version, what, *epoch, fetch);
    }
    for (what, epoch, parts) in [
        (
            "an unknown topic joins",
            15,
            &[("fs-unknown", 0, 0, 1000)][..],
        ),
        ("an unknown topic stays", 16, &[]),
        ("a full request within the session", 0, &all),
        ("the old session is gone", 17, &[]),
    ] {
        let fetch = Fetch {
            wait,
            ..Fetch::parts(parts)
        };
        continued(pair, version, what, epoch, fetch);
    }
}

/// Changes of partitions that the session has left alone for a while.
fn quiet(pair: &mut Pair, version: i16) {
    let (topic, other) = (format!("fs-quiet-{version}"), format!("fs-other-{version}"));
    let (topic, other) = (topic.as_str(), other.as_str());
    pair.create_topic(topic, 4, &[]);
    pair.create_topic(other, 1, &[]);
    let mut all = Vec::from_iter((0..4).map(|index| (topic, index, 0, 1000)));
    all.push((other, 0, 0, 1000));
    open(pair, version, "session", &all);
    let mut epoch = 0;
    let mut next = |pair: &mut Pair, what: &str, parts: &[Part<'_>], max_bytes, min_bytes| {
        epoch += 1;
        let fetch = Fetch {
            wait: (SHORT_WAIT.0, min_bytes),
            max_bytes,
            ..Fetch::parts(parts)
        };
        continued(pair, version, what, epoch, fetch);
    };
    let at = |index, offset| (topic, index, offset, 1000);
    next(pair, "all are quiet", &[], 1000, 1);
    for index in [3, 1, 2] {
        add(pair, topic, index);
    }
    next(pair, "only the first fits", &[], 1, 1);
    next(pair, "the second has its turn", &[at(1, 1)], 1, 1);
    next(pair, "the third has its turn", &[at(2, 1)], 1, 1);
    next(pair, "all are at their ends", &[at(3, 1)], 1000, 1);
    next(pair, "one goes back", &[at(2, 0)], 1000, 1);
    next(pair, "it returns to its end", &[at(2, 1)], 1000, 1);
    pair.ask("delete records", |_| {
        log_admin::delete(2, &[(topic, &[(1, 1)])], 0)
    });
    next(pair, "a start has moved", &[], 1000, 1);
    add(pair, topic, 0);
    next(pair, "too few bytes", &[], 1000, 999);
    next(pair, "quiet again", &[at(0, 1)], 1000, 1);
    pair.ask("delete a topic", |_| delete_request(6, &[other]));
    pair.await_gone(other);
    next(pair, "a quiet topic is deleted", &[], 1000, 1);
}

fn continued(pair: &mut Pair, version: i16, what: &str, epoch: i32, fetch: Fetch<'_>) {
    pair.ask(what, |side| {
        let session = (side.number("session"), epoch);
        in_session(side, version, session, fetch.clone())
    });
}

fn in_session(side: &Side, version: i16, session: (i32, i32), fetch: Fetch<'_>) -> Request {
    fetch_request(side, version, Fetch { session, ..fetch })
}

fn wrong(pair: &mut Pair, version: i16) {
    let topic = format!("fs-{version}");
    let all = [(topic.as_str(), 0, 0, 1000)];
    let with = |side: &Side, session, parts: &[Part<'_>]| {
        in_session(side, version, session, Fetch::parts(parts))
    };
    pair.ask("an unknown session", |side| with(side, (12345, 1), &[]));
    pair.ask("no session, a later epoch", |side| with(side, (0, 5), &all));
    pair.ask("no session, a negative epoch", |side| {
        with(side, (0, -2), &all)
    });
    pair.ask("a session closed that is none", |side| {
        with(side, (12345, -1), &all)
    });
    pair.ask("a full request with an unknown session", |side| {
        with(side, (12345, 0), &[])
    });
    pair.ask("a full request for nothing", |side| with(side, (0, 0), &[]));
    open(pair, version, "closing", &all);
    pair.ask("closed", |side| {
        with(side, (side.number("closing"), -1), &[])
    });
    pair.ask("closed already", |side| {
        with(side, (side.number("closing"), 1), &[])
    });
}

/// A session whose topic is deleted and created again.
fn outlived(pair: &mut Pair, version: i16) {
    let topic = format!("fs-outlived-{version}");
    let topic = topic.as_str();
    pair.create_topic(topic, 1, &[]);
    open(pair, version, "session", &[(topic, 0, 0, 1000)]);
    let continued = |pair: &mut Pair, what: &str, epoch: i32| {
        continued(pair, version, what, epoch, Fetch::parts(&[]));
    };
    pair.ask("delete the topic", |_| delete_request(6, &[topic]));
    pair.await_gone(topic);
    continued(pair, "its topic is deleted", 1);
    continued(pair, "its topic stays deleted", 2);
    pair.create_topic(topic, 1, &[]);
    continued(pair, "its topic is made anew", 3);
}

fn open(pair: &mut Pair, version: i16, note: &str, parts: &[Part<'_>]) {
    let answers = pair.ask("a new session", |side| {
        in_session(side, version, (0, 0), Fetch::parts(parts))
    });
    pair.remember(note, &answers, |answer| {
        let answer: FetchResponse<'_> = answer.decode();
        answer.session_id.to_string()
    });
}

fn add(pair: &mut Pair, topic: &str, partition: i32) {
    let batch = plain(&["new"]);
    pair.ask("add", |side| {
        produce(side, 9, -1, &[(topic, partition, Some(&batch))])
    });
}
