//! Adds users while the broker is stopped, or before its first start.

use std::sync::Arc;

use super::data_dirs::{DataDirs, DataPaths};
use super::recover::METADATA_DIRECTORY;
use super::{BootError, metadata_end};
use crate::control::metadata_log::MetadataLog;
use crate::control::voter;
use crate::io::clock;
use crate::kraft::Record;
use crate::metadata::config::{BrokerConfig, INITIAL_USERS, SCRAM_SINCE};
use crate::metadata::{Broker, ClusterImage};
use crate::net::users::{self, NewUser};
use crate::node::ids::fresh_id;
use crate::sasl::scram::Hash;

const HASHES: [Hash; 2] = [Hash::Sha256, Hash::Sha512];

/// The records of a user's password.
pub(super) fn credentials(user: &NewUser) -> impl Iterator<Item = Record> + use<> {
    let credentials = users::credentials(&user.name, &user.password.0);
    credentials.into_iter().map(Record::UserScramCredential)
}

/// The records of the users in `ringlog.scram.initial.users`.
pub(super) fn initial(config: &BrokerConfig) -> Vec<Record> {
    let credentials = config.initial_credentials().into_iter();
    credentials.map(Record::UserScramCredential).collect()
}

/// Adds the users in `ringlog.scram.initial.users` to a single node that has never started.
pub(super) fn add_initial(config: &BrokerConfig) -> Result<(), BootError> {
    match initial(config) {
        records if records.is_empty() => Ok(()),
        records => append(config.clone(), |_| records),
    }
}

/// Warns if `ringlog.scram.initial.users` names a user whom the cluster lacks, because the setting then seems to have failed.
pub(super) fn warn_of_absent(image: &ClusterImage) {
    let mut credentials = image.settings().initial_credentials().into_iter();
    if let Some(absent) = credentials.find(|it| image.credential(it.mechanism, &it.name).is_none())
    {
        tracing::warn!(
            target: "ringlog::boot",
            user = absent.name,
            "this user in {INITIAL_USERS} does not exist, because the setting applies only to a new cluster: \
             create the user with `ringlog user add`, or remove it from the setting"
        );
    }
}

/// Adds a user and the rules. Returns true if the password was set. Fails while the broker runs, because the data directory is
/// locked.
pub(crate) fn add(config: BrokerConfig, user: &NewUser) -> Result<bool, BootError> {
    let mut sets_password = false;
    append(config, |image| {
        let exists = |hash: &Hash| image.credential(hash.code(), &user.name).is_some();
        sets_password = user.replaces || !HASHES.iter().any(exists);
        let acls = user.acls.iter().filter(|acl| !image.acls().contains(acl));
        let acls = acls.map(|acl| Record::AccessControlEntry(acl.record(fresh_id())));
        let credentials = credentials(user).filter(|_| sets_password);
        credentials.chain(acls).collect()
    })?;
    Ok(sets_password)
}

/// Rejects credentials that Kafka cannot store at this `metadata.version`. `None` stands for the newest version.
pub(super) fn check_version(version: Option<i16>, records: &[Record]) -> Result<(), BootError> {
    let is_credential = |it: &Record| matches!(it, Record::UserScramCredential(_));
    match version.is_some_and(|it| it < SCRAM_SINCE) && records.iter().any(is_credential) {
        true => Err(BootError::TooOldForScram),
        false => Ok(()),
    }
}

/// Rejects the users with which a controller would found a cluster, if that cluster's version cannot store them. An existing
/// cluster gets neither these users nor the configured version.
pub(super) fn check_first_users(config: &BrokerConfig, users: &[Record]) -> Result<(), BootError> {
    match check_version(config.new_metadata_version(), users) {
        Err(why) if lacks_version(config) => Err(why),
        _ => Ok(()),
    }
}

/// True if neither the metadata log nor a format tool has set the version. Startup reports an unreadable log later.
fn lacks_version(config: &BrokerConfig) -> bool {
    let log = DataPaths::of(config).metadata().join(METADATA_DIRECTORY);
    voter::formatted_records(&log).is_empty()
        && voter::check(config, &log).is_ok_and(|it| it.features().is_empty())
}

/// Appends records to the metadata log of a single node that is not running.
fn append(
    config: BrokerConfig,
    records: impl FnOnce(&ClusterImage) -> Vec<Record>,
) -> Result<(), BootError> {
    let broker = Broker {
        id: config.node_id,
        endpoints: Vec::new(),
        rack: None,
    };
    let data_dirs = DataDirs::open(&DataPaths::of(&config), config.node_id, fresh_id)?;
    let data_dir = data_dirs.metadata();
    let empty = ClusterImage::empty(Arc::new(config));
    let empty = empty.on_node(&data_dirs.cluster_id, broker, data_dir.id, 1);
    let now = clock::now().wall;
    let loaded = MetadataLog::load(&data_dir.path.join(METADATA_DIRECTORY), empty, now)?;
    metadata_end::check(&data_dirs, loaded.end())?;
    // The next start does not look for them any more.
    if data_dirs.is_new {
        // Other directories keep the mark of their clean shutdown, since no partition changes.
        data_dirs.begin()?;
    }
    let (mut log, image) = loaded.lead(now)?;
    // Only a start creates these files, because this command may run as another user.
    let mut end_files = metadata_end::files(&data_dirs);
    end_files.retain(|it| it.exists());
    log.record_end_in(end_files);
    let records = records(&image);
    check_version(Some(image.metadata_version()), &records)?;
    if !records.is_empty() {
        log.append(&[records], now)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::metadata::config::NEW_METADATA_VERSION;

    fn config(home: &Path, version: &str) -> BrokerConfig {
        let pairs = [
            ("log.dirs", home.to_str().unwrap()),
            ("controller.quorum.voters", "1@localhost:9093"),
            (NEW_METADATA_VERSION, version),
        ];
        BrokerConfig::parse(&pairs).unwrap().0
    }

    fn admin() -> Vec<Record> {
        let credentials = users::credentials("admin", "a long password").into_iter();
        credentials.map(Record::UserScramCredential).collect()
    }

    #[test]
    fn a_stopped_node_gets_users_only_at_a_version_with_scram() {
        let add_at = |version| {
            let home = tempfile::tempdir().unwrap();
            append(config(home.path(), version), |_| admin())
        };
        assert!(matches!(add_at("3.4"), Err(BootError::TooOldForScram)));
        add_at("3.5").unwrap();
    }

    #[test]
    fn the_configured_version_limits_only_the_users_of_a_new_cluster() {
        let (home, admin) = (tempfile::tempdir().unwrap(), admin());
        let check_at = |version| check_first_users(&config(home.path(), version), &admin);
        assert!(matches!(check_at("3.4"), Err(BootError::TooOldForScram)));
        check_at("3.5").unwrap();

        append(config(home.path(), "4.0"), |_| Vec::new()).unwrap();
        check_at("3.4").unwrap();
    }
}
