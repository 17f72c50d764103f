//! `KAFKA_INITIAL_CONTROLLERS`, which the image passes to `kafka-storage.sh format --initial-controllers`.
//!
//! Ringlog needs no format step, but it must know all first voters to found one cluster. So they become bootstrap addresses. The
//! directory ids are not used: a disk that is replaced must get a new id.

use crate::boot::images::draft::Draft;
use crate::boot::images::error::ImageError;
use crate::metadata::config::listener_names;

const VARIABLE: &str = "KAFKA_INITIAL_CONTROLLERS";
const BOOTSTRAP_SERVERS: &str = "controller.quorum.bootstrap.servers";

pub(in crate::boot::images) fn apply_initial_controllers(
    draft: &mut Draft,
) -> Result<(), ImageError> {
    let Some(text) = draft.variable(VARIABLE) else {
        return Ok(());
    };
    draft.understand(VARIABLE);
    // Static voters need no other list.
    if draft.setting("controller.quorum.voters").is_some() {
        return Ok(());
    }
    let voters: Vec<_> = match items(&text).map(parse).collect() {
        Ok(voters) => voters,
        // A broker founds no cluster, and the image does not read the variable for it.
        Err(why) if draft.setting("process.roles") == Some("broker") => {
            draft.warn(format!("{why}. This broker does not use the variable"));
            return Ok(());
        }
        Err(why) => return Err(why),
    };
    let given = draft.setting(BOOTSTRAP_SERVERS).unwrap_or_default();
    let mut addresses = Vec::from_iter(items(given));
    for (_, address) in &voters {
        if !addresses.contains(address) {
            addresses.push(address);
        }
    }
    let addresses = addresses.join(",");
    draft.set(VARIABLE, BOOTSTRAP_SERVERS, addresses);
    let node = draft.setting("node.id").and_then(|it| it.parse().ok());
    match voters.iter().find(|it| Some(it.0) == node) {
        Some((_, address)) => advertise(draft, address),
        // This node is added to the cluster later.
        None => draft.fill(VARIABLE, "ringlog.quorum.enable", "true"),
    }
    Ok(())
}

fn items(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim).filter(|it| !it.is_empty())
}

/// Splits `id@host:port:directory` into the id and `host:port`.
fn parse(voter: &str) -> Result<(i32, &str), ImageError> {
    let has_port = |address: &&str| {
        let parts = address.rsplit_once(':');
        parts.is_some_and(|(host, port)| !host.is_empty() && port.parse::<u16>().is_ok())
    };
    let parsed = voter.split_once('@').and_then(|(id, rest)| {
        let without_directory = rest.rsplit_once(':').map(|it| it.0);
        let address = [Some(rest), without_directory]
            .into_iter()
            .flatten()
            .find(has_port)?;
        Some((id.parse().ok()?, address))
    });
    parsed.ok_or_else(|| ImageError::InvalidController {
        voter: voter.to_owned(),
    })
}

/// As in Kafka, the others reach this controller at its address in the list.
fn advertise(draft: &mut Draft, address: &str) {
    let names = draft.setting("controller.listener.names");
    let name = names
        .and_then(|it| items(it).next())
        .unwrap_or("CONTROLLER");
    let advertised = draft.setting("advertised.listeners").unwrap_or_default();
    if !listener_names(advertised).any(|it| it.eq_ignore_ascii_case(name)) {
        let own = format!("{name}://{address}");
        let all = Vec::from_iter(items(advertised).chain([own.as_str()])).join(",");
        draft.set(VARIABLE, "advertised.listeners", all);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_voter_has_an_id_and_an_address() {
        for (voter, expected) in [
            ("1@a:9093:JEXY6aqzQY-32P5TStzaFg", Some((1, "a:9093"))),
            (
                "0@[::1]:9093:JEXY6aqzQY-32P5TStzaFg",
                Some((0, "[::1]:9093")),
            ),
            ("2@a:9093", Some((2, "a:9093"))),
            ("a:9093", None),
            ("x@a:9093", None),
            ("1@a:JEXY6aqzQY-32P5TStzaFg", None),
            ("1@:9093", None),
        ] {
            assert_eq!(parse(voter).ok(), expected, "{voter}");
        }
    }
}
