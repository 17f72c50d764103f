//! The bounds of handshakes and logins, also at the admin port, and of requests to the provider of tokens.

/// The iterations of a SCRAM credential: Kafka's bounds. Fewer would make a stolen credential too weak, and more would keep
/// clients busy.
pub const SCRAM_ITERATIONS_MIN: i32 = 4096;
pub const SCRAM_ITERATIONS_MAX: i32 = 16_384;

/// The time in which a new client must log in. Clients with slow cores need a second for a SCRAM password. Without this
/// limit, strangers could hold connections until they count as idle.
pub const LOGIN_MS_MAX: u64 = 20_000;

/// The bytes of a request that any stranger may send, unless `sasl.server.max.receive.size` allows less. Passwords and most
/// tokens fit. Larger requests share [`LARGE_LOGINS_BYTES_MAX`].
pub const LOGIN_REQUEST_BYTES_MAX: usize = 16 << 10;

/// The larger requests of a shard's strangers: 350 of Active Directory's largest tickets at once. Without this limit, a few
/// hundred strangers could fill the memory for partly received requests, and so stop those of clients that have logged in.
pub(crate) const LARGE_LOGINS_BYTES_MAX: usize = 16 << 20;

/// The time between two checks whether the files of certificates have changed. Tools that renew certificates do so days
/// before the old ones expire.
pub const CERTIFICATE_CHECK_MS: u64 = 10_000;

/// The iterations of all key derivations of one keystore: for its digest, its certificates and its key. They take a few seconds.
/// keytool uses 30,000 in all. Without a bound, a small file could keep a start or a renewal busy for hours.
pub(crate) const KEYSTORE_ITERATIONS_MAX: u32 = 10_000_000;

/// The default limit for the connections of a shard in their TLS handshake or login. Each may hold 128 KiB, and wait for a
/// millisecond of CPU time.
pub const STRANGERS_MAX: usize = 1000;

/// The connections that a shard accepts before its other tasks get their turn. A flood would otherwise keep the core.
pub const ACCEPTS_PER_TURN: usize = 8;

/// The shortest time between two logins of one connection, as in Kafka.
pub const LOGIN_INTERVAL_MS_MIN: i64 = 1000;

/// The most bytes of a token of OAUTHBEARER: the default of `sasl.server.max.receive.size`.
pub const TOKEN_BYTES_MAX: usize = 512 << 10;

/// The header of a token, which is parsed before any signature is checked. A chain of certificates fits.
pub(crate) const TOKEN_HEADER_BYTES_MAX: usize = 16 << 10;

/// The groups and roles of a token that earlier releases allowed. Only the size of the token limits them now: the provider
/// chooses them, and only those with ACLs cost work in a request.
pub const TOKEN_GROUPS_MAX: usize = 256;

/// The keys that are tried for a token that names none. Each costs a core up to a millisecond. A rotation needs two.
pub const TOKEN_KEYS_TRIED_MAX: usize = 2;

/// The bytes of an identity provider's answer, and the keys in it. Providers have about ten keys of 2 KiB.
pub const PROVIDER_ANSWER_BYTES_MAX: usize = 1 << 20;
pub const PROVIDER_KEYS_MAX: usize = 1000;

/// The time limit for a connection to the provider, and for its answer, unless `sasl.login.*.timeout.ms` is set.
pub const PROVIDER_ANSWER_MS_DEFAULT: u64 = 10_000;

/// The shortest pause between requests to the provider, whatever the settings say.
pub const PROVIDER_PAUSE_MS_MIN: u64 = 100;

/// The shortest pause before a refresh that an unknown key id causes. Strangers can invent ids without end.
pub const PROVIDER_ASKED_MS_MIN: u64 = 3000;

/// The longest time for which a login waits for that refresh, and the time between its checks.
pub const PROVIDER_KEY_WAIT_MS_MAX: u64 = 2 * PROVIDER_ASKED_MS_MIN;
pub const PROVIDER_KEY_POLL_MS: u64 = 50;

/// The time between two readings of a file with keys or a token, and between requests for a token of unknown lifetime.
pub const PROVIDER_FILE_CHECK_MS: u64 = 10_000;

/// The shortest time between two requests for the broker's own token, even if it expires sooner.
pub const PROVIDER_TOKEN_MS_MIN: u64 = 1000;

/// The different sources of keys, or of tokens. Each has a thread. A broker needs at most one for each listener.
pub const PROVIDER_SOURCES_MAX: usize = 64;

/// The most bytes of an admin request's head: an ordinary token, and as much again. Proxies allow less.
pub const ADMIN_HEAD_BYTES_MAX: usize = 2 * LOGIN_REQUEST_BYTES_MAX;

/// The longest time for which an admin connection waits for a renewed certificate. Health probes give up after a second.
pub const ADMIN_RELOAD_MS_MAX: u64 = 200;

/// The shortest time between two lines in the log about failed logins at the admin port.
pub const ADMIN_REFUSAL_LOG_MS_MIN: u64 = 1000;
