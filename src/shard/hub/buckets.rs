//! Finds the buckets that count the use of clients' quotas.

use std::sync::Arc;

use crate::io::clock::mono_us;
use crate::quota::{Bucket, Quota};
use crate::shard::hub::Hub;

impl Hub {
    /// The bucket of a client, if it has this quota.
    pub(crate) fn bucket(&self, quota: Quota, user: &str, client_id: &str) -> Option<Arc<Bucket>> {
        let image = self.image();
        let (key, limit) = image.quotas().of_client(quota, user, client_id)?;
        let rate = self.config().quota_rate(quota, limit);
        Some(self.partitions.quota_buckets.get(key, rate, mono_us()))
    }
}
