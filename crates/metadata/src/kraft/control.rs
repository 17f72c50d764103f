//! The control records of the metadata log, which the quorum itself writes.

use super::RecordError;
use crate::protocol::messages::quorum_records::{
    KRaftVersionRecord, LeaderChangeMessage, SnapshotFooterRecord, SnapshotHeaderRecord,
    VotersRecord,
};
use crate::protocol::{EncodeError, Message, Reader, Writer};

/// The version of the key, and of every message that is written.
const VERSION: i16 = 0;

/// A record of a control batch. Its key is its type, and its value begins with its version.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ControlRecord {
    /// A leader was elected.
    LeaderChange(LeaderChangeMessage),
    /// A snapshot begins.
    SnapshotHeader(SnapshotHeaderRecord),
    /// A snapshot ends. Without it, the file is incomplete.
    SnapshotFooter(SnapshotFooterRecord),
    /// The version of the quorum's protocol (`kraft.version`). From version 1, the log names the voters.
    KRaftVersion(KRaftVersionRecord),
    Voters(VotersRecord),
}

impl ControlRecord {
    /// The key and the value of the record.
    pub(super) fn encode(&self) -> Result<(Vec<u8>, Vec<u8>), EncodeError> {
        let mut value = Writer::new();
        let kind = match self {
            ControlRecord::LeaderChange(it) => write(it, &mut value),
            ControlRecord::SnapshotHeader(it) => write(it, &mut value),
            ControlRecord::SnapshotFooter(it) => write(it, &mut value),
            ControlRecord::KRaftVersion(it) => write(it, &mut value),
            ControlRecord::Voters(it) => write(it, &mut value),
        }?;
        let mut key = Writer::new();
        key.i16(VERSION);
        key.i16(kind);
        Ok((key.into_bytes(), value.into_bytes()))
    }

    pub fn decode(key: &[u8], value: &[u8]) -> Result<ControlRecord, RecordError> {
        let mut key = Reader::new(key);
        let (_, kind) = (key.i16()?, key.i16()?);
        let version = Reader::new(value).i16()?;
        let unknown = RecordError::Unknown {
            kind: kind.unsigned_abs().into(),
            version: version.unsigned_abs().into(),
        };
        let read = match Some(kind) {
            LeaderChangeMessage::API_KEY => read(value, version).map(ControlRecord::LeaderChange),
            SnapshotHeaderRecord::API_KEY => {
                read(value, version).map(ControlRecord::SnapshotHeader)
            }
            SnapshotFooterRecord::API_KEY => {
                read(value, version).map(ControlRecord::SnapshotFooter)
            }
            KRaftVersionRecord::API_KEY => read(value, version).map(ControlRecord::KRaftVersion),
            VotersRecord::API_KEY => read(value, version).map(ControlRecord::Voters),
            _ => None,
        };
        read.ok_or(unknown)
    }
}

fn write<'a, M: Message<'a>>(message: &M, value: &mut Writer) -> Result<i16, EncodeError> {
    message.encode(value, VERSION)?;
    Ok(M::API_KEY.unwrap_or_default())
}

fn read<'a, M: Message<'a>>(value: &'a [u8], version: i16) -> Option<M> {
    M::from_bytes(value, version).ok()
}
