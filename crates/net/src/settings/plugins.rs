//! The settings of Kafka's plugins for tiered storage, which Ringlog applies itself. They have no rows in the table of settings, but
//! their references need values while the plugin is in use.

use super::providers::Need;
use super::{Given, value};
use crate::metadata::config::broker_config_def;
use crate::metadata::config::remote::names;

const ROLES: &str = "process.roles";
const TIERING: &str = "remote.log.storage.system.enable";
const TIERING_URL: &str = "ringlog.remote.url";
const STORAGE_PREFIX: &str = "remote.log.storage.manager.impl.prefix";
const METADATA_PREFIX: &str = "remote.log.metadata.manager.impl.prefix";

/// Only a node under Strimzi has this setting.
const STRIMZI_AGENT: &str = "ringlog.strimzi.agent.config";

/// The storage plugin's settings that become part of the object names. Releases before 0.1.1 did not resolve references in them,
/// and stored objects under the literal text, so it must stay. None of those releases ran under Strimzi.
const OBJECT_PATHS: [&str; 2] = ["key.prefix", "storage.root"];

/// The plugins that a node uses.
pub(super) struct Plugins {
    /// The settings that Ringlog reads. Earlier releases started with any reference in the other settings.
    used: Vec<(String, Need)>,
    /// The settings whose references stay as literal text.
    literal: Vec<String>,
}

impl Plugins {
    /// True for the settings that [`of`](Self::of) reads.
    pub(super) fn depend_on(setting: &str) -> bool {
        [
            ROLES,
            TIERING,
            TIERING_URL,
            STORAGE_PREFIX,
            METADATA_PREFIX,
            STRIMZI_AGENT,
        ]
        .contains(&setting)
            || setting.ends_with(names::BACKEND_CLASS)
    }

    /// The settings need not be valid.
    pub(super) fn of(given: &[Given]) -> Plugins {
        let text = |name: &str| {
            let text = value(given, name).or_else(|| broker_config_def(name)?.default);
            text.unwrap_or_default()
        };
        let is_broker = text(ROLES) != "controller";
        let is_tiered = text(TIERING).eq_ignore_ascii_case("true") || !text(TIERING_URL).is_empty();
        let (mut used, mut literal) = (Vec::new(), Vec::new());
        let mut add = |prefix: &str, settings: &[&str], need: Need| {
            used.extend(settings.iter().map(|it| (format!("{prefix}{it}"), need)));
        };
        if is_tiered {
            add(
                text(METADATA_PREFIX),
                &names::METADATA_TOPIC,
                Need::Provider,
            );
        }
        if is_tiered && is_broker {
            let storage = text(STORAGE_PREFIX);
            let class = format!("{storage}{}", names::BACKEND_CLASS);
            let mut of_store = names::of_store(text(TIERING_URL), text(&class)).to_vec();
            of_store.extend([names::BACKEND_CLASS, names::KEY_PREFIX]);
            if text(&class).is_empty() {
                of_store.retain(|it| !names::LOCATION.contains(it));
            }
            // As literal text, a reference would be a wrong credential, or a new and empty location for the objects.
            add(storage, &of_store, Need::Value);
            add(storage, &names::FORMAT, Need::Provider);
            if value(given, STRIMZI_AGENT).is_none() {
                let paths = OBJECT_PATHS.into_iter().filter(|it| of_store.contains(it));
                literal.extend(paths.map(|it| format!("{storage}{it}")));
            }
        }
        Plugins { used, literal }
    }

    /// `None` unless Ringlog reads the setting for a plugin in use.
    pub(super) fn need(&self, setting: &str) -> Option<Need> {
        if self.literal.iter().any(|it| it == setting) {
            return Some(Need::Nothing);
        }
        let found = self.used.iter().find(|it| it.0 == setting);
        found.map(|it| it.1)
    }

    /// A warning for each setting with a reference that stays as literal text.
    pub(super) fn warnings(&self, given: &[Given]) -> Vec<String> {
        let mut warnings = Vec::new();
        for name in &self.literal {
            if let Some(last) = given.iter().rfind(|it| it.name == *name)
                && last.value.contains("${")
            {
                warnings.push(format!(
                    "{}: the reference in {name} stays as literal text, because earlier Ringlog releases stored objects under \
                     that text. If Kafka wrote the objects, or if there are none yet, replace the reference with its value",
                    last.place
                ));
            }
        }
        warnings
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::super::{Variables, parse_properties, provide};
    use super::*;

    const BACKEND: &str = "rsm.config.storage.backend.class=io.aiven.kafka.tieredstorage.storage.";

    /// The value of a setting with a reference to a variable, in a file with these lines.
    fn provided(lines: &str, name: &str, variable: &str) -> Result<String, Vec<String>> {
        let text = format!(
            "config.providers=e\n\
             config.providers.e.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider\n\
             {lines}\n{name}=${{e:{variable}}}"
        );
        let mut given = parse_properties(Path::new("s"), &text).unwrap();
        let mut variables = Variables::default();
        variables.set("SET", "true".to_owned());
        provide(&mut given, &variables)?;
        Ok(given.pop().unwrap().value)
    }

    #[test]
    fn references_are_resolved_for_the_plugins_in_use() {
        let tiered: &str = &format!("{TIERING}=${{e:SET}}\n{BACKEND}s3.S3Storage");
        let renamed: &str = &format!("{TIERING_URL}=s3://a\n{STORAGE_PREFIX}=own.");
        let controller: &str = &format!("{ROLES}=controller\n{tiered}");
        let strimzi: &str = &format!(
            "{STRIMZI_AGENT}=agent.config\n{tiered}\n{BACKEND}filesystem.FileSystemStorage"
        );
        let secret = "rsm.config.storage.aws.secret.access.key";
        let replicas = "rlmm.config.remote.log.metadata.topic.replication.factor";
        let unused = "rlmm.config.remote.log.metadata.common.client.ssl.keystore.key";
        for (lines, name, is_resolved, is_required) in [
            (tiered, secret, true, true),
            (strimzi, "rsm.config.key.prefix", true, true),
            (strimzi, "rsm.config.storage.root", true, true),
            (tiered, "rsm.config.chunk.size", true, false),
            (tiered, replicas, true, false),
            (tiered, unused, false, false),
            (renamed, "own.storage.s3.region", true, true),
            (renamed, secret, false, false),
            ("", secret, false, false),
            (controller, replicas, true, false),
            (controller, secret, false, false),
        ] {
            let found = (
                provided(lines, name, "SET").unwrap() == "true",
                provided(lines, name, "UNSET").is_err(),
            );
            assert_eq!(found, (is_resolved, is_required), "{lines}\n{name}");
        }
    }

    #[test]
    fn references_in_unused_settings_do_not_stop_a_start() {
        let tiered: &str = &format!("{TIERING}=true\n{BACKEND}s3.S3Storage");
        let unsupported: &str = &format!("{tiered}\nconfig.providers.e.class=a.Vault");
        for name in [
            "rsm.config.storage.s3.api.call.timeout",
            "rsm.config.storage.azure.account.key",
            "rsm.config.key.prefix.mask",
            "rsm.config.fetch.chunk.cache.path",
            "rlmm.config.remote.log.metadata.topic.other",
        ] {
            for lines in [tiered, unsupported] {
                assert_eq!(provided(lines, name, "UNSET").unwrap(), "${e:UNSET}");
            }
        }
        assert!(provided(unsupported, "rsm.config.storage.s3.region", "SET").is_err());
    }

    #[test]
    fn a_reference_in_an_unused_location_causes_no_warning_and_no_error() {
        let bucket: &str = &format!("{TIERING}=true\n{BACKEND}s3.S3Storage");
        for (lines, name) in [
            (bucket, "storage.root"),
            ("remote.log.storage.system.enable=true", "key.prefix"),
            ("ringlog.remote.url=s3://a", "key.prefix"),
            ("ringlog.remote.url=s3://a", "storage.s3.bucket.name"),
            ("ringlog.remote.url=gs://a", "storage.gcs.bucket.name"),
            ("ringlog.remote.url=az://a", "storage.azure.container.name"),
            ("ringlog.remote.url=file:///a", "storage.root"),
        ] {
            for agent in ["", "agent.config"] {
                let text = format!(
                    "{lines}\n{STRIMZI_AGENT}={agent}\nrsm.config.{name}=${{env:UNLISTED}}"
                );
                let mut given = parse_properties(Path::new("s"), &text).unwrap();
                let warnings = provide(&mut given, &Variables::default());
                assert_eq!(warnings, Ok(Vec::new()), "{text}");
            }
        }
    }

    #[test]
    fn the_objects_of_earlier_releases_keep_their_names() {
        let tiered: &str = &format!("{TIERING}=true\n{BACKEND}filesystem.FileSystemStorage");
        let renamed: &str = &format!(
            "{STORAGE_PREFIX}=own.\n{}",
            tiered.replace("rsm.config.", "own.")
        );
        for (lines, name) in [
            (tiered, "rsm.config.key.prefix"),
            (tiered, "rsm.config.storage.root"),
            (renamed, "own.key.prefix"),
        ] {
            assert_eq!(provided(lines, name, "SET").unwrap(), "${e:SET}");
            assert_eq!(provided(lines, name, "UNSET").unwrap(), "${e:UNSET}");
            for (written, count) in [("${env:UNLISTED}/", 1), ("plain/", 0)] {
                let text = format!("{lines}\n{name}={written}");
                let mut given = parse_properties(Path::new("s"), &text).unwrap();
                let warnings = provide(&mut given, &Variables::default()).unwrap();
                assert_eq!(warnings.len(), count, "{text}");
                assert!(warnings.iter().all(|it| it.contains(name)), "{text}");
            }
        }
    }
}
