//! Tries in memory whether this node could connect to its own listener for nodes.
//!
//! A node really does that with its controller listener. For the inter-broker listener, it stands in for the other brokers, which
//! have the same settings in almost every cluster. Kafka makes the same assumption when it validates its keystore at startup.

use std::net::Ipv4Addr;
use std::sync::Arc;

use ringlog_http::provider;
use ringlog_security::tls::{
    build_client_config, build_server_config, read_own_certificate, shake_hands,
};

use super::error::{ConnectionError, LinkError};
use crate::access::{Access, Client, Principal};
use crate::base::readings::repaired;
use crate::boot::address::host_name;
use crate::certificates::{Rules, subject};
use crate::metadata::ClusterImage;
use crate::metadata::config::{
    BrokerConfig, ClientCertificates, Listener, ListenerSecurity, Logins, PeerSecurity,
};
use crate::net::users::accepts;
use crate::protocol::ApiKey;
use crate::sasl::Mechanism;
use crate::sasl::client::Account;

/// Both ends of the connections between nodes on one listener.
pub(super) struct Link<'a> {
    config: &'a BrokerConfig,
    is_to_controllers: bool,
    /// The listener, with the address at which other nodes reach it.
    advertised: &'a Listener,
    client: &'a PeerSecurity,
    server: &'a ListenerSecurity,
}

impl<'a> Link<'a> {
    /// `None` unless the node is a controller of a cluster.
    pub(super) fn to_controllers(config: &'a BrokerConfig) -> Option<Link<'a>> {
        let voter = config.voter()?;
        Some(Link {
            config,
            is_to_controllers: true,
            advertised: voter.advertised.first()?,
            client: &config.peers().controllers,
            server: config.security(&voter.listeners.first()?.name)?,
        })
    }

    /// `None` unless the node is a broker of a cluster.
    pub(super) fn to_brokers(config: &'a BrokerConfig) -> Option<Link<'a>> {
        let name = &config.inter_broker_listener;
        let mut listeners = config.advertised_listeners.iter().chain(&config.listeners);
        Some(Link {
            config,
            is_to_controllers: false,
            advertised: listeners.find(|it| it.name == *name && !config.is_alone())?,
            client: &config.peers().brokers,
            server: config.security(name)?,
        })
    }

    /// Returns the first step at which a connection would fail. SCRAM users and ACLs are checked only with an image.
    pub(super) fn check(&self, image: Option<&ClusterImage>) -> Result<(), LinkError> {
        let checked = self.check_tls().and_then(|()| {
            let principal = match (&self.client.account, &self.server.logins) {
                (Some(account), Some(logins)) => self.authenticate(account, logins, image)?,
                _ => self.certificate_principal()?,
            };
            let both = principal.zip(image);
            both.map_or(Ok(()), |(principal, image)| {
                self.authorize(principal, image)
            })
        });
        checked.map_err(|why| {
            let listener = self.advertised.name.clone();
            match self.is_to_controllers {
                true => LinkError::Controllers { listener, why },
                false => LinkError::Brokers { listener, why },
            }
        })
    }

    fn check_tls(&self) -> Result<(), ConnectionError> {
        let Some((client, server)) = self.client.tls.as_ref().zip(self.server.tls.as_ref()) else {
            return Ok(());
        };
        // A store that cannot be read prevents the start, with its own error.
        let (Ok(_), Ok(server)) = (build_client_config(client), build_server_config(server)) else {
            return Ok(());
        };
        let host = match &*self.advertised.host {
            "" => host_name(),
            host => host.to_owned(),
        };
        shake_hands(client, &host, Arc::new(server)).map_err(ConnectionError::Handshake)
    }

    /// The principal of a connection without SASL. `None` if it is unknown.
    fn certificate_principal(&self) -> Result<Option<Principal>, ConnectionError> {
        let tls = self.server.tls.as_ref();
        let Some(tls) = tls.filter(|it| it.client_certificates != ClientCertificates::Ignored)
        else {
            return Ok(Some(Principal::anonymous()));
        };
        let (Ok(certificate), Ok(rules)) = (
            read_own_certificate(&tls.identity),
            tls.rules.parse::<Rules>(),
        ) else {
            return Ok(None);
        };
        let subject = subject(&certificate).unwrap_or_default();
        match rules.user(&subject) {
            Some(user) => Ok(Some(Principal::user(&user))),
            None => Err(ConnectionError::NoMappingRule { subject }),
        }
    }

    /// The principal after SASL. `None` for Kerberos, where only the KDC can tell.
    fn authenticate(
        &self,
        account: &Account,
        logins: &Logins,
        image: Option<&ClusterImage>,
    ) -> Result<Option<Principal>, ConnectionError> {
        self.check_mechanism(account.mechanism, logins)?;
        match account.mechanism {
            Mechanism::Plain => self.check_plain(account, logins)?,
            Mechanism::Scram(_) => image.map_or(Ok(()), |it| self.check_scram(account, it))?,
            Mechanism::OAuthBearer => return self.token_principal(logins),
            Mechanism::Gssapi => return Ok(None),
        }
        Ok(Some(Principal::user(&account.user)))
    }

    fn check_mechanism(
        &self,
        mechanism: Mechanism,
        logins: &Logins,
    ) -> Result<(), ConnectionError> {
        let offered = Vec::from_iter(logins.mechanisms.iter().map(|it| it.0.name()));
        if offered.contains(&mechanism.name()) {
            return Ok(());
        }
        let chosen_by = match self.is_to_controllers {
            true => "sasl.mechanism.controller.protocol",
            false => "sasl.mechanism.inter.broker.protocol",
        };
        Err(ConnectionError::MechanismNotOffered {
            mechanism,
            offered,
            chosen_by,
            enabled_by: self.setting("sasl.enabled.mechanisms"),
        })
    }

    fn check_plain(&self, account: &Account, logins: &Logins) -> Result<(), ConnectionError> {
        let (user, setting) = (account.user.clone(), self.setting("plain.sasl.jaas.config"));
        let is_same = |one: &str, other: &str| repaired(one) == repaired(other);
        match logins.passwords.0.iter().find(|it| is_same(it.0, &user)) {
            Some((_, password)) if is_same(password, &account.password.0) => Ok(()),
            Some(_) => Err(ConnectionError::WrongPlainPassword { user, setting }),
            None => Err(ConnectionError::UnknownPlainUser { user, setting }),
        }
    }

    fn check_scram(&self, account: &Account, image: &ClusterImage) -> Result<(), ConnectionError> {
        if image.credentials().any(|it| accepts(it, account)) {
            return Ok(());
        }
        let (user, mechanism) = (account.user.clone(), account.mechanism);
        let is_users = |code: i8, name: &str| {
            name == user && matches!(mechanism, Mechanism::Scram(hash) if hash.code() == code)
        };
        let exists = image
            .credentials()
            .any(|it| is_users(it.mechanism, &it.name));
        let is_new_cluster = image.features().is_empty();
        Err(match exists {
            true => ConnectionError::WrongScramPassword {
                user,
                mechanism,
                is_new_cluster,
            },
            false => ConnectionError::UnknownScramUser {
                user,
                mechanism,
                is_new_cluster,
            },
        })
    }

    fn token_principal(&self, logins: &Logins) -> Result<Option<Principal>, ConnectionError> {
        let Some((tokens, token)) = logins.tokens.as_ref().zip(provider::token(self.client)) else {
            return Ok(None);
        };
        let identity =
            provider::validate(tokens, &token.0).map_err(ConnectionError::InvalidToken)?;
        Ok(Some(
            Principal::user(&identity.user).in_groups(identity.groups),
        ))
    }

    fn authorize(&self, principal: Principal, image: &ClusterImage) -> Result<(), ConnectionError> {
        let Some(mut authorizer) = self.config.authorizer.as_deref().cloned() else {
            return Ok(());
        };
        // A controller without metadata cannot know that the cluster has no ACLs, unless it is the only one.
        let needs_super_user =
            self.is_to_controllers && image.features().is_empty() && has_other_voters(self.config);
        authorizer.opens_unprotected &= !needs_super_user;
        let (name, is_anonymous) = (principal.to_string(), principal.is_anonymous());
        let host = Ipv4Addr::LOCALHOST.into();
        let client = Arc::new(Client::new(
            &authorizer,
            image.acls(),
            Arc::new(principal),
            host,
        ));
        if client.is_broker() || Access::new(Some(client), ApiKey::Fetch).depends_on_host() {
            return Ok(());
        }
        Err(match is_anonymous {
            true => ConnectionError::AnonymousDenied,
            false => ConnectionError::PrincipalDenied { principal: name },
        })
    }

    /// The name of a setting for this listener.
    fn setting(&self, name: &str) -> String {
        format!(
            "listener.name.{}.{name}",
            self.advertised.name.to_ascii_lowercase()
        )
    }
}

/// True if the settings name more than one controller.
pub(super) fn has_other_voters(config: &BrokerConfig) -> bool {
    config.bootstrap_controllers.len() > 1 || config.controllers.len() > 1
}
