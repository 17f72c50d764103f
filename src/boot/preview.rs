//! Runs the checks of a start for `ringlog check`, without changing anything.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use ringlog_http::provider;
use ringlog_security::kerberos;
use ringlog_security::tls::in_use;

use super::address::{self, AddressError, Addresses};
use super::data_dir::{self, DataDirError};
use super::data_dirs::DataPaths;
use super::next_step::{is_healthy, reasons_to_wait};
use super::recover::{METADATA_DIRECTORY, places};
use super::{BootConfig, BootError, check_settings, join, listen_options, overrides, threads};
use crate::control::metadata_log::MetadataLog;
use crate::control::voter;
use crate::io::backend::Choice;
use crate::io::checks::{self, HostError};
use crate::kraft::METADATA_VERSIONS;
use crate::log::files::JOURNAL_FOLDER;
use crate::metadata::{Broker, ClusterImage, Places};
use crate::node::ids::fresh_id;

/// The result of the checks.
#[derive(Debug, Default)]
pub(crate) struct Preview {
    /// The errors that would prevent a start.
    pub obstacles: Vec<BootError>,
    /// Errors caused only by a broker that is already running. They prevent a second one, but the host is fine.
    pub taken: Vec<BootError>,
    /// The data directories that do not support direct writes.
    pub indirect: Vec<PathBuf>,
    /// The limit of open files.
    pub nofile: Option<u64>,
    /// The number of topics in the data directory; none if it is new or cannot be used.
    pub topics: Option<usize>,
    /// The cluster's `metadata.version`, or the one that a new directory gets; none if the directory cannot be used.
    pub metadata_version: Option<i16>,
    /// Partitions that would be offline, because their data directory is not in `log.dirs`.
    pub offline: Vec<String>,
    /// Features that the cluster's clients may use, and that do not work in Ringlog.
    pub missing_features: Vec<String>,
    /// True if a data directory has a journal, with which Kafka does not start.
    pub has_journal: bool,
    /// The back end; none if the settings ask for one that the host refuses.
    pub io: Option<Choice>,
    /// For a node of a cluster that runs: the reasons not to stop it now.
    pub reasons_to_wait: Option<Vec<String>>,
    /// The settings that stored values override.
    pub overridden: Vec<String>,
    /// The metrics ports that would stay closed because of their settings.
    pub closed_ports: Vec<String>,
    /// The cluster's state; none if the directory is new or cannot be used.
    pub image: Option<ClusterImage>,
}

/// Runs all checks that [`run`](super::run) does before it creates anything.
pub(crate) fn preview(config: &BootConfig) -> Preview {
    let mut found = Preview {
        nofile: checks::nofile(config.cores.len()).ok(),
        closed_ports: super::metrics_ports::warnings(&config.broker),
        ..Preview::default()
    };
    let faults = checks::host_faults(config.cores.len()).into_iter();
    found.obstacles.extend(faults.map(HostError::into));
    match threads::choose_backend(&config.broker) {
        Ok(choice) => found.io = Some(choice),
        Err(error) => found.obstacles.push(error.into()),
    }
    let mut refusals: Vec<BootError> = Vec::new();
    refusals.extend(
        in_use::check(&config.broker)
            .err()
            .map(|why| BootError::Certificates(why.to_string())),
    );
    refusals.extend(
        kerberos::check_keytabs(&config.broker)
            .err()
            .map(|why| BootError::Kerberos(why.to_string())),
    );
    let fetched = provider::fetch_all(&config.broker);
    refusals.extend(
        fetched
            .err()
            .map(|why| BootError::Provider(why.to_string())),
    );
    let audit = config.broker.audit_settings().err();
    refusals.extend(audit.map(|why| BootError::Audit(why.to_string())));
    refusals.extend(listen(config).err());
    found
        .obstacles
        .extend(super::remote::check(&config.broker).err());
    found
        .obstacles
        .extend(super::agent::check(&config.broker).err());
    for (path, probed) in DataPaths::of(&config.broker).probe(config.broker.node_id) {
        found.has_journal |= path.join(JOURNAL_FOLDER).exists();
        if probed.is_ok() {
            refusals.extend(super::replay::check(path).err().map(BootError::from));
        }
        match probed {
            Ok(true) => {}
            Ok(false) => found.indirect.push(path.to_owned()),
            Err(error) => refusals.push(error.into()),
        }
    }
    let is_usable = |error: &BootError| is_locked(error) || is_taken(error);
    if refusals.iter().all(is_usable) {
        match read(config) {
            Ok(Some((image, places))) => {
                found.topics = Some(image.topics().len());
                found.metadata_version = Some(image.metadata_version());
                found.missing_features = missing_features(&image);
                if !image.has_new_log_dir() {
                    found.offline = image.lost(&places);
                }
                found.overridden = overrides::warnings(&image);
                found.image = Some(image);
            }
            Ok(None) => {
                let newest = Some(*METADATA_VERSIONS.end());
                found.metadata_version = config.broker.new_metadata_version().or(newest);
            }
            Err(error) => refusals.push(error),
        }
    }
    let is_running = refusals.iter().any(is_locked)
        || refusals.iter().any(is_taken) && is_healthy(&config.admin, "live");
    let is_member = is_running && !config.broker.is_alone();
    found.reasons_to_wait = is_member.then(|| reasons_to_wait(&config.broker));
    let is_brokers = |error: &BootError| is_running && (is_locked(error) || is_taken(error));
    let (taken, others) = refusals.into_iter().partition(is_brokers);
    found.taken = taken;
    found.obstacles.extend::<Vec<_>>(others);
    found
}

/// Reads the cluster's state as a start does, also while Kafka or another Ringlog has the directory. None if it is new.
fn read(config: &BootConfig) -> Result<Option<(ClusterImage, Places)>, BootError> {
    let settings = &config.broker;
    let paths = DataPaths::of(settings);
    let path = paths.metadata();
    let (cluster_id, directory) = match data_dir::read_meta(path)? {
        Some(meta) => (meta.cluster_id, meta.directory_id),
        None if settings.is_controller() => return Ok(None),
        None => (String::new(), None),
    };
    // This image is not used for clients, so it needs no addresses.
    let broker = Broker {
        id: settings.node_id,
        endpoints: Vec::new(),
        rack: None,
    };
    let directory = directory.unwrap_or_else(fresh_id);
    let empty = ClusterImage::empty(Arc::new(settings.clone()));
    let empty = empty.on_node(&cluster_id, broker, directory, 1);
    let mut log_dirs = Vec::new();
    for path in paths.log_dirs() {
        let id = data_dir::read_meta(path)?.and_then(|meta| meta.directory_id);
        log_dirs.push((id.unwrap_or_else(fresh_id), &**path));
    }
    let empty = empty.with_log_dirs(log_dirs.iter().map(|(id, _)| *id).collect());
    let log = path.join(METADATA_DIRECTORY);
    let image = match settings.voter() {
        // A quorum may wait for this very node, so its own log has to do.
        Some(_) => {
            let applied = empty.apply(&voter::check(settings, &log)?.snapshot());
            applied.map_err(BootError::Apply)?
        }
        None if settings.is_controller() => MetadataLog::preview(&log, empty)?,
        None => join::preview(settings, empty)?,
    };
    log_dirs.retain(|(_, path)| path.exists());
    check_settings(&image)?;
    let places = places::find(log_dirs, &image)?;
    Ok(Some((image, places)))
}

fn missing_features(image: &ClusterImage) -> Vec<String> {
    Vec::from_iter(image.settings().stored_without_effect())
}

fn is_locked(error: &BootError) -> bool {
    matches!(error, BootError::DataDir(DataDirError::Locked { .. }))
}

fn is_taken(error: &BootError) -> bool {
    match error {
        BootError::Address(
            AddressError::Bind(why)
            | AddressError::BindAdmin { why, .. }
            | AddressError::BindController { why, .. },
        )
        | BootError::BindMetrics { why, .. }
        | BootError::BindService { why, .. } => why.kind() == io::ErrorKind::AddrInUse,
        _ => false,
    }
}

/// Binds the addresses, and releases them again.
fn listen(config: &BootConfig) -> Result<(), BootError> {
    let shards = config.cores.len();
    let options = listen_options(&config.broker);
    let mut addresses = Addresses::resolve(&config.broker, &config.admin)?;
    // A check often runs beside another user's broker, which keeps its ports.
    addresses.ownerless_patience = std::time::Duration::ZERO;
    let listeners = addresses.bind_kafka(shards, config.broker.advertise_per_core, options)?;
    let _admin = addresses.bind_admin()?;
    let _controller = addresses.bind_controller(&config.broker)?;
    let _services = super::services::Bound::of(&config.broker, &addresses)?;
    let _metrics = super::metrics_ports::Bound::of(&config.broker, &addresses)?;
    address::advertised(&config.broker, &listeners)?;
    Ok(())
}
