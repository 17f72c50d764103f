//! The buckets of all clients that have a quota.

use core::net::IpAddr;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard};

use super::{Bucket, Copies, Quota, Rate};
use crate::base::lock;
use crate::limits::{QUOTA_BUCKET_IDLE_MS, QUOTA_BUCKETS_UNUSED_BYTES_MAX};

/// The memory of a bucket, without the names in its key.
const BUCKET_BYTES: usize = 200;

/// Those who share a bucket.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum BucketKey {
    /// All clients with this user and this client id. Without one of the two, it does not matter.
    Client {
        quota: Quota,
        user: Option<String>,
        client_id: Option<String>,
    },
    /// All connections from an address.
    Address(IpAddr),
    /// All new connections of the broker.
    Broker,
    /// All new connections of the listener with this name.
    Listener(Arc<str>),
    /// The copies of all partitions for which they are limited.
    Copies(Copies),
}

impl BucketKey {
    /// The memory of the key and its bucket.
    fn held_bytes(&self) -> usize {
        let names: usize = match self {
            BucketKey::Client {
                user, client_id, ..
            } => [user, client_id]
                .into_iter()
                .flatten()
                .map(String::len)
                .sum(),
            BucketKey::Listener(name) => name.len(),
            BucketKey::Address(_) | BucketKey::Broker | BucketKey::Copies(_) => 0,
        };
        BUCKET_BYTES + names
    }
}

/// Buckets by key. A connection looks its buckets up once and keeps them, so the lock is hardly ever used.
#[derive(Debug, Default)]
pub struct Buckets(Mutex<Known>);

#[derive(Debug, Default)]
struct Known {
    buckets: HashMap<BucketKey, Arc<Bucket>>,
    held_bytes: usize,
    /// The memory of the buckets that were still in use after the last clean-up.
    used_bytes: usize,
}

impl Buckets {
    /// The bucket for a key. If its rate has changed, this is a new one.
    pub fn get(&self, key: BucketKey, rate: Rate, now_us: u64) -> Arc<Bucket> {
        let mut known = self.lock();
        if let Some(bucket) = known.buckets.get(&key)
            && bucket.rate() == rate
        {
            return bucket.clone();
        }
        if known.held_bytes >= 2 * known.used_bytes + QUOTA_BUCKETS_UNUSED_BYTES_MAX {
            known.forget_idle(now_us, 0);
        }
        let bucket = Arc::new(Bucket::new(rate, now_us));
        let held_bytes = key.held_bytes();
        if known.buckets.insert(key, bucket.clone()).is_none() {
            known.held_bytes += held_bytes;
        }
        bucket
    }

    /// Forgets the buckets of clients that have been away for long.
    pub fn forget_idle(&self, now_us: u64) {
        self.lock().forget_idle(now_us, QUOTA_BUCKET_IDLE_MS * 1000);
    }

    /// The number of buckets.
    pub fn len(&self) -> usize {
        self.lock().buckets.len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    fn lock(&self) -> MutexGuard<'_, Known> {
        lock(&self.0)
    }
}

impl Known {
    fn forget_idle(&mut self, now_us: u64, idle_us: u64) {
        self.buckets
            .retain(|_, bucket| Arc::strong_count(bucket) > 1 || !bucket.is_idle(now_us, idle_us));
        self.held_bytes = self.buckets.keys().map(BucketKey::held_bytes).sum();
        self.used_bytes = self.held_bytes;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RATE: Rate = Rate {
        per_second: 10.0,
        burst_seconds: 1.0,
        initial_seconds: 1.0,
    };

    fn key(client: usize) -> BucketKey {
        BucketKey::Client {
            quota: Quota::Produce,
            user: None,
            client_id: Some(client.to_string()),
        }
    }

    #[test]
    fn a_debt_outlives_its_connection() {
        let buckets = Buckets::default();
        buckets.get(key(1), RATE, 0).take(20.0, 0);
        assert_eq!(buckets.get(key(1), RATE, 0).wait_ms(0), 1000);
        buckets.forget_idle(5_000_000);
        assert_eq!(buckets.len(), 1);
        buckets.forget_idle(QUOTA_BUCKET_IDLE_MS * 1000 + 1_000_000);
        assert!(buckets.is_empty());
    }

    #[test]
    fn another_rate_begins_anew() {
        let buckets = Buckets::default();
        let old = buckets.get(key(1), RATE, 0);
        old.take(1e9, 0);
        let faster = Rate {
            per_second: 20.0,
            ..RATE
        };
        assert_eq!(buckets.get(key(1), faster, 0).wait_ms(0), 0);
        assert_eq!(buckets.len(), 1);
    }

    #[test]
    fn invented_client_ids_take_little_memory() {
        for name_bytes in [10, 30_000] {
            let buckets = Buckets::default();
            let key = |i: usize| BucketKey::Client {
                quota: Quota::Produce,
                user: None,
                client_id: Some(format!("{i:0name_bytes$}")),
            };
            let used: Vec<_> = (0..100)
                .map(|i| buckets.get(key(i), RATE, i as u64))
                .collect();
            let each = key(0).held_bytes();
            for i in 100..100 + 3 * QUOTA_BUCKETS_UNUSED_BYTES_MAX / each {
                buckets.get(key(i), RATE, i as u64);
                let bytes = buckets.len() * each;
                assert!(bytes <= QUOTA_BUCKETS_UNUSED_BYTES_MAX + (2 * used.len() + 1) * each);
            }
            assert!(Arc::ptr_eq(&buckets.get(key(7), RATE, 0), &used[7]));
        }
    }
}
