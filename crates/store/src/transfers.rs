//! Copies, verifies, loads and deletes the three objects of a segment.

use std::sync::{Arc, Mutex};

use bytes::{Bytes, BytesMut};
use futures_util::future::{join_all, try_join};
use object_store::MultipartUpload;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit};
use tokio::task::{JoinSet, spawn_blocking};

use crate::base::{Offset, lock};
use crate::failure::Failure;
use crate::io::direct_read::DirectFile;
use crate::limits::{CHORES_MAX, INDEX_LOADS_MAX, LOADS_MAX, PARTS_MAX, RETRIES_MAX};
use crate::log::Inheritance;
use crate::objects::Objects;
use crate::pace::Pace;
use crate::settings::RemoteSettings;
use crate::tier::SegmentError;
use crate::tier::indexes::Indexes;
use crate::tier::keys::{Keys, Listed, listed};
use crate::tier::layout::Layout;
use crate::tier::limits::{INDEXES_BYTES_MAX, MANIFEST_BYTES_MAX, PART_BYTES};
use crate::tier::manifest::{Manifest, complete_segment};
use crate::tier::packer::{Packer, Sources};
use crate::tier::segment::RemoteSegment;
use crate::tier::window::{Extent, Window};

type Result<T> = std::result::Result<T, Failure>;

/// The work of one thread.
pub(crate) struct Transfers {
    objects: Objects,
    settings: Arc<RemoteSettings>,
    loads: Semaphore,
    index_loads: Semaphore,
    parts: Arc<Semaphore>,
    /// The memory of parts that are sent. Each next part takes one, and the end of an upload frees the rest.
    spare: Arc<Mutex<Vec<BytesMut>>>,
    chores: Semaphore,
}

/// A part of the object `.log`, and the packer for the next one.
struct Part {
    bytes: Bytes,
    memory: OwnedSemaphorePermit,
    packer: Packer<DirectFile>,
}

impl Transfers {
    pub(crate) fn open(settings: &Arc<RemoteSettings>) -> Result<Transfers> {
        Ok(Transfers {
            objects: Objects::open(&settings.location, RETRIES_MAX)?,
            settings: settings.clone(),
            loads: Semaphore::new(LOADS_MAX),
            index_loads: Semaphore::new(INDEX_LOADS_MAX),
            parts: Arc::new(Semaphore::new(PARTS_MAX)),
            spare: Arc::default(),
            chores: Semaphore::new(CHORES_MAX),
        })
    }

    fn keys(&self, segment: &RemoteSegment) -> Result<Keys> {
        let keys = Keys::for_segment(segment, &self.settings.prefix);
        keys.map_err(Failure::damaged(&segment.id.0.to_string()))
    }

    /// Returns the size of all three objects.
    pub(crate) async fn copy(
        &self,
        file: DirectFile,
        sources: Sources,
        pace: &Pace,
    ) -> Result<u64> {
        let keys = self.keys(&sources.segment)?;
        let packer = Packer::new(file, sources, &self.settings);
        let first = self.next_part(packer, pace).await?;
        let packer = if first.packer.is_done() {
            self.objects.put(&keys.log, first.bytes).await?;
            drop(first.memory);
            first.packer
        } else {
            let mut upload = self.objects.begin_upload(&keys.log).await?;
            let sent = self.send_parts(&mut *upload, first, pace).await;
            lock(&self.spare).clear();
            if sent.is_err() {
                // Its parts cost money. If this fails too, only a lifecycle rule of the bucket removes them.
                let _ = upload.abort().await;
            }
            sent?
        };
        let described = packer.finish().map_err(Failure::unpackable)?;
        let small_bytes = described.indexes.len() + described.manifest.len();
        let indexes = self.objects.put(&keys.indexes, described.indexes.into());
        try_join(indexes, self.check_size(&keys.log, described.log_bytes)).await?;
        let manifest = described.manifest.into();
        self.objects.put(&keys.manifest, manifest).await?;
        Ok(described.log_bytes + small_bytes as u64)
    }

    async fn next_part(&self, mut packer: Packer<DirectFile>, pace: &Pace) -> Result<Part> {
        let memory = self.parts.clone().acquire_owned().await;
        let memory = memory.expect("nobody closes it");
        if let Some(spare) = lock(&self.spare).pop() {
            packer.reuse(spare);
        }
        let (bytes, packer) = beside(move || (packer.pack_part(PART_BYTES), packer)).await?;
        let bytes = bytes.map_err(Failure::unpackable)?;
        pace.wait(bytes.len() as u64).await;
        Ok(Part {
            bytes,
            memory,
            packer,
        })
    }

    async fn send_parts(
        &self,
        upload: &mut dyn MultipartUpload,
        mut part: Part,
        pace: &Pace,
    ) -> Result<Packer<DirectFile>> {
        let mut sending = JoinSet::new();
        let outcome = |joined: std::result::Result<object_store::Result<()>, _>| match joined {
            Ok(sent) => sent.map_err(|why| Failure::unavailable(&why)),
            Err(why) => Err(Failure::unavailable(&why)),
        };
        let packer = loop {
            let sent = upload.put_part(part.bytes.clone().into());
            let (bytes, memory, spare) = (part.bytes, part.memory, self.spare.clone());
            sending.spawn(async move {
                let sent = sent.await;
                lock(&spare).extend(bytes.try_into_mut().ok());
                drop(memory);
                sent
            });
            std::iter::from_fn(|| sending.try_join_next()).try_for_each(outcome)?;
            if part.packer.is_done() {
                break part.packer;
            }
            part = self.next_part(part.packer, pace).await?;
        };
        while let Some(joined) = sending.join_next().await {
            outcome(joined)?;
        }
        let completed = upload.complete().await;
        completed.map_err(|why| Failure::unavailable(&why))?;
        Ok(packer)
    }

    async fn check_size(&self, key: &str, expected: u64) -> Result<()> {
        match self.objects.size(key).await? {
            size if size == expected => Ok(()),
            size => Err(Failure::damaged(key)(SegmentError::Size { size, expected })),
        }
    }

    async fn manifest(&self, keys: &Keys) -> Result<Manifest> {
        let text = self.objects.get(&keys.manifest, 0..MANIFEST_BYTES_MAX);
        Manifest::decode(&text.await?).map_err(Failure::damaged(&keys.manifest))
    }

    pub(crate) async fn topics(&self) -> Result<Vec<String>> {
        self.objects.folders(&self.settings.prefix).await
    }

    pub(crate) async fn list(&self, folder: &str) -> Result<Vec<Listed>> {
        let (_turn, prefix) = (turn(&self.chores).await, &self.settings.prefix);
        let keys = self.objects.list(&format!("{prefix}{folder}/")).await?;
        Ok(listed(keys.iter().filter_map(|it| it.strip_prefix(prefix))))
    }

    pub(crate) async fn describe(&self, listed: &RemoteSegment) -> Result<RemoteSegment> {
        let (_turn, key) = (turn(&self.chores).await, self.keys(listed)?.manifest);
        let text = self.objects.get(&key, 0..MANIFEST_BYTES_MAX).await?;
        complete_segment(listed, &text).map_err(Failure::damaged(&key))
    }

    /// Checks that this node can read the segment's manifest, that the other objects are whole, and that the indexes match their
    /// checksum.
    pub(crate) async fn verify(&self, segment: &RemoteSegment) -> Result<()> {
        let (_turn, keys) = (turn(&self.chores).await, self.keys(segment)?);
        let manifest = self.manifest(&keys).await?;
        let indexes = self.check_indexes(&keys.indexes, &manifest);
        try_join(indexes, self.check_size(&keys.log, manifest.log_bytes())).await?;
        Ok(())
    }

    pub(crate) async fn check_exists(&self, segment: &RemoteSegment) -> Result<()> {
        let (_turn, keys) = (turn(&self.chores).await, self.keys(segment)?);
        // Unlike a HEAD request, this gets the store's explanation if it fails.
        let manifest = self.objects.get(&keys.manifest, 0..MANIFEST_BYTES_MAX);
        manifest.await?;
        self.objects.size(&keys.log).await.map(drop)
    }

    async fn check_indexes(&self, key: &str, manifest: &Manifest) -> Result<()> {
        if manifest.indexes_checksum.is_none() {
            return self.check_size(key, manifest.indexes_bytes()).await;
        }
        let _turn = turn(&self.index_loads).await;
        let joined = self.objects.get(key, 0..INDEXES_BYTES_MAX).await?;
        let checked = Indexes::from_object(manifest, &joined);
        checked.map(drop).map_err(Failure::damaged(key))
    }

    async fn with_indexes<T>(
        &self,
        segment: &RemoteSegment,
        read: impl FnOnce(Manifest, &[u8]) -> std::result::Result<T, SegmentError>,
    ) -> Result<T> {
        let (_turn, keys) = (turn(&self.index_loads).await, self.keys(segment)?);
        let joined = self.objects.get(&keys.indexes, 0..INDEXES_BYTES_MAX);
        let (manifest, joined) = try_join(self.manifest(&keys), joined).await?;
        read(manifest, &joined).map_err(Failure::damaged(&keys.indexes))
    }

    pub(crate) async fn layout(&self, segment: &RemoteSegment) -> Result<Layout> {
        let read = |manifest, joined: &[u8]| Layout::new(segment, manifest, joined);
        self.with_indexes(segment, read).await
    }

    pub(crate) async fn inheritance(
        &self,
        segment: &RemoteSegment,
        log_start: Offset,
    ) -> Result<Inheritance> {
        let read = |manifest, joined: &[u8]| {
            Indexes::from_object(&manifest, joined)?.read_inheritance(segment, log_start)
        };
        self.with_indexes(segment, read).await
    }

    pub(crate) async fn window(
        &self,
        segment: &RemoteSegment,
        extent: Extent,
        pace: &Pace,
    ) -> Result<Window> {
        let (_turn, key) = (turn(&self.loads).await, self.keys(segment)?.log);
        let range = extent.stored.clone();
        pace.wait(range.end - range.start).await;
        let stored = self.objects.get(&key, range).await?;
        let window = if extent.is_compressed() {
            beside(move || Window::from_stored(&extent, stored)).await?
        } else {
            Window::from_stored(&extent, stored)
        };
        window.map_err(Failure::damaged(&key))
    }

    /// The result for each segment. After a failure, those that have not begun are left for the next attempt.
    pub(crate) async fn delete(&self, segments: &[Arc<RemoteSegment>]) -> Vec<Result<()>> {
        let failure = std::sync::OnceLock::<Failure>::new();
        let delete = async |segment: &Arc<RemoteSegment>| {
            let (_turn, keys) = (turn(&self.chores).await, self.keys(segment)?);
            failure.get().cloned().map_or(Ok(()), Err)?;
            for key in [&keys.manifest, &keys.log, &keys.indexes] {
                let deleted = self.objects.delete(key).await;
                deleted.map_err(|why| failure.get_or_init(|| why).clone())?;
            }
            Ok(())
        };
        let mut deletions = Vec::new();
        for segment in segments {
            deletions.push(delete(segment));
        }
        join_all(deletions).await
    }
}

async fn turn(turns: &Semaphore) -> SemaphorePermit<'_> {
    turns.acquire().await.expect("nobody closes it")
}

/// Runs a job that blocks or computes, while other transfers go on.
async fn beside<T: Send + 'static>(job: impl FnOnce() -> T + Send + 'static) -> Result<T> {
    if cfg!(feature = "sim") {
        return Ok(job());
    }
    let done = spawn_blocking(job).await;
    done.map_err(|why| Failure::unavailable(&why))
}
