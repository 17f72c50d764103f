//! The times of automatic reassignments, each with its reason.

/// The time between two steps. It is lost between two rounds.
pub(super) const STEP_MS: i64 = 100;

/// The wait after a broker has come or gone. Brokers often start together, and a plan should know them all.
pub(super) const SETTLE_MS: i64 = 2_000;

/// The pause after a plan without moves. So a cluster whose topics change all the time is not surveyed all the time.
pub(super) const SURVEY_PAUSE_MS: i64 = 2_000;

/// The greatest age of the sizes in a plan that has moves or obstacles. Moves do not make sizes wrong, only new records do.
pub(super) const SIZES_BUSY_MS_MAX: i64 = 30_000;

/// The same while the cluster is balanced. Each broker then gets one request in this time.
pub(super) const SIZES_IDLE_MS_MAX: i64 = 300_000;

/// How long one broker may take for its sizes, and how long all of them. The plan then goes on with what it has.
pub(super) const BROKER_SIZES_MS_MAX: u64 = 5_000;
pub(super) const ALL_SIZES_MS_MAX: u64 = 15_000;

/// How long a move waits for a new replica whose broker is down. A restart is shorter, and keeps what was copied.
pub(super) const TARGET_DOWN_MS_MAX: i64 = 60_000;

/// The time between two warnings that a round has not ended.
pub(super) const SLOW_ROUND_MS: i64 = 600_000;
