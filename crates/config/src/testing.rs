//! Settings for the tests of this crate.

use std::collections::BTreeMap;

use crate::BrokerConfig;

/// The settings that make a node a broker of a cluster.
pub(crate) const MEMBER: [(&str, &str); 3] = [
    ("process.roles", "broker"),
    ("controller.quorum.bootstrap.servers", "localhost:9093"),
    ("controller.listener.names", "CONTROLLER"),
];

/// The settings of all these lists, which must cause no warning, or their first problem.
pub(crate) fn parse_settings(lists: &[&[(&str, &str)]]) -> Result<BrokerConfig, String> {
    let parsed = BrokerConfig::parse(&lists.concat());
    let (config, warnings) = parsed.map_err(|problems| problems[0].message.clone())?;
    assert_eq!(warnings, []);
    Ok(config)
}

pub(crate) fn overrides(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
    let owned = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
    pairs.iter().map(owned).collect()
}
