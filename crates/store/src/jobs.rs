//! The jobs of the store. Readers have a thread of their own, so they never wait behind a copy.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;

use tokio::task::spawn_blocking;

use crate::base::Offset;
use crate::failure::Failure;
use crate::identity::DirectoryIdentity;
use crate::io::direct_read::DirectFile;
use crate::lane::Lane;
use crate::limits::COPY_NICE;
use crate::log::Inheritance;
use crate::pace::Pace;
use crate::settings::{Location, RemoteSettings};
use crate::tier::keys::Listed;
use crate::tier::layout::Layout;
use crate::tier::packer::Sources;
use crate::tier::segment::RemoteSegment;
use crate::tier::window::{Extent, Window};

/// Takes the result of a job, on a thread of the store.
pub type Reply<T> = Box<dyn FnOnce(T) + Send>;

type Outcome<T> = Reply<Result<T, Failure>>;

/// Each job returns at once. Its caller bounds their number.
pub struct Store {
    reads: Lane,
    copies: Lane,
    read_pace: Arc<Pace>,
    copy_pace: Arc<Pace>,
    /// `None` for a bucket.
    directory: Option<PathBuf>,
}

impl Store {
    /// Asks no server, so a broker starts while its store is away.
    pub fn start(settings: &Arc<RemoteSettings>) -> Result<Store, Failure> {
        let mut directory = None;
        if let Location::Directory(root) = &settings.location {
            fs::create_dir_all(root).map_err(|why| Failure::unavailable(&why))?;
            directory = Some(root.into());
        }
        Ok(Store {
            reads: Lane::start("remote-read", 0, settings)?,
            copies: Lane::start("remote-copy", COPY_NICE, settings)?,
            read_pace: Arc::new(Pace::unlimited()),
            copy_pace: Arc::new(Pace::unlimited()),
            directory,
        })
    }

    /// The node's quotas, in bytes per second. They also count for the jobs that have begun.
    pub fn set_rates(&self, of_reads: u64, of_copies: u64) {
        self.read_pace.set(of_reads);
        self.copy_pace.set(of_copies);
    }

    /// Replies with the directory that the store's path leads to now. `None` for a bucket.
    #[doc(hidden)]
    pub fn identify(&self, reply: Outcome<Option<DirectoryIdentity>>) {
        let Some(path) = self.directory.clone() else {
            return reply(Ok(None));
        };
        let identify = move || {
            DirectoryIdentity::of(&path).map(Some).map_err(|why| {
                let path = path.display();
                Failure::Unavailable(format!("cannot use the directory {path}: {why}: mount it, or create it if it is lost for good"))
            })
        };
        (self.copies).run(reply, |_| async move {
            let found = spawn_blocking(identify).await;
            found.map_err(|why| Failure::unavailable(&why))?
        });
    }

    /// Replies with the size of the objects.
    pub fn copy(&self, file: DirectFile, sources: Sources, reply: Outcome<u64>) {
        let pace = self.copy_pace.clone();
        (self.copies).run(
            reply,
            |it| async move { it.copy(file, sources, &pace).await },
        );
    }

    pub fn verify(&self, segment: Arc<RemoteSegment>, reply: Outcome<()>) {
        (self.copies).run(reply, |it| async move { it.verify(&segment).await });
    }

    /// Checks that the segment's manifest and records exist, without downloading its indexes.
    #[doc(hidden)]
    pub fn check_exists(&self, segment: Arc<RemoteSegment>, reply: Outcome<()>) {
        (self.copies).run(reply, |it| async move { it.check_exists(&segment).await });
    }

    /// Replies with the folders after the prefix.
    pub fn topics(&self, reply: Outcome<Vec<String>>) {
        (self.copies).run(reply, |it| async move { it.topics().await });
    }

    /// Replies with the segments in the folder of a topic or of a partition.
    pub fn list(&self, folder: String, reply: Outcome<Vec<Listed>>) {
        (self.copies).run(reply, |it| async move { it.list(&folder).await });
    }

    /// Replies with all that the manifest says of a listed segment.
    pub fn describe(&self, listed: Arc<RemoteSegment>, reply: Outcome<RemoteSegment>) {
        (self.copies).run(reply, |it| async move { it.describe(&listed).await });
    }

    pub fn delete(
        &self,
        segments: Vec<Arc<RemoteSegment>>,
        reply: Reply<Vec<Result<(), Failure>>>,
    ) {
        (self.copies).run(reply, |it| async move { it.delete(&segments).await });
    }

    pub fn layout(&self, segment: Arc<RemoteSegment>, reply: Outcome<Layout>) {
        (self.reads).run(reply, |it| async move { it.layout(&segment).await });
    }

    pub fn window(&self, segment: Arc<RemoteSegment>, extent: Extent, reply: Outcome<Window>) {
        let pace = self.read_pace.clone();
        (self.reads).run(reply, |it| async move {
            it.window(&segment, extent, &pace).await
        });
    }

    pub fn inheritance(
        &self,
        segment: Arc<RemoteSegment>,
        log_start: Offset,
        reply: Outcome<Inheritance>,
    ) {
        (self.reads).run(reply, |it| async move {
            it.inheritance(&segment, log_start).await
        });
    }
}
