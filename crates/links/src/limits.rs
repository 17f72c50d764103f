//! The bounds of this crate. Each has its reason.

use std::time::Duration;

/// The pause between two rounds of a link. An idle round sends only a few small requests.
pub(crate) const ROUND_PAUSE: Duration = Duration::from_secs(2);

/// The time limit for a connection to the source, and for the silence before its response.
pub(crate) const SOURCE_TIMEOUT: Duration = Duration::from_secs(10);

/// How long a request to the source is retried. The next round tries again anyway.
pub(crate) const SOURCE_RETRY_MAX: Duration = Duration::from_secs(2);

/// After this time, a step of a round sends no more requests to the source, so that the other steps get their turn.
pub(crate) const STEP_MAX: Duration = Duration::from_secs(30);

/// The time limit for a broker of this cluster. It is long enough for the creation of a topic with thousands of partitions.
pub(crate) const TARGET_TIMEOUT: Duration = Duration::from_secs(15);

/// The pause between two checks for new copies in this broker's image. They usually arrive within milliseconds.
pub(crate) const IMAGE_POLL_PAUSE: Duration = Duration::from_millis(10);

/// The pause between two listings of the source's topics, for each of its partitions. A listing costs the source work for each.
pub(crate) const LISTING_PAUSE_MS_PER_PARTITION: i64 = 1;

/// The longest such pause. New topics and partitions of a large source wait for this time.
pub(crate) const LISTING_PAUSE_MS_MAX: i64 = 10_000;

/// The time between two comparisons of a topic's settings, and between two attempts to create a copy that was refused.
pub(crate) const SETTINGS_PAUSE_MS: i64 = 10_000;

/// How long group offsets wait for a topic whose copy is refused. That covers several attempts, since outdated metadata causes refusals too.
pub(crate) const REFUSED_TOPIC_WAIT_MS: i64 = 30_000;

/// The consecutive readings that a new topic may postpone before the link reports it. One is normal.
pub(crate) const QUIET_POSTPONEMENTS_MAX: u32 = 2;

/// The time after a change of a link in which existing topics hold back offsets, and are not reported. `--adopt` adopts them just after that change.
pub(crate) const ADOPTION_WAIT_MS: i64 = 5_000;

/// The topics in one DescribeConfigs request. A round sends one such request, so its cost does not grow with the link.
pub(crate) const DESCRIBED_TOPICS_MAX: usize = 500;

/// The pause between two checks of a promotion. It also limits the work while the cluster image changes quickly.
pub(crate) const PROMOTION_PAUSE: Duration = Duration::from_millis(500);

/// The age at which a topic's `ringlog.link.truncate` is deleted. The command deletes it much earlier, unless it was interrupted.
pub(crate) const TRUNCATION_AGE_MS_MAX: i64 = 60_000;

/// The shortest pause between two searches for records that the source has received after a promotion.
pub(crate) const UNCOPIED_PAUSE_MS_MIN: i64 = 10_000;

/// That pause grows by this time for each promoted partition, because a search asks both clusters about each.
pub(crate) const UNCOPIED_PAUSE_MS_PER_PARTITION: i64 = 5;

/// The time after which an unchanged client file is read again. Its PEM files and its config providers may have new values.
pub(crate) const CREDENTIALS_RELOAD_MS: i64 = 60_000;

/// The same after a failure. Each attempt may send a request to an identity provider.
pub(crate) const CREDENTIALS_RETRY_MS: i64 = 5_000;

/// The probes that a broker runs at the same time. Each has a thread, and may hold a large response.
pub(crate) const PROBES_MAX: usize = 8;

/// The source's time limit in a probe. It is below the default timeout of commands, so that they can show the cause.
pub(crate) const PROBE_SOURCE_TIMEOUT: Duration = Duration::from_secs(5);

/// After this time, a probe sends no more requests.
pub(crate) const PROBE_MAX: Duration = Duration::from_secs(60);

/// The problems of one kind that a report lists. One more problem counts the others.
pub(crate) const PROBLEMS_PER_KIND_MAX: usize = 50;

/// The characters that are kept of a setting's value or an error message from the source.
pub(crate) const SOURCE_TEXT_CHARS_MAX: usize = 600;
