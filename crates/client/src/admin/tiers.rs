//! The sizes of tiered partitions in remote storage.

use std::collections::{BTreeMap, BTreeSet};

use super::settings::Setting;
use crate::leaders::{COPY_LAG_BYTES, Place, REMOTE_BYTES, Topic};
use crate::offsets::places;
use crate::total::Total;
use crate::{ClientError, Cluster};

pub const ENABLE: &str = "remote.storage.enable";

/// A partition is missing if it is not tiered, or if its leader is Kafka, is away, or does not know its size yet.
#[derive(Default, Debug)]
pub struct RemoteSizes(BTreeMap<Place, [u64; 2]>);

impl RemoteSizes {
    /// The bytes in remote storage, and those of the closed segments that have no copy there.
    pub fn of(&self, place: &Place) -> [Option<u64>; 2] {
        self.0.get(place).map_or([None; 2], |it| it.map(Some))
    }

    pub fn of_topic(&self, topic: &Topic) -> [Total; 2] {
        [0, 1].map(|at| Total::of(places(topic).map(|it| self.of(&it)[at])))
    }
}

pub fn is_tiered(settings: &[Setting]) -> bool {
    (settings.iter()).any(|it| it.name == ENABLE && it.value.as_deref() == Some("true"))
}

impl Cluster {
    pub fn remote_sizes<'t>(
        &mut self,
        topics: impl IntoIterator<Item = &'t Topic>,
    ) -> Result<RemoteSizes, ClientError> {
        let topics = Vec::from_iter(topics.into_iter().cloned());
        let mut ask = |what| self.survey_offsets(&topics, what, &mut BTreeSet::new());
        let (sizes, lags) = (ask(REMOTE_BYTES)?, ask(COPY_LAG_BYTES)?);
        let both = sizes.into_iter().filter_map(|(place, size)| {
            let lag = *lags.get(&place)?;
            Some((place, [figure(size)?, figure(lag)?]))
        });
        Ok(RemoteSizes(both.collect()))
    }
}

/// The number in an answer to one of Ringlog's own timestamps. `None` for an offset.
pub fn figure(answer: i64) -> Option<u64> {
    (-2_i64).checked_sub(answer)?.try_into().ok()
}
