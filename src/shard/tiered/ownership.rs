//! Remembers which data directory owns the objects in remote storage, and which store has them.
//!
//! A clone of a data directory has the same ids and records as the original, so nothing in its files tells them apart. But a file
//! can record where the directory was: a copy has another creation time, and a snapshot has another host, or another device and path.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard};
use std::{env, fs, io};

use serde_json::{Value, json};

use crate::base::{ShardId, lock};
use crate::io::files::replace;
use crate::log::files::META_PROPERTIES;
use crate::metadata::config::BrokerConfig;
use crate::metadata::config::remote::{Location, RemoteSettings};
use crate::store::DirectoryIdentity;

/// It is next to the metadata log.
const OWNER_FILE: &str = "remote-storage-owner.json";

/// All simulated directories are on one real disk and host. So this file, next to a data directory, names its simulated host.
pub(crate) const SIMULATED_HOST_FILE: &str = "host-name";

/// The owner's address in the record of a directory that has joined a clone of a cluster.
const ORIGINAL_CLUSTER: &str = "(the original cluster)";

/// The time in ListOffsets with which a broker asks another for its [`Standing`].
pub(crate) const STANDING_QUERY: i64 = -1010;

/// Whether a data directory may delete objects. The numbers are offsets in ListOffsets, which Kafka never sends.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Standing {
    Unknown = -1,
    Copied = -2,
    Owner = -3,
}

/// The length of the random host name that Docker gives each new container.
const CONTAINER_ID_CHARS: usize = 12;

pub(crate) struct Ownership {
    file: PathBuf,
    /// The data directory of this process, and the store in its settings.
    here: Located,
    store_address: String,
    has_default_store: bool,
    state: Mutex<State>,
}

/// A directory on a host, or a store at an address. A bucket has an empty directory.
#[derive(Clone, PartialEq, Debug, Default)]
struct Located {
    address: String,
    directory: DirectoryIdentity,
}

/// Why a data directory deletes no objects.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum NotOwner {
    #[error(
        "this data directory was copied or moved, so it deletes no objects in remote storage: {OWNER_FILE} names {path:?} on the host \
         {host:?} as their owner. If the original will never run again, take over with {confirmation}. If it is still in use, leave this as it is"
    )]
    Copied {
        path: PathBuf,
        host: String,
        confirmation: String,
    },
    #[error(
        "this data directory has joined a cluster that was copied or moved, so it deletes no objects in remote storage. If the original \
         cluster will never run again, take over with {0}. If it is still in use, leave this as it is"
    )]
    Joined(String),
    #[error(
        "this data directory is new, and deletes no objects in remote storage until the other brokers show that this cluster is no \
         clone: start them. If it is no clone, you can also take over with {0}"
    )]
    New(String),
}

struct State {
    /// The contents of the file. It is empty if there is none.
    saved: Record,
    /// True until the directory has its file.
    is_new: bool,
    current: Record,
    /// True once this process has seen the recorded store.
    has_seen_store: bool,
    /// For each shard that has started: true if it has recovered a log that may have records only in remote storage.
    remote_records: Vec<bool>,
    /// The shards whose logs have all their remote records in the index.
    covered: BTreeSet<ShardId>,
}

#[derive(Clone, PartialEq, Debug, Default)]
struct Record {
    owner: Located,
    store: Located,
    /// An earlier store that may still have the copies, because nothing has proven the present store. Its fields are empty if no
    /// store was recorded.
    former_store: Option<Located>,
}

impl Ownership {
    /// A data directory without the file is new, or from an earlier release. On a single node it becomes the owner. In a
    /// cluster, it [inherits](Self::inherit) the standing of the other brokers.
    pub(crate) fn load(config: &BrokerConfig, settings: &RemoteSettings) -> io::Result<Ownership> {
        let data_dir = config.metadata_log_dir.as_ref();
        let data_dir = Path::new(data_dir.unwrap_or(&config.log_dirs[0]));
        let file = data_dir.join(OWNER_FILE);
        let here = Located::of_data_dir(data_dir)?;
        let saved = Record::read(&file)?;
        let mut current = saved.clone().unwrap_or_default();
        let is_new = saved.is_none();
        if is_new && config.is_alone() || here.is_same_data_dir(&current.owner) {
            current.owner = here.clone();
        }
        let ownership = Ownership {
            file,
            here,
            store_address: store_address(settings),
            has_default_store: settings.is_default,
            state: Mutex::new(State {
                saved: saved.unwrap_or_default(),
                is_new,
                current,
                has_seen_store: false,
                remote_records: Vec::new(),
                covered: BTreeSet::new(),
            }),
        };
        // A full disk must not stop the start. The rounds try again, and report the error.
        let _ = ownership.save();
        Ok(ownership)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }

    /// True if the file is out of date. Only the owner changes it.
    pub(crate) fn is_unsaved(&self) -> bool {
        let state = self.state();
        let may_write = state.current.owner == self.here || state.is_new && !state.is_undecided();
        may_write && state.current != state.saved
    }

    /// This blocks. One task at a time may call it.
    pub(crate) fn save(&self) -> io::Result<()> {
        if !self.is_unsaved() {
            return Ok(());
        }
        // A file in the mount point of an unmounted data directory would stop the next start.
        self.file.with_file_name(META_PROPERTIES).metadata()?;
        let record = self.state().current.clone();
        let text = json!({
            "owner": record.owner.to_json(),
            "store": record.store.to_json(),
            "former_store": record.former_store.as_ref().map(Located::to_json),
        });
        replace(&self.file, format!("{text:#}\n").as_bytes())?;
        let mut state = self.state();
        (state.saved, state.is_new) = (record, false);
        Ok(())
    }

    /// Fails with advice if this data directory may be a clone, unless the settings confirm it as the owner.
    pub(crate) fn check_owner(&self, config: &BrokerConfig) -> Result<(), NotOwner> {
        let mut state = self.state();
        if state.current.owner == self.here {
            return Ok(());
        }
        let code = self.here.code("owner");
        if config.confirms_remote(&code) {
            state.current.owner = self.here.clone();
            return Ok(());
        }
        // The default store is next to the data directory, and may have been copied with it.
        let recorded = &state.saved.store.directory.birth;
        let is_copy = !recorded.is_empty() && *recorded != state.current.store.directory.birth;
        if self.has_default_store && is_copy {
            return Ok(());
        }
        let (owner, confirmation) = (&state.current.owner, confirmation(config, &code));
        Err(match &*owner.address {
            _ if state.is_undecided() => NotOwner::New(confirmation),
            ORIGINAL_CLUSTER => NotOwner::Joined(confirmation),
            host => NotOwner::Copied {
                path: owner.directory.path.clone(),
                host: host.to_owned(),
                confirmation,
            },
        })
    }

    pub(crate) fn standing(&self, config: &BrokerConfig) -> Standing {
        match self.check_owner(config) {
            Ok(()) => Standing::Owner,
            Err(NotOwner::New(_)) => Standing::Unknown,
            Err(_) => Standing::Copied,
        }
    }

    /// A new directory takes the standing of its cluster, for good.
    pub(crate) fn inherit(&self, standing: Standing) {
        let mut state = self.state();
        match standing {
            _ if !state.is_undecided() => {}
            Standing::Unknown => {}
            Standing::Copied => ORIGINAL_CLUSTER.clone_into(&mut state.current.owner.address),
            Standing::Owner => state.current.owner = self.here.clone(),
        }
    }

    fn store(&self, found: Option<&DirectoryIdentity>) -> Located {
        Located {
            address: self.store_address.clone(),
            directory: found.cloned().unwrap_or_default(),
        }
    }

    /// True for the store that this broker has used so far.
    pub(crate) fn knows_store(&self, found: Option<&DirectoryIdentity>) -> bool {
        let found = self.store(found);
        let mut state = self.state();
        let is_known = found.is_same_store(&state.current.store);
        state.has_seen_store |= is_known;
        is_known
    }

    /// True if an unknown store looks like the operator's choice: the settings have changed, a volume was mounted, or the directory
    /// was replaced on the same volume while the broker was stopped.
    pub(crate) fn is_deliberate_store(&self, found: Option<&DirectoryIdentity>) -> bool {
        let found = self.store(found);
        let state = self.state();
        let known = &state.current.store;
        let mounted_at = &found.directory.mount_point;
        if found.address != known.address {
            true
        } else if *mounted_at == known.directory.mount_point {
            !state.has_seen_store
        } else {
            !known.directory.mount_point.starts_with(mounted_at)
        }
    }

    /// Each shard calls this once, before any store is accepted.
    pub(crate) fn report_shard(&self, has_remote_records: bool) {
        self.state().remote_records.push(has_remote_records);
    }

    pub(crate) fn reported_shards(&self) -> usize {
        self.state().remote_records.len()
    }

    /// Once the index has the remote records of all shards, an earlier store does not matter any more.
    pub(crate) fn report_coverage(&self, shard: ShardId, is_covered: bool, shards: usize) {
        let mut state = self.state();
        match is_covered {
            true => state.covered.insert(shard),
            false => state.covered.remove(&shard),
        };
        if state.covered.len() == shards {
            state.current.former_store = None;
        }
    }

    /// A broker without remote records needs no proof, because it cannot have left any in another store. A listed copy counts only if
    /// no store was recorded: after the loss of the index, another broker with the same wrong address may have uploaded it.
    pub(crate) fn accept_store(&self, found: Option<&DirectoryIdentity>, has_listed_copy: bool) {
        let found = self.store(found);
        let mut state = self.state();
        state.has_seen_store = true;
        let needs_proof = state.remote_records.contains(&true);
        let record = &mut state.current;
        let left = std::mem::replace(&mut record.store, found.clone());
        let former = record.former_store.take().or(needs_proof.then_some(left));
        record.former_store = former
            .filter(|it| !(has_listed_copy && it.address.is_empty() || it.is_same_store(&found)));
    }

    /// True if the store was accepted without proof, so that copies may be in an earlier store.
    pub(crate) fn has_former_store(&self) -> bool {
        self.state().current.former_store.is_some()
    }

    /// Call this when the operator has confirmed the store. Its objects prove nothing, because an outdated copy has some, too.
    pub(crate) fn forget_former_store(&self) {
        self.state().current.former_store = None;
    }

    /// The code with which the operator confirms this store.
    pub(crate) fn store_code(&self, found: Option<&DirectoryIdentity>) -> String {
        self.store(found).code("store")
    }
}

impl State {
    fn is_undecided(&self) -> bool {
        self.is_new && self.current.owner.address.is_empty()
    }
}

/// The command that confirms a code.
pub(crate) fn confirmation(config: &BrokerConfig, code: &str) -> String {
    let node = config.node_id;
    format!("`ringlog config set --node {node} ringlog.remote.confirm={code}`")
}

impl Located {
    fn of_data_dir(path: &Path) -> io::Result<Located> {
        if cfg!(feature = "sim") {
            let name = fs::read_to_string(path.with_file_name(SIMULATED_HOST_FILE));
            return Ok(Located {
                address: name.unwrap_or_else(|_| "original".to_owned()),
                ..Located::default()
            });
        }
        Ok(Located {
            address: host_identity(),
            directory: DirectoryIdentity::of(path)?,
        })
    }

    /// A reboot may change the device, and `mv` changes the path. A snapshot that is mounted next to the original differs in both.
    fn is_same_data_dir(&self, other: &Located) -> bool {
        let ours = &self.directory;
        let theirs = &other.directory;
        self.address == other.address
            && ours.birth == theirs.birth
            && (ours.path == theirs.path || ours.device == theirs.device)
    }

    fn is_same_store(&self, other: &Located) -> bool {
        self.address == other.address
            && self.directory.birth == other.directory.birth
            && self.directory.mount_point == other.directory.mount_point
    }

    /// It fits only this directory, so a clone gains nothing from the settings of its original.
    fn code(&self, kind: &str) -> String {
        let DirectoryIdentity { path, birth, .. } = &self.directory;
        let text = format!("{} {} {birth}", self.address, path.display());
        format!("{kind}-{:08x}", checksum(text.as_bytes()))
    }

    fn to_json(&self) -> Value {
        json!({
            "address": self.address,
            "path": self.directory.path.to_string_lossy(),
            "birth": self.directory.birth,
            "device": self.directory.device,
            "mount_point": self.directory.mount_point.to_string_lossy(),
        })
    }

    fn from_json(json: &Value) -> Located {
        let text = |name: &str| json[name].as_str().unwrap_or_default().to_owned();
        Located {
            address: text("address"),
            directory: DirectoryIdentity {
                path: text("path").into(),
                birth: text("birth"),
                device: json["device"].as_u64().unwrap_or_default(),
                mount_point: text("mount_point").into(),
            },
        }
    }
}

impl Record {
    /// `None` if the file is missing. A damaged file names an owner that no directory matches.
    fn read(file: &Path) -> io::Result<Option<Record>> {
        let bytes = match fs::read(file) {
            Ok(bytes) => bytes,
            Err(why) if why.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(why) => {
                let message = format!("cannot read {}: {why}", file.display());
                return Err(io::Error::new(why.kind(), message));
            }
        };
        let json: Value = serde_json::from_slice(&bytes).unwrap_or_default();
        Ok(Some(Record {
            owner: Located::from_json(&json["owner"]),
            store: Located::from_json(&json["store"]),
            former_store: json
                .get("former_store")
                .filter(|it| it.is_object())
                .map(Located::from_json),
        }))
    }
}

/// Machines from one image may share the machine id, and containers have none, so the host name counts too.
fn host_identity() -> String {
    let mut name = dns_lookup::get_hostname().unwrap_or_default();
    if name.len() == CONTAINER_ID_CHARS && name.chars().all(|it| it.is_ascii_hexdigit()) {
        name = "container".to_owned();
    }
    let machine = fs::read("/etc/machine-id").unwrap_or_default();
    format!("{name}/{:08x}", checksum(&machine))
}

/// An endpoint may contain a secret, so the address has only its checksum.
fn store_address(settings: &RemoteSettings) -> String {
    let endpoint = match &settings.location {
        Location::Directory(_) => return settings.to_string(),
        Location::S3(it) => (it.endpoint.clone()).or_else(|| env::var("AWS_ENDPOINT_URL").ok()),
        Location::Google(it) => it.endpoint.clone(),
        Location::Azure(it) => it.endpoint.clone().or_else(|| it.account.clone()),
    };
    let endpoint = checksum(endpoint.unwrap_or_default().as_bytes());
    format!("{settings} {endpoint:08x}")
}

fn checksum(bytes: &[u8]) -> u32 {
    twox_hash::XxHash32::oneshot(0, bytes)
}
