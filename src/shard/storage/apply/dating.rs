//! Reads the timestamps of a segment's records before retention deletes it; see [`Dating`].

use std::rc::Rc;

use crate::io::blocking;
use crate::io::segment_file::SegmentFile;
use crate::log::Dating;
use crate::log::files::FileKind;
use crate::shard::calls::spawn;
use crate::shard::hosted::{Hosted, retention_time};
use crate::shard::storage::Storage;
use crate::shard::storage::open_files::segment_path;

impl Storage {
    /// Only carries out a search.
    pub(crate) async fn dated(hosted: &Hosted, dating: Dating) -> Option<Dating> {
        read(hosted, dating, hosted.replacements()).await
    }

    /// Carries out a search, and lets retention go on.
    pub(crate) fn date(self: &Rc<Self>, hosted: &Rc<Hosted>, dating: Dating) {
        let (storage, hosted) = (self.clone(), hosted.clone());
        let changes = hosted.replacements();
        spawn(async move {
            let result = read(&hosted, dating, changes).await;
            hosted.state.borrow_mut().on_dated(result.unwrap_or(dating));
            if !hosted.is_compacting() {
                storage.change(&hosted, |state, out| {
                    state.retention(retention_time(state), out)
                });
            }
        });
    }
}

/// `None` if the files have changed meanwhile.
async fn read(hosted: &Hosted, mut dating: Dating, changes: u32) -> Option<Dating> {
    while !dating.is_complete() {
        let path = segment_path(&hosted.directory(), dating.segment, FileKind::Log);
        // Each step opens the file, so that thousands of waiting partitions need no descriptors.
        let step = blocking::background(move || {
            dating.read_on(&SegmentFile::open(&path)?);
            Ok(dating)
        });
        match step.await {
            Ok(further) => dating = further,
            Err(_) => dating.give_up(),
        }
        if hosted.is_closed() || hosted.replacements() != changes {
            return None;
        }
    }
    Some(dating)
}
