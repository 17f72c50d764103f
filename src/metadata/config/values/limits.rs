//! The settings of the limits that clients can use up. Kafka has none of them, because its heap is the limit.

use crate::base::limits::PARTITION_PRODUCERS_MAX;
use crate::metadata::config::broker::BrokerConfig;
use crate::metadata::config::def::*;
use crate::quota::limit::Limit;

pub(super) const LIMITS: &[ConfigDef] = defs! {
    int "ringlog.delegation.tokens.max" = "100000", at_least(0), dynamic,
        in_effect("The most delegation tokens on a node of its own.");
    long "ringlog.fetch.sessions.max.bytes" = "67108864", at_least(0), dynamic,
        in_effect("The memory of each core for fetch sessions.");
    long "ringlog.group.members.max.bytes" = "1073741824", at_least(0), dynamic,
        in_effect("The memory of each core for the members of groups.");
    long "ringlog.group.offsets.max.bytes" = "2147483648", at_least(0), dynamic,
        in_effect("The memory of each core for committed offsets.");
    int "ringlog.partition.producers.max" = "1000000", between(1, PARTITION_PRODUCERS_MAX as i64), dynamic,
        in_effect("The most idempotent producers that a partition remembers.");
    long "ringlog.share.partitions.max.bytes" = "1073741824", at_least(0), dynamic,
        in_effect("The memory of each core for the share-partitions of its share coordinators.");
    long "ringlog.transactional.ids.max.bytes" = "2147483648", at_least(0), dynamic,
        in_effect("The memory of each core for transactional ids.");
};

impl BrokerConfig {
    /// The value of a limit's setting, or 0 if it has none.
    pub(crate) fn limit(&self, limit: Limit) -> usize {
        let value = limit.setting().and_then(|name| self.number(name));
        value.map_or(0, |it| usize::try_from(it).unwrap_or(0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::limits::*;

    #[test]
    fn the_defaults_are_those_with_the_reasons() {
        let config = BrokerConfig::default();
        for (limit, expected) in [
            (Limit::TransactionalIds, TRANSACTIONAL_IDS_BUDGET_BYTES),
            (Limit::GroupMembers, GROUP_MEMBERS_BUDGET_BYTES),
            (Limit::GroupOffsets, GROUP_OFFSETS_BUDGET_BYTES),
            (Limit::SharePartitions, SHARE_PARTITIONS_BUDGET_BYTES),
            (Limit::ShareSessions, config.share_sessions_max()),
            (Limit::FetchSessionMemory, FETCH_SESSIONS_BYTES_MAX),
            (Limit::DelegationTokens, DELEGATION_TOKENS_MAX),
        ] {
            assert_eq!(config.limit(limit), expected, "{limit:?}");
        }
    }
}
