//! The settings of tiered storage: Kafka's, those of Aiven's plugin after `rsm.config.`, and the short form `ringlog.remote.url`.

mod clouds;
#[doc(hidden)]
pub mod names;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use super::def::ConfigProblem;
use super::values::Values;
pub use clouds::{Bucket, Container, GoogleBucket, GoogleKeys};

pub(super) const SYSTEM_ENABLE: &str = "remote.log.storage.system.enable";
pub(super) const URL: &str = "ringlog.remote.url";

pub const MANAGER: &str = "io.aiven.kafka.tieredstorage.RemoteStorageManager";
const BACKENDS: &str = "io.aiven.kafka.tieredstorage.storage.";
const METADATA_MANAGER: &str =
    "org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager";
const CHUNK_BYTES: u32 = 4 << 20;

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RemoteSettings {
    pub location: Location,
    /// True if no setting names the store.
    pub is_default: bool,
    /// It stands before each key as it is, so it usually ends with a slash.
    pub prefix: String,
    pub chunk_bytes: u32,
    pub compression: Compression,
    /// The fields that the record of a finished copy has: the size of its objects, the prefix, and the key.
    pub recorded: [bool; 3],
    pub topic: MetadataTopic,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Location {
    Directory(String),
    S3(Bucket),
    Google(GoogleBucket),
    Azure(Container),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Compression {
    Never,
    Always,
    /// Unless the first batch of the segment is compressed.
    OfPlainBatches,
}

/// The settings with which `__remote_log_metadata` is created.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct MetadataTopic {
    pub partitions: i32,
    pub replicas: i16,
    pub min_insync_replicas: i16,
    pub retention_ms: i64,
}

impl fmt::Display for RemoteSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.location {
            Location::Directory(root) => write!(f, "file://{root}/{}", self.prefix),
            Location::S3(bucket) => write!(f, "s3://{}/{}", bucket.name, self.prefix),
            Location::Google(bucket) => write!(f, "gs://{}/{}", bucket.name, self.prefix),
            Location::Azure(container) => write!(f, "az://{}/{}", container.name, self.prefix),
        }
    }
}

pub(super) fn is_on(values: &Values) -> bool {
    values.flag(SYSTEM_ENABLE) || values.text(URL).is_some_and(|it| !it.is_empty())
}

/// The lines of the start, and those of them that have had an effect.
struct Lines<'a> {
    last: BTreeMap<&'a str, (usize, &'a str)>,
    /// The prefix of the names that are read now.
    prefix: String,
    used: Vec<usize>,
}

/// The settings, and the lines that they have used.
pub(super) fn read(
    values: &Values,
    is_alone: bool,
    pairs: &[(&str, &str)],
) -> Result<(RemoteSettings, Vec<usize>), ConfigProblem> {
    let mut lines = Lines::of(pairs);
    lines.check_managers()?;
    let url = lines.url()?;
    lines.turn_to("storage", values);
    lines.only(
        "encryption.enabled",
        "false",
        "it cannot read encrypted objects",
    )?;
    lines.only(
        "segment.format",
        "kafka",
        "it supports only the kafka segment format",
    )?;
    let backend = lines.backend()?;
    let is_default = url.is_none() && backend.is_none();
    let (location, prefix) = match (url, backend) {
        (Some(_), Some(_)) => {
            let why = format!("and {URL} both specify a remote store: remove one of them");
            return Err(lines.problem("storage.backend.class", &why));
        }
        (Some(url), None) => url,
        (None, Some(location)) => (location, lines.key_prefix()?),
        (None, None) if lines.describe_store() => {
            return Err(lines.problem("storage.backend.class", "is missing"));
        }
        (None, None) => (default_directory(values, is_alone)?, String::new()),
    };
    let location = lines.with_access(location)?;
    let (compresses, looks) = (
        lines.flag("compression.enabled")?,
        lines.flag("compression.heuristic.enabled")?,
    );
    let fields = lines.text("custom.metadata.fields.include");
    let has = |name| fields.is_some_and(|it| it.split(',').any(|it| it.trim() == name));
    let settings = RemoteSettings {
        location,
        is_default,
        prefix,
        chunk_bytes: lines.positive("chunk.size")?.unwrap_or(CHUNK_BYTES),
        compression: match (compresses, looks) {
            (Some(true), Some(true)) => Compression::OfPlainBatches,
            (Some(true), _) => Compression::Always,
            _ => Compression::Never,
        },
        recorded: ["REMOTE_SIZE", "OBJECT_PREFIX", "OBJECT_KEY"].map(has),
        topic: lines.metadata_topic(values)?,
    };
    Ok((settings, lines.used))
}

/// The same for a node that is only a controller. It needs no store, but gives the topic its `min.insync.replicas`.
pub(super) fn read_topic(
    values: &Values,
    pairs: &[(&str, &str)],
) -> Result<(MetadataTopic, Vec<usize>), ConfigProblem> {
    let mut lines = Lines::of(pairs);
    Ok((lines.metadata_topic(values)?, lines.used))
}

/// It is beside the data directory, because Kafka refuses other folders in there.
fn default_directory(values: &Values, is_alone: bool) -> Result<Location, ConfigProblem> {
    let beside = |it: &String| format!("{}-remote", it.trim_end_matches('/'));
    let has_name = |it: &&String| {
        !matches!(
            it.trim_end_matches('/').rsplit('/').next(),
            Some("" | "." | "..")
        )
    };
    let directory = values
        .log_dirs()
        .first()
        .filter(has_name)
        .filter(|_| is_alone)
        .map(beside);
    directory
        .map(Location::Directory)
        .ok_or_else(|| ConfigProblem {
            pair: None,
            message: format!(
                "{SYSTEM_ENABLE} needs a store that all brokers share, outside of their data directories: set {URL} to s3://BUCKET/PREFIX or file://DIRECTORY"
            ),
        })
}

fn is_bucket_name(name: &str) -> bool {
    let is_legal = |it: char| it.is_ascii_alphanumeric() || "-._".contains(it);
    !name.is_empty() && name.chars().all(is_legal)
}

/// True if keys can begin with it. A store has no empty folders, and none that leads upwards.
fn is_key_prefix(prefix: &str) -> bool {
    let mut folders = prefix.split('/').rev().skip(1);
    folders.all(|it| !matches!(it, "" | "." | "..")) && !prefix.contains(char::is_control)
}

impl<'a> Lines<'a> {
    fn of(pairs: &[(&'a str, &'a str)]) -> Lines<'a> {
        let numbered = pairs.iter().enumerate();
        Lines {
            last: numbered.map(|(at, it)| (it.0, (at, it.1.trim()))).collect(),
            prefix: String::new(),
            used: Vec::new(),
        }
    }

    fn turn_to(&mut self, manager: &str, values: &Values) {
        let prefix = values.text(&format!("remote.log.{manager}.manager.impl.prefix"));
        self.prefix = prefix.unwrap_or_default();
    }

    fn text(&mut self, name: &str) -> Option<&'a str> {
        debug_assert!(
            self.prefix.is_empty() || names::is_listed(name),
            "add {name} to remote/names.rs"
        );
        let (pair, text) = *self.last.get(&*format!("{}{name}", self.prefix))?;
        self.used.push(pair);
        Some(text).filter(|it| !it.is_empty())
    }

    fn owned(&mut self, name: &str) -> Option<String> {
        self.text(name).map(str::to_owned)
    }

    fn problem(&self, name: &str, why: &str) -> ConfigProblem {
        let name = format!("{}{name}", self.prefix);
        ConfigProblem {
            pair: self.last.get(&*name).map(|it| it.0),
            message: format!("{name} {why}"),
        }
    }

    fn needed(&mut self, name: &str) -> Result<String, ConfigProblem> {
        let text = self.owned(name);
        text.ok_or_else(|| self.problem(name, "is missing"))
    }

    fn parsed<T: FromStr>(&mut self, name: &str, kind: &str) -> Result<Option<T>, ConfigProblem> {
        let Some(text) = self.text(name) else {
            return Ok(None);
        };
        let value = text.to_ascii_lowercase().parse().map(Some);
        value.map_err(|_| self.problem(name, &format!("is {text}, but must be {kind}")))
    }

    fn flag(&mut self, name: &str) -> Result<Option<bool>, ConfigProblem> {
        self.parsed(name, "true or false")
    }

    fn positive<T>(&mut self, name: &str) -> Result<Option<T>, ConfigProblem>
    where
        T: FromStr + Default + PartialOrd,
    {
        match self.parsed(name, "a positive number")? {
            Some(number) if number <= T::default() => Err(self.problem(name, "must be positive")),
            number => Ok(number),
        }
    }

    fn only(&mut self, name: &str, accepted: &str, harm: &str) -> Result<(), ConfigProblem> {
        match self.text(name) {
            Some(text) if !text.eq_ignore_ascii_case(accepted) => {
                let why = format!(
                    "is {text}, but Ringlog cannot apply it: {harm}. Keep Kafka on this node"
                );
                Err(self.problem(name, &why))
            }
            _ => Ok(()),
        }
    }

    /// True if somebody has meant another store than the default.
    fn describe_store(&self) -> bool {
        let storage = format!("{}storage.", self.prefix);
        self.last
            .iter()
            .any(|(name, (_, text))| name.starts_with(&storage) && !text.is_empty())
    }

    fn check_managers(&mut self) -> Result<(), ConfigProblem> {
        let harm = format!("it can read only objects in the format of {MANAGER}");
        self.only("remote.log.storage.manager.class.name", MANAGER, &harm)?;
        let harm = "it finds remote segments only through the topic __remote_log_metadata";
        let name = "remote.log.metadata.manager.class.name";
        self.only(name, METADATA_MANAGER, harm)
    }

    fn url(&mut self) -> Result<Option<(Location, String)>, ConfigProblem> {
        let Some(url) = self.text(URL) else {
            return Ok(None);
        };
        let found = match url.trim_end_matches('/').split_once("://") {
            Some(("file", path)) => Some((Location::Directory(path.to_owned()), String::new())),
            Some((scheme, rest)) => {
                let (name, prefix) = match rest.split_once('/') {
                    Some((name, folder)) => (name.to_owned(), format!("{folder}/")),
                    None => (rest.to_owned(), String::new()),
                };
                let is_valid = is_bucket_name(&name) && is_key_prefix(&prefix);
                // A query would be a token, which the log would then show as a part of the prefix.
                let location =
                    Location::in_cloud(scheme, name).filter(|_| is_valid && !rest.contains('?'));
                location.map(|it| (it, prefix))
            }
            None => None,
        };
        // The message does not repeat the value, into which people write their keys.
        let why = "must be s3://BUCKET/PREFIX, the same with gs:// or az://, or file://DIRECTORY. The endpoint and the credentials have separate settings";
        found.map(Some).ok_or_else(|| self.problem(URL, why))
    }

    fn backend(&mut self) -> Result<Option<Location>, ConfigProblem> {
        const NAME: &str = "storage.backend.class";
        let Some(class) = self.text(NAME) else {
            return Ok(None);
        };
        let (scheme, name) = match class.strip_prefix(BACKENDS) {
            Some("filesystem.FileSystemStorage") => {
                return Ok(Some(Location::Directory(self.needed("storage.root")?)));
            }
            Some("s3.S3Storage") => ("s3", "storage.s3.bucket.name"),
            Some("gcs.GcsStorage") => ("gs", "storage.gcs.bucket.name"),
            Some("azure.AzureBlobStorage") => ("az", "storage.azure.container.name"),
            _ => {
                let why = format!(
                    "is {class}, but Ringlog supports only S3Storage, GcsStorage, AzureBlobStorage and FileSystemStorage: \
                     keep Kafka on this node"
                );
                return Err(self.problem(NAME, &why));
            }
        };
        let bucket = self.needed(name)?;
        if !is_bucket_name(&bucket) {
            return Err(self.problem(name, "must have only letters, digits, `-`, `.` and `_`"));
        }
        Ok(Location::in_cloud(scheme, bucket))
    }

    fn key_prefix(&mut self) -> Result<String, ConfigProblem> {
        let prefix = self.owned("key.prefix").unwrap_or_default();
        if !is_key_prefix(&prefix) {
            let why = "has a path segment that is empty, `.` or `..`, which Ringlog does not support in object keys";
            return Err(self.problem("key.prefix", why));
        }
        Ok(prefix)
    }

    fn metadata_topic(&mut self, values: &Values) -> Result<MetadataTopic, ConfigProblem> {
        self.turn_to("metadata", values);
        let name = |end: &str| format!("remote.log.metadata.topic.{end}");
        Ok(MetadataTopic {
            partitions: self.positive(&name("num.partitions"))?.unwrap_or(50),
            replicas: self.positive(&name("replication.factor"))?.unwrap_or(3),
            min_insync_replicas: self.positive(&name("min.isr"))?.unwrap_or(2),
            retention_ms: self
                .parsed(&name("retention.ms"), "a number")?
                .unwrap_or(-1),
        })
    }
}
