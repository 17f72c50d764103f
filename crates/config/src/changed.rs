//! Combines the settings of the start with those that were changed at run time.

use std::collections::BTreeMap;

use super::broker::BrokerConfig;
use super::connections::{admits_nobody, listener_limit_def};
use super::def::{ConfigDef, InvalidValue, Status};
use super::dynamic::DynamicConfigs;
use super::guards::{self, UnsupportedSetting};
use super::remote;
use super::security::{ENABLED_MECHANISMS, JAAS, OF_LISTENER, without_prefixes};
use super::table::cruise_control::REPORTERS;
use super::table::{broker_config_def, family};
use super::unknown::is_ignored;

/// Settings that Kafka can change at run time, but Ringlog reads only at the start.
pub const READ_AT_START: [&str; 2] = ["listener.security.protocol.map", "listeners"];

/// True for the settings of keystores and truststores. With the prefix of a listener, they can change at run time.
pub fn is_of_store(name: &str) -> bool {
    let is_of = |start: &&str| name.starts_with(start);
    ["ssl.key.", "ssl.keystore.", "ssl.truststore."]
        .iter()
        .any(is_of)
}

/// True for the settings without a prefix that decide as whom nodes and clients authenticate. They do not change at run time.
pub fn is_of_authentication(name: &str) -> bool {
    [
        JAAS,
        "sasl.kerberos.principal.to.local.rules",
        "sasl.kerberos.service.name",
        "sasl.mechanism.inter.broker.protocol",
    ]
    .contains(&name)
}

/// The setting that a name such as `listener.name.ssl.ssl.keystore.location` stands for.
pub fn store_def(name: &str) -> Option<&'static ConfigDef> {
    let (_, setting) = name.strip_prefix(OF_LISTENER)?.split_once('.')?;
    is_of_store(setting).then(|| broker_config_def(setting))?
}

/// The settings that the cluster has stored prevent a start.
#[derive(PartialEq, Eq, Debug, thiserror::Error)]
pub enum StoredSettingsError {
    #[error(
        "the stored setting {0}. Remove it with kafka-configs.sh while Kafka or the earlier release of Ringlog runs, \
         or keep Kafka on this node"
    )]
    Unsupported(UnsupportedSetting),
    #[error(
        "these settings were changed while Kafka ran, but Ringlog reads them only from server.properties: write the same \
         values there, or remove them with kafka-configs.sh while Kafka runs: {}",
        names.join(", ")
    )]
    ReadOnlyAtStart { names: Vec<String> },
}

impl BrokerConfig {
    /// The settings of the start, with these changes. A changed setting also replaces the settings for the same value
    /// in other units.
    pub fn with_dynamic(&self, dynamic: DynamicConfigs) -> Result<BrokerConfig, InvalidValue> {
        if let Some(why) = refusal(&dynamic) {
            return Err(InvalidValue(why.to_string()));
        }
        let mut texts = self.given.clone();
        // The store was read at the start, from lines that are not kept.
        texts.retain(|name, _| ![remote::SYSTEM_ENABLE, remote::URL].contains(name));
        let mut of_listeners = self.of_listeners.clone();
        // Only the start judges unknown names, because it has all settings.
        of_listeners.retain(|name, _| !is_ignored(name) || listener_limit_def(name).is_some());
        for (name, text) in dynamic.of_all.iter().chain(&dynamic.own) {
            if name == ENABLED_MECHANISMS {
                texts.insert(ENABLED_MECHANISMS, self.with_own_mechanisms(text));
            } else if self.overrides_stored(name) {
                continue;
            } else if let Some(def) = broker_config_def(name).filter(|def| changes_here(def)) {
                for replaced in family(def.name) {
                    texts.remove(replaced);
                }
                texts.insert(def.name, text.clone());
            } else if listener_limit_def(name).or(store_def(name)).is_some() {
                of_listeners.insert(name.clone(), text.clone());
            }
        }
        let of_listeners = of_listeners.iter();
        let of_listeners = of_listeners.map(|(name, text)| (&**name, &**text));
        let pairs = texts.iter().map(|(name, text)| (*name, &**text));
        let pairs: Vec<(&str, &str)> = pairs.chain(of_listeners).collect();
        let (mut config, _) = BrokerConfig::parse(&pairs).map_err(|problems| {
            let messages: Vec<String> = problems
                .into_iter()
                .map(|problem| problem.message)
                .collect();
            InvalidValue(messages.join("; "))
        })?;
        config.given.clone_from(&self.given);
        config.own_defaults.clone_from(&self.own_defaults);
        config.of_listeners.clone_from(&self.of_listeners);
        config.authorizer.clone_from(&self.authorizer);
        config.remote.clone_from(&self.remote);
        config.remote_topic = self.remote_topic;
        config.cruise_control.clone_from(&self.cruise_control);
        for name in [remote::SYSTEM_ENABLE, remote::URL] {
            config.values.set(name, self.values.get(name).cloned());
        }
        config
            .connection_limits
            .keep_overrides(&self.connection_limits);
        config.dynamic = dynamic;
        Ok(config)
    }

    /// The SASL mechanisms that these settings offer through `sasl.enabled.mechanisms`, but that this value of it lacks.
    pub fn mechanisms_lacking_in(&self, text: &str) -> Vec<String> {
        let is_offered = |name: &String| {
            let logins = self
                .all_listeners()
                .filter_map(|it| self.security(&it.name)?.logins.as_ref());
            logins
                .flat_map(|it| &it.mechanisms)
                .any(|it| it.0.name() == name)
        };
        let mut own = self.values.items(ENABLED_MECHANISMS).to_vec();
        own.retain(|name| is_offered(name) && text.split(',').all(|it| it.trim() != name));
        own
    }

    /// A stored value can only add mechanisms. Otherwise, a value that nobody can authenticate with could never be removed.
    fn with_own_mechanisms(&self, stored: &str) -> String {
        let mut all = self.mechanisms_lacking_in(stored);
        all.extend(Some(stored.to_owned()).filter(|it| !it.trim().is_empty()));
        all.join(",")
    }

    /// True if these settings of the start win over a stored value with this name, so that a restart can end a lockout.
    pub fn overrides_stored(&self, name: &str) -> bool {
        self.is_given(name) && is_of_authentication(name)
    }

    /// True if a certificate that is set at run time may have another subject, and true if it may lack hosts.
    pub fn allowed_renewals(&self) -> (bool, bool) {
        (
            self.values.flag("ssl.allow.dn.changes"),
            self.values.flag("ssl.allow.san.changes"),
        )
    }

    /// The settings that were changed at run time.
    pub fn dynamic(&self) -> &DynamicConfigs {
        &self.dynamic
    }

    /// Like [`with_dynamic`](Self::with_dynamic), for changes that the cluster has stored already. A wrong one is left out, and
    /// returned with the reason. The others must stay: without its retention, the broker would delete records.
    pub fn with_stored(
        &self,
        stored: DynamicConfigs,
    ) -> (BrokerConfig, BTreeMap<String, InvalidValue>) {
        let (mut wrong, mut usable) = (BTreeMap::new(), stored.clone());
        for texts in [&mut usable.own, &mut usable.of_all] {
            for (name, _) in texts.extract_if(.., |name, text| admits_nobody(name, text)) {
                wrong.insert(
                    name,
                    InvalidValue("with 0, nobody could connect".to_owned()),
                );
            }
        }
        if let Ok(mut config) = self.with_dynamic(usable.clone()) {
            config.dynamic = stored;
            return (config, wrong);
        }
        let mut config = self.clone();
        let all = usable.of_all.iter().chain(&usable.own);
        let known = all.filter(|(name, text)| {
            broker_config_def(name).is_some()
                || guards::refusal(name, text).is_some()
                || self.is_limit_of_own_listener(name)
                || store_def(name).is_some()
        });
        // A setting may fit only with a later one.
        for (name, text) in known.clone().chain(known) {
            let mut more = config.dynamic.clone();
            more.own.insert(name.clone(), text.clone());
            wrong.remove(name);
            match self.with_dynamic(more) {
                Ok(next) => config = next,
                Err(why) => drop(wrong.insert(name.clone(), why)),
            }
        }
        config.dynamic = stored;
        (config, wrong)
    }

    /// True if the setting is a limit of a listener that this broker has.
    fn is_limit_of_own_listener(&self, name: &str) -> bool {
        let listener = name.split('.').nth(2).unwrap_or_default();
        let mut own = self.listeners.iter();
        listener_limit_def(name).is_some() && own.any(|it| it.name.eq_ignore_ascii_case(listener))
    }

    /// Fails if settings that Kafka has stored would change the listeners or the security settings that the node started with.
    /// It also fails for a stored setting that Ringlog does not support and must not ignore.
    #[doc(hidden)]
    pub fn check_stored_settings(&self) -> Result<(), StoredSettingsError> {
        if let Some(why) = refusal(&self.dynamic) {
            return Err(StoredSettingsError::Unsupported(why));
        }
        let differs = |(name, text): &(&String, &String)| {
            if store_def(name).is_some() {
                return false;
            }
            let at_start = match without_prefixes(name).and_then(broker_config_def) {
                Some(def) if protects(def) => {
                    self.of_listeners.get(*name).or(self.given.get(def.name))
                }
                None if READ_AT_START.contains(&name.as_str()) => self.given.get(name.as_str()),
                _ => return false,
            };
            at_start != Some(*text)
        };
        let different = self.dynamic.merged().into_iter().filter(differs);
        let names: Vec<String> = different.map(|(name, _)| name.clone()).collect();
        if names.is_empty() {
            return Ok(());
        }
        Err(StoredSettingsError::ReadOnlyAtStart { names })
    }

    /// A line about the stored settings that have no effect, if any exist.
    pub fn stored_without_effect(&self) -> Option<String> {
        let stored = self.dynamic.merged().into_keys();
        let idle =
            stored.filter_map(|name| broker_config_def(name).filter(|def| def.ignores_changes()));
        let names = idle.map(|def| def.name).collect::<Vec<_>>().join(", ");
        (!names.is_empty()).then(|| {
            format!(
                "these settings were changed at run time, but have no effect in Ringlog: {names}"
            )
        })
    }
}

impl ConfigDef {
    /// True if a value that is stored at run time has no effect, not even after a restart.
    #[doc(hidden)]
    pub fn ignores_changes(&self) -> bool {
        self.status == Status::NotYet || self.name == REPORTERS
    }
}

fn refusal(dynamic: &DynamicConfigs) -> Option<UnsupportedSetting> {
    let mut all = dynamic.merged().into_iter();
    all.find_map(|(name, text)| guards::refusal(name, text))
}

fn changes_here(def: &ConfigDef) -> bool {
    def.dynamic && !READ_AT_START.contains(&def.name)
}

fn protects(def: &ConfigDef) -> bool {
    def.status == Status::InEffect && ["ssl.", "sasl."].iter().any(|it| def.name.starts_with(it))
}
