//! The bounds of remote segments, each with its reason.

/// The usual size of a window. A store needs a tenth of a second for the first byte, and about as long for this many more.
pub const WINDOW_BYTES: u32 = 4 << 20;

/// The most bytes of one load. A window has whole batches, and begins at an entry of the index. A compressed one has whole chunks.
pub const LOAD_BYTES_MAX: u64 = 320 << 20;

/// The size of all parts of an upload but the last. S3 takes none below 5 MiB, and some stores want them equal.
pub const PART_BYTES: usize = 8 << 20;

/// The largest chunk that is written. A reader decompresses whole chunks.
pub const CHUNK_BYTES_MAX: u32 = 16 << 20;

/// The smallest one, so that the largest segment has no more than [`CHUNKS_MAX`].
pub const CHUNK_BYTES_MIN: u32 = 1 << 10;

/// The chunks of a compressed segment. The plugin reads 10 MiB of their sizes.
pub const CHUNKS_MAX: usize = 10 << 18;

/// A manifest has those sizes in base64.
pub const MANIFEST_BYTES_MAX: u64 = 16 << 20;

/// The joined indexes. Kafka's two have at most 10 MiB each by default. A million producers take 46 MB.
pub const INDEXES_BYTES_MAX: u64 = 128 << 20;

/// The segments that one step deletes. Their records are one batch, far below the usual limit of 1 MB.
pub const DELETED_TOGETHER_MAX: usize = 100;

/// The failed copies whose ids a node remembers, in 1 MiB. The late objects of earlier ones stay until retention passes them.
#[doc(hidden)]
pub const ABANDONED_COPIES_MAX: usize = 1 << 16;
