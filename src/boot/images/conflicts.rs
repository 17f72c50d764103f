//! Each image reads only some of the variables that Ringlog reads. So a variable that has had no effect for years must not
//! remove a protection now.

use std::collections::{BTreeMap, BTreeSet};

use super::bitnami;
use super::draft::Draft;
use crate::boot::environment::{BITNAMI_PREFIX, OWN_PREFIX, Variable};
use crate::metadata::config::near_misses::protects;
use crate::metadata::config::{AUTHORIZER, SecurityProtocol, listener_names, security_protocol};

const ADVERTISED: &str = "advertised.listeners";
const ALLOWS_EVERYONE: &str = "allow.everyone.if.no.acl.found";
const CLIENT_AUTH: &str = "ssl.client.auth";
const LISTENERS: &str = "listeners";
const PROTOCOLS: &str = "listener.security.protocol.map";

/// The settings that the old image may have used instead of a variable.
type Other<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Fails if a variable overrides a protection that the old image may have applied in spite of it. Bitnami's reads no variables
/// beside its mounted file, and the others read no `KAFKA_CFG_*`.
pub(super) fn check(draft: &Draft, is_stand_in: bool) -> Result<(), String> {
    let mut all = draft.environment().variables;
    all.retain(Variable::overrides);
    let winners: BTreeMap<&str, &Variable> = all.iter().map(|it| (&*it.setting, it)).collect();
    let has_file = is_stand_in && bitnami::has_mounted_file(draft);
    let is_bitnamis = |it: &Variable| it.variable.starts_with(BITNAMI_PREFIX);
    let is_own = |it: &Variable| it.variable.starts_with(OWN_PREFIX);
    // Whoever names the authorizer in both forms has written its settings for both kinds of image.
    let of_kind = |name: &str, for_bitnami: bool| {
        let given = |kind: bool| {
            let mut all = all.iter().filter(|it| it.setting == name && !is_own(it));
            Some(all.find(|it| is_bitnamis(it) == kind)?.value.clone())
        };
        given(for_bitnami).filter(|_| name != AUTHORIZER || given(true) != given(false))
    };
    // Bitnami's image also reads the short names of listeners and voters, but not this one.
    let opens = |it: &Variable| {
        let is_true = |value: &str| value.trim().eq_ignore_ascii_case("true");
        let was_open = draft
            .written(ALLOWS_EVERYONE)
            .is_some_and(|old| is_true(&old));
        it.setting == ALLOWS_EVERYONE && is_true(&it.value) && !was_open
    };
    for winner in winners.values().filter(|it| !is_own(it)) {
        let place = if has_file && removes(draft, winner, &|name| draft.written(name)) {
            "the mounted server.properties"
        } else if is_bitnamis(winner) && removes(draft, winner, &|name| of_kind(name, false)) {
            "the KAFKA_* variables"
        } else if opens(winner) && removes(draft, winner, &|name| of_kind(name, true)) {
            "the KAFKA_CFG_* variables"
        } else {
            continue;
        };
        return Err(format!(
            "{} changes {} against {place}, and the old image has used only one of them: remove the other",
            winner.variable, winner.setting
        ));
    }
    Ok(())
}

/// True if a variable changes a protection that these other settings give.
fn removes(draft: &Draft, winner: &Variable, other: Other<'_>) -> bool {
    let (name, new) = (&*winner.setting, &*winner.value);
    let map = other(PROTOCOLS)
        .or_else(|| draft.written(PROTOCOLS))
        .unwrap_or_default();
    match name {
        PROTOCOLS => weakens_protocols(draft, &map, new, other),
        LISTENERS => replaces_protected_listeners(&map, new, other),
        _ => other(name)
            .or_else(|| implied(name, &map, other))
            .is_some_and(|old| protects(name, &old) && !old.trim().eq_ignore_ascii_case(new)),
    }
}

/// The value that a setting has through further ones.
fn implied(name: &str, map: &str, other: Other<'_>) -> Option<String> {
    if name == ALLOWS_EVERYONE {
        let has_authorizer = protects(AUTHORIZER, &other(AUTHORIZER)?);
        return has_authorizer.then(|| "false".to_owned());
    }
    let listener = name.strip_prefix("listener.name.")?;
    let listener = listener.strip_suffix(CLIENT_AUTH)?.strip_suffix('.')?;
    // Kafka does not apply the broker's value to SASL_SSL.
    let old = protocol(map, listener);
    other(CLIENT_AUTH).filter(|_| old == Some(SecurityProtocol::Ssl))
}

fn weakens_protocols(draft: &Draft, old: &str, new: &str, other: Other<'_>) -> bool {
    // Most maps also have entries that no listener uses. Other settings without a map protect only their own listeners.
    let in_effect = |name: &str| {
        let default = (name == LISTENERS).then_some("PLAINTEXT://");
        draft.setting(name).or(default).map(str::to_owned)
    };
    let used = match other(PROTOCOLS) {
        Some(_) => used_listeners(&in_effect),
        None => used_listeners(other),
    };
    let loses = |listener: &str, protection: fn(SecurityProtocol) -> bool| {
        let has = |map| protocol(map, listener).is_some_and(protection);
        has(old) && !has(new)
    };
    let mut used = used.iter();
    used.any(|it| loses(it, SecurityProtocol::has_tls) || loses(it, SecurityProtocol::has_logins))
}

fn replaces_protected_listeners(map: &str, new: &str, other: Other<'_>) -> bool {
    let is_protected =
        |name: &str| protocol(map, name).is_some_and(|it| it.has_tls() || it.has_logins());
    if let Some(old) = other(LISTENERS) {
        return listener_names(&old).any(is_protected) && addresses(&old) != addresses(new);
    }
    // The images of Apache and Confluent then listen where they advertise.
    let advertised = other(ADVERTISED).unwrap_or_default();
    let is_kept = |name: &str| listener_names(new).any(|it| it.eq_ignore_ascii_case(name));
    listener_names(&advertised).any(|it| is_protected(it) && !is_kept(it))
}

/// The entries of `listeners`, in one spelling and order.
fn addresses(listeners: &str) -> BTreeSet<String> {
    let plain = |it: &str| it.trim().to_ascii_lowercase().replace("//0.0.0.0:", "//:");
    listeners.split(',').map(plain).collect()
}

fn protocol(map: &str, listener: &str) -> Option<SecurityProtocol> {
    SecurityProtocol::by_name(security_protocol(map, listener))
}

/// The names of the listeners that these settings have, or connect to.
fn used_listeners(setting: Other<'_>) -> Vec<String> {
    let [own, advertised, controllers] = [LISTENERS, ADVERTISED, "controller.listener.names"]
        .map(|name| setting(name).unwrap_or_default());
    let names = listener_names(&own).chain(listener_names(&advertised));
    let names = names.chain(controllers.split(',').map(str::trim));
    names.map(str::to_owned).collect()
}
