//! Kafka's `config.providers` (KIP-297, KIP-421): values from the environment, from a properties file, or from the files of a
//! directory.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use super::{Given, Variables, existing, read_text, value, written};
use crate::limits::{PROVIDED_BYTES_MAX, PROVIDED_REFERENCES_MAX};
use crate::metadata::config::Place;
use crate::metadata::config::references::{self, Reference};
use crate::pattern::Pattern;

pub(super) const PROVIDERS: &str = "config.providers";
const KAFKAS: &str = "org.apache.kafka.common.config.provider.";

/// Strimzi had this class before Kafka got its own.
const STRIMZIS_ENVIRONMENT: &str = "io.strimzi.kafka.EnvVarConfigProvider";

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
    /// The provider must work. As in Kafka, a reference without a value stays as it is.
    Provider,
    /// A reference without a value is an error, too. So is one without a provider, unless nothing hints at providers.
    Value,
}

enum Provider {
    Environment { allowed: Option<Pattern> },
    File { allowed: Vec<PathBuf> },
    Directory { allowed: Vec<PathBuf> },
}

/// The reasons why a reference has no value. None of them has a part of a value.
#[derive(Clone)]
enum Miss {
    /// Kafka leaves the reference in the text.
    NoValue(String),
    Broken(String),
}

/// Replaces the references in all settings that count. Returns the warnings, or else the errors.
pub(super) fn resolve(
    given: &mut [Given],
    variables: &Variables,
    need: impl Fn(&str) -> Need,
) -> Result<Vec<String>, Vec<String>> {
    let names = value(given, PROVIDERS).unwrap_or_default().split(',');
    let names = names.map(str::trim).filter(|name| !name.is_empty());
    let providers = names.map(|name| (name.to_owned(), Provider::of(name, given, variables)));
    let providers: BTreeMap<String, Result<Provider, Miss>> = providers.collect();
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
        let resolved = references::replace(&it.value, |reference| {
            let called = reference.provider;
            let Some(provider) = providers.get(called) else {
                let is_provider = USUAL_NAMES.contains(&called)
                    || last.contains_key(&format!("{PROVIDERS}.{called}.class"));
                // Any other name may be a part of a password.
                let told = match is_provider {
                    true => format!(
                        "{place}: {name} has ${{{called}:…}}, but no such provider: add {called} to {PROVIDERS}"
                    ),
                    false if called.is_empty() => format!(
                        "{place}: {name} has ${{…}} without a provider, as an unfilled template has"
                    ),
                    false => format!(
                        "{place}: {name} has a reference ${{NAME:…}} whose provider is not in {PROVIDERS}: \
                         correct the name, or add the provider"
                    ),
                };
                if need == Need::Value
                    && (is_provider || !providers.is_empty() && !called.is_empty())
                {
                    errors.push(told);
                } else if need == Need::Value || is_provider {
                    warnings.push(format!("{told}. It counts as a literal text"));
                }
                return None;
            };
            count += 1;
            if count > PROVIDED_REFERENCES_MAX || bytes > PROVIDED_BYTES_MAX {
                return None;
            }
            let provider = provider.as_ref().map_err(Miss::clone);
            let told = |why| format!("{place}: {name} needs {called} of {PROVIDERS}, but {why}");
            match provider.and_then(|it| Ok((it, it.get(reference, variables)?))) {
                Ok((provider, found)) => {
                    bytes += found.len();
                    let file = provider.file(reference).filter(|_| follows_file);
                    return Some(file.map_or(found, |it| Place::reference(&it)));
                }
                Err(Miss::NoValue(why)) if need == Need::Provider => warnings.push(told(why)),
                Err(Miss::NoValue(why) | Miss::Broken(why)) if need == Need::Optional => {
                    warnings.push(format!("{}. No listener uses the setting", told(why)));
                }
                Err(Miss::NoValue(why) | Miss::Broken(why)) => errors.push(told(why)),
            }
            None
        });
        it.value = resolved;
    }
    if count > PROVIDED_REFERENCES_MAX || bytes > PROVIDED_BYTES_MAX {
        return Err(vec![format!(
            "{PROVIDERS} may give {PROVIDED_REFERENCES_MAX} values with {} MiB in all: use fewer references",
            PROVIDED_BYTES_MAX >> 20
        )]);
    }
    warnings.dedup();
    errors.dedup();
    match errors.is_empty() {
        true => Ok(warnings),
        false => Err(errors),
    }
}

impl Provider {
    /// An error counts only if a setting needs the provider.
    fn of(name: &str, given: &[Given], variables: &Variables) -> Result<Provider, Miss> {
        let setting = format!("{PROVIDERS}.{name}.class");
        let class = value(given, &setting);
        let class = class.ok_or_else(|| Miss::NoValue(format!("{setting} is not set")))?;
        variables
            .java()
            .check_provider(class)
            .map_err(Miss::Broken)?;
        let parameter = |parameter: &str| {
            let setting = format!("{PROVIDERS}.{name}.param.{parameter}");
            let last = given.iter().rfind(|it| it.name == setting);
            (setting, last.map(|it| it.value.trim()))
        };
        let paths = || allowed_paths(parameter("allowed.paths"));
        match class.strip_prefix(KAFKAS).unwrap_or(class) {
            "EnvVarConfigProvider" | STRIMZIS_ENVIRONMENT => {
                let (setting, text) = parameter("allowlist.pattern");
                let allowed = text.map(Pattern::parse).transpose();
                let allowed = allowed
                    .map_err(|why| Miss::Broken(format!("{setting} is no valid pattern: {why}")))?;
                Ok(Provider::Environment { allowed })
            }
            "FileConfigProvider" => Ok(Provider::File { allowed: paths()? }),
            "DirectoryConfigProvider" => Ok(Provider::Directory { allowed: paths()? }),
            _ => Err(Miss::Broken(format!(
                "Ringlog cannot load {class}: use {KAFKAS}EnvVarConfigProvider, FileConfigProvider or DirectoryConfigProvider"
            ))),
        }
    }

    /// The file whose whole content is the value of a reference.
    fn file(&self, reference: Reference<'_>) -> Option<PathBuf> {
        let Provider::Directory { allowed } = self else {
            return None;
        };
        Some(checked(reference.path, allowed).ok()?.join(reference.key))
    }

    fn get(&self, reference: Reference<'_>, variables: &Variables) -> Result<String, Miss> {
        let Reference { path, key, .. } = reference;
        match self {
            Provider::Environment { .. } if !path.is_empty() => Err(Miss::Broken(format!(
                "a variable has neither a path nor a default: write ${{{}:NAME}}",
                reference.provider
            ))),
            Provider::Environment { allowed } => {
                let mut steps = usize::MAX;
                if allowed
                    .as_ref()
                    .is_some_and(|it| !it.matches(key, &mut steps))
                {
                    return Err(Miss::NoValue(format!(
                        "its allowlist.pattern does not match {key}"
                    )));
                }
                let found = variables.get(key).map(str::to_owned);
                found.ok_or_else(|| Miss::NoValue(format!("the variable {key} is not set")))
            }
            Provider::File { allowed } => {
                let file = checked(path, allowed)?;
                let text = read_text(&file)
                    .map_err(|why| Miss::Broken(format!("cannot read {path}: {why}")))?;
                let all = written(&file, &text.text).map_err(Miss::Broken)?;
                let found = all
                    .into_iter()
                    .rfind(|it| it.name == key)
                    .map(|it| it.value);
                found.ok_or_else(|| Miss::NoValue(format!("{path} has no key {key}")))
            }
            Provider::Directory { allowed } => {
                let file = checked(path, allowed)?.join(key);
                let missing = || Miss::NoValue(format!("{path} has no file {key}"));
                // A key with a slash could leave the allowed paths.
                if key.contains('/') || file.is_dir() {
                    return Err(missing());
                }
                match read_text(&file) {
                    // Editors and `echo` end the only line.
                    Ok(found) => Ok(found.text.trim_end_matches('\n').to_owned()),
                    Err(why) if why.kind() == ErrorKind::NotFound => Err(missing()),
                    Err(why) => Err(Miss::Broken(format!(
                        "cannot read {}: {why}",
                        file.display()
                    ))),
                }
            }
        }
    }
}

/// The real paths in a list. If it is empty, all are allowed.
fn allowed_paths((setting, list): (String, Option<&str>)) -> Result<Vec<PathBuf>, Miss> {
    let real = |path: &str| {
        let wrong = |why: &str| Miss::Broken(format!("{setting} has {path}: {why}"));
        match Path::new(path).is_absolute() {
            true => existing(path)
                .canonicalize()
                .map_err(|why| wrong(&why.to_string())),
            false => Err(wrong("write an absolute path")),
        }
    };
    let paths = list.unwrap_or_default().split(',').map(str::trim);
    paths.filter(|path| !path.is_empty()).map(real).collect()
}

/// As in Kafka, neither `..` nor a link leads out of the allowed paths.
fn checked(path: &str, allowed: &[PathBuf]) -> Result<PathBuf, Miss> {
    if path.is_empty() {
        let why = "the reference has no path: write ${PROVIDER:PATH:KEY}";
        return Err(Miss::NoValue(why.to_owned()));
    }
    if allowed.is_empty() {
        return Ok(existing(path));
    }
    let real = existing(path).canonicalize();
    let real = real.map_err(|why| Miss::NoValue(format!("cannot read {path}: {why}")))?;
    match allowed.iter().any(|it| real.starts_with(it)) {
        true => Ok(real),
        false => Err(Miss::NoValue(format!(
            "{path} is outside of its allowed.paths"
        ))),
    }
}
