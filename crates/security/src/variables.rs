//! The environment of the process. All settings read it here, so that a protection in a variable cannot reach only some of them.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;
use std::sync::OnceLock;
use std::{env, fmt};

use crate::base::text;
use crate::metadata::config::java::SystemProperties;

/// The real environment cannot change once a second thread runs.
static EXPORTED: OnceLock<Variables> = OnceLock::new();

/// Its debug output hides the values.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct Variables(BTreeMap<String, String>);

impl Variables {
    /// A file of variables may have been Latin-1, or have begun with a byte order mark.
    pub fn of_process() -> Variables {
        if let Some(exported) = EXPORTED.get() {
            return exported.clone();
        }
        let latin1 = |it: OsString| it.into_vec().into_iter().map(char::from).collect();
        let all = env::vars_os().map(|(name, value)| {
            let [name, value] = [name, value].map(|it| it.into_string().unwrap_or_else(latin1));
            (name.trim_start_matches(text::MARK).to_owned(), value)
        });
        let mut all = Variables(all.collect());
        // Only shells keep this variable right.
        if let Ok(directory) = env::current_dir() {
            all.set("PWD", directory.display().to_string());
        }
        all
    }

    /// From now on, these count as the variables of the process, as after the start script of an image.
    pub fn export(&self) {
        EXPORTED.get_or_init(|| self.clone());
    }

    pub fn set(&mut self, name: &str, value: String) {
        self.0.insert(name.to_owned(), value);
    }

    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    pub fn to_vec(&self) -> Vec<(String, String)> {
        self.0.clone().into_iter().collect()
    }

    /// The system properties that Kafka's JVM would have.
    pub fn java(&self) -> SystemProperties {
        SystemProperties::of(|name| self.get(name))
    }
}

impl fmt::Debug for Variables {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} variables", self.0.len())
    }
}
