//! The folder with the journals of a data directory. While it exists, segments may lack acknowledged records, so no broker may open
//! the directory that cannot replay them. All functions here block.
//!
//! Kafka refuses the folder itself. Earlier releases of Ringlog ignore it, but refuse a `meta.properties` that repeats a line.
//! So that file has a mark meanwhile, which comes after the folder and goes before it.

use std::io;
use std::path::{Path, PathBuf};

use crate::io::files::{create_directory, remove_directory, replace, sync_directory};
use crate::io::fs::WriteFile;
use crate::log::files::{JOURNAL_FOLDER, JOURNAL_MARK, META_PROPERTIES};

/// Creates the folder, unless another core has done so. Returns its path.
pub fn create(data_dir: &Path) -> io::Result<PathBuf> {
    let (folder, meta) = (
        data_dir.join(JOURNAL_FOLDER),
        data_dir.join(META_PROPERTIES),
    );
    let text = std::fs::read_to_string(&meta)?;
    create_directory(&folder)?;
    match text.ends_with(JOURNAL_MARK) {
        true => sync_directory(data_dir)?, // The other core may not be that far yet.
        false => replace(&meta, (text + JOURNAL_MARK).as_bytes())?,
    }
    Ok(folder)
}

/// True if the data directory has the mark.
pub fn is_marked(data_dir: &Path) -> bool {
    std::fs::read_to_string(data_dir.join(META_PROPERTIES))
        .is_ok_and(|text| text.ends_with(JOURNAL_MARK))
}

/// Removes the folder and the mark, if the folder has no files. Returns false otherwise. This needs no disk space.
pub fn remove_if_empty(data_dir: &Path) -> io::Result<bool> {
    let folder = data_dir.join(JOURNAL_FOLDER);
    match std::fs::read_dir(&folder).map(|mut entries| entries.next()) {
        Ok(Some(_)) => return Ok(false),
        Ok(None) => sync_directory(&folder)?,
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        Err(error) => return Err(error),
    }
    if is_marked(data_dir) {
        let meta = WriteFile::open(&data_dir.join(META_PROPERTIES))?;
        meta.set_len(meta.len_bytes()? - JOURNAL_MARK.len() as u64)?;
        meta.sync_all()?;
    }
    remove_directory(&folder).map(|()| true)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::log::files::MetaProperties;

    #[test]
    fn the_directory_is_as_before_once_the_journals_are_gone() {
        let data = tempfile::tempdir().unwrap();
        let meta = data.path().join(META_PROPERTIES);
        let before = "cluster.id=c\r\nversion = 1\r\nnode.id=1";
        fs::write(&meta, before).unwrap();
        create(data.path()).unwrap();
        let journal = create(data.path()).unwrap().join("0-0.journal");
        fs::write(&journal, "").unwrap();
        assert!(!remove_if_empty(data.path()).unwrap());
        let marked = fs::read_to_string(&meta).unwrap();
        assert_eq!(marked.matches("\nversion").count(), 2);
        assert_eq!(
            MetaProperties::parse(&marked),
            MetaProperties::parse(before)
        );
        fs::remove_file(journal).unwrap();
        assert!(remove_if_empty(data.path()).unwrap());
        assert_eq!(fs::read_to_string(&meta).unwrap(), before);
        assert_eq!(fs::read_dir(data.path()).unwrap().count(), 1);
    }
}
