//! The life of a broker in the metadata log, and the registrations of controllers.
//!
//! A long change may be split into batches, and a new leader may find only the first ones. So the record about the broker comes
//! where a repetition of the decision completes the rest.

use std::collections::BTreeSet;

use super::Decider;
use crate::base::{NodeId, TopicId};
use crate::kraft::{KRAFT_VERSION, LINKS_FEATURE, METADATA_VERSION, Record};
use crate::limits::REGISTERED_ITEMS_MAX;
use crate::metadata::config::link::TopicState;
use crate::metadata::controller::ApiError;
use crate::metadata::directories::is_named;
use crate::metadata::directory_users::remember_users;
use crate::metadata::image::ClusterImage;
use crate::metadata::topic::PartitionInfo;
use crate::protocol::ErrorCode;
use crate::protocol::messages::metadata_records::{
    BrokerEndpoint, BrokerFeature, BrokerRegistrationChangeRecord, ControllerEndpoint,
    ControllerFeature, RegisterBrokerRecord, RegisterControllerRecord, UnregisterBrokerRecord,
    UnregisterControllerRecord,
};
use crate::protocol::messages::{
    BrokerHeartbeatRequest, BrokerRegistrationRequest, ControllerRegistrationRequest,
};

/// The values of a flag in [`BrokerRegistrationChangeRecord`].
const YES: i8 = 1;
const NO: i8 = -1;

/// The first `metadata.version` in which controllers register, and the first in which they can be unregistered.
const CONTROLLERS_SINCE: i16 = 15;
const UNREGISTERED_CONTROLLERS_SINCE: i16 = 33;

impl Decider<'_> {
    /// Registers a broker. Returns its epoch, and the records. The caller checks that no other process has a session.
    pub fn register(
        self,
        asked: &BrokerRegistrationRequest<'_>,
    ) -> Result<(i64, Vec<Record>), ApiError> {
        let image = self.image;
        check_registration(image, asked)?;
        check_link_support(image, asked)?;
        let known = image.registration(NodeId(asked.broker_id));
        let same = known.filter(|it| it.incarnation_id == asked.incarnation_id);
        let mut records = match (known, same) {
            (_, Some(_)) => Vec::new(),
            (Some(known), _) if known.broker_epoch == asked.previous_broker_epoch => {
                self.without_broker(asked.broker_id)
            }
            _ => self.after_crash(asked.broker_id),
        };
        let offset = image.version() + records.len() as i64;
        let broker_epoch = same.map_or(offset, |it| it.broker_epoch);
        let end_points = asked.listeners.iter().map(|it| BrokerEndpoint {
            name: it.name.to_owned(),
            host: it.host.to_owned(),
            port: it.port,
            security_protocol: it.security_protocol,
        });
        let features = asked.features.iter().map(|it| BrokerFeature {
            name: it.name.to_owned(),
            min_supported_version: it.min_supported_version,
            max_supported_version: it.max_supported_version,
        });
        let mut registration = RegisterBrokerRecord {
            broker_id: asked.broker_id,
            incarnation_id: asked.incarnation_id,
            broker_epoch,
            end_points: end_points.collect(),
            features: features.collect(),
            rack: asked.rack.map(str::to_owned),
            fenced: same.is_none_or(|it| it.fenced),
            in_controlled_shutdown: same.is_some_and(|it| it.in_controlled_shutdown),
            log_dirs: match image.names_directories() {
                true => asked.log_dirs.clone(),
                false => Vec::new(),
            },
            ..RegisterBrokerRecord::default()
        };
        remember_users(image, &mut registration);
        records.push(Record::RegisterBroker(registration));
        Ok((broker_epoch, records))
    }

    /// Takes a broker out of all ISRs.
    fn without_broker(self, broker: i32) -> Vec<Record> {
        let is_in_sync = |info: &PartitionInfo| info.isr.contains(&NodeId(broker));
        self.change_all(is_in_sync, |it| it.drop_broker(broker))
            .collect()
    }

    /// Also takes it out of the eligible leaders, because it may have lost records. If it had synced them, it stays a candidate
    /// for an [election that compares logs](super::elections).
    fn after_crash(self, broker: i32) -> Vec<Record> {
        let is_complete = |info: &PartitionInfo| {
            let mut standing = info.standing.iter();
            info.isr.contains(&NodeId(broker)) || standing.any(|it| it.eligible.contains(&broker))
        };
        let changes = self.change_all(is_complete, |it| {
            it.drop_broker(broker);
            it.unproven.push(broker);
        });
        changes.collect()
    }

    pub fn fence(self, broker: &RegisterBrokerRecord) -> Vec<Record> {
        let mut records = self.without_broker(broker.broker_id);
        records.push(amended(broker, |it| it.fenced = YES));
        records
    }

    /// Fences Ringlog brokers that have failed together. One after the other, the last one would seem to have led alone, and so
    /// to be the only one with all committed records. This needs eligible leaders.
    #[doc(hidden)]
    pub fn fence_together(self, brokers: &[&RegisterBrokerRecord]) -> Vec<Record> {
        let ids = Vec::from_iter(brokers.iter().map(|it| it.broker_id));
        let is_in_sync = |info: &PartitionInfo| info.isr.iter().any(|it| ids.contains(&it.get()));
        let changes = self.change_all(is_in_sync, |it| it.drop_brokers(&ids));
        let fences = brokers.iter().map(|it| amended(it, |it| it.fenced = YES));
        changes.chain(fences).collect()
    }

    pub fn unfence(self, broker: &RegisterBrokerRecord) -> Vec<Record> {
        let mut records = vec![amended(broker, |it| it.fenced = NO)];
        let returning = Some(broker.broker_id);
        records.extend(self.change_all(lacks_leader, |it| it.returning = returning));
        records
    }

    /// Elects leaders for the partitions that have none, as far as their settings allow.
    pub fn elect_missing(self) -> Vec<Record> {
        self.change_all(lacks_leader, |_| {}).collect()
    }

    /// Begins a controlled shutdown.
    pub fn relieve(self, broker: &RegisterBrokerRecord) -> Vec<Record> {
        let begins = amended(broker, |it| it.in_controlled_shutdown = YES);
        let mut records = Vec::from_iter((!broker.in_controlled_shutdown).then_some(begins));
        records.extend(self.without_broker(broker.broker_id));
        records
    }

    pub fn unregister(self, broker_id: i32) -> Result<Vec<Record>, ApiError> {
        let Some(known) = self.image.registration(NodeId(broker_id)) else {
            let message = format!("Broker ID {broker_id} is not currently registered");
            return Err(ApiError::new(ErrorCode::BrokerIdNotRegistered, message));
        };
        let mut records = self.without_broker(broker_id);
        records.push(Record::UnregisterBroker(UnregisterBrokerRecord {
            broker_id,
            broker_epoch: known.broker_epoch,
        }));
        Ok(records)
    }

    /// Fences the replicas in data directories that have failed.
    pub fn lose_directories(
        self,
        broker: &RegisterBrokerRecord,
        failed: &[TopicId],
    ) -> Vec<Record> {
        let (lost, left): (Vec<_>, Vec<_>) =
            broker.log_dirs.iter().partition(|it| failed.contains(it));
        if lost.is_empty() {
            return Vec::new();
        }
        let node = NodeId(broker.broker_id);
        let is_lost = |info: &PartitionInfo| {
            info.reported_directory(node)
                .is_some_and(|it| lost.contains(&it))
        };
        let mut records = Vec::from_iter(self.change_all(is_lost, |it| it.drop_broker(node.get())));
        // An empty list means no change, so it would be written with each heartbeat.
        if !left.is_empty() {
            records.push(amended(broker, |it| it.log_dirs = left));
        }
        records
    }
}

fn lacks_leader(info: &PartitionInfo) -> bool {
    info.leader.get() < 0
}

/// Notes the data directories of a broker that take no new replicas.
pub fn cordon(
    image: &ClusterImage,
    broker: &RegisterBrokerRecord,
    cordoned: &[TopicId],
) -> Vec<Record> {
    let is_same =
        |known: &Vec<TopicId>| BTreeSet::from_iter(known) == BTreeSet::from_iter(cordoned);
    match !image.has_cordons() || broker.cordoned_log_dirs.as_ref().is_some_and(is_same) {
        true => Vec::new(),
        false => vec![amended(broker, |it| {
            it.cordoned_log_dirs = Some(cordoned.to_vec())
        })],
    }
}

fn amended(
    broker: &RegisterBrokerRecord,
    amend: impl FnOnce(&mut BrokerRegistrationChangeRecord),
) -> Record {
    let mut record = BrokerRegistrationChangeRecord {
        broker_id: broker.broker_id,
        broker_epoch: broker.broker_epoch,
        ..BrokerRegistrationChangeRecord::default()
    };
    amend(&mut record);
    Record::BrokerRegistrationChange(record)
}

fn check_counts(counts: &[usize]) -> Result<(), ApiError> {
    if counts.iter().all(|it| *it <= REGISTERED_ITEMS_MAX) {
        return Ok(());
    }
    let why = format!("it has more than {REGISTERED_ITEMS_MAX} listeners, features or directories");
    Err(ApiError::new(ErrorCode::InvalidRegistration, why))
}

/// Refuses a heartbeat that names more directories than a broker can have.
pub fn check_heartbeat(asked: &BrokerHeartbeatRequest) -> Result<(), ErrorCode> {
    let cordoned = asked.cordoned_log_dirs.as_ref().map_or(0, Vec::len);
    check_counts(&[asked.offline_log_dirs.len(), cordoned]).map_err(|_| ErrorCode::InvalidRequest)
}

/// A broker that does not know links would take writes to a copy, and would not complete a promotion.
fn check_link_support(
    image: &ClusterImage,
    asked: &BrokerRegistrationRequest<'_>,
) -> Result<(), ApiError> {
    if asked.features.iter().any(|it| it.name == LINKS_FEATURE) {
        return Ok(());
    }
    let unpromoted = image.topics().find(|topic| {
        let link = topic.config.link.as_ref();
        link.is_some_and(|it| it.state != TopicState::Promoted)
    });
    let Some(topic) = unpromoted else {
        return Ok(());
    };
    let why = format!(
        "it runs Kafka or an earlier release, but a link copies topics such as {}: promote them or delete them first",
        topic.name
    );
    Err(ApiError::new(ErrorCode::UnsupportedVersion, why))
}

fn check_registration(
    image: &ClusterImage,
    asked: &BrokerRegistrationRequest<'_>,
) -> Result<(), ApiError> {
    let invalid = |why: &str| Err(ApiError::new(ErrorCode::InvalidRegistration, why));
    if asked.cluster_id != image.cluster_id() {
        let why = format!("it belongs to cluster {}", asked.cluster_id);
        return Err(ApiError::new(ErrorCode::InconsistentClusterId, why));
    }
    check_counts(&[
        asked.listeners.len(),
        asked.features.len(),
        asked.log_dirs.len(),
    ])?;
    if asked.is_migrating_zk_broker {
        return Err(ApiError::new(
            ErrorCode::BrokerIdNotRegistered,
            "it uses ZooKeeper",
        ));
    }
    let names = BTreeSet::from_iter(asked.listeners.iter().map(|it| it.name));
    let has_unknown_protocol = asked
        .listeners
        .iter()
        .any(|it| !(0..=3).contains(&it.security_protocol));
    if asked.broker_id < 0
        || has_unknown_protocol
        || names.len() < asked.listeners.len()
        || names.contains("")
    {
        return invalid("its id or one of its listeners is invalid");
    }
    if image.names_directories() {
        let named = BTreeSet::from_iter(asked.log_dirs.iter().filter(|it| is_named(**it)));
        if named.is_empty() || named.len() < asked.log_dirs.len() {
            return invalid(
                "it must report at least one data directory, and each directory must have a unique id",
            );
        }
        let mut others = image
            .registrations()
            .filter(|it| it.broker_id != asked.broker_id);
        if let Some(other) = others.find(|it| it.log_dirs.iter().any(|id| named.contains(id))) {
            return invalid(&format!(
                "broker {} has a data directory with the same id",
                other.broker_id
            ));
        }
    }
    if asked.features.iter().all(|it| it.name != METADATA_VERSION) {
        return invalid("it reports no metadata.version");
    }
    let level = |name: &str| match name {
        KRAFT_VERSION => image.kraft_version(),
        _ => image.features().get(name).copied().unwrap_or(0),
    };
    let supports = |name: &&str| match asked.features.iter().find(|it| it.name == *name) {
        Some(it) => (it.min_supported_version..=it.max_supported_version).contains(&level(name)),
        None => level(name) == 0,
    };
    let finalized = image
        .features()
        .keys()
        .map(String::as_str)
        .chain([KRAFT_VERSION]);
    let mut all = finalized.chain(asked.features.iter().map(|it| it.name));
    match all.find(|name| !supports(name)) {
        None => Ok(()),
        Some(name) => {
            let why = format!("it does not support {name} at level {}", level(name));
            Err(ApiError::new(ErrorCode::UnsupportedVersion, why))
        }
    }
}

/// Registers a controller, unless the log has this process already.
pub fn register_controller(
    image: &ClusterImage,
    asked: &ControllerRegistrationRequest<'_>,
) -> Result<Vec<Record>, ApiError> {
    if image.metadata_version() < CONTROLLERS_SINCE {
        let why = "Controller registration requires metadata.version 3.7 or later.";
        return Err(ApiError::new(ErrorCode::UnsupportedVersion, why));
    }
    if asked
        .listeners
        .iter()
        .any(|it| !(0..=3).contains(&it.security_protocol))
    {
        let why = "A listener has an unknown security protocol.";
        return Err(ApiError::new(ErrorCode::InvalidRegistration, why));
    }
    check_counts(&[asked.listeners.len(), asked.features.len()])?;
    let end_points = asked.listeners.iter().map(|it| ControllerEndpoint {
        name: it.name.to_owned(),
        host: it.host.to_owned(),
        port: it.port,
        security_protocol: it.security_protocol,
    });
    let features = asked.features.iter().map(|it| ControllerFeature {
        name: it.name.to_owned(),
        min_supported_version: it.min_supported_version,
        max_supported_version: it.max_supported_version,
    });
    let record = RegisterControllerRecord {
        controller_id: asked.controller_id,
        incarnation_id: asked.incarnation_id,
        zk_migration_ready: false,
        end_points: end_points.collect(),
        features: features.collect(),
    };
    let is_new = image.registered_controllers().all(|it| *it != record);
    Ok(Vec::from_iter(
        is_new.then_some(Record::RegisterController(record)),
    ))
}

pub fn unregister_controller(
    image: &ClusterImage,
    controller_id: i32,
) -> Result<Vec<Record>, ApiError> {
    if image.metadata_version() < UNREGISTERED_CONTROLLERS_SINCE {
        let why = "The cluster's metadata.version is too old to unregister a controller.";
        return Err(ApiError::new(ErrorCode::UnsupportedVersion, why));
    }
    if image
        .registered_controllers()
        .all(|it| it.controller_id != controller_id)
    {
        let why = format!("Controller ID {controller_id} is not currently registered.");
        return Err(ApiError::new(ErrorCode::ControllerIdNotRegistered, why));
    }
    Ok(vec![Record::UnregisterController(
        UnregisterControllerRecord { controller_id },
    )])
}
