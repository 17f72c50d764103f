//! The metadata changes of a start.

use std::collections::BTreeMap;

use crate::base::TopicId;
use crate::base::defects::{Defect, has};
use crate::kraft::{ELIGIBLE_LEADERS, Record};
use crate::metadata::config::{BrokerConfig, TopicConfig};
use crate::metadata::image::{ClusterImage, Endpoint, FEATURES};
use crate::metadata::snapshot::broker_config;
use crate::protocol::messages::metadata_records::{
    BrokerEndpoint, BrokerFeature, BrokerRegistrationChangeRecord, RegisterBrokerRecord,
};

/// A value of [`BrokerRegistrationChangeRecord`].
const YES: i8 = 1;

/// The settings that Kafka's first leader writes for the whole cluster. With eligible leaders (KIP-966), every broker must
/// have the same `min.insync.replicas`.
pub fn first_settings(settings: &BrokerConfig, features: &[Record]) -> Option<Record> {
    let has_eligible_leaders = features.iter().any(|record| match record {
        Record::FeatureLevel(it) => it.name == ELIGIBLE_LEADERS && it.feature_level > 0,
        _ => false,
    });
    let defaults = TopicConfig::of_existing(&BTreeMap::new(), settings).ok()?;
    has_eligible_leaders.then(|| {
        let value = defaults.min_insync_replicas.to_string();
        broker_config(None, "min.insync.replicas", Some(&value))
    })
}

/// The records that this node writes before it serves.
///
/// - The registration of the broker, the first time. Ringlog never unfences it, so Kafka can start at any time without
///   waiting for the end of a session. `incarnation` is a random id.
/// - After a crash, or if partitions begin empty, new leader epochs: records may be gone that consumers have seen (KIP-320).
///   After a clean shutdown, the partitions keep theirs.
pub fn start(image: &ClusterImage, clean: bool, incarnation: TopicId) -> Vec<Record> {
    let node = image.settings().node_id;
    let mut records = Vec::new();
    match image.carried.registration(node) {
        None => records.extend(registration(image, incarnation)),
        Some(registration) if !registration.fenced => {
            records.push(Record::BrokerRegistrationChange(
                BrokerRegistrationChangeRecord {
                    broker_id: node.get(),
                    broker_epoch: registration.broker_epoch,
                    fenced: YES,
                    ..BrokerRegistrationChangeRecord::default()
                },
            ));
        }
        Some(_) => {}
    }
    if !clean && !has(Defect::EpochStays) {
        records.extend(image.topics().flat_map(|topic| image.new_epochs(topic)));
    }
    records
}

fn registration(image: &ClusterImage, incarnation: TopicId) -> Option<Record> {
    let broker = image.broker(image.settings().node_id)?;
    let endpoint = |endpoint: &Endpoint| BrokerEndpoint {
        name: endpoint.listener.clone(),
        host: endpoint.host.clone(),
        port: endpoint.port,
        security_protocol: endpoint.security_protocol,
    };
    let features = FEATURES.iter().map(|feature| BrokerFeature {
        name: feature.name.to_owned(),
        min_supported_version: feature.min_level,
        max_supported_version: feature.max_level,
    });
    Some(Record::RegisterBroker(RegisterBrokerRecord {
        broker_id: broker.id.get(),
        incarnation_id: incarnation,
        // Kafka uses the offset of this record.
        broker_epoch: image.version(),
        end_points: broker.endpoints.iter().map(endpoint).collect(),
        features: features.collect(),
        rack: broker.rack.clone(),
        fenced: true,
        log_dirs: image.log_dirs.clone(),
        ..RegisterBrokerRecord::default()
    }))
}
