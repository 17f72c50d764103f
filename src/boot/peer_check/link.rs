//! Tries in memory whether this node could connect to its own listener for nodes.
//!
//! A node really does that with its controller listener. For the inter-broker listener, it stands in for the other brokers, which
//! have the same settings in almost every cluster. Kafka makes the same assumption when it validates its keystore at startup.

use std::net::Ipv4Addr;
use std::sync::Arc;

use ringlog_http::provider;
use ringlog_security::tls::{client_config, own_certificate, server_config, shake_hands};

use crate::access::{Access, Client, Principal};
use crate::base::readings::repaired;
use crate::boot::address::host_name;
use crate::certificates::{Rules, subject};
use crate::metadata::ClusterImage;
use crate::metadata::config::provider::SYSTEM_AUTHORITIES;
use crate::metadata::config::{
    BrokerConfig, ClientCertificates, Listener, ListenerSecurity, Logins, PeerSecurity, Place,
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
    pub(super) fn check(&self, image: Option<&ClusterImage>) -> Result<(), String> {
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
            let listener = &self.advertised.name;
            match self.is_to_controllers {
                true => format!("nodes cannot connect to the controller listener {listener}, so they would wait forever: {why}"),
                false => format!("brokers cannot connect to the inter-broker listener {listener}, so no replica would get in sync: {why}"),
            }
        })
    }

    fn check_tls(&self) -> Result<(), String> {
        let Some((client, server)) = self.client.tls.as_ref().zip(self.server.tls.as_ref()) else {
            return Ok(());
        };
        // A store that cannot be read prevents the start, with its own error.
        let (Ok(_), Ok(server)) = (client_config(client), server_config(server)) else {
            return Ok(());
        };
        let host = match &*self.advertised.host {
            "" => host_name(),
            host => host.to_owned(),
        };
        shake_hands(client, &host, Arc::new(server)).map_err(|why| {
            match &client.authorities.place {
                Place::File(path) if path == SYSTEM_AUTHORITIES => format!(
                    "no truststore is set, and the TLS handshake fails with the default one: set ssl.truststore.location to the \
                     certificate of your CA ({why})"
                ),
                _ => format!("the TLS handshake fails: {why}"),
            }
        })
    }

    /// The principal of a connection without SASL. `None` if it is unknown.
    fn certificate_principal(&self) -> Result<Option<Principal>, String> {
        let tls = self.server.tls.as_ref();
        let Some(tls) = tls.filter(|it| it.client_certificates != ClientCertificates::Ignored)
        else {
            return Ok(Some(Principal::anonymous()));
        };
        let (Ok(certificate), Ok(rules)) =
            (own_certificate(&tls.identity), Rules::parse(&tls.rules))
        else {
            return Ok(None);
        };
        let subject = subject(&certificate).unwrap_or_default();
        match rules.user(&subject) {
            Some(user) => Ok(Some(Principal::user(&user))),
            None => Err(format!(
                "no rule of ssl.principal.mapping.rules matches this node's certificate, {subject}: add a rule, such as DEFAULT"
            )),
        }
    }

    /// The principal after SASL. `None` for Kerberos, where only the KDC can tell.
    fn authenticate(
        &self,
        account: &Account,
        logins: &Logins,
        image: Option<&ClusterImage>,
    ) -> Result<Option<Principal>, String> {
        self.check_mechanism(account.mechanism, logins)?;
        match account.mechanism {
            Mechanism::Plain => self.check_plain(account, logins)?,
            Mechanism::Scram(_) => image.map_or(Ok(()), |it| self.check_scram(account, it))?,
            Mechanism::OAuthBearer => return self.token_principal(logins),
            Mechanism::Gssapi => return Ok(None),
        }
        Ok(Some(Principal::user(&account.user)))
    }

    fn check_mechanism(&self, mechanism: Mechanism, logins: &Logins) -> Result<(), String> {
        let offered = Vec::from_iter(logins.mechanisms.iter().map(|it| it.0.name()));
        if offered.contains(&mechanism.name()) {
            return Ok(());
        }
        let setting = match self.is_to_controllers {
            true => "sasl.mechanism.controller.protocol",
            false => "sasl.mechanism.inter.broker.protocol",
        };
        let (offered, enabled) = (offered.join(","), self.setting("sasl.enabled.mechanisms"));
        Err(format!(
            "{setting} is {mechanism}, but the listener offers only {offered}: choose one of those, or set \
             {enabled}={offered},{mechanism}"
        ))
    }

    fn check_plain(&self, account: &Account, logins: &Logins) -> Result<(), String> {
        let (user, setting) = (&account.user, self.setting("plain.sasl.jaas.config"));
        let is_same = |one: &str, other: &str| repaired(one) == repaired(other);
        match logins.passwords.0.iter().find(|it| is_same(it.0, user)) {
            Some((_, password)) if is_same(password, &account.password.0) => Ok(()),
            Some(_) => Err(format!(
                "the options password and user_{user} of the PLAIN login module differ: give both the same value, in {setting} or \
                 in the JAAS file"
            )),
            None => Err(format!(
                "the node authenticates as {user} with PLAIN, but the listener has no such user: add the option user_{user} with the \
                 node's password, in {setting} or in the JAAS file"
            )),
        }
    }

    fn check_scram(&self, account: &Account, image: &ClusterImage) -> Result<(), String> {
        if image.credentials().any(|it| accepts(it, account)) {
            return Ok(());
        }
        let Account {
            user, mechanism, ..
        } = account;
        let is_users = |code: i8, name: &str| {
            name == user && matches!(mechanism, Mechanism::Scram(hash) if hash.code() == code)
        };
        let problem = match image
            .credentials()
            .any(|it| is_users(it.mechanism, &it.name))
        {
            true => "that user has another password",
            false => "that user does not exist",
        };
        let advice = match image.features().is_empty() {
            true => format!(
                " in a new cluster: put the output of `ringlog user hash {user} --password-file FILE` into the settings of each controller, or let \
                 the nodes authenticate with mTLS or PLAIN"
            ),
            false => format!(
                ": correct the node's login module, or set the password with `ringlog user add {user} --password-file FILE`"
            ),
        };
        Err(format!(
            "the node authenticates as {user} with {mechanism}, but {problem}{advice}"
        ))
    }

    fn token_principal(&self, logins: &Logins) -> Result<Option<Principal>, String> {
        let Some((tokens, token)) = logins.tokens.as_ref().zip(provider::token(self.client)) else {
            return Ok(None);
        };
        let identity = provider::verify(tokens, &token.0).map_err(|why| {
            format!(
                "the listener rejects the node's own OAuth token: {why}. Compare the settings sasl.oauthbearer.* with the client \
                 at your identity provider"
            )
        })?;
        Ok(Some(
            Principal::user(&identity.user).in_groups(identity.groups),
        ))
    }

    fn authorize(&self, principal: Principal, image: &ClusterImage) -> Result<(), String> {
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
        // To make User:ANONYMOUS a super user would open the cluster to everyone.
        Err(match is_anonymous {
            true => "nodes do not authenticate there, and the authorizer denies ClusterAction to anonymous clients: require SASL \
                     or mTLS on that listener, and make the user of the nodes a super user. See docs/security/cluster.md"
                .to_owned(),
            false => format!(
                "the authorizer denies ClusterAction to this node's principal: add {name} to super.users on all nodes"
            ),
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
