//! The limits that clients can use up. Each has metrics and a warning.

pub use ringlog_config::limit::Limit;

/// One reading of a limit.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Usage {
    pub used: usize,
    pub max: usize,
    /// The principal or the partition that uses most.
    pub largest: String,
    /// The refusals since the start.
    pub refusals: u64,
    /// The principal or the partition that was refused last.
    pub refused: String,
}

#[cfg(test)]
mod tests {
    use ringlog_config::BrokerConfig;

    use super::*;
    use crate::limits::*;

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
            (Limit::Subscriptions, SUBSCRIPTIONS_MAX),
            (Limit::Logins, STRANGERS_MAX),
            (Limit::Request, REQUEST_DECODED_BYTES_MAX),
            (Limit::DecompressedBatch, INFLATED_BATCH_BYTES_MAX),
            (Limit::Response, RESPONSE_BYTES_DEFAULT),
        ] {
            assert_eq!(config.limit(limit), expected, "{limit:?}");
        }
    }
}
