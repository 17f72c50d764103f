//! Each image reads only some of the variables that Ringlog reads. So a variable that has had no effect for years must not
//! remove a protection now.
//!
//! Nothing tells for sure which image ran before. So each variable is held against the settings that each image would have used.

use std::collections::{BTreeMap, BTreeSet};

use super::draft::{Draft, protocol};
use super::error::ImageError;
use super::{bitnami, mounted};
use crate::boot::environment::{BITNAMI_PREFIX, OWN_PREFIX, Variable};
use crate::metadata::config::near_misses::protects;
use crate::metadata::config::{AUTHORIZER, SecurityProtocol, listener_names};

const ADVERTISED: &str = "advertised.listeners";
const ALLOWS_EVERYONE: &str = "allow.everyone.if.no.acl.found";
const BOOTSTRAP: &str = "controller.quorum.bootstrap.servers";
const CLIENT_AUTH: &str = "ssl.client.auth";
const LISTENERS: &str = "listeners";
const PROTOCOLS: &str = "listener.security.protocol.map";
const SUPER_USERS: &str = "super.users";
const VOTERS: &str = "controller.quorum.voters";

/// Bitnami's image reads these protections also from variables without `CFG_`, and prefers those. It ignores the last
/// one, which is here because variables for Apache's image often have it beside the voters.
const WITH_SHORT_NAMES: [&str; 5] = [ADVERTISED, LISTENERS, PROTOCOLS, VOTERS, BOOTSTRAP];

/// The settings that one of the old images would have used.
struct Reading<'a> {
    draft: &'a Draft,
    /// Where they come from, for the refusal.
    sources: Vec<&'static str>,
    settings: BTreeMap<&'a str, &'a str>,
}

/// The variables for the old images.
struct Given {
    /// `KAFKA_*`
    short: Vec<Variable>,
    /// `KAFKA_CFG_*`
    long: Vec<Variable>,
    /// The settings that follow from Bitnami's other variables, and from its folders.
    conventions: Vec<Variable>,
}

/// Fails if a variable overrides a protection that the old image may have applied in spite of it.
pub(super) fn check(draft: &Draft, is_stand_in: bool) -> Result<(), ImageError> {
    let variables = draft.environment().variables.into_iter();
    let (own, of_images): (Vec<_>, Vec<_>) =
        (variables.filter(Variable::overrides)).partition(|it| it.variable.starts_with(OWN_PREFIX));
    let is_long = |it: &Variable| it.variable.starts_with(BITNAMI_PREFIX);
    let (long, short) = of_images.into_iter().partition(is_long);
    let given = Given {
        short,
        long,
        conventions: bitnami::client_auth(draft),
    };
    let filling = given.conventions.iter();
    let filling = filling.filter(|it| draft.setting(&it.setting).is_none());
    let all = given.short.iter().chain(&given.long).chain(filling);
    let mut winners: BTreeMap<&str, &Variable> = all.map(|it| (&*it.setting, it)).collect();
    winners.retain(|name, _| own.iter().all(|it| it.setting != *name));
    for reading in [Reading::of_apache, Reading::of_bitnami] {
        let reading = reading(draft, &given, is_stand_in);
        if let Some(winner) = winners.values().find(|it| reading.loses_by(it)) {
            return Err(ImageError::ConflictingVariable {
                variable: winner.variable.clone(),
                setting: winner.setting.clone(),
                sources: reading.sources.clone(),
            });
        }
    }
    Ok(())
}

impl<'a> Reading<'a> {
    /// Confluent's image has the same variables.
    fn of_apache(draft: &'a Draft, given: &'a Given, is_stand_in: bool) -> Reading<'a> {
        let mut reading = Reading::of_file(draft, is_stand_in && mounted::has_apaches_file(draft));
        reading.add("the KAFKA_* variables", given, &given.short);
        // The listeners that it derives from the advertised ones override those of its file.
        let is_given =
            |name: &str| (given.short.iter()).any(|it| it.setting == name && !it.value.is_empty());
        if is_given(ADVERTISED) && !is_given(LISTENERS) {
            reading.settings.insert(LISTENERS, "");
        }
        reading
    }

    fn of_bitnami(draft: &'a Draft, given: &'a Given, is_stand_in: bool) -> Reading<'a> {
        if is_stand_in && bitnami::has_mounted_file(draft) {
            return Reading::of_file(draft, true);
        }
        let mut reading = Reading::of_file(draft, is_stand_in && !mounted::has_apaches_file(draft));
        let conventions = given.conventions.iter();
        let conventions =
            Vec::from_iter(conventions.filter(|it| reading.get(&it.setting).is_none()));
        let aliases = given.short.iter().filter(|it| !it.value.is_empty());
        let aliases = aliases.filter(|it| WITH_SHORT_NAMES.contains(&&*it.setting));
        let all = conventions.into_iter().chain(&given.long).chain(aliases);
        reading.add("the variables and defaults of Bitnami's image", given, all);
        reading
    }

    fn of_file(draft: &'a Draft, is_read: bool) -> Reading<'a> {
        let settings = BTreeMap::from_iter(draft.all_written().filter(|_| is_read));
        let source = (!settings.is_empty()).then_some("the mounted server.properties");
        Reading {
            draft,
            sources: Vec::from_iter(source),
            settings,
        }
    }

    /// A later variable overrides an earlier one.
    fn add(
        &mut self,
        source: &'static str,
        given: &Given,
        read: impl IntoIterator<Item = &'a Variable>,
    ) {
        self.sources.push(source);
        let pairs = read.into_iter().map(|it| (&*it.setting, &*it.value));
        self.settings.extend(pairs);
        // Whoever names the authorizer in both forms has written its settings for both kinds of image.
        let [one, other] =
            [&given.short, &given.long].map(|all| all.iter().find(|it| it.setting == AUTHORIZER));
        if one.zip(other).is_some_and(|it| it.0.value == it.1.value) {
            self.settings.remove(AUTHORIZER);
        }
    }

    fn get(&self, name: &str) -> Option<&str> {
        self.settings.get(name).copied().filter(|it| !it.is_empty())
    }

    /// Without its variables, Ringlog would have the value of its file, also if that image has not read it.
    fn get_or_written(&self, name: &str) -> Option<&str> {
        (self.settings.get(name).copied()).or_else(|| self.draft.written(name))
    }

    fn protocols(&self) -> &str {
        self.get_or_written(PROTOCOLS).unwrap_or_default()
    }

    /// True if a variable changes a protection that these settings give, by a value or by a default.
    fn loses_by(&self, winner: &Variable) -> bool {
        let (name, new) = (&*winner.setting, &*winner.value);
        let is_on = |name: &str| self.get(name).map(|old| protects(name, old));
        let has_authorizer = is_on(AUTHORIZER) == Some(true);
        match name {
            _ if self.get_or_written(name) == Some(new) => false,
            PROTOCOLS => self.loses_protocols(new),
            // An empty variable leaves the listeners to the conventions.
            LISTENERS => self.loses_listeners(self.draft.setting(name).unwrap_or(new)),
            ALLOWS_EVERYONE => is_on(name).unwrap_or(has_authorizer) && !protects(name, new),
            SUPER_USERS => is_on(name).unwrap_or(has_authorizer && !new.is_empty()),
            // Each of the two can lead away from the cluster that the other one names.
            VOTERS | BOOTSTRAP => {
                let has_quorum = self.get(VOTERS).or(self.get(BOOTSTRAP)).is_some();
                self.get(name).is_some() || has_quorum && !new.is_empty()
            }
            _ if name.ends_with(CLIENT_AUTH) => {
                let inherited = || is_on(CLIENT_AUTH).filter(|_| self.inherits_client_auth(name));
                is_on(name).or_else(inherited) == Some(true) && !protects(name, new)
            }
            _ => is_on(name) == Some(true),
        }
    }

    /// Kafka applies the broker's value to a listener with SSL, but not to one with SASL_SSL.
    fn inherits_client_auth(&self, setting: &str) -> bool {
        let listener = setting.strip_prefix("listener.name.");
        let listener = listener.and_then(|it| it.strip_suffix(CLIENT_AUTH)?.strip_suffix('.'));
        listener.and_then(|it| protocol(self.protocols(), it)) == Some(SecurityProtocol::Ssl)
    }

    fn loses_protocols(&self, new: &str) -> bool {
        // Most maps also have entries that no listener uses. A reading without a map protects only its own listeners.
        let setting = |name: &str| match self.get(PROTOCOLS) {
            Some(_) => (self.draft.setting(name)).or((name == LISTENERS).then_some("PLAINTEXT://")),
            None => self.get(name),
        };
        let [own, advertised, controllers] = [LISTENERS, ADVERTISED, "controller.listener.names"]
            .map(|name| setting(name).unwrap_or_default());
        let used = listener_names(own).chain(listener_names(advertised));
        let mut used = used.chain(controllers.split(',').map(str::trim));
        let loses = |listener: &str, protection: fn(SecurityProtocol) -> bool| {
            let has = |map| protocol(map, listener).is_some_and(protection);
            has(self.protocols()) && !has(new)
        };
        used.any(|it| {
            loses(it, SecurityProtocol::has_tls) || loses(it, SecurityProtocol::has_logins)
        })
    }

    fn loses_listeners(&self, new: &str) -> bool {
        let was_protected = |name: &str| is_protected(self.protocols(), name);
        if let Some(old) = self.get(LISTENERS) {
            return listener_names(old).any(was_protected) && addresses(old) != addresses(new);
        }
        // The images of Apache and Confluent then listen on the advertised ports. Bitnami's users map them to other ones.
        let protocols = self.draft.setting(PROTOCOLS).unwrap_or_default();
        let is_kept = |name: &str| listener_names(new).any(|it| it.eq_ignore_ascii_case(name));
        let is_opened = |port: &str| {
            let mut all = names_and_ports(new);
            self.draft.is_for_apache_or_confluent()
                && all.any(|it| it.1 == port && !is_protected(protocols, it.0))
        };
        let mut advertised = names_and_ports(self.get(ADVERTISED).unwrap_or_default());
        advertised.any(|(name, port)| was_protected(name) && (!is_kept(name) || is_opened(port)))
    }
}

fn is_protected(protocols: &str, listener: &str) -> bool {
    protocol(protocols, listener).is_some_and(|it| it.has_tls() || it.has_logins())
}

/// The entries of `listeners`, in one spelling and order.
fn addresses(listeners: &str) -> BTreeSet<String> {
    let plain = |it: &str| it.trim().to_ascii_lowercase().replace("//0.0.0.0:", "//:");
    listeners.split(',').map(plain).collect()
}

fn names_and_ports(listeners: &str) -> impl Iterator<Item = (&str, &str)> {
    listeners.split(',').filter_map(|listener| {
        let (name, address) = listener.trim().split_once("://")?;
        Some((name, address.rsplit_once(':')?.1))
    })
}
