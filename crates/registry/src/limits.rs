//! The bounds of the registry, each with its reason. Those of schemas are in [`ringlog_schemas::limits`].

use std::time::Duration;

pub use crate::compat::limits::*;

/// The name of a new subject. That of a topic has 249 bytes, and that of a record may follow it.
pub const SUBJECT_BYTES_MAX: usize = 1024;

/// The schemas that one schema needs, also through others. Google's largest APIs import about a hundred files.
pub const REFERENCES_MAX: usize = 1000;

/// The body of a request. JSON escapes the quotes of a schema.
pub const BODY_BYTES_MAX: usize = 2 * ringlog_schemas::limits::SCHEMA_BYTES_MAX;

/// The entries and the bytes of a list of whole schemas. Confluent's registry also ends that list at 1,000 unless asked for more.
pub const SCHEMAS_LISTED: usize = 1000;
pub const LIST_BYTES_MAX: usize = 64 << 20;

/// The same within the memory limit. Each worker may be building a list, which takes twice its size. The largest schema always fits.
pub(crate) fn list_bytes_max() -> usize {
    ringlog_io::io::memory::cache_bytes(64, LIST_BYTES_MAX).max(6 << 20)
}

/// The memory of the schemas that are kept parsed for records. That is some thousands of ordinary ones.
pub const PARSED_BYTES_MAX: usize = 128 << 20;

/// The part of a small memory limit that these schemas may use.
pub(crate) const PARSED_MEMORY_SHARE: u64 = 16;

/// The part of the broker's memory limit from which no more schemas are stored. With 1 GiB, that is over 100,000 ordinary ones.
pub(crate) const STORED_MEMORY_SHARE: u64 = 4;

/// The records of one write. A change with more than twice as much, such as the removal of 10,000 versions, takes several.
pub const BATCH_BYTES: usize = 256 << 10;

/// The bytes of one fetch from the topic, and of one batch in it after decompression.
pub const FETCH_BYTES: i32 = 1 << 20;
pub const INFLATED_BYTES_MAX: usize = 256 << 20;

/// How long a fetch waits for new records, and how long any answer of a broker may take.
pub const FETCH_WAIT: Duration = Duration::from_secs(2);
pub const BROKER_ANSWER_MAX: Duration = Duration::from_secs(5);

/// How often a node with reads asks the followers if the topic has a new leader, and how long it waits for each. The controllers
/// replace a silent leader only after 2 s.
pub const WITNESS_INTERVAL: Duration = Duration::from_millis(500);
pub const WITNESS_ANSWER_MAX: Duration = Duration::from_millis(200);

/// How long a node waits for each follower before it answers "not found". It suffices for a new connection to another region.
pub(crate) const CONFIRMATION_MAX: Duration = Duration::from_secs(2);

/// How long a silent follower is not asked, because reads wait for each question. It is over after a freeze that costs a leadership.
pub const WITNESS_REST: Duration = Duration::from_secs(2);

/// The pause after a failure. A new leader of the topic is known within a few of them.
pub const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// How long a read waits for the end of the topic. Then it gets what this node knows, but never "not found".
pub const CATCH_UP_MAX: Duration = Duration::from_secs(3);

/// How long a change is tried. Kafka's controllers need about 12 seconds for a failover, and clients wait 30 or 60.
pub const WRITE_MAX: Duration = Duration::from_secs(20);

/// The same including the waits for child processes. A change continues after its client has left, so it needs a limit.
pub(crate) const CHANGE_MAX: Duration = Duration::from_secs(60);

/// How long after the start requests and produced records wait for the first reading of the topic.
pub const LOAD_WAIT_MAX: Duration = Duration::from_secs(10);

/// The newest writes that are remembered, so that each node finds its own. A node waits for one write at a time.
pub const RECEIPTS_MAX: usize = 4096;

/// A node of a cluster pauses after so many writes in a row. The one nearest to the topic would otherwise win every race.
pub const WRITES_IN_A_ROW_MAX: usize = 8;

/// The threads that decide requests. They parse and compare no schemas.
pub const WORKERS: usize = 2;

/// The child processes for lookups, for compatibility checks, and for the schemas of records. Registrations share the children
/// for lookups, but leave one free. A client's registrations occupy at most one child, so the second is free for other clients.
pub(crate) const LOOKUP_CHILDREN: usize = REGISTRATION_CHILDREN + 1;
pub(crate) const REGISTRATION_CHILDREN: usize = 2;
pub(crate) const CHECK_CHILDREN: usize = 1;
pub(crate) const RECORD_CHILDREN: usize = 1;

/// The memory that a child may allocate: a tenth of the broker's, so that all children together take at most half. The minimum
/// fits schemas with thousands of fields. The maximum makes a runaway allocation fail quickly on a large host.
pub(crate) const CHILD_MEMORY_SHARE: u64 = 10;
pub(crate) const CHILD_BYTES_MIN: u64 = 64 << 20;
pub(crate) const CHILD_BYTES_MAX: u64 = 512 << 20;
const _: () =
    assert!(2 * (LOOKUP_CHILDREN + CHECK_CHILDREN + RECORD_CHILDREN) as u64 <= CHILD_MEMORY_SHARE);

/// The allocator of a child maps this much before the limit is set, instead of its default of 1 GiB. It counts toward the limit.
pub(crate) const CHILD_ARENA_BYTES: u64 = 32 << 20;

/// A child that has grown by more is replaced, which returns its memory. Starting a child costs less than a job of that size.
pub(crate) const CHILD_GROWTH_BYTES_MAX: usize = 16 << 20;

/// Users can crash a child at will, and must not fill the disk with core dumps.
pub(crate) const CHILD_CORE_BYTES: u64 = 0;

/// The highest `oom_score_adj`: if memory runs out anyway, the kernel kills a child before the broker.
pub(crate) const CHILD_OOM_SCORE: u32 = 1000;

/// How long an idle child stays. Schemas arrive in bursts, when applications start.
pub(crate) const CHILD_IDLE_MAX: Duration = Duration::from_secs(30);

/// The CPU time of one job. The longest comparisons take several seconds, and clients wait 30 or 60.
pub(crate) const JOB_CPU_MAX: Duration = Duration::from_secs(30);

/// The wall time of one job, for a child that is stopped or starved. With a quarter of a core, the CPU limit comes first.
pub(crate) const JOB_WAIT_MAX: Duration = Duration::from_secs(130);

/// After so long with a child, a request starts no further job. It may need many, or its subject may keep changing.
pub(crate) const REQUEST_JOBS_TIME_MAX: Duration = Duration::from_secs(60);

/// The jobs between two attempts at a decision: enough for a list of the default length.
pub(crate) const JOBS_PER_ROUND_MAX: usize = SCHEMAS_LISTED;

/// The result of a job, which the broker holds. The largest is a schema with its references, escaped as JSON.
pub(crate) const JOB_OUTPUT_BYTES_MAX: usize =
    2 * ringlog_schemas::limits::WITH_REFERENCES_BYTES_MAX;

/// The job results and the decision that a waiting request may keep. Thousands can wait, and 25 KB can print as 2 MB.
pub(crate) const WAITING_BYTES_MAX: usize = 64 << 10;

/// If a child dies while compiling a schema, the failure is cached for this multiple of the time spent, and at least for the
/// minimum. Near a limit the next attempt may succeed, but a hopeless schema must not keep the child busy.
pub(crate) const COMPILE_BACKOFF_FACTOR: u32 = 10;
pub(crate) const COMPILE_BACKOFF_MIN: Duration = Duration::from_secs(2);

/// The cached results for lookups. That is several thousand ordinary schemas.
pub(crate) const RESULT_CACHE_BYTES_MAX: usize = 8 << 20;

/// How long `ringlog check` parses stored schemas by default. It runs before each start of the systemd unit, which has 90 s.
#[doc(hidden)]
pub const INSPECTION_MAX: Duration = Duration::from_secs(10);

/// The faults that the answer to a produce names for one batch.
pub const RECORD_ERRORS_MAX: usize = 10;

/// The time after which a produce request lets others use a thread of the validation, and the work between two looks at the clock.
pub const VALIDATION_TURN: Duration = Duration::from_millis(5);
pub const STEPS_PER_LOOK_AT_CLOCK: usize = 4096;

/// All turns of one batch. Producers wait 30 seconds for an answer.
pub const BATCH_CHECK_MAX: Duration = Duration::from_secs(20);

/// The time that a node leaves to the one that has changed a rule, before it corrects the cluster's settings itself. It also limits
/// how often a node compares them with the rules.
pub(crate) const ANNOUNCE_DELAY: Duration = Duration::from_millis(500);

/// The pause after such a correction has failed. A missing permission lasts, and each attempt is a denial in the controller's log.
pub(crate) const ANNOUNCE_RETRY_PAUSE: Duration = Duration::from_secs(10);

/// The open files of a server: its share of the process's limit, and the most. Half of them are for its clients.
pub const DESCRIPTORS_SHARE: u64 = 8;
pub const DESCRIPTORS_MAX: u64 = 16_384;
