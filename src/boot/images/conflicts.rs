//! Each image reads only some of the variables that Ringlog reads. So a variable that has had no effect for years must not
//! remove a protection now.

use std::collections::BTreeMap;

use super::bitnami;
use super::draft::Draft;
use crate::boot::environment::{BITNAMI_PREFIX, OWN_PREFIX, Variable};
use crate::metadata::config::near_misses::protects;
use crate::metadata::config::{AUTHORIZER, SecurityProtocol, listener_names, security_protocol};

const ALLOWS_EVERYONE: &str = "allow.everyone.if.no.acl.found";
const PROTOCOLS: &str = "listener.security.protocol.map";

/// Fails if a variable overrides a protection that the old image may have applied in spite of it. Bitnami's reads no variables
/// beside its mounted file, and the others read no `KAFKA_CFG_*`.
pub(super) fn check(draft: &Draft, is_stand_in: bool) -> Result<(), String> {
    let mut all = draft.environment().variables;
    all.retain(Variable::overrides);
    let winners: BTreeMap<&str, &Variable> = all.iter().map(|it| (&*it.setting, it)).collect();
    let has_file = is_stand_in && bitnami::has_mounted_file(draft);
    let is_bitnamis = |it: &Variable| it.variable.starts_with(BITNAMI_PREFIX);
    let is_own = |it: &Variable| it.variable.starts_with(OWN_PREFIX);
    let of_others = |name: &str| {
        let found = all
            .iter()
            .find(|it| it.setting == name && !is_bitnamis(it) && !is_own(it))?;
        // Whoever names the authorizer in both forms has written all of its settings for Bitnami's image.
        let is_repeated =
            name == AUTHORIZER && is_bitnamis(winners[name]) && winners[name].value == found.value;
        (!is_repeated).then(|| found.value.clone())
    };
    for winner in winners.values().filter(|it| !is_own(it)) {
        let place = if has_file && removes(draft, winner, |name| draft.written(name)) {
            "the mounted server.properties"
        } else if is_bitnamis(winner) && removes(draft, winner, of_others) {
            "the KAFKA_* variables"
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
fn removes(draft: &Draft, winner: &Variable, other: impl Fn(&str) -> Option<String>) -> bool {
    let (name, new) = (&*winner.setting, &*winner.value);
    let has_authorizer = other(AUTHORIZER).is_some_and(|it| protects(AUTHORIZER, &it));
    let default = (name == ALLOWS_EVERYONE && has_authorizer).then(|| "false".to_owned());
    let Some(old) = other(name).or(default) else {
        return false;
    };
    if name == PROTOCOLS {
        // Most maps also have entries that no listener uses.
        let setting = |name| draft.setting(name).unwrap_or_default();
        let named = ["listeners", "advertised.listeners"].map(setting);
        let named = named.into_iter().flat_map(listener_names);
        let default = setting("listeners").is_empty().then_some("PLAINTEXT");
        let controllers = setting("controller.listener.names")
            .split(',')
            .map(str::trim);
        return named.chain(default).chain(controllers).any(|listener| {
            let [old, new] =
                [&old, new].map(|map| SecurityProtocol::by_name(security_protocol(map, listener)));
            old != new && old.is_some_and(|it| it.has_tls() || it.has_logins())
        });
    }
    protects(name, &old) && !old.trim().eq_ignore_ascii_case(new)
}
