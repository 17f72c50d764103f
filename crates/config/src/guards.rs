//! Settings that Ringlog cannot apply and must not ignore, because they protect something or change what data means.

use super::security::OF_LISTENER;

/// A setting that stops the start, unless it asks for what Ringlog does anyway.
struct Guard {
    name: &'static str,
    /// Kafka's default, and the values with the same meaning. An empty value asks for nothing.
    accepted: &'static [&'static str],
    /// The consequence of ignoring it.
    harm: &'static str,
}

const fn guard(name: &'static str, accepted: &'static [&'static str], harm: &'static str) -> Guard {
    Guard {
        name,
        accepted,
        harm,
    }
}

const TIERED: &str =
    "it cannot read Confluent's tiered storage, so the records there would be lost";
const OTHER_TLS: &str = "TLS would use different keys, algorithms or certificate checks";
const OTHER_LOGIN: &str = "the broker would authenticate with different credentials";

#[rustfmt::skip]
const GUARDS: &[Guard] = &[
    guard("alter.config.policy.class.name", &[], "the policy would not validate configuration changes"),
    guard("client.quota.callback.class", &[], "the callback's quotas would not apply to clients"),
    guard("confluent.tier.enable", &["false"], TIERED),
    guard("confluent.tier.feature", &["false"], TIERED),
    guard("create.topic.policy.class.name", &[], "the policy would not validate new topics"),
    guard(
        "group.share.dlq.manager.class.name",
        &["org.apache.kafka.server.share.dlq.DefaultShareGroupDLQManager"],
        "dead-letter records would go to a different destination",
    ),
    guard(
        "group.share.persister.class.name",
        &["org.apache.kafka.server.share.persister.DefaultStatePersister"],
        "share groups would lose their progress",
    ),
    guard(
        "principal.builder.class",
        &["org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder"],
        "users would have different principal names, so ACLs that deny them would not match",
    ),
    guard(
        "sasl.client.callback.handler.class",
        &[
            "org.apache.kafka.common.security.authenticator.SaslClientCallbackHandler",
            "org.apache.kafka.common.security.kerberos.KerberosClientCallbackHandler",
            "org.apache.kafka.common.security.oauthbearer.internals.OAuthBearerSaslClientCallbackHandler",
        ],
        OTHER_LOGIN,
    ),
    guard(
        "sasl.login.class",
        &[
            "org.apache.kafka.common.security.authenticator.DefaultLogin",
            "org.apache.kafka.common.security.kerberos.KerberosLogin",
            "org.apache.kafka.common.security.oauthbearer.internals.OAuthBearerRefreshingLogin",
        ],
        OTHER_LOGIN,
    ),
    guard("security.providers", &[], "TLS and authentication would not use these providers"),
    guard(
        "ssl.engine.factory.class",
        &[
            "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory",
            "org.apache.kafka.common.security.ssl.CommonNameLoggingSslEngineFactory",
        ],
        OTHER_TLS,
    ),
    guard("ssl.keymanager.algorithm", &["SunX509", "NewSunX509", "PKIX", "IbmX509", "NewIbmX509"], OTHER_TLS),
    guard("ssl.provider", &["SunJSSE", "IBMJSSE2"], OTHER_TLS),
    guard("ssl.trustmanager.algorithm", &["PKIX", "SunPKIX", "SunX509", "X509", "X.509", "IbmPKIX", "IbmX509"], OTHER_TLS),
];

/// The guard of a setting, with or without the prefixes of a listener and a mechanism.
fn guard_of(name: &str) -> Option<&'static Guard> {
    GUARDS
        .iter()
        .find(|guard| match name.strip_suffix(guard.name) {
            Some("") => true,
            Some(prefixes) => prefixes.starts_with(OF_LISTENER) && prefixes.ends_with('.'),
            None => false,
        })
}

pub(super) fn is_guarded(name: &str) -> bool {
    guard_of(name).is_some()
}

/// A setting that Ringlog can neither apply nor ignore.
#[derive(PartialEq, Eq, Debug, thiserror::Error)]
#[error("{name} is {value}, but Ringlog cannot apply it: {harm}")]
pub struct UnsupportedSetting {
    name: String,
    value: String,
    harm: &'static str,
}

/// The reason why Ringlog cannot run with this setting, if it cannot.
#[doc(hidden)]
pub fn refusal(name: &str, text: &str) -> Option<UnsupportedSetting> {
    let (guard, text) = (guard_of(name)?, text.trim());
    let is_accepted = text.is_empty()
        || guard
            .accepted
            .iter()
            .any(|it| it.eq_ignore_ascii_case(text));
    (!is_accepted).then(|| UnsupportedSetting {
        name: name.to_owned(),
        value: text.to_owned(),
        harm: guard.harm,
    })
}

#[cfg(test)]
mod tests;
