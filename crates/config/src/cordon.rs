//! Data directories that get no new partitions (KIP-1066).

use std::path::Path;

use super::broker::BrokerConfig;
use super::error::BrokerSettingsError;

const SETTING: &str = "cordoned.log.dirs";
const ALL: &str = "*";

impl BrokerConfig {
    /// True if this directory of `log.dirs` is cordoned.
    pub fn cordons(&self, log_dir: &Path) -> bool {
        let mut named = self.values.items(SETTING).iter();
        named.any(|it| it == ALL || Path::new(it) == log_dir)
    }

    pub fn cordons_all(&self) -> bool {
        self.log_dirs.iter().all(|it| self.cordons(Path::new(it)))
    }

    pub(super) fn check_cordoned(&self) -> Result<(), BrokerSettingsError> {
        let named = self.values.items(SETTING);
        match named.iter().find(|it| !self.log_dirs.contains(it)) {
            Some(unknown) if named != [ALL] => Err(BrokerSettingsError::UnknownCordonedDirectory {
                directory: unknown.clone(),
            }),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_data_directories_can_be_cordoned() {
        for (text, expected) in [
            ("", Some([false, false])),
            ("/b", Some([false, true])),
            ("*", Some([true, true])),
            ("*,/a", None),
            ("/c", None),
        ] {
            let parsed = BrokerConfig::parse(&[("log.dirs", "/a,/b"), (SETTING, text)]).ok();
            let paths = ["/a", "/b"].map(Path::new);
            let found = parsed.map(|(config, _)| paths.map(|it| config.cordons(it)));
            assert_eq!(found, expected, "{text}");
        }
    }
}
