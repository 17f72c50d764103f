//! The processes of the cluster, and the volumes that the operator mounts for them.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use super::plan::MistakePlan;
use super::waits::wait_until;
use crate::base::TopicId;
use crate::boot::data_dir::read_meta;
use crate::boot::recover::METADATA_DIRECTORY;
use crate::boot::replay::{OnDamage, replay};
use crate::control::member::position;
use crate::control::voter::recovery::Survivor;
use crate::io::executor::{self, Process};
use crate::io::{fs as disk, random};
use crate::log::files::{JOURNAL_FOLDER, META_PROPERTIES};
use crate::shard::tiered::ownership::SIMULATED_HOST_FILE;
use crate::sim::broker::Progress;
use crate::sim::client::Settings;
use crate::sim::cluster::mix::Mix;
use crate::sim::cluster::node::{self, DATA_DIRS, Plan};
use crate::sim::cluster::replicas::{files, segments};

/// A clone runs on the host with this number plus that of its original.
pub(super) const CLONE_HOSTS: u32 = 200;

const CLUSTER_ID: &str = "SimulatedClusterId000w";

/// A volume that is not mounted.
pub(super) struct Volume(PathBuf);

impl Volume {
    /// Makes a broker on this volume see another host name than the original had.
    pub(super) fn on_other_host(self) -> Volume {
        fs::write(self.0.join(SIMULATED_HOST_FILE), "clone").expect("there is room in memory");
        self
    }
}

pub(super) struct Hosts {
    directory: PathBuf,
    mix: Mix,
    names_cluster_id: bool,
    /// The address of the bucket, for the next starts.
    pub store_url: Cell<&'static str>,
    /// Further settings of some hosts, for their next starts.
    pub settings: RefCell<BTreeMap<u32, Settings>>,
    /// The last process of each host, until it is killed.
    processes: RefCell<BTreeMap<u32, (Process, Rc<Progress>)>>,
    /// It numbers processes and volumes.
    counter: Cell<u32>,
}

impl Hosts {
    pub(super) fn new(plan: &MistakePlan, directory: &Path) -> Hosts {
        Hosts {
            directory: directory.to_owned(),
            mix: plan.mix,
            names_cluster_id: plan.names_cluster_id,
            store_url: Cell::new(node::STORE_URL),
            settings: RefCell::default(),
            processes: RefCell::default(),
            counter: Cell::new(0),
        }
    }

    fn next_number(&self) -> u32 {
        self.counter.update(|it| it + 1);
        self.counter.get()
    }

    pub(super) fn mount_point(&self, host: u32) -> PathBuf {
        self.directory.join(host.to_string())
    }

    fn plan(&self, host: u32) -> Plan {
        Plan {
            node: host % CLONE_HOSTS,
            host_base: 0,
            data_dir: self.mount_point(host).join(DATA_DIRS[0]),
            store_url: self.store_url.get(),
            settings: self.settings.borrow().get(&host).copied().unwrap_or(&[]),
            shards: 1,
            lag_ms_max: 10_000,
            mix: self.mix,
            cluster_id: self.names_cluster_id.then_some(CLUSTER_ID),
        }
    }

    pub(super) fn start(&self, host: u32) {
        let life = self.next_number();
        let process = Process { host, life };
        tracing::debug!(host, "a process starts");
        let progress = node::start(process, self.plan(host));
        self.processes
            .borrow_mut()
            .insert(host, (process, progress));
    }

    /// Also ends a process that has stopped by itself.
    pub(super) fn kill(&self, host: u32) {
        let Some((process, _)) = self.processes.borrow_mut().remove(&host) else {
            return;
        };
        tracing::debug!(host, "a process ends");
        executor::within(process, disk::end);
        executor::kill(process);
        executor::within(process, disk::restart).expect("the simulated disk works");
    }

    pub(super) async fn stop(&self, host: u32) {
        let progress = self.processes.borrow()[&host].1.clone();
        progress.should_stop.set(true);
        wait_until("a clean shutdown", || progress.has_stopped.get()).await;
        self.kill(host);
    }

    /// Ends the processes that have refused to go on, as their exit would. Their other threads must not outlive them.
    pub(super) fn reap(&self) {
        let has_stopped = |(host, (_, it)): (&u32, &(Process, Rc<Progress>))| {
            it.refusal.borrow().is_some().then_some(*host)
        };
        let stopped = Vec::from_iter(self.processes.borrow().iter().filter_map(has_stopped));
        stopped.into_iter().for_each(|host| self.kill(host));
    }

    pub(super) fn is_running(&self, host: u32) -> bool {
        self.processes.borrow().contains_key(&host)
    }

    /// True if a node has passed the checks of its start, and still runs.
    pub(super) fn has_started(&self, host: u32) -> bool {
        let processes = self.processes.borrow();
        let progress = processes.get(&host).map(|it| &it.1);
        progress.is_some_and(|it| it.has_started.get() && !it.has_stopped.get())
    }

    pub(super) fn slow_down(&self, host: u32, sync_us: u64) {
        executor::within(Process { host, life: 0 }, || disk::slow_syncs(sync_us));
    }

    pub(super) fn limit_disk(&self, host: u32, free_bytes: u64) {
        executor::within(Process { host, life: 0 }, || disk::limit_space(free_bytes));
    }

    pub(super) fn empty_volume(&self) -> Volume {
        let path = self
            .directory
            .join(format!("volume-{}", self.next_number()));
        fs::create_dir(&path).expect("there is room in memory");
        Volume(path)
    }

    /// Copies the volume of a host, as it would be after a kill.
    pub(super) fn snapshot(&self, host: u32) -> Volume {
        let volume = self.empty_volume();
        copy_tree(&self.mount_point(host), &volume.0);
        volume
    }

    /// Mounts a volume on a host without a process. Returns the volume that was there.
    pub(super) fn mount(&self, host: u32, volume: Volume) -> Volume {
        assert!(!self.is_running(host));
        let (mount_point, previous) = (self.mount_point(host), self.empty_volume());
        if mount_point.exists() {
            fs::rename(&mount_point, &previous.0).expect("the directory is ours");
        }
        fs::rename(&volume.0, &mount_point).expect("the directory is ours");
        let mount = || disk::mount_with_contents(&mount_point);
        executor::within(Process { host, life: 0 }, mount).expect("the simulated disk works");
        previous
    }

    /// Exchanges the metadata log and the broker's metadata position between a host without a process and a volume.
    pub(super) fn exchange_metadata(&self, host: u32, other: &Volume) {
        let own = self.mount(host, self.empty_volume());
        let spare = self.directory.join("exchanged");
        for name in [METADATA_DIRECTORY, position::FILE_NAME] {
            let [first, second] = [&own, other].map(|it| it.0.join(DATA_DIRS[0]).join(name));
            for (from, to) in [(&first, &spare), (&second, &first), (&spare, &second)] {
                if from.exists() {
                    fs::rename(from, to).expect("the directory is ours");
                }
            }
        }
        self.mount(host, own);
    }

    /// Removes the journal of a stopped broker, and does what `ringlog log replay --skip-damage` does.
    pub(super) fn skip_lost_journal(&self, host: u32) {
        let volume = self.mount(host, self.empty_volume());
        let journal = volume.0.join(DATA_DIRS[0]).join(JOURNAL_FOLDER);
        if journal.exists() {
            fs::remove_dir_all(journal).expect("the directory is ours");
        }
        self.mount(host, volume);
        let data_dir = self.plan(host).data_dir;
        let skip = || replay(&[&data_dir], 1, OnDamage::Skip, |_, _| {});
        executor::within(Process { host, life: 0 }, skip).expect("the damage is skipped");
    }

    /// Removes all files of a segment between two others, on a stopped broker.
    pub(super) fn lose_segment(&self, host: u32, topic: &str) {
        let inner = |all: &[PathBuf]| random::between(1, all.len() as u64 - 2) as usize;
        self.remove_segment(host, topic, inner);
    }

    /// The same for the segment with this offset.
    pub(super) fn lose_segment_with(&self, host: u32, topic: &str, offset: i64) {
        let name = format!("{offset:020}");
        let has_begun = |it: &PathBuf| it.file_stem() <= Some(name.as_ref());
        self.remove_segment(host, topic, |all| all.partition_point(has_begun) - 1);
    }

    fn remove_segment(&self, host: u32, topic: &str, pick: impl FnOnce(&[PathBuf]) -> usize) {
        let volume = self.mount(host, self.empty_volume());
        let directory = volume.0.join(DATA_DIRS[0]).join(format!("{topic}-0"));
        let all = segments(&directory);
        let lost = &all[pick(&all)];
        for file in files(&directory, "") {
            if file.file_stem() == lost.file_stem() {
                fs::remove_file(file).expect("the directory is ours");
            }
        }
        self.mount(host, volume);
    }

    /// Removes the directory of a partition on a stopped broker.
    pub(super) fn lose_replica(&self, host: u32, topic: &str) {
        let volume = self.mount(host, self.empty_volume());
        let directory = volume.0.join(DATA_DIRS[0]).join(format!("{topic}-0"));
        fs::remove_dir_all(directory).expect("the directory is ours");
        self.mount(host, volume);
    }

    /// Formats a new data directory for a stopped broker, and moves only the directories of its partitions there.
    pub(super) fn move_partitions_by_hand(&self, host: u32) {
        let new = self.empty_volume();
        let old = self.mount(host, self.empty_volume());
        let [from, to] = [&old, &new].map(|it| it.0.join(DATA_DIRS[0]));
        let cluster = read_meta(&from)
            .ok()
            .flatten()
            .expect("an owner")
            .cluster_id;
        let id = TopicId(random::bytes());
        let meta = format!("version=1\nnode.id={host}\ncluster.id={cluster}\ndirectory.id={id}\n");
        fs::create_dir(&to).expect("there is room in memory");
        fs::write(to.join(META_PROPERTIES), meta).expect("there is room in memory");
        for entry in fs::read_dir(&from).expect("a directory") {
            let name = entry.expect("an entry").file_name();
            if name.to_string_lossy().ends_with("-0") {
                fs::rename(from.join(&name), to.join(&name)).expect("the directory is ours");
            }
        }
        self.mount(host, new);
    }

    /// Does what `ringlog quorum recover --yes` does on a stopped controller.
    pub(super) fn recover_quorum(&self, host: u32) {
        let plan = self.plan(host);
        executor::within(Process { host, life: 0 }, || {
            let meta = read_meta(&plan.data_dir).ok().flatten().expect("an owner");
            let folder = plan.data_dir.join(METADATA_DIRECTORY);
            let survivor = Survivor::read(&node::settings(host, &plan), &folder, &meta.cluster_id);
            let recovered = survivor.and_then(|it| it.recover(meta.directory_id.expect("an id")));
            recovered.unwrap_or_else(|why| panic!("cannot recover from controller {host}: {why}"));
        });
    }
}

fn copy_tree(from: &Path, to: &Path) {
    for entry in fs::read_dir(from).expect("a directory") {
        let entry = entry.expect("an entry");
        let target = to.join(entry.file_name());
        if entry.path().is_dir() {
            fs::create_dir(&target).expect("there is room in memory");
            copy_tree(&entry.path(), &target);
        } else {
            fs::copy(entry.path(), target).expect("there is room in memory");
        }
    }
}
