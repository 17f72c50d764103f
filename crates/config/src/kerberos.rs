//! The settings of the mechanism GSSAPI: `sasl.kerberos.*`, and the options of Java's `Krb5LoginModule`.

use super::client::ClientSecurityError;
use super::def::ConfigProblem;
use super::security::{JAAS, Settings};
use crate::base::gss::TICKETS;
use crate::sasl::client::Account;
use crate::sasl::jaas::Entry;
use crate::sasl::kerberos::{Caller, Identity, Rules, Service};
use crate::sasl::{Mechanism, Secret};

const RULES: &str = "sasl.kerberos.principal.to.local.rules";
const SERVICE_NAME: &str = "sasl.kerberos.service.name";

impl Settings<'_> {
    /// How this listener accepts tickets.
    pub(super) fn kerberos_service(&self) -> Result<Service, ConfigProblem> {
        let (identity, _) = self.kerberos_identity("sasl.enabled.mechanisms")?;
        let rules = Rules::compile(self.items(RULES)?);
        let rules = rules.map_err(|why| self.problem(RULES, format!("{RULES}: {why}")))?;
        Ok(Service { identity, rules })
    }

    /// How the broker logs in at this listener of other nodes. `chosen_by` is the setting that names the mechanism.
    pub(super) fn kerberos_account(&self, chosen_by: &str) -> Result<Account, ConfigProblem> {
        let (identity, of_module) = self.kerberos_identity(chosen_by)?;
        let service_name = match (of_module, self.text(SERVICE_NAME)) {
            (Some(one), Some(other)) if one != other => {
                let why = format!("{SERVICE_NAME} is {other}, but serviceName in {JAAS} is {one}");
                return Err(self.problem(SERVICE_NAME, why));
            }
            (Some(name), _) | (_, Some(name)) => name,
            (None, None) => {
                let why = format!(
                    "the broker authenticates to other nodes with GSSAPI: set {SERVICE_NAME} to the first part of their \
                     principals, usually kafka"
                );
                return Err(self.problem(chosen_by, why));
            }
        };
        Ok(account(identity, service_name))
    }

    /// The broker's identity, and the option `serviceName`. As in Kafka, only the setting with both prefixes counts.
    fn kerberos_identity(
        &self,
        chosen_by: &str,
    ) -> Result<(Identity, Option<String>), ConfigProblem> {
        let name = self.name_for(Mechanism::Gssapi, JAAS);
        let Some((pair, text)) = self.given(&name) else {
            let why = format!(
                "the listener {} uses GSSAPI, which is Kafka's default: choose another mechanism in {chosen_by}, or set \
                 {name} to com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true \
                 keyTab=\"FILE\" principal=\"kafka/HOST@REALM\";",
                self.listener
            );
            return Err(self.problem(chosen_by, why));
        };
        let problem = |why: &str| ConfigProblem::at(pair, format!("{name}: {why}"));
        let mut entry = text
            .parse::<Entry>()
            .map_err(|why| problem(&why.to_string()))?;
        if !entry.module.ends_with(".Krb5LoginModule") {
            return Err(problem("the login module must be Krb5LoginModule"));
        }
        let mut option = |name: &str| {
            let value = entry.options.remove(name).filter(|it| !it.is_empty());
            value.ok_or_else(|| problem(&format!("the option {name} is missing")))
        };
        let identity = Identity {
            principal: option("principal")?,
            keytab: keytab_path(&option("keyTab")?),
        };
        Ok((identity, option("serviceName").ok()))
    }

    /// How a command logs in: with the keytab of the login module, or else with the tickets that `kinit` has stored.
    pub(super) fn kerberos_client(
        &self,
        entry: Option<&Entry>,
    ) -> Result<Account, ClientSecurityError> {
        let option = |name: &str| {
            entry?
                .options
                .get(name)
                .filter(|it| !it.is_empty())
                .cloned()
        };
        let is_off = option("useKeyTab").is_some_and(|it| !it.eq_ignore_ascii_case("true"));
        let (principal, keytab) = match (option("principal"), option("keyTab").filter(|_| !is_off))
        {
            (Some(principal), Some(keytab)) => (principal, keytab_path(&keytab)),
            (None, Some(_)) => return Err(ClientSecurityError::KeytabWithoutPrincipal),
            (principal, None) => {
                let cache = option("ticketCache").unwrap_or_default();
                (principal.unwrap_or_default(), format!("{TICKETS}{cache}"))
            }
        };
        let service_name = option("serviceName").or_else(|| self.text(SERVICE_NAME));
        let service_name = service_name.unwrap_or_else(|| "kafka".to_owned());
        Ok(account(Identity { principal, keytab }, service_name))
    }
}

fn account(identity: Identity, service_name: String) -> Account {
    Account {
        mechanism: Mechanism::Gssapi,
        user: identity.principal.clone(),
        password: Secret::default(),
        kerberos: Some(Caller {
            identity,
            service_name,
        }),
    }
}

/// Java takes the prefix in any case, and the library only in capitals.
fn keytab_path(option: &str) -> String {
    option.strip_prefix("file:").unwrap_or(option).to_owned()
}

#[cfg(test)]
mod tests {
    use super::super::BrokerConfig;
    use super::*;
    use crate::testing::{MEMBER, parse_settings};

    const JAAS: &str = "listener.name.sasl_plaintext.gssapi.sasl.jaas.config";
    const MODULE: &str = "com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true";

    /// A broker of a cluster that uses GSSAPI by default, with these options of its login module.
    fn parse(options: &str, more: &[(&str, &str)]) -> Result<BrokerConfig, String> {
        let jaas = format!("{MODULE} {options};");
        let listener = [
            ("listeners", "SASL_PLAINTEXT://:9092"),
            ("security.inter.broker.protocol", "SASL_PLAINTEXT"),
            (
                "listener.security.protocol.map",
                "SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
            ),
            (JAAS, &jaas),
        ];
        parse_settings(&[&MEMBER, &listener, more])
    }

    #[test]
    fn kafkas_settings_name_the_keytab_and_the_service() {
        let both = "keyTab=\"/k\" principal=\"kafka/h@R\"";
        let named = format!("{both} serviceName=kafka");
        let rules = (RULES, "RULE:[1:$1]/U, DEFAULT");
        for config in [
            parse(both, &[rules, (SERVICE_NAME, "kafka")]).unwrap(),
            parse(&named, &[rules]).unwrap(),
        ] {
            let account = config.peers().brokers.account.clone().unwrap();
            let caller = account.kerberos.unwrap();
            assert_eq!(
                (&*caller.service_name, &*caller.identity.keytab),
                ("kafka", "/k")
            );
            let logins = config.security("SASL_PLAINTEXT").unwrap().logins.clone();
            let service = logins.unwrap().kerberos.unwrap();
            assert_eq!(service.identity.principal, "kafka/h@R");
            assert_eq!(service.rules.user("ann@X", "R").unwrap(), "ANN");
        }
        for (options, more, part) in [
            ("keyTab=k", &[][..], "the option principal is missing"),
            ("principal=p", &[], "the option keyTab is missing"),
            (both, &[], "set sasl.kerberos.service.name"),
            (&named, &[(SERVICE_NAME, "other")], "but serviceName"),
            (&named, &[(RULES, "RULE:")], "a rule must be DEFAULT or"),
            (
                &named,
                &[(JAAS, "a.B required;")],
                "must be Krb5LoginModule",
            ),
        ] {
            let error = parse(options, more).map(drop).unwrap_err();
            assert!(error.contains(part), "{options} {more:?}: {error}");
        }
    }
}
