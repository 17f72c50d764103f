//! The memory of one HTTP server: request bodies, the work on them, and unsent responses.
//!
//! One request and one response at a time may exceed the budget. So an item that is larger than the budget still passes, and
//! holders that all need more memory cannot deadlock.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use bytes::Bytes;
use ringlog_io::io::memory;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};
use tokio::time::{sleep, timeout};

use crate::limits::{HEAD_BYTES_MAX, HELD_BYTES_MAX, MEMORY_RETRY_PAUSE, SERVER_MEMORY_SHARE};

pub struct Budget {
    max: usize,
    used: AtomicUsize,
    /// For each [`Purpose`], the single permit to exceed the budget.
    overdrafts: [Arc<Semaphore>; 2],
    shortage: Notify,
}

/// Each purpose has its own overdraft, so producers and consumers cannot starve each other.
#[derive(Clone, Copy)]
pub enum Purpose {
    Request,
    Response,
}

impl Budget {
    /// A server's share of the memory limit of the process.
    pub fn share_bytes() -> usize {
        memory::allowed_bytes().map_or(HELD_BYTES_MAX, |it| (it / SERVER_MEMORY_SHARE) as usize)
    }

    pub fn new(max: usize) -> Arc<Budget> {
        Arc::new(Budget {
            max,
            used: AtomicUsize::new(0),
            overdrafts: std::array::from_fn(|_| Arc::new(Semaphore::new(1))),
            shortage: Notify::new(),
        })
    }

    /// Connection buffers cannot wait for memory, so the share limits their number instead.
    pub fn connections_max() -> usize {
        Budget::share_bytes() / HEAD_BYTES_MAX
    }

    pub fn free_bytes(&self) -> usize {
        self.max.saturating_sub(self.used.load(Relaxed))
    }

    pub fn is_half_free(&self) -> bool {
        self.free_bytes() >= self.max / 2
    }

    /// Returns an empty charge.
    pub fn charge(self: &Arc<Self>, purpose: Purpose) -> Charge {
        Charge {
            budget: self.clone(),
            purpose,
            bytes: 0,
            overdraft: None,
        }
    }

    /// Completes at the first charge that does not fit after the grace period.
    pub(crate) async fn shortage_after(&self, grace: Duration) {
        sleep(grace).await;
        self.shortage.notified().await;
    }
}

/// Counts bytes against a budget until it is dropped.
pub struct Charge {
    budget: Arc<Budget>,
    purpose: Purpose,
    bytes: usize,
    overdraft: Option<OwnedSemaphorePermit>,
}

impl Charge {
    /// Sets the size unconditionally, for memory that is already allocated or freed.
    pub fn set(&mut self, bytes: usize) {
        let before = std::mem::replace(&mut self.bytes, bytes);
        (self.budget.used).fetch_add(bytes.wrapping_sub(before), Relaxed);
        if bytes == 0 || self.budget.free_bytes() > 0 {
            self.overdraft = None;
        } else if bytes > before {
            self.budget.shortage.notify_waiters();
        }
    }

    /// Grows to at least `bytes`. Returns false if the memory is not available now.
    pub fn try_grow(&mut self, bytes: usize) -> bool {
        let (budget, more) = (&self.budget, bytes.saturating_sub(self.bytes));
        let add = |used: usize| Some(used + more).filter(|it| *it <= budget.max);
        if more == 0 || budget.used.fetch_update(Relaxed, Relaxed, add).is_ok() {
            self.bytes += more;
            return true;
        }
        budget.shortage.notify_waiters();
        if self.overdraft.is_none() {
            self.overdraft = self.overdraft_queue().try_acquire_owned().ok();
        }
        let is_allowed = self.overdraft.is_some();
        if is_allowed {
            self.set(bytes);
        }
        is_allowed
    }

    /// Like [`Charge::try_grow`], but waits up to `wait` for the memory.
    pub async fn grow(&mut self, bytes: usize, wait: Duration) -> bool {
        let growing = async {
            let mut turn = pin!(self.overdraft_queue().acquire_owned());
            while !self.try_grow(bytes) {
                if let Ok(permit) = timeout(MEMORY_RETRY_PAUSE, &mut turn).await {
                    self.overdraft = permit.ok();
                    return self.set(bytes);
                }
            }
        };
        timeout(wait, growing).await.is_ok()
    }

    /// Ties the charge to `bytes`. It ends with their last slice.
    pub fn attach(self, bytes: Bytes) -> Bytes {
        Bytes::from_owner(Charged {
            bytes,
            _charge: self,
        })
    }

    /// Sets the charge to the size of a finished response, and ties it to that response.
    pub fn cover(mut self, response: Bytes) -> Bytes {
        self.set(response.len());
        self.attach(response)
    }

    fn overdraft_queue(&self) -> Arc<Semaphore> {
        self.budget.overdrafts[self.purpose as usize].clone()
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.set(0);
    }
}

struct Charged {
    bytes: Bytes,
    _charge: Charge,
}

impl AsRef<[u8]> for Charged {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}
