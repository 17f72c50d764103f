//! Waits for changes that Kafka applies after its answer.

use ringlog::protocol::messages::DescribeConfigsResponse;

use super::alter_configs::set_of_group;
use super::configs;
use crate::oracle::client::Answer;
use crate::oracle::pair::{Pair, Side};

/// The type of the settings of groups.
const GROUP_RESOURCE: i8 = 32;

/// Changes a setting of a group, and waits until the coordinators have it.
pub fn configure_group(pair: &mut Pair, group: &str, name: &str, value: &str) {
    set_and_see(pair, group, name, value);
    settle_metadata(pair);
}

/// Waits until all parts of both brokers have all changes of the metadata so far. Kafka shows a change before its
/// coordinators and authorizers have it, but only after they have all earlier ones. It may take the first marker together
/// with earlier changes, but not the second one, which is written after the first is shown.
pub fn settle_metadata(pair: &mut Pair) {
    for _ in 0..2 {
        let marker = format!("marker-{}", pair.compared.0);
        set_and_see(pair, &marker, "streams.num.standby.replicas", "1");
    }
}

fn set_and_see(pair: &mut Pair, group: &str, name: &str, value: &str) {
    pair.ask("a group's setting", |_| {
        set_of_group(group, &[(name, value)])
    });
    let shown = |_: &Side| configs::ask(4, &[(GROUP_RESOURCE, group, Some(&[name]))], false, false);
    let has_it = |answer: &Answer| {
        let results = answer.decode::<DescribeConfigsResponse<'_>>().results;
        let mut configs = results.iter().flat_map(|it| &it.configs);
        configs.any(|it| it.value == Some(value))
    };
    pair.until("the setting is shown", shown, has_it);
}
