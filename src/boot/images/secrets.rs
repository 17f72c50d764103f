//! The stores and passwords in the folder of secrets, as the images of Apache and Confluent name them.

use std::fs::File;
use std::path::Path;

use super::draft::{Draft, read_named, unreadable};
use super::error::ImageError;
use crate::metadata::config::SecurityProtocol;

const FOLDER: &str = "/etc/kafka/secrets";

/// Each variable names a file. A `*_FILENAME` sets its path, and a `*_CREDENTIALS` its text.
const FILES: [(&str, &str); 5] = [
    ("KAFKA_SSL_KEYSTORE_FILENAME", "ssl.keystore.location"),
    ("KAFKA_SSL_KEYSTORE_CREDENTIALS", "ssl.keystore.password"),
    ("KAFKA_SSL_KEY_CREDENTIALS", "ssl.key.password"),
    ("KAFKA_SSL_TRUSTSTORE_FILENAME", "ssl.truststore.location"),
    (
        "KAFKA_SSL_TRUSTSTORE_CREDENTIALS",
        "ssl.truststore.password",
    ),
];

/// The images read these variables only for an advertised listener whose name ends with SSL, and those of the truststore only
/// if they ask for certificates. Then the variables override other settings. Otherwise, Ringlog uses them where those are missing.
pub(super) fn apply(draft: &mut Draft) -> Result<(), ImageError> {
    let advertised = draft.variable("KAFKA_ADVERTISED_LISTENERS");
    let has_ssl_name = advertised.is_some_and(|it| it.contains("SSL://"));
    let is_meant = draft.is_in_image() || draft.is_for_apache_or_confluent();
    let listeners = draft.listeners(SecurityProtocol::has_tls);
    let asks = |it: Option<&str>| it.is_some_and(|it| !it.eq_ignore_ascii_case("none"));
    let broker_asks = asks(draft.setting("ssl.client.auth"));
    let mut of_listeners = listeners.iter();
    let any_asks = of_listeners.any(|it| asks(draft.setting_for(it, "ssl.client.auth")));
    for (variable, setting) in FILES {
        let Some(name) = draft.variable(variable) else {
            continue;
        };
        if listeners.is_empty() {
            draft.understand(variable);
            draft.warn(format!(
                "{variable} has no effect, because no listener has the protocol SSL or SASL_SSL"
            ));
            continue;
        }
        let is_of_keystore = !setting.starts_with("ssl.truststore.");
        let overrides = is_meant && has_ssl_name && (is_of_keystore || broker_asks);
        let mut all = listeners.iter();
        let is_missing = all.any(|it| draft.setting_for(it, setting).is_none());
        draft.understand(variable);
        match value_of(variable, &draft.path(FOLDER).join(name)) {
            Ok(value) if overrides => draft.set(variable, setting, value),
            Ok(value) if is_missing => draft.fill(variable, setting, value),
            Ok(_) => {}
            Err(why) if is_missing && (is_of_keystore || any_asks) => return Err(why),
            Err(why) => draft.warn(why.to_string()),
        }
    }
    Ok(())
}

fn value_of(variable: &str, path: &Path) -> Result<String, ImageError> {
    if variable.ends_with("_CREDENTIALS") {
        return match path.exists() {
            true => read_named(variable, path),
            false => Err(ImageError::NoPasswordFile {
                variable: variable.to_owned(),
                folder: FOLDER,
            }),
        };
    }
    File::open(path).map_err(|why| unreadable(variable, path, why))?;
    Ok(path.display().to_string())
}
