//! Finds a layout or a window in the cache, or has the store load it.

use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use super::cache::{Content, Key, Need};
use super::state::{Miss, Remote};
use crate::io::clock;
use crate::io::timer::{in_time, sleep};
use crate::limits::{REMOTE_DAMAGE_MS, REMOTE_LOADS_MAX, REMOTE_RETRY_MS, REMOTE_WRITE_MS_MAX};
use crate::protocol::ErrorCode;
use crate::shard::calls::spawn;
use crate::shard::hosted::Hosted;
use crate::store::{Failure, explained};
use crate::tier::SegmentError;
use crate::tier::event::State;
use crate::tier::layout::Layout;
use crate::tier::segment::RemoteSegment;
use crate::tier::window::{Extent, Window};

/// A segment of a replica, as one reader wants it.
#[derive(Clone, Copy)]
pub(super) struct Wanted<'a> {
    pub hosted: &'a Rc<Hosted>,
    pub segment: &'a Arc<RemoteSegment>,
    pub need: Need,
}

struct Load {
    hosted: Rc<Hosted>,
    segment: Arc<RemoteSegment>,
    key: Key,
    /// That of a window.
    extent: Option<Result<Extent, Failure>>,
    has_memory: bool,
}

impl Load {
    fn memory_bytes(&self) -> usize {
        let extent = self.extent.iter().flatten().next();
        extent.map_or(0, Extent::memory_bytes)
    }
}

impl Remote {
    pub(super) fn layout(self: &Rc<Self>, wanted: Wanted<'_>) -> Result<Arc<Layout>, Miss> {
        match self.cached(wanted, None)? {
            Content::Layout(layout) => Ok(layout),
            _ => Err(Miss::Pending),
        }
    }

    pub(super) fn window(
        self: &Rc<Self>,
        wanted: Wanted<'_>,
        layout: &Layout,
        window: usize,
    ) -> Result<Arc<Window>, Miss> {
        match self.cached(wanted, Some((layout, window)))? {
            Content::Window(window) => Ok(window),
            _ => Err(Miss::Pending),
        }
    }

    fn cached(
        self: &Rc<Self>,
        Wanted {
            hosted,
            segment,
            need,
        }: Wanted<'_>,
        window: Option<(&Layout, usize)>,
    ) -> Result<Content, Miss> {
        let (key, now) = ((segment.id, window.map(|it| it.1)), clock::now().mono);
        let mut cache = self.cache.borrow_mut();
        // What nobody needs yet must not stay while others wait for its memory.
        let found = match need == Need::Soon && cache.budget.starved.load(Relaxed) > 0 {
            true => cache.peek(key).cloned(),
            false => cache.get(key, now),
        };
        match found {
            Some(Content::Unusable(_)) => return Err(Miss::Failed(ErrorCode::CorruptMessage)),
            Some(content) => return Ok(content),
            None if self.loads.get() >= REMOTE_LOADS_MAX => {
                return Err(Miss::Failed(ErrorCode::KafkaStorageError));
            }
            None => cache.begin_load(key, now),
        }
        let damaged = |why: SegmentError| Failure::Damaged {
            key: segment.id.0.to_string(),
            why: why.to_string(),
        };
        let mut load = Load {
            hosted: hosted.clone(),
            segment: segment.clone(),
            key,
            extent: window.map(|(layout, window)| layout.locate(window).map_err(damaged)),
            has_memory: false,
        };
        load.has_memory = cache.reserve(key, load.memory_bytes(), need);
        if load.has_memory || need == Need::Now {
            // A task begins at once.
            drop(cache);
            self.loads.update(|it| it + 1);
            hosted.remote.loads.update(|it| it + 1);
            self.cache_bell.ring();
            spawn(self.clone().run(load));
        } else {
            cache.remove(key);
        }
        Ok(Content::Loading)
    }

    async fn run(self: Rc<Self>, load: Load) {
        let has_memory = load.has_memory || self.await_memory(&load).await;
        let content = match has_memory {
            true => self.content(&load).await,
            false => None,
        };
        match content {
            Some(content) => {
                (self.cache.borrow_mut()).end_load(load.key, content, clock::now().mono)
            }
            None => self.cache.borrow_mut().remove(load.key),
        }
        self.loads.update(|it| it - 1);
        load.hosted.remote.loads.update(|it| it - 1);
        self.wake_readers(&load.hosted);
    }

    /// False if nobody wants the load any more.
    async fn await_memory(&self, load: &Load) -> bool {
        let (budget, mut has_memory) = (self.cache.borrow().budget.clone(), false);
        budget.starved.fetch_add(1, Relaxed);
        let is_over = || {
            let mut cache = self.cache.borrow_mut();
            has_memory = cache.reserve(load.key, load.memory_bytes(), Need::Now);
            has_memory || cache.is_abandoned(load.key, clock::now().mono)
        };
        self.room.until(is_over).await;
        budget.starved.fetch_sub(1, Relaxed);
        has_memory
    }

    /// `None` if the store is away. Its readers then wait as for new records, because an error would make them ask again at once.
    async fn content(&self, load: &Load) -> Option<Content> {
        let mut failure = match self.fetch(load).await {
            Ok(content) => return Some(content),
            Err(failure) => failure,
        };
        if matches!(failure, Failure::Missing(_)) && !self.has_known_store().await {
            let advice = "this is not the remote storage that the segments were copied to: mount it, or correct its location";
            failure = Failure::Unavailable(format!("{failure}, and {advice}"));
        }
        if matches!(failure, Failure::Missing(_)) && !self.is_still_listed(load).await {
            return None;
        }
        let now = clock::now().mono;
        self.metrics.remote.failed_loads.increment();
        if let Some(suppressed) = self.read_errors.borrow_mut().admit(now) {
            tracing::error!(
                target: "ringlog::remote", partition = %load.hosted.name(), segment = %load.segment.start, failure = %explained(&failure),
                suppressed = (suppressed > 0).then_some(suppressed), "cannot read records from remote storage"
            );
        }
        if let Failure::Unavailable(_) = failure {
            sleep(Duration::from_millis(REMOTE_RETRY_MS)).await;
            return None;
        }
        Some(Content::Unusable(now.plus_ms(REMOTE_DAMAGE_MS)))
    }

    async fn has_known_store(&self) -> bool {
        let found = self.errands.run(|reply| self.node.store.identify(reply));
        (found.await).is_ok_and(|it| self.node.ownership.knows_store(it.as_ref()))
    }

    /// A leader records a deletion before it begins it. So a missing object is no damage until a later reading says so.
    async fn is_still_listed(&self, load: &Load) -> bool {
        let (hosted, readings) = (&load.hosted, &load.hosted.remote.readings);
        // The first one may have begun earlier.
        for next in [1, 2].map(|it| readings.get() + it) {
            self.ask_for_round(hosted.id);
            if in_time(
                REMOTE_WRITE_MS_MAX,
                hosted.progress.until(|| readings.get() >= next),
            )
            .await
            .is_none()
            {
                return false;
            }
        }
        self.catalog().of(hosted.id).state(load.segment.id) == Some(State::Copied)
    }

    async fn fetch(&self, load: &Load) -> Result<Content, Failure> {
        let (store, segment) = (&self.node.store, load.segment.clone());
        let Some(extent) = load.extent.clone() else {
            let layout = self.errands.run(|reply| store.layout(segment, reply));
            return Ok(Content::Layout(Arc::new(layout.await?)));
        };
        let extent = extent?;
        let window = self
            .errands
            .run(|reply| store.window(segment, extent, reply));
        let window = window.await?;
        (self.metrics.remote.loaded_bytes).add(window.bytes().len() as u64);
        Ok(Content::Window(Arc::new(window)))
    }
}
