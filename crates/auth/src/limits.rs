//! The bounds of this crate, and those of the crates that it uses. Each has its reason, and relations between them are checked at compile time.

pub use ringlog_protocol::limits::*;

/// Refusals of one request in the audit log. A request can name thousands of resources, and the log must stay readable.
pub const AUDITED_REFUSALS_MAX: usize = 100;

/// The iterations of a SCRAM credential: Kafka's bounds. Fewer would make a stolen credential too weak, and more would keep
/// clients busy.
pub const SCRAM_ITERATIONS_MIN: i32 = 4096;
pub const SCRAM_ITERATIONS_MAX: i32 = 16_384;

/// The bytes of a request that any stranger may send, unless `sasl.server.max.receive.size` allows less. Passwords and most
/// tokens fit. Larger requests share [`LARGE_LOGINS_BYTES_MAX`].
pub const LOGIN_REQUEST_BYTES_MAX: usize = 16 << 10;

/// The larger requests of a shard's strangers: 350 of Active Directory's largest tickets at once. Without this limit, a few
/// hundred strangers could fill the memory for partly received requests, and so stop those of clients that have logged in.
#[doc(hidden)]
pub const LARGE_LOGINS_BYTES_MAX: usize = 16 << 20;

/// The iterations of all key derivations of one keystore: for its digest, its certificates and its key. They take a few seconds.
/// keytool uses 30,000 in all. Without a bound, a small file could keep a start or a renewal busy for hours.
pub(crate) const KEYSTORE_ITERATIONS_MAX: u32 = 10_000_000;

/// The bytes of a keystore or a truststore. That of an operating system has 250 KB, and this is enough for 10,000 clients.
#[doc(hidden)]
pub const KEYSTORE_BYTES_MAX: usize = 16 << 20;

/// The private keys of a keystore. Each costs a search among all its certificates, and a handshake may try each.
pub(crate) const KEYSTORE_KEYS_MAX: usize = 256;

/// The levels of nested values in a keystore, which are read by recursion. Real ones have a dozen.
pub(crate) const KEYSTORE_DEPTH_MAX: usize = 32;

/// The comparisons of names with name constraints in one chain of certificates. Real chains need a few hundred.
pub(crate) const NAME_COMPARISONS_MAX: usize = 50_000;

/// The certificates up to which the chain of a key is completed from its keystore. Java takes no longer chain from a peer.
pub(crate) const CHAIN_CERTIFICATES_MAX: usize = 10;

/// The subjects of a truststore that a listener names to its clients. Java takes no message of a handshake above 32 KiB.
#[doc(hidden)]
pub const TRUSTED_SUBJECTS_BYTES_MAX: usize = 30 << 10;

/// The shortest time between two logins of one connection, as in Kafka.
pub const LOGIN_INTERVAL_MS_MIN: i64 = 1000;

/// How long a connection may take to finish a change of its own user. That needs a request for each mechanism, and one for the ACLs.
pub const OWN_CHANGE_MS_MAX: i64 = 30_000;

/// The most bytes of a token of OAUTHBEARER: the default of `sasl.server.max.receive.size`.
pub const TOKEN_BYTES_MAX: usize = 512 << 10;

/// The header of a token, which is parsed before any signature is checked. A chain of certificates fits.
pub(crate) const TOKEN_HEADER_BYTES_MAX: usize = 16 << 10;

/// The groups and roles of a token that earlier releases allowed. Only the size of the token limits them: the provider
/// chooses them, and only those with ACLs cost work in a request.
pub const TOKEN_GROUPS_MAX: usize = 256;

/// The keys that are tried for a token that names none. Each costs a core up to a millisecond. A rotation needs two.
pub const TOKEN_KEYS_TRIED_MAX: usize = 2;

/// The bytes of an identity provider's answer, and the keys in it. Providers have about ten keys of 2 KiB.
pub const PROVIDER_ANSWER_BYTES_MAX: usize = 1 << 20;
pub const PROVIDER_KEYS_MAX: usize = 1000;

/// The redirects on the way to a provider's keys. Each has the time limits of a request.
#[doc(hidden)]
pub const PROVIDER_REDIRECTS_MAX: usize = 10;

/// The characters of a resource's name that a refusal keeps. Names of groups can be long.
pub const DENIED_NAME_CHARS_MAX: usize = 256;

/// The time between two checks whether the files of certificates have changed. Tools that renew certificates do so days
/// before the old ones expire.
pub const CERTIFICATE_CHECK_MS: u64 = 10_000;

/// The shortest time between two lines in the log about failed logins at the admin port.
pub const ADMIN_REFUSAL_LOG_MS_MIN: u64 = 1000;

/// The bytes of events that are written together. A core may have to compress them.
pub const AUDIT_BATCH_BYTES_MAX: usize = 64 << 10;

/// How often the writers of the audit log look for events, and how often they try again after a failure.
pub const AUDIT_INTERVAL_MS: u64 = 100;
pub const AUDIT_RETRY_MS: u64 = 1000;

/// How long a batch for the audit topic waits for replicas, and how long a shutdown waits for the last events.
pub const AUDIT_PRODUCE_MS_MAX: u16 = 10_000;
pub const AUDIT_STOP_MS_MAX: u64 = 2000;
