//! Share groups and their offsets.

use super::super::share_group::{alter, delete, describe, joining, offsets_of};
use super::super::share_state::settle_share_coordinators;
use super::*;

pub fn run(pair: &mut Pair) {
    settle_share_coordinators(pair, "free");
    let topics = ["reads", "describes", "hidden-missing"];
    let starts = topics.map(|topic| (topic, 0, 0));
    for group in ["hidden", "share-free"] {
        pair.ask("join", |_| request(1, &joining(group, "m", &["hidden"])));
        pair.ask("alter", |_| alter(group, &starts));
        pair.ask("offsets", |_| offsets_of(1, group, Some(&topics)));
        pair.ask("all offsets", |_| offsets_of(1, group, None));
        pair.ask("delete", |_| delete(group, &topics));
        describe(pair, "describe", &[group]);
    }
}
