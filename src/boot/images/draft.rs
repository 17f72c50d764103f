//! The variables of the process, and the settings as far as the conventions have made them.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::{Path, PathBuf};

use super::error::ImageError;
use crate::base::text;
use crate::boot::environment::{Environment, IMAGE_ROOT, Variable};
use crate::metadata::config::java::SystemProperties;
use crate::metadata::config::{SecurityProtocol, listener_names, properties, security_protocol};

/// The origin of a setting that no variable has caused.
pub(super) const DEFAULT: &str = "(default)";

pub(super) const JAVA_OPTIONS: &str = "KAFKA_OPTS";

pub(super) const SETTINGS: &str = "server.properties";

pub(super) struct Draft {
    variables: BTreeMap<String, String>,
    /// The values in effect, from the file, the variables and the conventions.
    settings: BTreeMap<String, String>,
    /// The values of the file alone.
    written: BTreeMap<String, String>,
    derived: Vec<Variable>,
    /// The variables that are no settings, but have had their effect.
    understood: BTreeSet<String>,
    warnings: Vec<String>,
}

impl Draft {
    pub(super) fn of(all: Vec<(String, String)>) -> Draft {
        Draft {
            variables: all.into_iter().collect(),
            settings: BTreeMap::new(),
            written: BTreeMap::new(),
            derived: Vec::new(),
            understood: BTreeSet::new(),
            warnings: Vec::new(),
        }
    }

    pub(super) fn is_in_image(&self) -> bool {
        self.variable(IMAGE_ROOT).is_some()
    }

    /// True with one of the variables that those images need, and that no other program has.
    pub(super) fn is_for_apache_or_confluent(&self) -> bool {
        let signs = ["KAFKA_PROCESS_ROLES", "KAFKA_ZOOKEEPER_CONNECT"];
        signs.iter().any(|it| self.variable(it).is_some())
    }

    /// One of the fixed paths of the images.
    pub(super) fn path(&self, fixed: &str) -> PathBuf {
        let root = self.variable(IMAGE_ROOT).unwrap_or_else(|| "/".into());
        Path::new(&root).join(fixed.trim_start_matches('/'))
    }

    /// Compose makes an empty variable of an undefined `${NAME}`, so that counts as none.
    pub(super) fn variable(&self, name: &str) -> Option<String> {
        let value = self.variables.get(name)?.trim();
        (!value.is_empty()).then(|| value.to_owned())
    }

    /// The system properties that Kafka's JVM would have.
    pub(super) fn java(&self) -> SystemProperties {
        SystemProperties::of(|name| self.variables.get(name).map(String::as_str))
    }

    pub(super) fn has_variable_with(&self, prefix: &str) -> bool {
        self.variables.keys().any(|it| it.starts_with(prefix))
    }

    /// Ignores the variables with this prefix, except for Java's options.
    pub(super) fn forget_variables_with(&mut self, prefix: &str) {
        self.variables
            .retain(|name, _| !name.starts_with(prefix) || name == JAVA_OPTIONS);
    }

    /// Gives a variable the value that another one stands for.
    pub(super) fn set_variable(&mut self, origin: &str, name: &str, value: String) {
        self.understand(origin);
        self.variables.insert(name.to_owned(), value);
    }

    pub(super) fn values_of_kafkas_settings(&mut self) -> impl Iterator<Item = &mut String> {
        let settings = self.environment().variables.into_iter();
        let names: BTreeSet<String> = settings.map(|it| it.variable).collect();
        let all = self.variables.iter_mut();
        all.filter(move |(name, _)| name.starts_with("KAFKA_") && names.contains(*name))
            .map(|(_, value)| value)
    }

    /// Notes the settings that a person has given. The start reads the file again and reports its errors, so a pipe stays unread.
    pub(super) fn read_settings(&mut self, file: Option<&Path>) {
        let file = file.filter(|it| it.is_file());
        let variables = self.environment().variables.into_iter();
        let variables = variables.filter(Variable::overrides);
        let variables = variables.map(|it| (it.setting, it.value));
        self.written = file.and_then(read_file).unwrap_or_default();
        self.settings = self.written.clone().into_iter().chain(variables).collect();
    }

    pub(super) fn written(&self, name: &str) -> Option<&str> {
        self.written.get(name).map(|it| it.trim())
    }

    pub(super) fn all_written(&self) -> impl Iterator<Item = (&str, &str)> {
        let all = self.written.iter();
        all.map(|(name, value)| (name.as_str(), value.trim()))
    }

    pub(super) fn setting(&self, name: &str) -> Option<&str> {
        let value = self.settings.get(name)?.trim();
        (!value.is_empty()).then_some(value)
    }

    pub(super) fn settings(&self) -> impl Iterator<Item = (&str, &str)> {
        let all = self.settings.iter();
        all.map(|(name, value)| (name.as_str(), value.trim()))
    }

    /// The setting of a listener, or else that of the broker.
    pub(super) fn setting_for(&self, listener: &str, name: &str) -> Option<&str> {
        let own = self.setting(&of_listener(listener, name));
        own.or_else(|| self.setting(name))
    }

    /// The names of the listeners with such a protocol.
    pub(super) fn listeners(&self, is_wanted: fn(SecurityProtocol) -> bool) -> Vec<String> {
        let value = |name| self.setting(name).unwrap_or_default();
        let own = listener_names(value("listeners"));
        // A broker without the role of a controller still connects to that listener.
        let all = own.chain(value("controller.listener.names").split(','));
        let names: BTreeSet<String> = all.map(|it| it.trim().to_ascii_uppercase()).collect();
        let protocols = value("listener.security.protocol.map");
        let names = names.into_iter();
        names
            .filter(|it| protocol(protocols, it).is_some_and(is_wanted))
            .collect()
    }

    /// Makes a setting, unless it has a value.
    pub(super) fn fill(&mut self, origin: &str, name: &str, value: impl Into<String>) {
        if self.setting(name).is_none() {
            self.set(origin, name, value);
        }
    }

    pub(super) fn set(&mut self, origin: &str, name: &str, value: impl Into<String>) {
        let value = value.into();
        self.understand(origin);
        self.settings.insert(name.to_owned(), value.clone());
        self.derived.push(Variable {
            variable: origin.to_owned(),
            setting: name.to_owned(),
            value,
        });
    }

    pub(super) fn understand(&mut self, variable: &str) {
        self.understood.insert(variable.to_owned());
    }

    pub(super) fn warn(&mut self, warning: String) {
        self.warnings.push(warning);
    }

    pub(super) fn into_environment(self) -> Environment {
        let mut environment = self.environment();
        for variable in &self.understood {
            environment.forget_ignored(variable);
        }
        environment.variables.extend(self.derived);
        environment.warnings.extend(self.warnings);
        environment
    }

    pub(super) fn environment(&self) -> Environment {
        Environment::of(self.variables.clone().into_iter().collect())
    }
}

/// The settings in a file. `None` if it is unreadable or malformed.
pub(super) fn read_file(path: &Path) -> Option<BTreeMap<String, String>> {
    let read = File::open(path).and_then(text::read).ok()?;
    let written = properties::parse(&read.text).ok()?.into_iter();
    Some(written.map(|it| (it.name, it.value)).collect())
}

pub(super) fn protocol(protocols: &str, listener: &str) -> Option<SecurityProtocol> {
    SecurityProtocol::by_name(security_protocol(protocols, listener))
}

pub(super) fn of_listener(listener: &str, name: &str) -> String {
    format!("listener.name.{}.{name}", listener.to_ascii_lowercase())
}

/// The text of a file that a variable names, without the line ends after it, as in a shell.
pub(super) fn read_named(variable: &str, path: &Path) -> Result<String, ImageError> {
    match File::open(path).and_then(text::read) {
        Ok(read) => Ok(read.text.trim_end_matches('\n').to_owned()),
        Err(why) => Err(unreadable(variable, path, why)),
    }
}

pub(super) fn unreadable(variable: &str, path: &Path, why: std::io::Error) -> ImageError {
    ImageError::UnreadableFile {
        variable: variable.to_owned(),
        path: path.to_owned(),
        why,
    }
}
