//! The files of settings and secrets that people mount into the other images.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use super::draft::{DEFAULT, Draft, JAVA_OPTIONS, SETTINGS, protocol, read_file};
use super::error::ImageError;
use super::{bitnami, volumes};
use crate::boot::config::Flags;
use crate::metadata::config::near_misses::protects;
use crate::metadata::config::{SecurityProtocol, listener_names};

const DEFAULT_FILE: &str = include_str!("../../../packaging/container/server.properties");

/// Apache's image copies the files of the first folder into the second one.
const APACHES_FOLDERS: [&str; 2] = ["/mnt/shared/config", "/opt/kafka/config"];

/// Apache's image reads this file if it has neither a mounted one nor a variable with a setting.
const APACHES_DEFAULTS: &str = "/etc/kafka/docker";

/// The further folders into which people mount a server.properties. Whether the old image has read it depends on its version
/// and its command.
const OTHER_FOLDERS: [&str; 6] = [
    "/etc/kafka",
    "/etc/kafka/kraft",
    "/opt/bitnami/kafka/conf",
    "/opt/bitnami/kafka/config/kraft",
    "/opt/kafka/config",
    "/opt/kafka/config/kraft",
];

/// True in Ringlog's image, unless a person has replaced its file of settings.
pub(super) fn has_default_file(draft: &Draft, flags: &Flags) -> bool {
    let is_default = |path: &Path| fs::read(path).is_ok_and(|it| it == DEFAULT_FILE.as_bytes());
    let file = flags.config.as_deref().filter(|it| it.is_file());
    draft.is_in_image() && file.is_some_and(is_default)
}

pub(super) fn settings(draft: &Draft) -> Option<PathBuf> {
    let mut variables = draft.environment().variables.into_iter();
    let has_variables = variables.any(|it| it.variable.starts_with("KAFKA_"));
    let found = settings_in(draft, APACHES_FOLDERS[0]);
    let found = found.or_else(|| bitnami::find(draft, SETTINGS));
    found.or_else(|| settings_in(draft, APACHES_DEFAULTS).filter(|_| !has_variables))
}

pub(super) fn has_apaches_file(draft: &Draft) -> bool {
    settings_in(draft, APACHES_FOLDERS[0]).is_some()
}

fn settings_in(draft: &Draft, folder: &str) -> Option<PathBuf> {
    Some(draft.path(folder).join(SETTINGS)).filter(|it| it.is_file())
}

/// Fails if a file that is not read has a protection, or a place for the data, that the settings in effect lack. `names_data` is
/// true if a person has chosen the place of the data elsewhere.
pub(super) fn check_unread_settings(
    draft: &mut Draft,
    read: Option<&Path>,
    names_data: bool,
) -> Result<(), ImageError> {
    let folders = OTHER_FOLDERS.into_iter().chain([APACHES_DEFAULTS]);
    let files = folders.filter_map(|folder| settings_in(draft, folder));
    let files = Vec::from_iter(files.chain(bitnami::find(draft, SETTINGS)));
    let wanted = format!("{}/{SETTINGS}", APACHES_FOLDERS[0]);
    for path in files.into_iter().filter(|it| Some(it.as_path()) != read) {
        let lost = match read_file(&path) {
            Some(file) => lost_setting(draft, &file, names_data),
            None => Some("unreadable settings".to_owned()),
        };
        if let Some(lost) = lost {
            return Err(ImageError::UnreadSettings { path, lost, wanted });
        }
        draft.warn(format!(
            "{} is not read: to use it, mount it as {wanted}",
            path.display()
        ));
    }
    Ok(())
}

fn lost_setting(
    draft: &Draft,
    file: &BTreeMap<String, String>,
    names_data: bool,
) -> Option<String> {
    const LISTENERS: &str = "listeners";
    const PROTOCOLS: &str = "listener.security.protocol.map";
    let written = |name: &str| file.get(name).map_or("", |it| it.trim());
    let protections = [SecurityProtocol::has_tls, SecurityProtocol::has_logins];
    for listener in listener_names(written(LISTENERS)) {
        let protocol = protocol(written(PROTOCOLS), listener);
        let mut asked = protections
            .into_iter()
            .filter(|has| protocol.is_some_and(has));
        if asked.any(|has| {
            !draft
                .listeners(has)
                .contains(&listener.to_ascii_uppercase())
        }) {
            return Some(format!("protected listener {listener}"));
        }
    }
    let is_lost = |name: &&String| {
        let in_effect = match name.as_str() {
            // Kafka's sample files name protocols that no listener uses.
            LISTENERS | PROTOCOLS => return false,
            "controller.quorum.voters" => draft
                .setting(name)
                .or(draft.setting("controller.quorum.bootstrap.servers")),
            _ => draft.setting(name),
        };
        protects(name, written(name)) && !protects(name, in_effect.unwrap_or_default())
    };
    let is_elsewhere = |name: &&str| !names_data && volumes::overlooks(draft, written(name));
    let place = ["log.dirs", "log.dir"]
        .into_iter()
        .find(|it| !written(it).is_empty());
    let lost = file.keys().find(is_lost).map(String::as_str);
    lost.or(place.filter(is_elsewhere)).map(str::to_owned)
}

/// The image for which the variables were written has ignored such a file, so it may be a leftover.
pub(super) fn warn_of_other_images_settings(draft: &mut Draft, read: &Path) {
    let other = match (bitnami::is_meant(draft), draft.is_for_apache_or_confluent()) {
        (true, false) if bitnami::find(draft, SETTINGS).as_deref() != Some(read) => {
            settings_in(draft, APACHES_FOLDERS[0])
        }
        (false, true) => bitnami::find(draft, SETTINGS),
        _ => None,
    };
    if other.as_deref() == Some(read) {
        draft.warn(format!(
            "{} is read, but the variables are for an image that ignores it: if it is a leftover, do not mount it",
            read.display()
        ));
    }
}

/// The other images copy mounted files, and settings name the copies. Here, they lead to the mounted files.
pub(super) fn follow_copies(draft: &mut Draft) {
    let folders = [
        (APACHES_FOLDERS[1], draft.path(APACHES_FOLDERS[0])),
        (bitnami::OWN_FOLDER, bitnami::mounted_folder(draft)),
    ];
    let mounted = |copy: &str| {
        let mut originals = folders.iter().filter_map(|(copies, mounted)| {
            Some(mounted.join(Path::new(copy).strip_prefix(copies).ok()?))
        });
        let original = originals.find(|it| it.is_file() && !Path::new(copy).exists());
        original.map(|it| it.display().to_string())
    };
    let settings = draft.settings();
    let moved = settings.filter_map(|(name, value)| Some((name.to_owned(), mounted(value)?)));
    for (name, path) in moved.collect::<Vec<_>>() {
        draft.set(DEFAULT, &name, path);
    }
    if let Some(options) = draft.variable(JAVA_OPTIONS) {
        let follow = |option: &str| match option.split_once('=') {
            Some((name, copy)) if let Some(path) = mounted(copy) => format!("{name}={path}"),
            _ => option.to_owned(),
        };
        let options: Vec<String> = options.split(' ').map(follow).collect();
        draft.set_variable(JAVA_OPTIONS, JAVA_OPTIONS, options.join(" "));
    }
}
