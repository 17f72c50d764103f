//! The settings of OAUTHBEARER: `sasl.oauthbearer.*` and `sasl.login.*`. Each can have the prefixes of the listener and of
//! the mechanism.

use std::collections::BTreeMap;

use super::def::{ConfigProblem, Value};
use super::provider::{Endpoint, Grant, KeySource, Location, Tokens};
use super::security::{JAAS, Settings};
use crate::limits::PROVIDER_ANSWER_MS_DEFAULT;
use crate::sasl::jaas::Entry;
use crate::sasl::oauth::exchange::is_pair;
use crate::sasl::oauth::grant::Credentials;
use crate::sasl::oauth::token::Rules;
use crate::sasl::{Mechanism, Secret};

const MECHANISM: Option<Mechanism> = Some(Mechanism::OAuthBearer);

const KEYS_URL: &str = "sasl.oauthbearer.jwks.endpoint.url";
const TOKEN_URL: &str = "sasl.oauthbearer.token.endpoint.url";
const SERVER_HANDLER: &str = "sasl.server.callback.handler.class";

/// The package of Kafka's own classes for logins.
const KAFKAS: &str = "org.apache.kafka.common.security.";

/// The settings that name a class, with the classes whose work Ringlog does. Kafka 3 has the handlers in `secured`.
type Classes = (&'static str, &'static [&'static str]);

const VALIDATORS: [Classes; 2] = [
    (
        SERVER_HANDLER,
        &[
            "oauthbearer.OAuthBearerValidatorCallbackHandler",
            "oauthbearer.secured.OAuthBearerValidatorCallbackHandler",
        ],
    ),
    (
        "sasl.oauthbearer.jwt.validator.class",
        &[
            "oauthbearer.DefaultJwtValidator",
            "oauthbearer.BrokerJwtValidator",
        ],
    ),
];

const RETRIEVERS: [Classes; 2] = [
    (
        "sasl.login.callback.handler.class",
        &[
            "oauthbearer.OAuthBearerLoginCallbackHandler",
            "oauthbearer.secured.OAuthBearerLoginCallbackHandler",
        ],
    ),
    (
        "sasl.oauthbearer.jwt.retriever.class",
        &[
            "oauthbearer.DefaultJwtRetriever",
            "oauthbearer.ClientCredentialsJwtRetriever",
            "oauthbearer.FileJwtRetriever",
        ],
    ),
];

/// The types of further principals, with the settings that name their claims.
const GROUP_CLAIMS: [(&str, &str); 2] = [
    ("Group", "ringlog.oauthbearer.groups.claim.name"),
    ("Role", "ringlog.oauthbearer.roles.claim.name"),
];

/// The options of the login module.
type Options = BTreeMap<String, String>;

impl Settings<'_> {
    /// Which tokens the listener accepts. `None` if it does not offer OAUTHBEARER.
    pub(super) fn tokens(
        &self,
        offered: &[(Mechanism, i64)],
    ) -> Result<Option<Tokens>, ConfigProblem> {
        let mechanisms = || offered.iter().map(|(mechanism, _)| *mechanism);
        mechanisms().try_for_each(|mechanism| self.check_handler(mechanism))?;
        if mechanisms().all(|mechanism| mechanism != Mechanism::OAuthBearer) {
            return Ok(None);
        }
        self.check_classes(&VALIDATORS)?;
        let (options, retries) = (self.options()?, "sasl.oauthbearer.jwks.endpoint");
        let keys = KeySource {
            endpoint: self.endpoint(KEYS_URL, retries, &options)?,
            refresh_ms: self.millis("sasl.oauthbearer.jwks.endpoint.refresh.ms")?,
        };
        let rules = self.rules()?;
        Ok(Some(Tokens { rules, keys }))
    }

    /// How this broker gets the token for its logins at this listener of other nodes.
    pub(super) fn grant(&self) -> Result<Grant, ConfigProblem> {
        self.check_classes(&RETRIEVERS)?;
        for name in ["file", "claim.iss"].map(|it| format!("sasl.oauthbearer.assertion.{it}")) {
            if self.oauth_text(&name).is_some() {
                let why =
                    format!("{name}: Ringlog does not support JWT assertions: use a client secret");
                return Err(self.oauth_problem(&name, why));
            }
        }
        let options = self.options()?;
        let endpoint = self.endpoint(TOKEN_URL, "sasl.login", &options)?;
        let Value::Double(factor) = self.value(MECHANISM, "sasl.login.refresh.window.factor")?
        else {
            unreachable!("the factor is a double");
        };
        Ok(Grant {
            credentials: match endpoint.location {
                Location::File(_) => None,
                Location::Web(_) => Some(self.credentials(&options)?),
            },
            endpoint,
            renewal_percent: ((factor * 100.0) as i64).clamp(50, 100),
            extensions: self.extensions(&options)?,
        })
    }

    fn rules(&self) -> Result<Rules, ConfigProblem> {
        let Value::List(audiences) = self.value(MECHANISM, "sasl.oauthbearer.expected.audience")?
        else {
            unreachable!("the audiences are a list");
        };
        let issuer = self.oauth_text("sasl.oauthbearer.expected.issuer");
        for (claim, is_missing) in [
            ("audience", audiences.is_empty()),
            ("issuer", issuer.is_none()),
        ] {
            let waiver = format!("sasl.oauthbearer.allow.unverified.{claim}");
            if is_missing && self.value(MECHANISM, &waiver)? != Value::Boolean(true) {
                let why = format!(
                    "the listener {} would accept tokens that were issued for other services: set \
                     sasl.oauthbearer.expected.{claim}, or else {waiver}=true",
                    self.listener
                );
                return Err(self.oauth_problem(KEYS_URL, why));
            }
        }
        let claim = |name, default: &str| self.oauth_text(name).unwrap_or_else(|| default.into());
        let group_claims = GROUP_CLAIMS.into_iter();
        let skew_seconds = self.number(MECHANISM, "sasl.oauthbearer.clock.skew.seconds")?;
        Ok(Rules {
            audiences,
            issuer,
            clock_skew_ms: skew_seconds.max(0) * 1000,
            subject_claim: claim("sasl.oauthbearer.sub.claim.name", "sub"),
            scope_claim: claim("sasl.oauthbearer.scope.claim.name", "scope"),
            group_claims: group_claims
                .filter_map(|(kind, name)| Some((kind, self.oauth_text(name)?)))
                .collect(),
        })
    }

    /// The endpoint in the setting `name`. The settings for its retries begin with `retries`.
    fn endpoint(
        &self,
        name: &str,
        retries: &str,
        options: &Options,
    ) -> Result<Endpoint, ConfigProblem> {
        let url = self.oauth_text(name).ok_or_else(|| {
            let place = match self.listener {
                "" => String::new(),
                listener => format!(" at the listener {listener}"),
            };
            let why = format!(
                "OAUTHBEARER{place} needs {name}, because Ringlog does not support unsecured tokens"
            );
            self.problem("sasl.enabled.mechanisms", why)
        })?;
        let location = Location::parse(&url).ok_or_else(|| {
            let why = format!(
                "{name} must be https://HOST/PATH, http://HOST/PATH or file:/PATH, without a user"
            );
            self.oauth_problem(name, why)
        })?;
        // As in Kafka, the options of the login module have the settings `ssl.*` for the provider.
        let given = options.iter().map(|(name, text)| (&**name, &**text));
        let of_module = Settings {
            listener: self.listener,
            pairs: &given.collect::<Vec<_>>(),
        };
        let tls = matches!(location, Location::Web(_)).then(|| of_module.peer_tls());
        let timeout_ms = |name| match self.oauth_text(name) {
            Some(_) => self.millis(name),
            None => Ok(PROVIDER_ANSWER_MS_DEFAULT),
        };
        Ok(Endpoint {
            location,
            tls: tls
                .transpose()
                .map_err(|problem| self.of_module(&problem.message))?,
            connect_ms: timeout_ms("sasl.login.connect.timeout.ms")?,
            answer_ms: timeout_ms("sasl.login.read.timeout.ms")?,
            backoff_ms: self.millis(&format!("{retries}.retry.backoff.ms"))?,
            backoff_ms_max: self.millis(&format!("{retries}.retry.backoff.max.ms"))?,
        })
    }

    /// Kafka 4.1 has made settings of the login module's options. Both count.
    fn credentials(&self, options: &Options) -> Result<Credentials, ConfigProblem> {
        let either = |name: &str, option: &str| {
            let option = options.get(option).map(|text| text.trim().to_owned());
            self.oauth_text(name).or(option.filter(|it| !it.is_empty()))
        };
        let needed = |part: &str, option: &str| {
            let name = format!("sasl.oauthbearer.client.credentials.client.{part}");
            either(&name, option).ok_or_else(|| {
                let why = format!("set {name} to get a token at {TOKEN_URL}");
                self.oauth_problem(TOKEN_URL, why)
            })
        };
        Ok(Credentials {
            id: needed("id", "clientId")?,
            secret: Secret(needed("secret", "clientSecret")?),
            scope: either("sasl.oauthbearer.scope", "scope"),
        })
    }

    /// The options `extension_NAME` (KIP-342).
    fn extensions(&self, options: &Options) -> Result<Options, ConfigProblem> {
        let extension = |(name, value): (&String, &String)| {
            let name = name.strip_prefix("extension_")?;
            Some(match name != "auth" && is_pair(name, value) {
                true => Ok((name.to_owned(), value.clone())),
                false => Err(self.of_module(&format!("the extension {name} is not valid"))),
            })
        };
        options.iter().filter_map(extension).collect()
    }

    fn options(&self) -> Result<Options, ConfigProblem> {
        let Some((_, text)) = self.given(&self.jaas_name(Mechanism::OAuthBearer)) else {
            return Ok(Options::new());
        };
        let entry = text
            .parse::<Entry>()
            .map_err(|why| self.of_module(&why.to_string()))?;
        Ok(entry.options)
    }

    /// A class that is not Kafka's may refuse logins that Ringlog would accept.
    fn check_handler(&self, mechanism: Mechanism) -> Result<(), ConfigProblem> {
        let name = self.name_for(mechanism, SERVER_HANDLER);
        let given = self.given(&name).map(|(pair, class)| (pair, class.trim()));
        match given.filter(|(_, class)| !class.is_empty() && !class.starts_with(KAFKAS)) {
            Some((pair, class)) => Err(ConfigProblem {
                pair: Some(pair),
                message: format!(
                    "{name} is {class}, but Ringlog cannot load Java classes: use Kafka's own handler"
                ),
            }),
            None => Ok(()),
        }
    }

    fn check_classes(&self, settings: &[Classes]) -> Result<(), ConfigProblem> {
        for (name, known) in settings {
            let is_known = |class: &String| {
                let class = class.strip_prefix(KAFKAS);
                class.is_some_and(|class| known.contains(&class))
            };
            if let Some(class) = self.oauth_text(name).filter(|class| !is_known(class)) {
                let why = format!(
                    "{name} is {class}, but Ringlog supports only {KAFKAS}{}",
                    known[0]
                );
                return Err(self.oauth_problem(name, why));
            }
        }
        Ok(())
    }

    fn millis(&self, name: &str) -> Result<u64, ConfigProblem> {
        Ok(self.number(MECHANISM, name)?.max(0).unsigned_abs())
    }

    /// The text of a setting, unless it is empty.
    fn oauth_text(&self, name: &str) -> Option<String> {
        let text = self.strongest(MECHANISM, name)?.1.trim();
        (!text.is_empty()).then(|| text.to_owned())
    }

    fn oauth_problem(&self, name: &str, message: String) -> ConfigProblem {
        let pair = self.strongest(MECHANISM, name).map(|(pair, _)| pair);
        ConfigProblem { pair, message }
    }

    fn of_module(&self, why: &str) -> ConfigProblem {
        let name = self.jaas_name(Mechanism::OAuthBearer);
        self.oauth_problem(JAAS, format!("{name}: {why}"))
    }
}
