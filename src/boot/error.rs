//! The errors of the broker's start and end.

use std::io;

use thiserror::Error;

use super::address::AddressError;
use super::agent::AgentError;
use super::config::ConfigError;
use super::data_dir::DataDirError;
use super::recover::places::PlaceError;
use super::replay::ReplayError;
use crate::admin::metrics_ports::MetricsPortError;
use crate::base::Offset;
use crate::control::member::MemberError;
use crate::control::metadata_log::MetadataLogError;
use crate::control::run::ControlError;
use crate::control::voter::VoterError;
use crate::io::checks::HostError;
use crate::io::topology::TopologyError;
use crate::metadata::ApplyError;

/// The reasons why the broker does not start, or has stopped. Each is one line.
#[derive(Debug, Error)]
pub enum BootError {
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error(transparent)]
    Topology(#[from] TopologyError),
    #[error(transparent)]
    Host(#[from] HostError),
    /// A listener cannot use TLS.
    #[error("{0}")]
    Certificates(String),
    /// The broker cannot use Kerberos.
    #[error("{0}")]
    Kerberos(String),
    /// The identity provider does not deliver keys or a token.
    #[error("{0}")]
    Provider(String),
    /// The audit log cannot be written as the settings ask.
    #[error("{0}")]
    Audit(String),
    /// The registry or the proxy cannot start.
    #[doc(hidden)]
    #[error("{0}")]
    Service(String),
    #[doc(hidden)]
    #[error(
        "cannot listen on {address} for the {name}: {why}: choose another address in ringlog.{name}.listeners"
    )]
    BindService {
        name: &'static str,
        address: String,
        why: io::Error,
    },
    #[doc(hidden)]
    #[error("cannot listen on {address} for metrics: {why}: choose another address in {setting}")]
    BindMetrics {
        setting: &'static str,
        address: String,
        why: io::Error,
    },
    #[doc(hidden)]
    #[error(transparent)]
    MetricsPort(#[from] MetricsPortError),
    #[doc(hidden)]
    #[error(transparent)]
    Agent(#[from] AgentError),
    #[doc(hidden)]
    #[error(
        "SCRAM users need metadata.version 3.5-IV2 or later: raise ringlog.cluster.metadata.version for a new cluster, or run \
         kafka-features.sh upgrade for an existing cluster"
    )]
    TooOldForScram,
    /// The cluster has stored settings that ask for other protection.
    #[error("{0}")]
    Protection(String),
    #[error(transparent)]
    Address(#[from] AddressError),
    /// A data directory cannot be used.
    #[error(transparent)]
    DataDir(#[from] DataDirError),
    /// A journal cannot be replayed.
    #[doc(hidden)]
    #[error(transparent)]
    Replay(#[from] ReplayError),
    /// A partition has no clear data directory.
    #[error(transparent)]
    Place(#[from] PlaceError),
    #[error(transparent)]
    MetadataLog(#[from] MetadataLogError),
    /// The metadata log of a single node was restored from a copy.
    #[error(
        "the metadata log ends at offset {end}, but this node has run with changes up to {known}: put the newer log back. To accept the \
         older one, back up the data directories and remove {files}. Its users, ACLs and settings then apply again, and a shorter \
         retention deletes records"
    )]
    OldMetadata {
        end: Offset,
        known: Offset,
        files: String,
    },
    /// The broker cannot join its cluster.
    #[error(transparent)]
    Member(#[from] MemberError),
    /// The node cannot take its part in the quorum of controllers.
    #[doc(hidden)]
    #[error(transparent)]
    Voter(#[from] VoterError),
    /// The contents of the metadata log do not fit this release.
    #[error(transparent)]
    Apply(#[from] ApplyError),
    #[error("cannot recover the partitions: {0}")]
    Recovery(io::Error),
    /// An error of the threads or the mesh.
    #[error("cannot start the shards: {0}")]
    Shards(io::Error),
    /// The broker has stopped with an error.
    #[error(transparent)]
    Control(#[from] ControlError),
}
