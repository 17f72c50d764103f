//! The numbers of tiered storage that the broker reads while it runs.

use std::sync::Arc;

use super::broker::BrokerConfig;
use super::def::ConfigProblem;
use super::remote::{self, MetadataTopic, RemoteSettings};
use super::table::remote::with_remote_fields;
use super::values::Values;

with_remote_fields!({
    /// The intervals, timeouts and rates of tiered storage.
    #[derive(Clone, Copy, Debug)]
    pub struct RemoteLimits {}

    fn new(values: &Values);
});

#[doc(hidden)]
impl BrokerConfig {
    /// The store of a broker with tiered storage.
    pub fn remote(&self) -> Option<&Arc<RemoteSettings>> {
        self.remote.as_ref()
    }

    /// Returns the lines that have had an effect.
    pub(super) fn read_tiers(
        &mut self,
        pairs: &[(&str, &str)],
    ) -> Result<Vec<usize>, ConfigProblem> {
        if !self.allows_tiers() {
            return Ok(Vec::new());
        }
        // A controller only admits tiered topics. Its brokers may be Kafka's, with any store.
        if self.listeners.is_empty() {
            let (topic, used) = remote::read_topic(&self.values, pairs)?;
            self.remote_topic = Some(topic);
            return Ok(used);
        }
        let (settings, used) = remote::read(&self.values, self.is_alone(), pairs)?;
        self.remote_topic = Some(settings.topic);
        self.remote = Some(Arc::new(settings));
        Ok(used)
    }

    /// The settings of `__remote_log_metadata`, which a controller has too.
    pub fn remote_topic(&self) -> Option<MetadataTopic> {
        self.remote_topic
    }

    /// True also for a controller, which has no store of its own.
    pub fn allows_tiers(&self) -> bool {
        remote::is_on(&self.values)
    }

    /// True if the operator has put this code from the broker's log into `ringlog.remote.confirm`.
    pub fn confirms_remote(&self, code: &str) -> bool {
        self.values.has("ringlog.remote.confirm", code)
    }

    pub fn remote_orphan_retention_ms(&self) -> u64 {
        self.values.read("ringlog.remote.orphan.retention.ms")
    }

    pub fn remote_limits(&self) -> RemoteLimits {
        RemoteLimits::new(&self.values)
    }
}
