//! The retry policy: which errors are retried, how long the pauses are, and when a request gives up.

use std::thread;
use std::time::{Duration, Instant};

use crate::protocol::{ApiKey, ErrorCode};
use crate::{ClientError, Cluster};

/// The first and the longest pause between two attempts.
const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_millis(500);

/// Long-running commands retry for this multiple of the timeout. Kafka's controllers need about 12 seconds for a failover.
const PERSISTENCE: u32 = 6;

/// After this time, long work reports what it is waiting for.
const REPORT_DELAY: Duration = Duration::from_secs(2);

/// A broker that closes the connection this often at the same request does it on purpose.
const LOSSES_MAX: u32 = 5;

/// Errors that end when the cluster has chosen a leader or coordinator, and that node has loaded its data.
pub(crate) const NOT_YET: [ErrorCode; 5] = [
    ErrorCode::LeaderNotAvailable,
    ErrorCode::NotLeaderOrFollower,
    ErrorCode::CoordinatorNotAvailable,
    ErrorCode::CoordinatorLoadInProgress,
    ErrorCode::NotCoordinator,
];

/// Other errors that end by themselves.
const TRANSIENT: [ErrorCode; 10] = [
    ErrorCode::NotController,
    ErrorCode::RequestTimedOut,
    ErrorCode::NotEnoughReplicas,
    ErrorCode::NotEnoughReplicasAfterAppend,
    ErrorCode::FencedLeaderEpoch,
    ErrorCode::UnknownLeaderEpoch,
    ErrorCode::OffsetNotAvailable,
    ErrorCode::ReplicaNotAvailable,
    ErrorCode::UnstableOffsetCommit,
    ErrorCode::ConcurrentTransactions,
];

/// The errors of a leader that learns of a new partition later than the broker that named it.
const UNKNOWN_TO_LEADER: [ErrorCode; 3] = [
    ErrorCode::UnknownTopicOrPartition,
    ErrorCode::UnknownTopicId,
    ErrorCode::InconsistentTopicId,
];

impl ClientError {
    /// True if the same request may succeed later, in any cluster.
    pub fn is_transient(&self) -> bool {
        matches!(self, ClientError::NotYet { .. }) || self.is_absence() || self.is_any(&TRANSIENT)
    }
}

/// Pauses that double, up to half a second.
#[derive(Debug, Default)]
pub struct Backoff {
    pause: Duration,
}

impl Backoff {
    pub fn next_pause(&mut self) -> Duration {
        self.pause = (2 * self.pause).clamp(PAUSE_MIN, PAUSE_MAX);
        self.pause
    }

    pub fn sleep(&mut self) {
        thread::sleep(self.next_pause());
    }
}

/// Repeats a request on one connection while the cluster chooses leaders and coordinators, as it does for new topics.
pub fn retry_until<T>(
    deadline: Instant,
    mut request: impl FnMut() -> Result<T, ClientError>,
) -> Result<T, ClientError> {
    let mut backoff = Backoff::default();
    loop {
        match request() {
            Err(ClientError::NotYet { .. }) if Instant::now() < deadline => backoff.sleep(),
            result => return result,
        }
    }
}

/// The failures of one request so far.
#[derive(Debug, Default)]
pub struct RetryState {
    first_failure: Option<Instant>,
    backoff: Backoff,
    losses: u32,
    is_reported: bool,
}

impl RetryState {
    pub(crate) fn age(&self) -> Duration {
        self.first_failure
            .map(|it| it.elapsed())
            .unwrap_or_default()
    }
}

impl Cluster {
    /// Prepares for long work, which should outlast the restart of a broker.
    pub fn persist(&mut self) {
        self.patience = self.timeout().saturating_mul(PERSISTENCE);
    }

    pub fn patience(&self) -> Duration {
        self.patience
    }

    /// How long an overview waits for one of its parts. It can do without the part, and must have time left for the others.
    pub fn overview_patience(&self) -> Duration {
        (self.timeout() / 3).min(self.patience / 2)
    }

    /// Changes how long requests are repeated. Each is repeated at least once.
    pub fn set_patience(&mut self, patience: Duration) {
        self.patience = patience;
    }

    /// Calls `report` once for each request of long work that has been failing for a while.
    pub fn on_long_wait(&mut self, report: fn(&ClientError)) {
        self.report_wait = report;
    }

    /// Repeats a request until it succeeds, or fails with a non-retriable error. The request must be idempotent.
    pub fn retry<T>(
        &mut self,
        mut request: impl FnMut(&mut Cluster) -> Result<T, ClientError>,
    ) -> Result<T, ClientError> {
        let mut state = RetryState::default();
        loop {
            let expirations = self.expirations;
            match request(self) {
                // A nested request has used up the patience already. Another attempt would double the wait.
                Err(error) if self.expirations != expirations => return Err(error),
                Err(error) if self.is_retriable(&error) => self.back_off(&mut state, error)?,
                result => return result,
            }
        }
    }

    pub fn is_retriable(&self, error: &ClientError) -> bool {
        // Only another host can take over from a failed disk.
        let can_fail_over = error.is(ErrorCode::KafkaStorageError) && !self.is_one_host();
        (error.is_transient() || can_fail_over) && !self.is_cut_off()
    }

    /// The same for the response of a partition's leader.
    pub fn is_retriable_at_leader(&self, error: &ClientError) -> bool {
        self.is_retriable(error) || error.is_any(&UNKNOWN_TO_LEADER)
    }

    /// Pauses before the next attempt, or returns the error if there is none.
    pub fn back_off(
        &mut self,
        state: &mut RetryState,
        error: ClientError,
    ) -> Result<(), ClientError> {
        // A proxy accepts connections for a broker that is down, so a loss during the handshake does not count.
        let handshake = ApiKey::ApiVersions.spec().name;
        let is_loss = matches!(error, ClientError::Lost { what, .. } if what != handshake);
        state.losses = if is_loss { state.losses + 1 } else { 0 };
        let has_expired = state.age() > self.patience;
        if has_expired && !self.patience.is_zero() {
            self.expirations += 1;
        }
        if self.is_past_deadline() || has_expired || state.losses == LOSSES_MAX {
            return Err(error);
        }
        state.first_failure.get_or_insert_with(Instant::now);
        let is_long = self.patience > self.timeout() && state.age() > REPORT_DELAY;
        if is_long && !std::mem::replace(&mut state.is_reported, true) {
            (self.report_wait)(&error);
        }
        // After this many failures, the broker that provides the metadata may be cut off.
        self.doubts_first |= state.backoff.pause == PAUSE_MAX;
        state.backoff.sleep();
        Ok(())
    }

    pub(crate) fn is_past_deadline(&self) -> bool {
        self.deadline.is_some_and(|end| Instant::now() > end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check_with;

    #[test]
    fn pauses_double_up_to_a_limit() {
        let mut backoff = Backoff::default();
        let pauses = [(); 7].map(|()| backoff.next_pause().as_millis());
        assert_eq!(pauses, [20, 40, 80, 160, 320, 500, 500]);
    }

    #[test]
    fn the_wording_of_an_error_changes_no_decision() {
        let decisions = |it: &ClientError| (it.code(), it.is_transient(), it.is_denied());
        for (code, is_transient, is_denied) in [
            (ErrorCode::NotCoordinator, true, false),
            (ErrorCode::RequestTimedOut, true, false),
            (ErrorCode::TopicAuthorizationFailed, false, true),
            (ErrorCode::InvalidRecord, false, false),
        ] {
            for text in [
                "reworded",
                "REQUEST_TIMED_OUT: x",
                "GROUP_AUTHORIZATION_FAILED",
            ] {
                let mut error = check_with(code.code(), Some(text), String::new).unwrap_err();
                if let ClientError::Refused { why, .. } | ClientError::NotYet { why, .. } =
                    &mut error
                {
                    *why = text.to_owned();
                }
                assert_eq!(decisions(&error), (Some(code), is_transient, is_denied));
                assert_eq!(
                    decisions(&ClientError::refused(text, text)),
                    (None, false, false)
                );
            }
        }
    }
}
