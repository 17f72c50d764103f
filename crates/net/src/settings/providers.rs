//! Kafka's `config.providers` (KIP-297, KIP-421): values from the environment, from a properties file, from the files of a
//! directory, or from the Kubernetes API server.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use ringlog_http::kubernetes::ObjectKind;

use super::error::{ConfigProviderError, ReferenceError};
use super::kubernetes::ObjectCache;
use super::{DIRECTORIES, Given, Variables, existing, parse_properties, read_text, value};
use crate::limits::{PROVIDED_BYTES_MAX, PROVIDED_REFERENCES_MAX};
use crate::metadata::config::Place;
use crate::metadata::config::references::{self, Reference};
use crate::pattern::Pattern;

pub(super) const PROVIDERS: &str = "config.providers";
const KAFKAS: &str = "org.apache.kafka.common.config.provider.";

/// Strimzi had this class before Kafka got its own.
const STRIMZIS_ENVIRONMENT: &str = "io.strimzi.kafka.EnvVarConfigProvider";

const STRIMZIS_SECRETS: &str = "io.strimzi.kafka.KubernetesSecretConfigProvider";
const STRIMZIS_CONFIG_MAPS: &str = "io.strimzi.kafka.KubernetesConfigMapConfigProvider";

/// The names that Kafka's documentation gives to providers. Their references are meant, even if the provider is missing.
const USUAL_NAMES: [&str; 4] = ["dir", "directory", "env", "file"];

/// The settings that contain PEM. They can have the prefix of a listener.
const PEM_SETTINGS: [&str; 3] = [
    "ssl.keystore.key",
    "ssl.keystore.certificate.chain",
    "ssl.truststore.certificates",
];

/// How much a setting depends on its references.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Need {
    /// It has no effect.
    Nothing,
    /// It has no effect on this node, because no listener uses it. Every problem is only a warning.
    Optional,
    /// Only Cruise Control's reporter uses it. Every problem is only a warning, because earlier releases ignored the setting.
    Reporter,
    /// Only the port of Strimzi's metrics reporter uses it. Every problem is only a warning, for the same reason.
    MetricsPort,
    /// The provider must work. As in Kafka, a reference without a value stays as it is.
    Provider,
    /// A reference without a value or without a provider is an error, too.
    Value,
}

enum Provider {
    Environment { allowed: Option<Pattern> },
    File { allowed: Vec<PathBuf> },
    Directory { allowed: Vec<PathBuf> },
    Kubernetes { kind: ObjectKind, separator: String },
}

/// Replaces the references in all settings that count. Returns the warnings, or else the errors.
pub(super) fn resolve(
    given: &mut [Given],
    variables: &Variables,
    cache: &mut ObjectCache,
    need: impl Fn(&str) -> Need,
) -> Result<Vec<String>, Vec<ReferenceError>> {
    let names = value(given, PROVIDERS).unwrap_or_default().split(',');
    let names = names.map(str::trim).filter(|name| !name.is_empty());
    let providers = names.map(|name| (name.to_owned(), Provider::of(name, given, variables)));
    let providers: BTreeMap<String, Result<Provider, ConfigProviderError>> = providers.collect();
    let last = given.iter().map(|it| it.name.clone()).zip(0..);
    let last: BTreeMap<String, usize> = last.collect();
    let (mut warnings, mut errors) = (Vec::new(), Vec::new());
    let (mut count, mut bytes) = (0, 0);
    for (at, it) in given.iter_mut().enumerate() {
        if !it.value.contains("${") || last[&it.name] != at {
            continue;
        }
        let (need, place, name) = (need(&it.name), &it.place, &it.name);
        if need == Need::Nothing {
            continue;
        }
        // A reference to a whole PEM file stays a reference, so that a renewed certificate takes effect without a restart.
        let follows_file =
            PEM_SETTINGS.iter().any(|pem| name.ends_with(pem)) && references::is_single(&it.value);
        let rejects_empty = follows_file || DIRECTORIES.contains(&name.as_str());
        let resolved = references::replace(&it.value, |reference| {
            let called = reference.provider;
            let Some(provider) = providers.get(called) else {
                let is_provider = USUAL_NAMES.contains(&called)
                    || last.contains_key(&format!("{PROVIDERS}.{called}.class"));
                let (place, name) = (place.clone(), name.clone());
                let told = match is_provider {
                    true => ReferenceError::UnlistedProvider {
                        place,
                        name,
                        provider: called.to_owned(),
                    },
                    false if called.is_empty() => ReferenceError::NoProvider { place, name },
                    false => ReferenceError::UnknownProvider { place, name },
                };
                if need == Need::Value {
                    errors.push(told);
                } else if is_provider {
                    warnings.push(format!("{told}. It is treated as literal text"));
                }
                return None;
            };
            count += 1;
            if count > PROVIDED_REFERENCES_MAX || bytes > PROVIDED_BYTES_MAX {
                return None;
            }
            let provider = provider.as_ref().map_err(ConfigProviderError::clone);
            let told = |why| ReferenceError::NoValue {
                place: place.clone(),
                name: name.clone(),
                provider: called.to_owned(),
                why,
            };
            match provider
                .and_then(|it| Ok((it, it.get(reference, rejects_empty, variables, cache)?)))
            {
                Ok((provider, found)) => {
                    bytes += found.len();
                    let file = provider.file(reference).filter(|_| follows_file);
                    return Some(file.map_or(found, |it| Place::reference(&it)));
                }
                Err(why) if need == Need::Provider && why.keeps_reference() => {
                    warnings.push(told(why).to_string());
                }
                // Strimzi's providers give an empty value.
                Err(why @ ConfigProviderError::NoMatchingKey { .. }) if need == Need::Provider => {
                    warnings.push(format!(
                        "{}. The reference is replaced with an empty string",
                        told(why)
                    ));
                    return Some(String::new());
                }
                Err(why) if need == Need::Optional => {
                    warnings.push(format!("{}. No listener uses the setting", told(why)));
                }
                Err(why) if need == Need::Reporter => {
                    warnings.push(format!(
                        "{}. The reports to Cruise Control may fail",
                        told(why)
                    ));
                }
                Err(why) if need == Need::MetricsPort => warnings.push(told(why).to_string()),
                Err(why) => errors.push(told(why)),
            }
            None
        });
        it.value = resolved;
    }
    if count > PROVIDED_REFERENCES_MAX || bytes > PROVIDED_BYTES_MAX {
        return Err(vec![ReferenceError::TooMany]);
    }
    warnings.dedup();
    errors.dedup_by_key(|why| why.to_string());
    match errors.is_empty() {
        true => Ok(warnings),
        false => Err(errors),
    }
}

impl Provider {
    /// An error counts only if a setting needs the provider.
    fn of(
        name: &str,
        given: &[Given],
        variables: &Variables,
    ) -> Result<Provider, ConfigProviderError> {
        let setting = format!("{PROVIDERS}.{name}.class");
        let class = value(given, &setting);
        let class = class.ok_or_else(|| ConfigProviderError::NoClass {
            setting: setting.clone(),
        })?;
        variables.java().check_provider(class)?;
        let parameter = |parameter: &str| {
            let setting = format!("{PROVIDERS}.{name}.param.{parameter}");
            let last = given.iter().rfind(|it| it.name == setting);
            (setting, last.map(|it| it.value.trim()))
        };
        let paths = || allowed_paths(parameter("allowed.paths"));
        let kubernetes = |kind| {
            // Whitespace is part of a separator.
            let setting = format!("{PROVIDERS}.{name}.param.separator");
            let last = given.iter().rfind(|it| it.name == setting);
            let separator = last.map_or("\n", |it| it.value.as_str()).to_owned();
            Provider::Kubernetes { kind, separator }
        };
        match class.strip_prefix(KAFKAS).unwrap_or(class) {
            "EnvVarConfigProvider" | STRIMZIS_ENVIRONMENT => {
                let (setting, text) = parameter("allowlist.pattern");
                let allowed = text.map(Pattern::parse).transpose();
                let allowed =
                    allowed.map_err(|why| ConfigProviderError::InvalidPattern { setting, why })?;
                Ok(Provider::Environment { allowed })
            }
            "FileConfigProvider" => Ok(Provider::File { allowed: paths()? }),
            "DirectoryConfigProvider" => Ok(Provider::Directory { allowed: paths()? }),
            STRIMZIS_SECRETS => Ok(kubernetes(ObjectKind::Secret)),
            STRIMZIS_CONFIG_MAPS => Ok(kubernetes(ObjectKind::ConfigMap)),
            _ => Err(ConfigProviderError::UnknownClass {
                class: class.to_owned(),
            }),
        }
    }

    /// The file whose whole content is the value of a reference.
    fn file(&self, reference: Reference<'_>) -> Option<PathBuf> {
        let Provider::Directory { allowed } = self else {
            return None;
        };
        Some(checked(reference.path, allowed).ok()?.join(reference.key))
    }

    /// An empty store or data directory counts as unset, so an emptied Secret would select another one, such as the host's CAs.
    /// `rejects_empty` prevents that. It does not apply to Kafka's own providers, whose empty values earlier releases accepted.
    fn get(
        &self,
        reference: Reference<'_>,
        rejects_empty: bool,
        variables: &Variables,
        cache: &mut ObjectCache,
    ) -> Result<String, ConfigProviderError> {
        let Reference { path, key, .. } = reference;
        match self {
            Provider::Environment { .. } if !path.is_empty() => {
                Err(ConfigProviderError::VariableWithPath {
                    provider: reference.provider.to_owned(),
                })
            }
            Provider::Environment { allowed } => {
                if allowed.as_ref().is_some_and(|it| !it.matches(key)) {
                    return Err(ConfigProviderError::VariableNotAllowed {
                        key: key.to_owned(),
                    });
                }
                let found = variables.get(key).map(str::to_owned);
                found.ok_or_else(|| ConfigProviderError::NoVariable {
                    key: key.to_owned(),
                })
            }
            Provider::File { allowed } => {
                let file = checked(path, allowed)?;
                let text = read_text(&file).map_err(|why| ConfigProviderError::Unreadable {
                    path: path.into(),
                    why: Arc::new(why),
                })?;
                let all = parse_properties(&file, &text.text)?;
                let found = all
                    .into_iter()
                    .rfind(|it| it.name == key)
                    .map(|it| it.value);
                found.ok_or_else(|| ConfigProviderError::NoKey {
                    path: path.to_owned(),
                    key: key.to_owned(),
                })
            }
            Provider::Directory { allowed } => {
                let file = checked(path, allowed)?.join(key);
                let missing = || ConfigProviderError::NoFile {
                    path: path.to_owned(),
                    key: key.to_owned(),
                };
                // A key with a slash could leave the allowed paths.
                if key.contains('/') || file.is_dir() {
                    return Err(missing());
                }
                match read_text(&file) {
                    // Editors and `echo` end the only line.
                    Ok(found) => Ok(found.text.trim_end_matches('\n').to_owned()),
                    Err(why) if why.kind() == ErrorKind::NotFound => Err(missing()),
                    Err(why) => Err(ConfigProviderError::Unreadable {
                        path: file,
                        why: Arc::new(why),
                    }),
                }
            }
            Provider::Kubernetes { kind, separator } => {
                let values = cache.values(*kind, reference, variables)?;
                if rejects_empty && values.iter().all(|it| it.trim().is_empty()) {
                    return Err(ConfigProviderError::EmptyValue {
                        path: path.to_owned(),
                        key: key.to_owned(),
                    });
                }
                Ok(values.join(separator.as_str()))
            }
        }
    }
}

/// The real paths in a list. If it is empty, all are allowed.
fn allowed_paths(
    (setting, list): (String, Option<&str>),
) -> Result<Vec<PathBuf>, ConfigProviderError> {
    let real = |path: &str| {
        let (setting, path) = (setting.clone(), path.to_owned());
        if !Path::new(&path).is_absolute() {
            return Err(ConfigProviderError::RelativeAllowedPath { setting, path });
        }
        let real = existing(&path).canonicalize().map_err(Arc::new);
        real.map_err(|why| ConfigProviderError::UnresolvedAllowedPath { setting, path, why })
    };
    let paths = list.unwrap_or_default().split(',').map(str::trim);
    paths.filter(|path| !path.is_empty()).map(real).collect()
}

/// As in Kafka, neither `..` nor a link leads out of the allowed paths.
fn checked(path: &str, allowed: &[PathBuf]) -> Result<PathBuf, ConfigProviderError> {
    if path.is_empty() {
        return Err(ConfigProviderError::NoPath);
    }
    if allowed.is_empty() {
        return Ok(existing(path));
    }
    let real = existing(path).canonicalize();
    let real = real.map_err(|why| ConfigProviderError::UnresolvedPath {
        path: path.to_owned(),
        why: Arc::new(why),
    })?;
    match allowed.iter().any(|it| real.starts_with(it)) {
        true => Ok(real),
        false => Err(ConfigProviderError::PathNotAllowed {
            path: path.to_owned(),
        }),
    }
}
