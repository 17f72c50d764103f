//! The stores that Bitnami's image finds in its folders.

use super::{
    CLIENT_AUTH, STORE_PASSWORD, STORE_TYPE, TRUSTSTORE, find, has_mounted_file, is_followed,
    mounted_folder,
};
use crate::boot::environment::Variable;
use crate::boot::images::draft::{DEFAULT, Draft, of_listener};
use crate::boot::images::error::ImageError;
use crate::metadata::config::{Place, SecurityProtocol};

pub(in crate::boot::images) fn apply_certificates(draft: &mut Draft) -> Result<(), ImageError> {
    let listeners = draft.listeners(SecurityProtocol::has_tls);
    if listeners.is_empty() {
        let asks = draft.variable(CLIENT_AUTH).is_some_and(|it| it != "none");
        draft.understand(CLIENT_AUTH);
        if asks {
            draft.warn(format!(
                "{CLIENT_AUTH} has no effect, because no listener has the protocol SSL or SASL_SSL"
            ));
        }
        return Ok(());
    }
    let is_pem = is_pem(draft);
    let lack = |draft: &Draft, names: [&str; 2]| {
        let has = |it: &String| {
            names
                .iter()
                .any(|name| draft.setting_for(it, name).is_some())
        };
        !listeners.iter().all(has)
    };
    if lack(draft, ["ssl.keystore.location", "ssl.keystore.key"]) {
        apply_keystore(draft, is_pem)?;
    }
    if lack(
        draft,
        ["ssl.truststore.location", "ssl.truststore.certificates"],
    ) {
        apply_truststore(draft, is_pem);
    }
    if let Some(password) = draft.variable(STORE_PASSWORD) {
        let all = ["key", "keystore", "truststore"];
        for part in if is_pem { &all[..1] } else { &all[..] } {
            draft.fill(STORE_PASSWORD, &format!("ssl.{part}.password"), &password);
        }
    }
    for it in client_auth(draft) {
        draft.fill(&it.variable, &it.setting, it.value);
    }
    Ok(())
}

/// The values that this image gives to `ssl.client.auth`, of the broker and of single listeners.
pub(in crate::boot::images) fn client_auth(draft: &Draft) -> Vec<Variable> {
    const SETTING: &str = "ssl.client.auth";
    let listeners = draft.listeners(SecurityProtocol::has_tls);
    if listeners.is_empty() || !is_followed(draft) {
        return Vec::new();
    }
    let given = |variable: String, setting: String| {
        let value = draft.variable(&variable)?;
        Some(Variable {
            variable,
            setting,
            value,
        })
    };
    // With the image's own certificates, clients need one, too, unless a variable or a mounted file decides.
    let has_own = find(draft, &store("keystore", is_pem(draft))).is_some();
    let default = (has_own && !has_mounted_file(draft)).then(|| Variable {
        variable: DEFAULT.to_owned(),
        setting: SETTING.to_owned(),
        value: "required".to_owned(),
    });
    let of_broker = given(CLIENT_AUTH.to_owned(), SETTING.to_owned()).or(default);
    let of_listeners = listeners.iter().filter_map(|it| {
        let variable = format!("KAFKA_TLS_{it}_CLIENT_AUTH");
        given(variable, of_listener(it, SETTING))
    });
    of_broker.into_iter().chain(of_listeners).collect()
}

fn is_pem(draft: &Draft) -> bool {
    let kind = draft.variable(STORE_TYPE);
    kind.is_some_and(|it| it.eq_ignore_ascii_case("PEM"))
}

fn store(part: &str, is_pem: bool) -> String {
    format!("certs/kafka.{part}.{}", if is_pem { "pem" } else { "jks" })
}

fn apply_keystore(draft: &mut Draft, is_pem: bool) -> Result<(), ImageError> {
    let name = store("keystore", is_pem);
    let Some(keystore) = find(draft, &name) else {
        let mut signs = [STORE_TYPE, STORE_PASSWORD].into_iter();
        let sign = signs.find(|it| draft.variable(it).is_some());
        return sign.map_or(Ok(()), |variable| Err(missing(draft, variable, &name)));
    };
    if !is_pem {
        draft.fill(
            DEFAULT,
            "ssl.keystore.location",
            keystore.display().to_string(),
        );
        return Ok(());
    }
    let name = "certs/kafka.keystore.key";
    let key = find(draft, name).ok_or_else(|| missing(draft, STORE_TYPE, name))?;
    draft.fill(STORE_TYPE, "ssl.keystore.type", "PEM");
    for (setting, file) in [
        ("ssl.keystore.key", key),
        ("ssl.keystore.certificate.chain", keystore),
    ] {
        draft.fill(STORE_TYPE, setting, Place::reference(&file));
    }
    Ok(())
}

/// The start says so if it needs a truststore and has none.
fn apply_truststore(draft: &mut Draft, is_pem: bool) {
    let named = draft.variable(TRUSTSTORE).map(|path| (TRUSTSTORE, path));
    let own = find(draft, &store("truststore", is_pem));
    if let Some((origin, path)) = named.or(own.map(|it| (DEFAULT, it.display().to_string()))) {
        draft.fill(origin, "ssl.truststore.location", path);
        if is_pem {
            draft.fill(STORE_TYPE, "ssl.truststore.type", "PEM");
        }
    }
}

fn missing(draft: &Draft, variable: &'static str, name: &str) -> ImageError {
    let path = mounted_folder(draft).join(name);
    ImageError::MissingKeystore { variable, path }
}
