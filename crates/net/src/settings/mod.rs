//! Reads the files of settings, for the broker and for commands, together with all that they refer to.
//!
//! | to see | look at |
//! | --- | --- |
//! | the file of `--command-config` | [`client`] |
//! | login modules from `KAFKA_OPTS` | [`logins`], [`reporter`], [`jaas`] |
//! | values from `config.providers` | [`providers`], [`kubernetes`], [`plugins`] |
//! | Java's options for TLS and Kerberos | [`tls_options`], [`kerberos_options`] |

pub mod client;
#[doc(hidden)]
pub mod error;
mod jaas;
mod kerberos_options;
mod kubernetes;
mod logins;
mod plugins;
mod providers;
mod reporter;
mod tls_options;

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use crate::base::readings;
use crate::base::text::{self, Decoded};
use crate::metadata::config::properties::{self, Property};
use crate::metadata::config::protections::Protections;
use crate::metadata::config::table::cruise_control::is_reporter_setting;
use crate::metadata::config::unknown::{is_ignored, setting_def, unknown_setting};
use crate::metadata::config::{BrokerConfig, ConfigProblem, ConfigWarning};
pub use compat::{check_kind, written};
use error::SettingsFileError;
#[doc(hidden)]
pub use jaas::jaas_path;
pub use kerberos_options::adopt_kerberos_file;
use kubernetes::ObjectCache;
use plugins::Plugins;
use providers::Need;
pub use ringlog_security::variables::Variables;

/// The settings that name data directories.
pub const DIRECTORIES: [&str; 3] = ["log.dirs", "log.dir", "metadata.log.dir"];

/// A setting, and the place where it was given. It has no `Debug`, because it may be a password.
#[derive(Clone)]
pub struct Given {
    pub place: String,
    pub name: String,
    pub value: String,
}

/// Reads a file in any encoding.
pub fn read_text(path: impl AsRef<Path>) -> io::Result<Decoded> {
    text::read(File::open(path)?)
}

/// The settings in the text of a file.
#[doc(hidden)]
pub fn parse_properties(file: &Path, text: &str) -> Result<Vec<Given>, SettingsFileError> {
    let written = properties::parse(text).map_err(|why| SettingsFileError::Syntax {
        file: file.to_owned(),
        why,
    })?;
    let given = |Property { line, name, value }| Given {
        place: format!("{}:{line}", file.display()),
        name,
        value,
    };
    Ok(written.into_iter().map(given).collect())
}

/// Unknown names cause only warnings, so the wrong file would start a broker without any protection.
#[doc(hidden)]
pub fn check_broker_file(file: &Path, written: &[Given]) -> Result<(), SettingsFileError> {
    // A short file may have only slips.
    const SLIPS_MAX: usize = 2;
    let lines = written.iter().filter(|it| !it.name.starts_with([';', '/']));
    match lines.count() > SLIPS_MAX && written.iter().all(|it| unknown_setting(&it.name).is_some())
    {
        true => Err(SettingsFileError::NotForBroker {
            file: file.to_owned(),
        }),
        false => Ok(()),
    }
}

/// The text of a setting without its blanks, unless it is empty.
pub fn value<'a>(given: &'a [Given], name: &str) -> Option<&'a str> {
    let last = given.iter().rfind(|it| it.name == name)?;
    Some(last.value.trim()).filter(|it| !it.is_empty())
}

/// The protections and plugins that the node uses. The settings that decide this may contain references too. Errors in them are
/// reported later, when all settings are resolved.
fn in_use(
    given: &[Given],
    variables: &Variables,
    cache: &mut ObjectCache,
) -> (Protections, Plugins) {
    let is_relevant = |it: &&Given| {
        Protections::depend_on(&it.name)
            || Plugins::depend_on(&it.name)
            || it.name.starts_with(providers::PROVIDERS)
    };
    let mut relevant = Vec::from_iter(given.iter().filter(is_relevant).cloned());
    let _ = providers::resolve(&mut relevant, variables, cache, |_| Need::Provider);
    let pairs = relevant.iter().map(|it| (&*it.name, &*it.value));
    let protections = Protections::of(&Vec::from_iter(pairs));
    (protections, Plugins::of(&relevant))
}

/// Replaces the references to `config.providers` in a broker's settings. Returns the warnings, or else the errors. It may
/// block for requests to the Kubernetes API server.
pub fn provide(given: &mut [Given], variables: &Variables) -> Result<Vec<String>, Vec<String>> {
    let mut cache = ObjectCache::default();
    let (protections, plugins) = in_use(given, variables, &mut cache);
    let resolved = providers::resolve(given, variables, &mut cache, |name| {
        if protections.leave_unused(name) {
            return Need::Optional;
        }
        if is_reporter_setting(name) {
            return Need::Reporter;
        }
        if name.starts_with("prometheus.metrics.reporter.") && !is_ignored(name) {
            return Need::MetricsPort;
        }
        // Taken literally, a reference is a password that everyone can guess, or a new and empty directory.
        if setting_def(name).is_some_and(|def| def.is_sensitive()) || DIRECTORIES.contains(&name) {
            return Need::Value;
        }
        // An empty value would turn the protection off.
        if name == "authorizer.class.name" {
            return Need::Value;
        }
        if let Some(need) = plugins.need(name) {
            return need;
        }
        match is_ignored(name) {
            true => Need::Nothing,
            false => Need::Provider,
        }
    });
    match resolved {
        Ok(warnings) => Ok([warnings, plugins.warnings(given)].concat()),
        Err(all) => Err(all.iter().map(ToString::to_string).collect()),
    }
}

/// A broker's settings with their types.
pub struct Parsed {
    pub config: BrokerConfig,
    /// The warnings about single settings, which have the indices of the given ones.
    pub warnings: Vec<ConfigWarning>,
    /// The warnings about Java's options.
    pub notes: Vec<String>,
}

/// Adds to a broker's settings what Kafka takes from Java's options, and parses them. Each error begins with its place.
pub fn parse(
    file: &Path,
    given: &mut Vec<Given>,
    variables: &Variables,
) -> Result<Parsed, Vec<String>> {
    let java = variables.java();
    let mut notes = logins::add(given, &java).map_err(|why| vec![why.to_string()])?;
    let of_reporter = reporter::login_module(given, &java);
    given.extend(of_reporter);
    find_stores(given);
    let told = |problem: ConfigProblem| match problem.pair.and_then(|pair| given.get(pair)) {
        Some(given) => format!("{}: {}", given.place, problem.message),
        None if file.as_os_str().is_empty() => problem.message,
        None => format!("{}: {}", file.display(), problem.message),
    };
    let pairs = Vec::from_iter(given.iter().map(|it| (&*it.name, &*it.value)));
    let parsed = BrokerConfig::parse(&pairs);
    let (config, warnings) = parsed.map_err(|all| Vec::from_iter(all.into_iter().map(told)))?;
    java.check_urls(&config)
        .map_err(|why| vec![why.to_string()])?;
    notes.extend(tls_options::of_broker(&config, &java).map_err(|why| vec![why.to_string()])?);
    notes.extend(kerberos_options::notes(&java));
    Ok(Parsed {
        config,
        warnings,
        notes,
    })
}

/// Corrects the paths of keystores and truststores that exist only in their other reading.
fn find_stores(given: &mut [Given]) {
    for it in given.iter_mut().filter(|it| it.name.ends_with(".location")) {
        it.value = existing(it.value.trim()).display().to_string();
    }
}

/// The path, or its other [reading](readings) if only that one exists.
fn existing(path: &str) -> PathBuf {
    let other =
        readings::other(path).filter(|it| !Path::new(path).exists() && Path::new(it).exists());
    other.map_or_else(|| path.into(), PathBuf::from)
}

/// Released functions whose errors are text.
mod compat {
    use std::path::Path;

    use super::Given;

    /// The settings in the text of a file.
    pub fn written(file: &Path, text: &str) -> Result<Vec<Given>, String> {
        super::parse_properties(file, text).map_err(|why| why.to_string())
    }

    /// Fails if the file has no setting of a broker.
    pub fn check_kind(file: &Path, written: &[Given]) -> Result<(), String> {
        super::check_broker_file(file, written).map_err(|why| why.to_string())
    }
}

#[cfg(test)]
mod tests;
