//! Asks the shards for the console. As with scrapes, no number of visitors can keep them busy.

use std::sync::Arc;
use std::time::Duration;

use axum::http::StatusCode;
use tokio::sync::{Mutex, oneshot};
use tokio::time::{Instant, timeout, timeout_at};

use crate::http::Failure;
use crate::limits::{
    CONSOLE_REQUEST_MS_MAX, SURVEY_REST_FACTOR, SURVEY_REST_MS_MAX, SURVEY_WAIT_MS_MAX,
};
use ringlog_node::mailbox::Question;
use ringlog_node::metrics::ShardMetrics;

/// The answer of each shard, or `None` if it takes too long.
pub(super) async fn ask<T>(
    shards: &[ShardMetrics],
    question: impl Fn(oneshot::Sender<T>) -> Question,
) -> Vec<Option<T>> {
    let deadline = Instant::now() + Duration::from_millis(SURVEY_WAIT_MS_MAX);
    let mut receivers = Vec::new();
    for shard in shards {
        let (sender, receiver) = oneshot::channel();
        shard.mailbox.put(question(sender));
        receivers.push(receiver);
    }
    let mut answers = Vec::new();
    for receiver in receivers {
        let answer = timeout_at(deadline, receiver).await;
        answers.push(answer.ok().and_then(Result::ok));
    }
    answers
}

/// A result that is made once at a time. Requests that come meanwhile, or soon after it, share it.
pub(super) struct Shared<T>(Arc<Mutex<Option<Made<T>>>>);

struct Made<T> {
    value: Arc<T>,
    until: Instant,
}

impl<T> Default for Shared<T> {
    fn default() -> Shared<T> {
        Shared(Arc::default())
    }
}

impl<T: Send + Sync + 'static> Shared<T> {
    /// `make` gets the last result. It returns the new one, and the time that it has worked on it.
    pub(super) async fn get<F>(
        &self,
        make: impl FnOnce(Option<Arc<T>>) -> F,
    ) -> Result<Arc<T>, Failure>
    where
        F: Future<Output = (T, Duration)> + Send + 'static,
    {
        let getting = async {
            let mut last = self.0.clone().lock_owned().await;
            if let Some(made) = last.as_ref().filter(|it| Instant::now() < it.until) {
                return Some(made.value.clone());
            }
            let making = make(last.take().map(|it| it.value));
            // A task of its own, so that a client that disconnects cannot begin one after the other.
            let task = tokio::spawn(async move {
                let (value, took) = making.await;
                let rest_max = Duration::from_millis(SURVEY_REST_MS_MAX);
                let made = last.insert(Made {
                    value: Arc::new(value),
                    until: Instant::now() + rest_max.min(took * SURVEY_REST_FACTOR),
                });
                made.value.clone()
            });
            task.await.ok()
        };
        let got = timeout(Duration::from_millis(CONSOLE_REQUEST_MS_MAX), getting).await;
        let why = "The broker did not respond in time. A disk may be unresponsive.";
        let slow = || Failure::new(StatusCode::GATEWAY_TIMEOUT, why);
        got.ok().flatten().ok_or_else(slow)
    }
}
