//! Every message by name, for code that handles all of them: fuzzing, tools and tests.

use super::messages::{self, every_message};
use super::{DecodeError, EncodeError, Message, Reader, Writer};

/// The role of a message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Role {
    Request,
    Response,
    /// Data inside other messages, or in a log.
    Other,
}

/// A message of the schema.
#[derive(Clone, Copy, Debug)]
pub struct Entry {
    pub name: &'static str,
    pub role: Role,
    /// The API's key, or the type of a metadata record.
    pub api_key: Option<i16>,
    /// The oldest version.
    pub min_version: i16,
    /// The newest version.
    pub max_version: i16,
    /// The first flexible version, if any.
    pub first_flexible: Option<i16>,
    /// Decodes the message in a version, and encodes it again.
    pub transcode: fn(&mut Reader<'_>, i16) -> Result<Transcoded, DecodeError>,
}

/// A message that was decoded and encoded again.
#[derive(Debug)]
pub struct Transcoded {
    /// The message as text.
    pub debug: String,
    /// The encoded message, in the same version.
    pub bytes: Result<Vec<u8>, EncodeError>,
}

macro_rules! catalog {
    ($($list:ident: [$($name:ident,)*])*) => {
        /// Every message: requests, responses, metadata records and others. As a constant, it is compiled only into the
        /// crates that use it. The broker does not, and it has the code to print each message.
        pub const CATALOG: &[Entry] = &[$($(
            Entry {
                name: messages::$name::NAME,
                role: catalog!(@role $list),
                api_key: messages::$name::API_KEY,
                min_version: messages::$name::MIN_VERSION,
                max_version: messages::$name::MAX_VERSION,
                first_flexible: messages::$name::FIRST_FLEXIBLE,
                transcode: |r, version| {
                    messages::$name::decode(r, version).map(|message| transcoded(&message, version))
                },
            },
        )*)*];
    };
    (@role requests) => { Role::Request };
    (@role responses) => { Role::Response };
    (@role records) => { Role::Other };
    (@role others) => { Role::Other };
}

every_message!(catalog);

fn transcoded<'a, M: Message<'a> + std::fmt::Debug>(message: &M, version: i16) -> Transcoded {
    let mut w = Writer::new();
    let written = message.encode(&mut w, version);
    Transcoded {
        debug: format!("{message:?}"),
        bytes: written.map(|()| w.into_bytes()),
    }
}
