//! The API table: the supported APIs and their versions.

/// One row of the table.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ApiSpec {
    pub key: ApiKey,
    pub name: &'static str,
    /// The oldest supported version.
    pub min_version: i16,
    /// The newest supported version.
    pub max_version: i16,
    /// The lowest version in ApiVersions responses.
    pub advertised_min_version: i16,
    /// The first version with compact lengths and tagged fields, if any.
    pub first_flexible: Option<i16>,
}

macro_rules! api_table {
    ($($name:ident = $key:literal: $min:literal-$max:literal, flexible $flexible:expr;)*) => {
        /// An API that Ringlog supports.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
        #[repr(i16)]
        pub enum ApiKey {
            $($name = $key,)*
        }

        impl ApiKey {
            /// Every API, in the order of the keys.
            pub const ALL: &'static [ApiKey] = &[$(ApiKey::$name,)*];

            /// The API with this key, if Ringlog supports it.
            pub const fn from_code(key: i16) -> Option<ApiKey> {
                match key {
                    $($key => Some(ApiKey::$name),)*
                    _ => None,
                }
            }

            /// The API's row of the table.
            pub const fn spec(self) -> ApiSpec {
                match self {
                    $(ApiKey::$name => ApiSpec {
                        key: self,
                        name: stringify!($name),
                        min_version: $min,
                        max_version: $max,
                        advertised_min_version: advertised_min(self, $min),
                        first_flexible: $flexible,
                    },)*
                }
            }
        }
    };
}

api_table! {
    Produce = 0: 3-13, flexible Some(9);
    Fetch = 1: 4-18, flexible Some(12);
    ListOffsets = 2: 1-11, flexible Some(6);
    Metadata = 3: 0-13, flexible Some(9);
    OffsetCommit = 8: 2-10, flexible Some(8);
    OffsetFetch = 9: 1-10, flexible Some(6);
    FindCoordinator = 10: 0-6, flexible Some(3);
    JoinGroup = 11: 0-9, flexible Some(6);
    Heartbeat = 12: 0-4, flexible Some(4);
    LeaveGroup = 13: 0-5, flexible Some(4);
    SyncGroup = 14: 0-5, flexible Some(4);
    DescribeGroups = 15: 0-6, flexible Some(5);
    ListGroups = 16: 0-5, flexible Some(3);
    SaslHandshake = 17: 0-1, flexible None;
    ApiVersions = 18: 0-5, flexible Some(3);
    CreateTopics = 19: 2-7, flexible Some(5);
    DeleteTopics = 20: 1-6, flexible Some(4);
    DeleteRecords = 21: 0-2, flexible Some(2);
    InitProducerId = 22: 0-5, flexible Some(2);
    OffsetForLeaderEpoch = 23: 2-4, flexible Some(4);
    AddPartitionsToTxn = 24: 0-5, flexible Some(3);
    AddOffsetsToTxn = 25: 0-4, flexible Some(3);
    EndTxn = 26: 0-5, flexible Some(3);
    WriteTxnMarkers = 27: 1-2, flexible Some(1);
    TxnOffsetCommit = 28: 0-6, flexible Some(3);
    DescribeAcls = 29: 1-3, flexible Some(2);
    CreateAcls = 30: 1-3, flexible Some(2);
    DeleteAcls = 31: 1-3, flexible Some(2);
    DescribeConfigs = 32: 1-4, flexible Some(4);
    AlterConfigs = 33: 0-2, flexible Some(2);
    AlterReplicaLogDirs = 34: 1-2, flexible Some(2);
    DescribeLogDirs = 35: 1-5, flexible Some(2);
    SaslAuthenticate = 36: 0-2, flexible Some(2);
    CreatePartitions = 37: 0-3, flexible Some(2);
    CreateDelegationToken = 38: 1-3, flexible Some(2);
    RenewDelegationToken = 39: 1-2, flexible Some(2);
    ExpireDelegationToken = 40: 1-2, flexible Some(2);
    DescribeDelegationToken = 41: 1-3, flexible Some(2);
    DeleteGroups = 42: 0-3, flexible Some(2);
    ElectLeaders = 43: 0-2, flexible Some(2);
    IncrementalAlterConfigs = 44: 0-1, flexible Some(1);
    AlterPartitionReassignments = 45: 0-1, flexible Some(0);
    ListPartitionReassignments = 46: 0-0, flexible Some(0);
    OffsetDelete = 47: 0-0, flexible None;
    DescribeClientQuotas = 48: 0-1, flexible Some(1);
    AlterClientQuotas = 49: 0-1, flexible Some(1);
    DescribeUserScramCredentials = 50: 0-0, flexible Some(0);
    AlterUserScramCredentials = 51: 0-0, flexible Some(0);
    DescribeQuorum = 55: 0-2, flexible Some(0);
    UpdateFeatures = 57: 0-2, flexible Some(0);
    DescribeCluster = 60: 0-2, flexible Some(0);
    DescribeProducers = 61: 0-0, flexible Some(0);
    UnregisterBroker = 64: 0-0, flexible Some(0);
    DescribeTransactions = 65: 0-0, flexible Some(0);
    ListTransactions = 66: 0-2, flexible Some(0);
    ConsumerGroupHeartbeat = 68: 0-1, flexible Some(0);
    ConsumerGroupDescribe = 69: 0-1, flexible Some(0);
    GetTelemetrySubscriptions = 71: 0-0, flexible Some(0);
    PushTelemetry = 72: 0-0, flexible Some(0);
    ListConfigResources = 74: 0-1, flexible Some(0);
    DescribeTopicPartitions = 75: 0-0, flexible Some(0);
    ShareGroupHeartbeat = 76: 1-1, flexible Some(0);
    ShareGroupDescribe = 77: 1-1, flexible Some(0);
    ShareFetch = 78: 1-2, flexible Some(0);
    ShareAcknowledge = 79: 1-2, flexible Some(0);
    AddRaftVoter = 80: 0-1, flexible Some(0);
    RemoveRaftVoter = 81: 0-0, flexible Some(0);
    InitializeShareGroupState = 83: 0-0, flexible Some(0);
    ReadShareGroupState = 84: 0-0, flexible Some(0);
    WriteShareGroupState = 85: 0-1, flexible Some(0);
    DeleteShareGroupState = 86: 0-0, flexible Some(0);
    ReadShareGroupStateSummary = 87: 0-1, flexible Some(0);
    StreamsGroupHeartbeat = 88: 0-1, flexible Some(0);
    StreamsGroupDescribe = 89: 0-1, flexible Some(0);
    DescribeShareGroupOffsets = 90: 0-1, flexible Some(0);
    AlterShareGroupOffsets = 91: 0-0, flexible Some(0);
    DeleteShareGroupOffsets = 92: 0-0, flexible Some(0);
    StreamsGroupTopologyDescriptionUpdate = 93: 0-0, flexible Some(0);
    UnregisterController = 94: 0-0, flexible Some(0);
}

/// The lowest advertised version. Versions 0 to 2 of Produce are advertised but refused. Without them, librdkafka
/// assumes a broker without compression and silently sends everything uncompressed (KAFKA-18659).
const fn advertised_min(key: ApiKey, min_version: i16) -> i16 {
    match key {
        ApiKey::Produce => 0,
        _ => min_version,
    }
}

impl ApiKey {
    /// The API's number on the wire.
    pub const fn code(self) -> i16 {
        self as i16
    }

    /// True if this version is supported.
    pub const fn supports(self, version: i16) -> bool {
        let spec = self.spec();
        spec.min_version <= version && version <= spec.max_version
    }

    /// The next version, if it is served only with `unstable.api.versions.enable`, because Kafka may still change it.
    pub const fn unstable_version(self) -> Option<i16> {
        match self {
            ApiKey::InitProducerId => Some(6),
            _ => None,
        }
    }

    /// True if this version has compact lengths, tagged fields and the matching header. Also works for unsupported
    /// versions.
    pub const fn is_flexible(self, version: i16) -> bool {
        match self.spec().first_flexible {
            Some(first) => version >= first,
            None => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_lead_to_their_rows() {
        let mut last = -1;
        for api in ApiKey::ALL {
            assert_eq!(ApiKey::from_code(api.code()), Some(*api));
            assert_eq!(api.spec().key, *api);
            assert!(api.spec().min_version <= api.spec().max_version);
            assert!(api.code() > last, "{api:?} is out of order");
            last = api.code();
        }
        for unknown in [-1, 4, 7, 95, i16::MAX] {
            assert_eq!(ApiKey::from_code(unknown), None);
        }
    }

    #[test]
    fn produce_is_told_from_zero_but_served_from_three() {
        assert_eq!(ApiKey::Produce.spec().advertised_min_version, 0);
        assert!(!ApiKey::Produce.supports(2) && ApiKey::Produce.supports(3));
        assert!(!ApiKey::InitProducerId.supports(6), "version 6 is unstable");
    }
}
