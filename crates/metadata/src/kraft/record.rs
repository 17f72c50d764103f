//! The records of the cluster's metadata, of every type that Kafka 4.4 has.
//!
//! A record is three unsigned varints (the frame's version, the record's type and its version) and the message.

use thiserror::Error;

use super::features::count_up_to;
use crate::protocol::messages::metadata_records::{
    AbortTransactionRecord, AccessControlEntryRecord, BeginTransactionRecord,
    BrokerRegistrationChangeRecord, ClearElrRecord, ClientQuotaRecord, ConfigRecord,
    DelegationTokenRecord, EndTransactionRecord, FeatureLevelRecord, FenceBrokerRecord, NoOpRecord,
    PartitionChangeRecord, PartitionRecord, ProducerIdsRecord, RegisterBrokerRecord,
    RegisterControllerRecord, RemoveAccessControlEntryRecord, RemoveDelegationTokenRecord,
    RemoveTopicRecord, RemoveUserScramCredentialRecord, TopicRecord, UnfenceBrokerRecord,
    UnregisterBrokerRecord, UnregisterControllerRecord, UserScramCredentialRecord,
    ZkMigrationStateRecord,
};
use crate::protocol::{DecodeError, EncodeError, Message, Reader, Writer};

/// The only version of the frame so far.
const FRAME_VERSION: u32 = 1;

/// The reasons why bytes are not a record that this release understands.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum RecordError {
    /// A type or a version that is unknown. Nothing may be skipped, since the state would be wrong.
    #[error(
        "unknown metadata record (type {kind}, version {version}): start the newer release of Kafka or Ringlog that wrote it"
    )]
    Unknown { kind: u32, version: u32 },
    #[error(
        "unknown frame version {0} of a metadata record: start the newer release of Kafka or Ringlog that wrote it"
    )]
    Frame(u32),
    /// The bytes do not match the type of the record.
    #[error("invalid metadata record of type {kind}: {why}")]
    Invalid { kind: u32, why: DecodeError },
    /// A batch whose records cannot be read, or a record without a value.
    #[error("invalid batch of metadata records")]
    Batch,
}

impl From<DecodeError> for RecordError {
    /// An error in the frame, before the type is known.
    fn from(_: DecodeError) -> RecordError {
        RecordError::Batch
    }
}

/// The type of a record.
const fn kind_of<'a, M: Message<'a>>() -> i16 {
    match M::API_KEY {
        Some(kind) => kind,
        None => panic!("a metadata record has a type"),
    }
}

macro_rules! records {
    ($($name:ident($message:ident),)*) => {
        /// A metadata record, in Kafka's format.
        #[derive(Clone, PartialEq, Eq, Debug)]
        pub enum Record {
            $($name($message),)*
        }

        impl Record {
            /// Kafka's number for this type of record.
            pub fn kind(&self) -> i16 {
                match self {
                    $(Record::$name(_) => kind_of::<$message>(),)*
                }
            }

            fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
                match self {
                    $(Record::$name(message) => message.encode(w, version),)*
                }
            }

            /// Reads a record of this type and version. `None` if the type or the version is unknown.
            fn read(kind: i16, version: i16, r: &mut Reader<'_>) -> Option<Result<Record, DecodeError>> {
                $(
                    if kind == kind_of::<$message>() && $message::has_version(version) {
                        return Some($message::decode(r, version).map(Record::$name));
                    }
                )*
                None
            }
        }

        $(
            impl From<$message> for Record {
                fn from(message: $message) -> Record {
                    Record::$name(message)
                }
            }
        )*
    };
}

records! {
    RegisterBroker(RegisterBrokerRecord),
    UnregisterBroker(UnregisterBrokerRecord),
    Topic(TopicRecord),
    Partition(PartitionRecord),
    Config(ConfigRecord),
    PartitionChange(PartitionChangeRecord),
    FenceBroker(FenceBrokerRecord),
    UnfenceBroker(UnfenceBrokerRecord),
    RemoveTopic(RemoveTopicRecord),
    DelegationToken(DelegationTokenRecord),
    UserScramCredential(UserScramCredentialRecord),
    FeatureLevel(FeatureLevelRecord),
    ClientQuota(ClientQuotaRecord),
    ProducerIds(ProducerIdsRecord),
    BrokerRegistrationChange(BrokerRegistrationChangeRecord),
    AccessControlEntry(AccessControlEntryRecord),
    RemoveAccessControlEntry(RemoveAccessControlEntryRecord),
    NoOp(NoOpRecord),
    ZkMigrationState(ZkMigrationStateRecord),
    RemoveUserScramCredential(RemoveUserScramCredentialRecord),
    BeginTransaction(BeginTransactionRecord),
    EndTransaction(EndTransactionRecord),
    AbortTransaction(AbortTransactionRecord),
    RemoveDelegationToken(RemoveDelegationTokenRecord),
    RegisterController(RegisterControllerRecord),
    ClearElr(ClearElrRecord),
    UnregisterController(UnregisterControllerRecord),
}

impl Record {
    /// Encodes the record, in the version that belongs to this `metadata.version`.
    pub fn encode(&self, metadata_version: i16) -> Result<Vec<u8>, EncodeError> {
        let version = self.version_at(metadata_version);
        let mut w = Writer::new();
        w.uvarint(FRAME_VERSION);
        w.uvarint(self.kind().unsigned_abs().into());
        w.uvarint(version.unsigned_abs().into());
        self.write(&mut w, version)?;
        Ok(w.into_bytes())
    }

    /// Decodes a record that uses all of these bytes.
    pub fn decode(bytes: &[u8]) -> Result<Record, RecordError> {
        let mut r = Reader::new(bytes);
        let frame = r.uvarint()?;
        if frame != FRAME_VERSION {
            return Err(RecordError::Frame(frame));
        }
        let (kind, version) = (r.uvarint()?, r.uvarint()?);
        let read = match (i16::try_from(kind), i16::try_from(version)) {
            (Ok(kind), Ok(version)) => Record::read(kind, version, &mut r),
            _ => None,
        };
        let record = read.ok_or(RecordError::Unknown { kind, version })?;
        let record = record.map_err(|why| RecordError::Invalid { kind, why })?;
        match r.rest() {
            [] => Ok(record),
            _ => Err(RecordError::Batch),
        }
    }

    /// The version in which Kafka writes the record. The oldest release that may still start can read it.
    fn version_at(&self, metadata_version: i16) -> i16 {
        // For each version after the lowest one, the first level that uses it.
        let levels: &[i16] = match self {
            Record::Partition(_) | Record::PartitionChange(_) => &[17, 23],
            Record::RegisterBroker(_) => &[7, 8, 17, 30],
            Record::BrokerRegistrationChange(_) => &[7, 17, 30],
            _ => &[],
        };
        count_up_to(levels, metadata_version)
    }
}
