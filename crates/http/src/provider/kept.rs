//! A value that a thread fetches again and again: when it is old, after a failure, and when someone asks for it.

use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::sync::{Arc, Mutex, Weak};
use std::thread;
use std::time::{Duration, Instant};

use super::error::{FetchError, ProviderError};
use super::fetch::is_exposed;
use crate::base::lock;
use crate::io::backoff::Backoff;
use crate::limits::{PROVIDER_ASKED_MS_MIN, PROVIDER_PAUSE_MS_MIN, PROVIDER_SOURCES_MAX};
use crate::metadata::config::provider::Endpoint;

/// The settings that say where a value comes from.
pub(crate) trait Source: Clone + PartialEq + Send + Sync + 'static {
    type Value: Send + Sync;
    /// The name of the value in the log.
    const NAME: &'static str;

    fn endpoint(&self) -> &Endpoint;

    fn fetch(&self) -> Result<Fetched<Self::Value>, FetchError>;
}

pub(crate) struct Fetched<V> {
    pub value: V,
    /// The time until the next fetch.
    pub fresh_ms: u64,
}

/// The values of all sources of one kind, oldest first.
pub(crate) struct Store<S: Source>(Mutex<Vec<Arc<Kept<S>>>>);

/// The newest value of a source. Its thread ends when this is dropped.
pub(crate) struct Kept<S: Source> {
    source: S,
    state: Mutex<State<S::Value>>,
    wishes: SyncSender<()>,
}

struct State<V> {
    /// After a failure, the last value stays. Clients can then log in while the provider is down.
    value: Option<Arc<V>>,
    /// The numbers of fetches that have begun and ended.
    begun: u64,
    ended: u64,
}

impl<S: Source> Store<S> {
    pub(crate) const fn new() -> Store<S> {
        Store(Mutex::new(Vec::new()))
    }

    /// Waits for the first value. As in Kafka, passing failures are retried for as long as the longest backoff.
    pub(crate) fn load(&self, source: &S) -> Result<Arc<S::Value>, ProviderError> {
        let known = find(&lock(&self.0), source).and_then(|kept| kept.value());
        if let Some(value) = known {
            return Ok(value);
        }
        let (endpoint, begun) = (source.endpoint(), Instant::now());
        let (name, location) = (S::NAME, &endpoint.location);
        let mut backoff = backoff(endpoint);
        let fetched = loop {
            let failure = match source.fetch() {
                Ok(fetched) => break fetched,
                Err(failure) => failure,
            };
            let pause = backoff.advance();
            let is_late = begun.elapsed() + pause > Duration::from_millis(endpoint.backoff_ms_max);
            if is_late || !failure.is_retriable() {
                return Err(ProviderError::Fetch {
                    what: name,
                    location: location.clone(),
                    why: Box::new(failure),
                });
            }
            thread::sleep(pause);
        };
        if is_exposed(endpoint) {
            tracing::warn!(
                target: "ringlog::control::provider::kept",
                "anyone on the network can read and replace {name}: use https for {location}"
            );
        }
        let value = Arc::new(fetched.value);
        let kept = Kept::start(source, Some(value.clone()), pause(fetched.fresh_ms));
        add(&mut lock(&self.0), kept);
        Ok(value)
    }

    /// Never waits. A new source has no value until its thread has fetched one.
    pub(crate) fn get(&self, source: &S) -> Arc<Kept<S>> {
        let mut all = lock(&self.0);
        find(&all, source).unwrap_or_else(|| {
            let kept = Kept::start(source, None, Duration::ZERO);
            add(&mut all, kept.clone());
            kept
        })
    }
}

fn find<S: Source>(all: &[Arc<Kept<S>>], source: &S) -> Option<Arc<Kept<S>>> {
    all.iter().rfind(|kept| kept.source == *source).cloned()
}

fn add<S: Source>(all: &mut Vec<Arc<Kept<S>>>, kept: Arc<Kept<S>>) {
    if all.len() == PROVIDER_SOURCES_MAX {
        all.remove(0);
    }
    all.push(kept);
}

impl<S: Source> Kept<S> {
    fn start(source: &S, value: Option<Arc<S::Value>>, pause: Duration) -> Arc<Kept<S>> {
        let (wishes, heard) = sync_channel(1);
        let kept = Arc::new(Kept {
            source: source.clone(),
            state: Mutex::new(State {
                value,
                begun: 0,
                ended: 0,
            }),
            wishes,
        });
        let weak = Arc::downgrade(&kept);
        let thread = thread::Builder::new().name("oauth".to_owned());
        if let Err(error) = thread.spawn(move || keep_fresh(&weak, &heard, pause)) {
            tracing::error!(target: "ringlog::control::provider::kept", %error, "cannot start the thread that renews {}: restart the broker", S::NAME);
        }
        kept
    }

    pub(crate) fn value(&self) -> Option<Arc<S::Value>> {
        lock(&self.state).value.clone()
    }

    /// Asks for a fetch soon, and returns its number. All wishes until then share it.
    pub(crate) fn ask(&self) -> u64 {
        let next = lock(&self.state).begun + 1;
        let _ = self.wishes.try_send(());
        next
    }

    pub(crate) fn has_ended(&self, fetch: u64) -> bool {
        lock(&self.state).ended >= fetch
    }

    /// Fetches the value, and returns the time for which it is fresh.
    fn renew(&self) -> Result<u64, FetchError> {
        lock(&self.state).begun += 1;
        let fetched = self.source.fetch();
        let mut state = lock(&self.state);
        state.ended += 1;
        let fetched = fetched?;
        state.value = Some(Arc::new(fetched.value));
        Ok(fetched.fresh_ms)
    }
}

fn keep_fresh<S: Source>(kept: &Weak<Kept<S>>, wishes: &Receiver<()>, mut next: Duration) {
    let mut failing: Option<Backoff> = None;
    loop {
        let last = Instant::now();
        match wishes.recv_timeout(next) {
            Ok(()) => {
                let soonest = next.min(Duration::from_millis(PROVIDER_ASKED_MS_MIN));
                thread::sleep(soonest.saturating_sub(last.elapsed()));
            }
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return,
        }
        let Some(kept) = kept.upgrade() else { return };
        let _ = wishes.try_recv();
        let endpoint = kept.source.endpoint();
        let (name, location) = (S::NAME, &endpoint.location);
        match kept.renew() {
            Ok(fresh_ms) => {
                if failing.take().is_some() {
                    tracing::info!(target: "ringlog::control::provider::kept", "fetching {name} from {location} works again");
                }
                next = pause(fresh_ms);
            }
            Err(why) => {
                if failing.is_none() {
                    tracing::warn!(
                        target: "ringlog::control::provider::kept",
                        "cannot renew {name} from {location}, so the broker uses its last copy and retries: {why}"
                    );
                }
                next = failing.get_or_insert_with(|| backoff(endpoint)).advance();
            }
        }
    }
}

fn backoff(endpoint: &Endpoint) -> Backoff {
    let longest = endpoint.backoff_ms_max.max(PROVIDER_PAUSE_MS_MIN);
    let first = endpoint.backoff_ms.clamp(PROVIDER_PAUSE_MS_MIN, longest);
    Backoff::from_ms(first, longest)
}

fn pause(ms: u64) -> Duration {
    Duration::from_millis(ms.max(PROVIDER_PAUSE_MS_MIN))
}
