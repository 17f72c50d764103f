//! Opens the remote storage of a broker that has one.

use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::Arc;

use super::{BootError, privacy};
use crate::metadata::config::BrokerConfig;
use crate::metadata::config::remote::{Location, RemoteSettings};
use crate::shard::tiered::Tiered;
use crate::shard::tiered::ownership::Ownership;
use crate::store::{self, Store};

/// The open files that it may use.
pub(super) fn descriptors(config: &BrokerConfig, nofile: u64) -> u64 {
    config
        .remote()
        .map_or(0, |_| store::limits::DESCRIPTORS.min(nofile / 8))
}

pub(crate) fn start(config: &BrokerConfig) -> Result<Option<Arc<Tiered>>, BootError> {
    let Some(settings) = config.remote() else {
        return Ok(None);
    };
    check_default(config, settings)?;
    let failed =
        |why| BootError::Service(format!("cannot open remote storage at {settings}: {why}"));
    let store = Store::start(settings).map_err(failed)?;
    if let Location::Directory(root) = &settings.location {
        privacy::close_if_own(Path::new(root));
    }
    tracing::info!(target: "ringlog::remote", "topics with remote.storage.enable keep their old segments at {settings}");
    if matches!(&settings.location, Location::Directory(root) if !settings.is_default && !root.starts_with('/'))
    {
        tracing::warn!(
            target: "ringlog::remote", "{settings} is relative to the working directory: an absolute path has three slashes, as in file:///mnt/archive"
        );
    }
    let ownership = Ownership::load(config, settings).map_err(|why| {
        BootError::Service(format!(
            "cannot tell whether this data directory owns the objects at {settings}: {why}"
        ))
    })?;
    Ok(Some(Arc::new(Tiered::new(store, ownership))))
}

/// A store that refuses the probe does not stop a start, but nothing could be copied.
pub(super) fn check(config: &BrokerConfig) -> Result<(), BootError> {
    let Some(settings) = config.remote() else {
        return Ok(());
    };
    check_default(config, settings)?;
    store::probe_store(settings).map_err(|why| BootError::Service(why.to_string()))
}

/// Beside the volume of a container, the only copies of old records would go with the container.
fn check_default(config: &BrokerConfig, settings: &RemoteSettings) -> Result<(), BootError> {
    let (Location::Directory(store), true) = (&settings.location, settings.is_default) else {
        return Ok(());
    };
    let data = Path::new(&config.log_dirs[0]);
    let device = |path: &Path| path.metadata().map(|it| it.dev()).ok();
    let beside = std::path::absolute(store).ok();
    let beside = beside.as_deref().and_then(Path::parent).and_then(device);
    match (device(Path::new(store)), device(data)) {
        (None, Some(own)) if Some(own) != beside => Err(BootError::Service(format!(
            "the default location of remote storage, {store}, would be on another file system than the data directory: set the \
             location with ringlog.remote.url=file://DIRECTORY or s3://BUCKET/PREFIX"
        ))),
        _ => Ok(()),
    }
}
