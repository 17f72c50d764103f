//! The errors in files of settings, and in what they refer to. No error contains a secret value.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use ringlog_http::kubernetes::{KubernetesError, ObjectName};
use thiserror::Error;

use crate::limits::{PROVIDED_BYTES_MAX, PROVIDED_OBJECTS_MAX, PROVIDED_REFERENCES_MAX};
use crate::metadata::config::ClientSecurityError;
use crate::metadata::config::java::AllowlistError;
use crate::metadata::config::librdkafka::TranslationError;
use crate::metadata::config::properties::BadEscape;
use crate::pattern::BadPattern;
use crate::sasl::jaas::JaasError;

/// A file has a syntax error, or is not the expected kind of file.
#[derive(Clone, Debug, Error)]
pub enum SettingsFileError {
    #[error("{}:{}: {why}", file.display(), why.line)]
    Syntax { file: PathBuf, why: BadEscape },
    #[error("{} contains no broker settings: give --config the path of a server.properties file", file.display())]
    NotForBroker { file: PathBuf },
}

/// The file of `--command-config` cannot be used. Each message begins with the file's name.
#[derive(Debug, Error)]
pub enum ClientFileError {
    #[error("{}: {why}", file.display())]
    Unreadable { file: PathBuf, why: io::Error },
    #[error(transparent)]
    Syntax(#[from] SettingsFileError),
    /// The message has one line for each error.
    #[error("{}", Vec::from_iter(.0.iter().map(ToString::to_string)).join("\n"))]
    References(Vec<ReferenceError>),
    #[error("{}: {why}", file.display())]
    Settings {
        file: PathBuf,
        why: Box<ClientSettingsError>,
    },
}

/// A client's settings for TLS or SASL, or the files that they name, cannot be used.
#[derive(Debug, Error)]
pub enum ClientSettingsError {
    #[error(transparent)]
    Translation(#[from] TranslationError),
    #[error("{setting}: cannot read {path}: {why}")]
    UnreadablePem {
        setting: &'static str,
        path: String,
        why: io::Error,
    },
    #[error("cannot read the certificates in {directory}: {why}")]
    UnreadableAuthorities { directory: String, why: io::Error },
    #[error(
        "{directory} has no certificates with hashed file names: run openssl rehash {directory}, or specify a file"
    )]
    NoAuthorities { directory: String },
    #[error(transparent)]
    JaasFile(#[from] JaasFileError),
    #[error(transparent)]
    Security(#[from] ClientSecurityError),
    #[error(transparent)]
    NotAllowed(#[from] AllowlistError),
}

/// The JAAS file, or a login module, cannot be used. `place` names a system property, a section or a setting.
#[derive(Debug, Error)]
pub enum JaasFileError {
    #[error("{place} refers to a system property that is not set")]
    UnsetProperty { place: String },
    #[error("cannot read the JAAS file {}: {why}: see {place}", path.display())]
    Unreadable {
        path: PathBuf,
        place: String,
        why: io::Error,
    },
    #[error("{}:{line}: {why}", path.display())]
    Syntax {
        path: PathBuf,
        line: usize,
        why: JaasError,
    },
    #[error("the JAAS file {} has no section {}: add one, or set {setting}", path.display(), names.join(" or "))]
    NoSection {
        path: PathBuf,
        names: Vec<String>,
        setting: String,
    },
    #[error("{place} has no login module for {mechanism}: add one, or choose another mechanism")]
    NoModule { place: String, mechanism: String },
    #[error("{place}: {why}")]
    InvalidModule {
        place: String,
        why: LoginModuleError,
    },
}

#[derive(Debug, Error)]
pub enum LoginModuleError {
    #[error(transparent)]
    NotAllowed(#[from] AllowlistError),
    #[error("Ringlog cannot load the Java class {class}: use Kafka's own login modules")]
    UnknownClass { class: String },
    #[error(
        "the option {option} refers to a system property without a value: set it with -D in KAFKA_OPTS"
    )]
    UnsetProperty { option: String },
}

/// A reference in the setting `name` cannot be replaced by its value.
#[derive(Debug, Error)]
pub enum ReferenceError {
    #[error(
        "{place}: {name} has ${{{provider}:…}}, but that provider is not configured: add {provider} to config.providers"
    )]
    UnlistedProvider {
        place: String,
        name: String,
        provider: String,
    },
    #[error(
        "{place}: {name} has ${{…}} without a provider, which looks like an unfilled template placeholder"
    )]
    NoProvider { place: String, name: String },
    /// The provider's name is left out, because it may be a part of a password.
    #[error(
        "{place}: {name} has a reference ${{NAME:…}} whose provider is not in config.providers: \
         correct the name, or add the provider"
    )]
    UnknownProvider { place: String, name: String },
    #[error("{place}: {name} needs the provider {provider} from config.providers, but {why}")]
    NoValue {
        place: String,
        name: String,
        provider: String,
        why: ConfigProviderError,
    },
    #[error(
        "config.providers can supply at most {PROVIDED_REFERENCES_MAX} values and {} MiB in total: use fewer references",
        PROVIDED_BYTES_MAX >> 20
    )]
    TooMany,
}

/// The reasons why a provider gives no value. It is `Clone`, because each reference reports the error of its provider.
#[derive(Clone, Debug, Error)]
pub enum ConfigProviderError {
    #[error("{setting} is not set")]
    NoClass { setting: String },
    #[error(transparent)]
    NotAllowed(#[from] AllowlistError),
    #[error(
        "Ringlog cannot load {class}: use org.apache.kafka.common.config.provider.EnvVarConfigProvider, FileConfigProvider or \
         DirectoryConfigProvider, or io.strimzi.kafka.KubernetesSecretConfigProvider or KubernetesConfigMapConfigProvider"
    )]
    UnknownClass { class: String },
    #[error("{setting} is not a valid pattern: {why}")]
    InvalidPattern { setting: String, why: BadPattern },
    #[error("{setting} has {path}: write an absolute path")]
    RelativeAllowedPath { setting: String, path: String },
    #[error("{setting} has {path}: {why}")]
    UnresolvedAllowedPath {
        setting: String,
        path: String,
        why: Arc<io::Error>,
    },
    #[error(
        "a reference to an environment variable cannot have a path or a default value: write ${{{provider}:NAME}}"
    )]
    VariableWithPath { provider: String },
    #[error("its allowlist.pattern does not match {key}")]
    VariableNotAllowed { key: String },
    #[error("the variable {key} is not set")]
    NoVariable { key: String },
    #[error("the reference has no path: write ${{PROVIDER:PATH:KEY}}")]
    NoPath,
    #[error("cannot read {path}: {why}")]
    UnresolvedPath { path: String, why: Arc<io::Error> },
    #[error("{path} is outside of its allowed.paths")]
    PathNotAllowed { path: String },
    #[error("cannot read {}: {why}", path.display())]
    Unreadable { path: PathBuf, why: Arc<io::Error> },
    #[error(transparent)]
    Syntax(#[from] SettingsFileError),
    #[error("{path} has no key {key}")]
    NoKey { path: String, key: String },
    #[error("{path} has no file {key}")]
    NoFile { path: String, key: String },
    #[error(transparent)]
    Kubernetes(#[from] Arc<KubernetesError>),
    #[error(
        "the path {path:?} does not name a Kubernetes object: write ${{PROVIDER:NAMESPACE/NAME:KEY}} or ${{PROVIDER:NAME:KEY}}, \
         with names of lowercase letters, digits, dashes and dots"
    )]
    InvalidObjectPath { path: String },
    #[error(
        "the key {key} is not a valid glob: write a key such as ca.crt, or a pattern such as *.crt"
    )]
    InvalidGlob { key: String },
    #[error("{object} has no key that matches {key}")]
    NoMatchingKey { object: ObjectName, key: String },
    #[error("the key {key} of {path} is empty: restore its value, or remove the setting")]
    EmptyValue { path: String, key: String },
    #[error(
        "the settings refer to more than {PROVIDED_OBJECTS_MAX} Secrets and ConfigMaps: use fewer of them"
    )]
    TooManyObjects,
}

impl ConfigProviderError {
    /// True if Kafka leaves the reference in the text. For the other errors, it fails, or uses an empty value.
    pub(super) fn keeps_reference(&self) -> bool {
        matches!(
            self,
            Self::NoClass { .. }
                | Self::VariableNotAllowed { .. }
                | Self::NoVariable { .. }
                | Self::NoPath
                | Self::UnresolvedPath { .. }
                | Self::PathNotAllowed { .. }
                | Self::NoKey { .. }
                | Self::NoFile { .. }
        )
    }
}
