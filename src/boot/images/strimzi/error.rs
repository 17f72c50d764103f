//! The reasons why a pod of Strimzi does not start. Their advice names fields of the operator's resources.

use std::io;
use std::path::PathBuf;

use thiserror::Error;

use crate::base::NodeId;
use crate::metadata::config::UnknownMetadataVersion;

/// A cluster with a plugin had an image of its own. Without the field, it would get a Kafka that lacks the plugin.
const KEEP_KAFKA: &str = "revert spec.kafka.image to keep Kafka";

/// The last line of an error that names settings, because the user has never seen the file that has them.
pub(in crate::boot::images) fn origins_of_settings() -> String {
    format!(
        "Strimzi generates these settings from the Kafka resource: listener.name.* from spec.kafka.listeners, rsm.config.* from \
         spec.kafka.tieredStorage, Java's options from jvmOptions, and most others from spec.kafka.config. Correct the resource, or \
         {KEEP_KAFKA}"
    )
}

#[derive(Debug, Error)]
pub(in crate::boot::images) enum StrimziError {
    #[error(
        "Ringlog does not support {feature} ({evidence}): {remedy}, or {}",
        KEEP_KAFKA
    )]
    Unsupported {
        feature: &'static str,
        evidence: String,
        remedy: &'static str,
    },
    #[error(
        "this image needs Strimzi 1.0 or later: upgrade the operator, or {}",
        KEEP_KAFKA
    )]
    OldOperator,
    #[error("cannot read {}: {why}: this image runs only in the Kafka pods of Strimzi's operator", path.display())]
    Unreadable { path: PathBuf, why: io::Error },
    #[error("cannot write {}: {why}: the pod needs a volume at /tmp", path.display())]
    Unwritable { path: PathBuf, why: io::Error },
    #[error("{0:?} is not a valid cluster id: correct status.clusterId of the Kafka resource")]
    InvalidClusterId(String),
    #[error("spec.kafka.metadataVersion: {0}, or {keep}", keep = KEEP_KAFKA)]
    MetadataVersion(#[from] UnknownMetadataVersion),
    #[error(
        "{} belongs to cluster {stored}, but the operator expects cluster {given}: mount this cluster's volume. To adopt the data \
         instead, set status.clusterId of the Kafka resource and of its node pools to {stored}",
        path.display()
    )]
    OtherCluster {
        path: PathBuf,
        stored: String,
        given: String,
    },
    #[error(
        "metadata.log.dir is now {}, but this controller's metadata log and vote are in {}. Ringlog does not move or delete them: \
         set `kraftMetadata: shared` only on the volume that has them",
        wanted.display(),
        found.display()
    )]
    MovedMetadata { wanted: PathBuf, found: PathBuf },
    #[error(
        "both {} and {} have a metadata log, and the outdated one may lack this controller's vote and records that it has \
         acknowledged: remove the volume with the outdated log from the node pool, or delete its __cluster_metadata-0. Set \
         `kraftMetadata: shared` on the other volume",
        wanted.display(),
        found.display()
    )]
    TwoMetadataLogs { wanted: PathBuf, found: PathBuf },
    #[error(
        "the cluster's controllers are the nodes {stored:?}, but controller.quorum.voters now has {given:?}. Ringlog does not change \
         a static quorum, because two majorities could each elect a leader: restore the replicas and the roles of the node pools \
         with controllers, and scale only pools of brokers"
    )]
    OtherVoters { stored: Vec<i32>, given: Vec<i32> },
    #[error(
        "controller {0} runs Kafka, and a quorum of one Kafka and one Ringlog controller elects no leader: delete that controller's \
         pod to move both at once, or {keep}",
        keep = KEEP_KAFKA
    )]
    TwoVoters(NodeId),
    #[error(
        "this controller has no metadata log, and cannot become a voter while controller {0} runs Kafka: {keep}. A move to Ringlog \
         needs persistent storage",
        keep = KEEP_KAFKA
    )]
    EmptyBesideKafka(NodeId),
    #[error(
        "controller {kafka} runs Kafka, and {} marks this controller as a new member without a vote, which cannot copy the \
         metadata log from Kafka: {}. Once this controller has caught up under Kafka, delete that file and set the image again",
        mark.display(),
        KEEP_KAFKA
    )]
    GuestBesideKafka { kafka: NodeId, mark: PathBuf },
}
