//! The folder with the journals of a data directory. While it exists, segments may lack acknowledged records, so no broker may open
//! the directory that cannot replay them. All functions here block.
//!
//! Kafka refuses the folder itself. Earlier releases of Ringlog ignore it, but refuse a `meta.properties` that repeats a line.
//! So that file has a mark meanwhile, which comes after the folder and goes before it.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use crate::base::{PartitionIndex, TopicPartition};
use crate::io::files::{create_directory, remove_directory, replace, sync_directory};
use crate::io::fs::WriteFile;
use crate::log::files::{
    JOURNAL_FOLDER, JOURNAL_MARK_COMMENT, JOURNAL_SUFFIX, META_PROPERTIES, parse_uuid,
};

/// The start of the name of a file with the entries of one partition, which a replay could not write.
const LEFT_PREFIX: &str = "left.";

fn mark() -> String {
    format!("\n{JOURNAL_MARK_COMMENT}\nversion=1\n")
}

/// Creates the folder, unless another core has done so. Returns its path.
pub fn create(data_dir: &Path) -> io::Result<PathBuf> {
    let (folder, meta) = (
        data_dir.join(JOURNAL_FOLDER),
        data_dir.join(META_PROPERTIES),
    );
    let text = std::fs::read_to_string(&meta)?;
    create_directory(&folder)?;
    match text.contains(&mark()) {
        true => sync_directory(data_dir)?, // The other core may not be that far yet.
        false => replace(&meta, (text + &mark()).as_bytes())?,
    }
    Ok(folder)
}

/// True if the data directory has the mark. A new one does not: its file is a copy of another one's, without the id.
pub fn is_marked(data_dir: &Path) -> bool {
    let text = std::fs::read_to_string(data_dir.join(META_PROPERTIES));
    text.is_ok_and(|text| text.contains(JOURNAL_MARK_COMMENT) && text.contains("directory.id"))
}

/// Removes the folder and the mark, if the folder has no files. Returns false otherwise. Files that were removed from it stay away.
pub fn remove_if_empty(data_dir: &Path) -> io::Result<bool> {
    let folder = data_dir.join(JOURNAL_FOLDER);
    match std::fs::read_dir(&folder).map(|mut entries| entries.next()) {
        Ok(Some(_)) => return sync_directory(&folder).map(|()| false),
        Ok(None) => sync_directory(&folder)?,
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        Err(error) => return Err(error),
    }
    if is_marked(data_dir) {
        unmark(&data_dir.join(META_PROPERTIES))?;
    }
    remove_directory(&folder).map(|()| true)
}

/// This needs no disk space, unless somebody has edited the file.
fn unmark(meta: &Path) -> io::Result<()> {
    let text = std::fs::read_to_string(meta)?;
    if let Some(before) = text
        .strip_suffix(&mark())
        .filter(|it| !it.contains(JOURNAL_MARK_COMMENT))
    {
        let file = WriteFile::open(meta)?;
        file.set_len(before.len() as u64)?;
        return file.sync_all();
    }
    let mut has_version = false;
    let lines = text.split_inclusive('\n').filter(|line| {
        let is_version = line.split('=').next().map(str::trim) == Some("version");
        let is_repeated = is_version && std::mem::replace(&mut has_version, true);
        !is_repeated && !line.contains(JOURNAL_MARK_COMMENT)
    });
    replace(meta, lines.collect::<String>().as_bytes())
}

/// The file for the entries of a partition that a replay could not write. The partition is offline until a later one can.
pub fn left_file(data_dir: &Path, id: TopicPartition) -> PathBuf {
    let name = format!("{LEFT_PREFIX}{}.{}{JOURNAL_SUFFIX}", id.topic, id.partition);
    data_dir.join(JOURNAL_FOLDER).join(name)
}

/// The partitions with such a file.
pub fn left(data_dir: &Path) -> BTreeSet<TopicPartition> {
    let parse = |entry: std::fs::DirEntry| {
        let name = entry.file_name().into_string().ok()?;
        let name = name
            .strip_prefix(LEFT_PREFIX)?
            .strip_suffix(JOURNAL_SUFFIX)?;
        let (topic, partition) = name.split_once('.')?;
        Some(TopicPartition {
            topic: parse_uuid(topic)?,
            partition: PartitionIndex(partition.parse().ok()?),
        })
    };
    let entries = std::fs::read_dir(data_dir.join(JOURNAL_FOLDER));
    entries
        .into_iter()
        .flatten()
        .flatten()
        .filter_map(parse)
        .collect()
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
        let before =
            "cluster.id=c\r\nversion = 1\r\nnode.id=1\r\ndirectory.id=AAAAAAAAAAAAAAAAAAAAAQ";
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

        create(data.path()).unwrap();
        let edited = fs::read_to_string(&meta).unwrap() + "# A note.\n";
        fs::write(&meta, edited).unwrap();
        assert!(remove_if_empty(data.path()).unwrap());
        assert_eq!(
            fs::read_to_string(&meta).unwrap(),
            format!("{before}\n# A note.\n")
        );
    }
}
