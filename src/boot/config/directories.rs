//! Finds data directories whose names have letters outside ASCII.
//!
//! For `/données` in a file in UTF-8, Kafka creates `/donnÃ©es`. So did earlier releases of Ringlog if a comment of the file
//! was in Latin-1. A start with the other [reading](readings) would create an empty cluster beside the data.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use crate::base::readings;
use crate::log::files::META_PROPERTIES;
use crate::net::settings::{DIRECTORIES, Given};

/// It must name directories in the same words as `log.dirs`.
const CORDONED: &str = "cordoned.log.dirs";

#[derive(Debug, thiserror::Error)]
#[error(
    "{place}: the data of {path} is in a directory whose name is in Latin-1: rename it, so that its name is in UTF-8"
)]
pub(super) struct Latin1Directory {
    place: String,
    path: String,
}

/// Replaces each path whose other reading has the data. Returns the warnings.
pub(super) fn find(given: &mut [Given]) -> Result<Vec<String>, Latin1Directory> {
    let mut warnings = BTreeMap::new();
    let names_paths = |it: &&mut Given| DIRECTORIES.contains(&&*it.name) || it.name == CORDONED;
    for it in given
        .iter_mut()
        .filter(names_paths)
        .filter(|it| !it.value.is_ascii())
    {
        let mut paths = Vec::new();
        for path in it.value.split(',') {
            let path = path.trim_ascii();
            let (found, warning) = with_data(&it.place, path)?;
            warnings.extend(warning.map(|why| (path.to_owned(), format!("{}: {why}", it.place))));
            paths.push(found);
        }
        it.value = paths.join(",");
    }
    Ok(warnings.into_values().collect())
}

/// The directory to use, and a warning.
fn with_data(place: &str, path: &str) -> Result<(String, Option<String>), Latin1Directory> {
    let has_data = |path: &Path| path.join(META_PROPERTIES).exists();
    let real = |path: &str| Path::new(path).canonicalize().ok();
    let other = readings::other(path).filter(|it| has_data(it.as_ref()) && real(it) != real(path));
    // Java writes names in the encoding of its locale, which may be Latin-1, too.
    let in_latin1: Option<Vec<u8>> = path.chars().map(|it| u8::try_from(it).ok()).collect();
    let has_latin1_data = in_latin1.is_some_and(|it| has_data(OsStr::from_bytes(&it).as_ref()));
    match (has_data(path.as_ref()), other) {
        (true, Some(other)) => {
            let why = format!(
                "Ringlog uses {path}, but {other} has data, too, and Kafka may use that one: rename or remove one of them"
            );
            Ok((path.to_owned(), Some(why)))
        }
        (false, Some(other)) => {
            let why = format!(
                "the data of {path} is in {other}, because Java reads settings as Latin-1. Ringlog uses that directory"
            );
            Ok((other, Some(why)))
        }
        (false, None) if has_latin1_data => Err(Latin1Directory {
            place: place.to_owned(),
            path: path.to_owned(),
        }),
        (_, None) => Ok((path.to_owned(), None)),
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    /// The directory that is used if these have data, and whether there is a warning.
    fn used(written: &str, with_data: &[&[u8]]) -> Result<(String, bool), String> {
        let home = tempfile::tempdir().unwrap();
        for name in with_data {
            let directory = home.path().join(OsStr::from_bytes(name));
            fs::create_dir(&directory).unwrap();
            fs::write(directory.join(META_PROPERTIES), "").unwrap();
        }
        let home = format!("{}/", home.path().display());
        let mut given = [Given {
            place: "s:1".to_owned(),
            name: "log.dirs".to_owned(),
            value: format!("/other, {home}{written} "),
        }];
        let warnings = find(&mut given).map_err(|why| why.to_string())?;
        let found = given[0].value.replace(&format!("/other,{home}"), "");
        Ok((found, !warnings.is_empty()))
    }

    #[test]
    fn the_reading_with_the_data_counts() {
        let (own, javas) = ("é".as_bytes(), "Ã©".as_bytes());
        for (written, with_data, expected, warns) in [
            ("é", &[][..], "é", false),
            ("é", &[own], "é", false),
            ("é", &[javas], "Ã©", true),
            ("é", &[own, javas], "é", true),
            ("Ã©", &[own], "é", true),
            ("Ã©", &[javas], "Ã©", false),
        ] {
            assert_eq!(used(written, with_data), Ok((expected.to_owned(), warns)));
        }
        assert!(used("é", &[b"\xe9"]).unwrap_err().contains("rename it"));
    }
}
