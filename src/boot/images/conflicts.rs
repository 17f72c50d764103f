//! Each image reads only some of the variables that Ringlog reads. So a variable that has had no effect for years must not
//! remove a protection now.

use super::bitnami;
use super::draft::Draft;
use crate::boot::environment::{BITNAMI_PREFIX, OWN_PREFIX};
use crate::metadata::config::near_misses::protects;

/// Fails if a `KAFKA_CFG_*` variable overrides a protection in a `KAFKA_*` variable, or in the file that Bitnami's image prefers.
pub(super) fn check(draft: &Draft, is_stand_in: bool) -> Result<(), String> {
    let all = draft.environment().variables;
    let has_file = is_stand_in && bitnami::has_mounted_file(draft);
    let bitnamis = all
        .iter()
        .filter(|it| it.variable.starts_with(BITNAMI_PREFIX));
    for winner in bitnamis.filter(|it| it.overrides()) {
        let mut rivals = all
            .iter()
            .filter(|it| it.setting == winner.setting && *it != winner);
        if rivals.clone().any(|it| it.variable.starts_with(OWN_PREFIX)) {
            continue;
        }
        let of_variable = rivals.next().map(|it| (&*it.variable, it.value.clone()));
        let of_file = draft.written(&winner.setting).filter(|_| has_file);
        let of_file = of_file.map(|value| ("the mounted server.properties", value));
        for (place, value) in of_variable.into_iter().chain(of_file) {
            if value.trim() != winner.value && protects(&winner.setting, &value) {
                return Err(format!(
                    "{} and {place} give {} different values, and the old image has used only one: remove the other",
                    winner.variable, winner.setting
                ));
            }
        }
    }
    Ok(())
}
