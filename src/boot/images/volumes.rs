//! The place of the data, among the volumes that people mount into the other images.

use std::fs;
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use super::bitnami;
use super::draft::{DEFAULT, Draft, SETTINGS};
use super::error::ImageError;
use crate::base::mounts::Mount;
use crate::boot::BootError;
use crate::boot::data_dir::DataDirError;
use crate::boot::environment::IMAGE_ROOT;
use crate::io::files::effective_user;
use crate::log::files::META_PROPERTIES;
use crate::metadata::config::BrokerConfig;

const OWN_DATA: &str = "/var/lib/ringlog/data";

/// The data of Confluent's image, of Bitnami's, and of Apache's with and without own settings.
const OTHERS_DATA: [&str; 4] = [
    "/var/lib/kafka/data",
    "/bitnami/kafka/data",
    "/tmp/kafka-logs",
    "/tmp/kraft-combined-logs",
];

/// Without a setting, the data stays where it is. A new cluster goes into the volume that a person has mounted for it.
pub(super) fn place_data(draft: &mut Draft, is_stand_in: bool) -> Result<(), ImageError> {
    // This is Bitnami's older name.
    if let Some(old) = draft.variable("KAFKA_LOGS_DIRS").filter(|_| is_stand_in) {
        draft.fill("KAFKA_LOGS_DIRS", "log.dirs", old);
    }
    // Ringlog's own file has `log.dirs`, which overrides `log.dir`.
    let single = draft.setting("log.dir").filter(|_| is_stand_in);
    if let Some(given) = draft.setting("log.dirs").or(single).map(directories) {
        warn_if_in_no_volume(draft, &given[0]);
        return check_beginning(draft, &given, is_stand_in);
    }
    let chosen = choose(draft, is_stand_in)?;
    if is_stand_in || chosen != draft.path(OWN_DATA) {
        draft.set(DEFAULT, "log.dirs", chosen.display().to_string());
    }
    Ok(())
}

/// True if a value of `log.dirs` names a directory that [`place_data`] has neither chosen nor examined.
pub(super) fn overlooks(draft: &Draft, list: &str) -> bool {
    let chosen = directories(draft.setting("log.dirs").unwrap_or(OWN_DATA));
    let is_examined = |path: &PathBuf| OTHERS_DATA.iter().any(|it| Path::new(it) == path);
    let mut all = directories(list).into_iter();
    all.any(|it| !chosen.contains(&it) && !is_examined(&it))
}

/// True if the node has started before. Call this after [`place_data`]. `flag` is the value of `--data-dir`, and
/// `has_defaults` is true if the node reads the image's own file of settings.
pub(super) fn node_has_data(draft: &Draft, flag: Option<&Path>, has_defaults: bool) -> bool {
    let given = draft.setting("log.dirs").or(draft.setting("log.dir"));
    let all = match (flag, given) {
        (Some(directory), _) => vec![directory.to_owned()],
        (None, Some(list)) => directories(list),
        (None, None) if has_defaults => vec![draft.path(OWN_DATA)],
        (None, None) => directories(&BrokerConfig::default().log_dirs.join(",")),
    };
    all.iter().any(|it| has_data(it))
}

fn warn_if_in_no_volume(draft: &mut Draft, given: &Path) {
    let mounts = mounts(draft);
    let is_mounted = |path: &Path| mounts.iter().any(|it| path.starts_with(it));
    let others = OTHERS_DATA.map(|it| draft.path(it));
    let unused = others.iter().find(|it| has_data(it) || is_mounted(it));
    if let Some(unused) = unused.filter(|_| !is_mounted(given)) {
        draft.warn(format!(
            "log.dirs has {}, which is not on a volume, so its data is lost when the container is removed: to keep it, set \
             RINGLOG_LOG_DIRS={}",
            given.display(),
            unused.display()
        ));
    }
}

/// The directory for a broker whose settings name none.
fn choose(draft: &mut Draft, is_stand_in: bool) -> Result<PathBuf, ImageError> {
    let others = OTHERS_DATA.map(|it| draft.path(it));
    let mounts = mounts(draft);
    let is_mounted = |path: &&PathBuf| mounts.iter().any(|it| path.starts_with(it));
    let own = draft.path(OWN_DATA);
    // This is `log.dir` for Apache's image, but the folder of log messages for others.
    let named = draft
        .variable("KAFKA_LOG_DIR")
        .filter(|_| is_stand_in)
        .map(PathBuf::from);
    let (messages, named): (Vec<_>, Vec<_>) =
        named.into_iter().partition(|it| is_for_messages(draft, it));
    let mut candidates: Vec<&PathBuf> = others.iter().chain(&named).collect();
    if bitnami::is_meant(draft) {
        candidates.sort_by_key(|it| !it.starts_with(draft.path("/bitnami")));
    }
    let mut filled: Vec<&PathBuf> = candidates
        .iter()
        .copied()
        .filter(|it| has_data(it))
        .collect();
    filled.dedup();
    // People mount /tmp for scratch files, and do not keep it.
    let scratch = draft.path("/tmp");
    let is_in_volume = |path: &&PathBuf| {
        mounts
            .iter()
            .any(|it| *it != scratch && path.starts_with(it))
    };
    let volume = candidates.into_iter().find(is_in_volume);
    let in_own_volume = data_in_own_volume(draft);
    let chosen = match filled[..] {
        _ if has_data(&own) => {
            if let Some(unused) = filled.first().copied().or(volume) {
                draft.warn(format!(
                    "{} is not in use, because {} has data: to change that, set KAFKA_LOG_DIRS",
                    unused.display(),
                    own.display()
                ));
            }
            &own
        }
        [first, second, ..] => {
            return Err(ImageError::TwoDataDirectories {
                first: first.clone(),
                second: second.clone(),
            });
        }
        [only] => only,
        [] if is_stand_in && in_own_volume.is_none() => {
            // With `user:` in a Compose file, only the folders of the other images are open to the broker.
            volume.unwrap_or(if is_ours(&own) { &own } else { &others[0] })
        }
        [] => &own,
    };
    if !has_data(chosen) {
        let in_scratch = others.iter().find(is_mounted).filter(|_| is_stand_in);
        let unused = in_own_volume.as_ref().or(volume).or(in_scratch);
        let unused = unused.or(messages.iter().find(is_mounted));
        if let Some(unused) = unused.filter(|it| *it != chosen) {
            draft.warn(format!(
                "the new cluster has its data in {}, and {1} is not in use: to change that, set KAFKA_LOG_DIRS={1}",
                chosen.display(),
                unused.display()
            ));
        }
    }
    Ok(chosen.clone())
}

/// True if the folder in `KAFKA_LOG_DIR` is that of the log messages, as it is for Bitnami's image.
fn is_for_messages(draft: &Draft, folder: &Path) -> bool {
    let mut files = folder.read_dir().into_iter().flatten().flatten();
    let mut usual = ["/var/log", "/opt/bitnami"].into_iter();
    !has_data(folder)
        && (bitnami::is_meant(draft) && !draft.is_for_apache_or_confluent()
            || usual.any(|it| folder.starts_with(draft.path(it)))
            || files.any(|it| it.path().extension().is_some_and(|end| end == "log")))
}

fn directories(list: &str) -> Vec<PathBuf> {
    list.split(',').map(|it| it.trim().into()).collect()
}

/// A setting may lead to an empty directory while a known one has data. That is a mistake if the old image has used the latter.
fn check_beginning(
    draft: &mut Draft,
    given: &[PathBuf],
    is_stand_in: bool,
) -> Result<(), ImageError> {
    if given.iter().any(|it| has_data(it)) {
        return Ok(());
    }
    let empty = given[0].display();
    let old = old_images_directories(draft)
        .into_iter()
        .filter(|_| is_stand_in);
    if let Some(old) = old.chain(earlier_directory(draft)).find(|it| has_data(it)) {
        return Err(ImageError::DataElsewhere {
            empty: given[0].clone(),
            old,
        });
    }
    let mut others = OTHERS_DATA.into_iter().map(|it| draft.path(it));
    if let Some(unused) = others
        .find(|it| has_data(it))
        .or_else(|| data_in_own_volume(draft))
    {
        draft.warn(format!(
            "a new cluster is created in {empty}, although {0} has data: to use that data, set RINGLOG_LOG_DIRS={0}",
            unused.display()
        ));
    }
    Ok(())
}

/// Earlier images of Ringlog read only these variables, and otherwise use their own volume.
fn earlier_directory(draft: &Draft) -> Option<PathBuf> {
    let mut names = ["RINGLOG_LOG_DIRS", "KAFKA_LOG_DIRS"].into_iter();
    let is_unnamed = names.all(|it| draft.variable(it).is_none());
    is_unnamed.then(|| draft.path(OWN_DATA))
}

/// Where the old image may have put the data. Each image reads fewer variables than Ringlog, or ranks them differently.
fn old_images_directories(draft: &Draft) -> Vec<PathBuf> {
    if draft.variable("RINGLOG_LOG_DIRS").is_some() {
        return Vec::new();
    }
    let written = draft.written("log.dirs").or(draft.written("log.dir"));
    // Bitnami's image ignores all variables beside a mounted file. Otherwise, it prefers these names to KAFKA_CFG_LOG_DIRS.
    let named = draft
        .variable("KAFKA_LOG_DIRS")
        .or(draft.variable("KAFKA_LOGS_DIRS"));
    let named = named.filter(|_| bitnami::find(draft, SETTINGS).is_none());
    if let Some(list) = named.as_deref().or(written) {
        return directories(list);
    }
    // The other two ignore KAFKA_CFG_LOG_DIRS. The default of `log.dirs` overrides `log.dir`.
    let has_bitnamis = draft.variable("KAFKA_CFG_LOG_DIRS").is_some();
    let is_possible = |path: &&str| {
        !has_bitnamis || draft.is_for_apache_or_confluent() && !path.starts_with("/bitnami")
    };
    let defaults = OTHERS_DATA.into_iter().filter(is_possible);
    defaults.map(|it| draft.path(it)).collect()
}

/// The data in Ringlog's own volume, or in one of its folders.
fn data_in_own_volume(draft: &Draft) -> Option<PathBuf> {
    let volume = draft.path(OWN_DATA).parent()?.to_owned();
    let folders = volume.read_dir().ok()?.flatten().map(|it| it.path());
    let mut all = [volume].into_iter().chain(folders);
    all.find(|it| it.join(META_PROPERTIES).exists())
}

/// A directory that the broker may not look into counts, so that no new cluster begins beside it.
fn has_data(directory: &Path) -> bool {
    let found = fs::metadata(directory.join(META_PROPERTIES));
    found.map_or_else(|why| why.kind() == ErrorKind::PermissionDenied, |_| true)
}

fn is_ours(directory: &Path) -> bool {
    let (user, owner) = (effective_user(), fs::metadata(directory).map(|it| it.uid()));
    user == 0 || owner.ok().is_none_or(|it| it == user)
}

/// The mount points, except for the root, and for /tmp in memory, as read-only containers have it.
fn mounts(draft: &Draft) -> Vec<PathBuf> {
    let table = fs::read_to_string(draft.path("/proc/self/mountinfo")).unwrap_or_default();
    let is_scratch = |it: &Mount| it.point == "/tmp" && it.kind == "tmpfs";
    let volumes = Mount::all(&table).filter(|it| it.point != "/" && !is_scratch(it));
    volumes.map(|it| draft.path(&it.point)).collect()
}

/// The cure for a volume that belongs to the user of another image.
pub(super) fn advice(error: &BootError) -> Option<String> {
    std::env::var_os(IMAGE_ROOT)?;
    let BootError::DataDir(DataDirError::Unusable { path, why }) = error else {
        return None;
    };
    let paths = [path.join(META_PROPERTIES)].into_iter();
    let mut paths = paths.chain(path.ancestors().map(Path::to_owned));
    let found = paths.find_map(|it| fs::metadata(it).ok())?;
    let (user, group) = (found.uid(), found.gid());
    (why.kind() == ErrorKind::PermissionDenied).then(|| {
        format!(
            "the volume belongs to the user {user}: start the container as that user, with `user: \"{user}:{group}\"` in Compose \
             or with --user {user}:{group}"
        )
    })
}
