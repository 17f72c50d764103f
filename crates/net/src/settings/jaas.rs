//! Finds a section in Java's JAAS file, and the login module in it for a mechanism (Kafka's `JaasContext`).

use std::path::{Path, PathBuf};

use super::error::{JaasFileError, LoginModuleError};
use super::read_text;
use crate::metadata::config::java::SystemProperties;
use crate::sasl::Mechanism;
use crate::sasl::jaas::{Entry, File, KERBEROS_MODULE, OAUTH_MODULE, PLAIN_MODULE, SCRAM_MODULE};

const PROPERTY: &str = "java.security.auth.login.config";

/// The section for all listeners. That of one listener has its name and a dot before this.
pub(super) const SERVER: &str = "KafkaServer";

/// Files from the time of ZooKeeper have this module. No mechanism of Kafka asks it.
const ZOOKEEPER_MODULE: &str = "org.apache.zookeeper.server.auth.DigestLoginModule";

const IBMS_KERBEROS_MODULE: &str = "com.ibm.security.auth.module.Krb5LoginModule";

/// A class with the same name in another package may check more, such as a directory of users.
pub(super) const MODULES: [&str; 6] = [
    PLAIN_MODULE,
    SCRAM_MODULE,
    OAUTH_MODULE,
    KERBEROS_MODULE,
    IBMS_KERBEROS_MODULE,
    ZOOKEEPER_MODULE,
];

pub(super) struct JaasFile<'a> {
    path: PathBuf,
    file: File,
    java: &'a SystemProperties,
}

/// The login modules of a section, with the values of system properties in their options.
pub(super) struct Section {
    /// The file and the name, for messages.
    pub(super) place: String,
    entries: Vec<Entry>,
}

impl JaasFile<'_> {
    /// `None` if Java would read no file.
    pub(super) fn open(java: &SystemProperties) -> Result<Option<JaasFile<'_>>, JaasFileError> {
        let place = java.place(PROPERTY);
        let default = || {
            let home = Path::new(java.get("user.home")?);
            Some(home.join(".java.login.config")).filter(|it| it.exists())
        };
        let Some(path) = jaas_path(java)?.or_else(default) else {
            return Ok(None);
        };
        let text = read_text(&path).map_err(|why| JaasFileError::Unreadable {
            path: path.clone(),
            place,
            why,
        })?;
        let file = File::parse(&text.text).map_err(|(line, why)| JaasFileError::Syntax {
            path: path.clone(),
            line,
            why,
        })?;
        Ok(Some(JaasFile { path, file, java }))
    }

    /// The first of these sections that the file has.
    pub(super) fn section(&self, names: &[&str]) -> Result<Option<Section>, JaasFileError> {
        let found = names
            .iter()
            .find_map(|name| Some((name, self.file.section(name)?)));
        let Some((name, entries)) = found else {
            return Ok(None);
        };
        let place = format!("{name} in {}", self.path.display());
        let entries: Result<_, _> = entries.iter().map(|entry| self.checked(entry)).collect();
        let entries = entries.map_err(|why| JaasFileError::InvalidModule {
            place: place.clone(),
            why,
        })?;
        Ok(Some(Section { place, entries }))
    }

    /// The warnings for sections that are named like a broker's, but are for none of these listeners in lower case.
    pub(super) fn strays(&self, listeners: &[String]) -> Vec<String> {
        let is_stray = |name: &&str| {
            let listener = name
                .strip_suffix(SERVER)
                .and_then(|it| it.strip_suffix('.'));
            name.to_ascii_lowercase().contains("kafkaserver")
                && *name != SERVER
                && !listeners.iter().any(|it| listener == Some(it.as_str()))
        };
        let told = |name: &str| {
            format!(
                "the section {} in {} is ignored, because it matches no listener: name it {SERVER}, or NAME.{SERVER} with \
                 the listener's name in lower case",
                name.escape_debug(),
                self.path.display()
            )
        };
        self.file.names().filter(is_stray).map(told).collect()
    }

    /// The error if none of these sections exists.
    pub(super) fn lacks(&self, names: &[&str], setting: &str) -> JaasFileError {
        JaasFileError::NoSection {
            path: self.path.clone(),
            names: names.iter().map(|it| (*it).to_owned()).collect(),
            setting: setting.to_owned(),
        }
    }

    fn checked(&self, entry: &Entry) -> Result<Entry, LoginModuleError> {
        let module = &entry.module;
        self.java.check_module(module)?;
        // It may refuse logins that Ringlog would accept.
        if !MODULES.contains(&module.as_str()) {
            return Err(LoginModuleError::UnknownClass {
                class: module.clone(),
            });
        }
        let mut entry = entry.clone();
        for (name, value) in &mut entry.options {
            let expanded = self
                .java
                .expand(value)
                .filter(|it| value.is_empty() || !it.is_empty());
            *value = expanded.ok_or_else(|| LoginModuleError::UnsetProperty {
                option: name.clone(),
            })?;
        }
        Ok(entry)
    }
}

impl Section {
    /// The one entry that does the work of all modules for a mechanism. `None` if no module is for it.
    pub(super) fn entry(&self, mechanism: Mechanism) -> Option<Entry> {
        let of = |module| self.entries.iter().filter(move |it| it.is(module));
        match mechanism {
            Mechanism::OAuthBearer => of(OAUTH_MODULE).next().cloned(),
            Mechanism::Gssapi => {
                let mut entry = of(KERBEROS_MODULE).next()?.clone();
                entry.module = KERBEROS_MODULE.to_owned();
                entry
                    .options
                    .extend(first(self.entries.iter(), "serviceName"));
                Some(entry)
            }
            Mechanism::Plain | Mechanism::Scram(_) => {
                // Java logs in with the first name and the first password, whichever of the two modules has them.
                let with_passwords = self
                    .entries
                    .iter()
                    .filter(|it| it.is(PLAIN_MODULE) || it.is(SCRAM_MODULE));
                with_passwords.clone().next()?;
                let own = ["username", "password", "tokenauth"]
                    .map(|name| first(with_passwords.clone(), name));
                // The first module with a user has its password, so it comes last here.
                let users = of(PLAIN_MODULE).rev().flat_map(|it| it.options.clone());
                Some(Entry {
                    module: PLAIN_MODULE.to_owned(),
                    options: users.chain(own.into_iter().flatten()).collect(),
                })
            }
        }
    }
}

fn first<'a>(
    mut entries: impl Iterator<Item = &'a Entry>,
    option: &str,
) -> Option<(String, String)> {
    entries.find_map(|it| Some((option.to_owned(), it.options.get(option)?.clone())))
}

/// The JAAS file that Java's options name, if they name one.
pub fn jaas_path(java: &SystemProperties) -> Result<Option<PathBuf>, JaasFileError> {
    let Some(named) = java.get(PROPERTY) else {
        return Ok(None);
    };
    // A second equals sign rules out Java's other files.
    match java.expand(named.strip_prefix('=').unwrap_or(named)) {
        Some(named) => Ok(Some(path_of(&named))),
        None => Err(JaasFileError::UnsetProperty {
            place: java.place(PROPERTY),
        }),
    }
}

/// Java takes a path, or a URL.
fn path_of(named: &str) -> PathBuf {
    match named.strip_prefix("file:") {
        Some(rest) => rest
            .strip_prefix("//")
            .unwrap_or(rest)
            .replace("%20", " ")
            .into(),
        None => named.into(),
    }
}
