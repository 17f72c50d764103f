//! The bounds of `ringlog link`.

use std::time::Duration;

use crate::limits::STRING_BYTES_MAX;

/// The names in one sentence. Tables and JSON have all of them.
pub(super) const NAMES_SHOWN_MAX: usize = 5;

/// The lines of one list of faults or problems, so that the rest of the output stays on the screen.
pub(super) const LINES_SHOWN_MAX: usize = 20;

/// The partitions of one topic that are truncated at a time. Each needs less than 40 bytes of one setting.
pub(super) const CUTS_PER_TOPIC_MAX: usize = STRING_BYTES_MAX / 40;

/// The link's synchronizer withdraws a cut after this time. A replica that fetches later may never have seen it.
pub(super) const CUT_LIFETIME: Duration = Duration::from_secs(60);

/// The highest value of `ringlog.link.gap`.
pub(super) const GAP_MAX: i64 = 1 << 40;

/// A wait for the effect of a change ends after this multiple of `--timeout` without progress. That outlasts an election.
pub(super) const TIMEOUTS_WITHOUT_PROGRESS_MAX: u32 = 6;

/// How long a truncation waits for partitions that have neither a fault nor a recent answer of the source. It exceeds their longest pause.
pub(super) const COMPARISON_WAIT_MAX: Duration = Duration::from_secs(8);

/// A shorter wait for the effect of a change is not mentioned.
pub(super) const SILENT_WAIT_MAX: Duration = Duration::from_secs(2);

/// The pause between two probes before a promotion. Each asks for the ends of all partitions of the source.
pub(super) const PROBE_PAUSE: Duration = Duration::from_millis(500);

/// A promotion repeats what it waits for after this time, with the current offsets.
pub(super) const REMINDER_PAUSE: Duration = Duration::from_secs(15);

/// How long the source's ends must stand still before a promotion. Producers that are closing flush their records within this time.
pub(super) const SOURCE_STILL_MS: i64 = 3_000;

/// How long the source's group offsets must stand still. By default, a running consumer commits every 5 seconds.
pub(super) const OFFSETS_STILL_MS: i64 = 6_000;

/// How often a command promotes the copies that the link has created while the command was running.
pub(super) const PROMOTION_ROUNDS_MAX: usize = 3;
