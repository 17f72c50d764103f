//! The reasons why nodes cannot connect to each other. Each message names its cause and the next step.

use std::io;

use thiserror::Error;

use crate::sasl::Mechanism;
use crate::sasl::oauth::TokenError;

/// The listener that would reject other nodes.
#[derive(Debug, Error)]
pub(super) enum LinkError {
    #[error(
        "nodes cannot connect to the controller listener {listener}, so they would wait forever: {why}"
    )]
    Controllers {
        listener: String,
        why: ConnectionError,
    },
    #[error(
        "brokers cannot connect to the inter-broker listener {listener}, so no replica would get in sync: {why}"
    )]
    Brokers {
        listener: String,
        why: ConnectionError,
    },
}

/// The step at which a connection would fail.
#[derive(Debug, Error)]
pub(super) enum ConnectionError {
    #[error("the TLS handshake fails: {0}")]
    Handshake(io::Error),
    #[error(
        "no rule of ssl.principal.mapping.rules matches this node's certificate, {subject}: add a rule, such as DEFAULT"
    )]
    NoMappingRule { subject: String },
    #[error(
        "{chosen_by} is {mechanism}, but the listener offers only {list}: choose one of those, or set \
         {enabled_by}={list},{mechanism}",
        list = offered.join(",")
    )]
    MechanismNotOffered {
        mechanism: Mechanism,
        offered: Vec<&'static str>,
        chosen_by: &'static str,
        enabled_by: String,
    },
    #[error(
        "the options password and user_{user} of the PLAIN login module differ: give both the same value, in {setting} or \
         in the JAAS file"
    )]
    WrongPlainPassword { user: String, setting: String },
    #[error(
        "the node authenticates as {user} with PLAIN, but the listener has no such user: add the option user_{user} with the \
         node's password, in {setting} or in the JAAS file"
    )]
    UnknownPlainUser { user: String, setting: String },
    #[error(
        "the node authenticates as {user} with {mechanism}, but that user has a different password{}",
        scram_advice(user, *is_new_cluster)
    )]
    WrongScramPassword {
        user: String,
        mechanism: Mechanism,
        is_new_cluster: bool,
    },
    #[error(
        "the node authenticates as {user} with {mechanism}, but that user does not exist{}",
        scram_advice(user, *is_new_cluster)
    )]
    UnknownScramUser {
        user: String,
        mechanism: Mechanism,
        is_new_cluster: bool,
    },
    #[error(
        "the listener rejects the node's own OAuth token: {0}. Compare the settings sasl.oauthbearer.* with the client \
         at your identity provider"
    )]
    InvalidToken(TokenError),
    /// The advice differs, because making `User:ANONYMOUS` a super user would open the cluster to everyone.
    #[error(
        "nodes do not authenticate there, and the authorizer denies ClusterAction to anonymous clients: require SASL \
         or mTLS on that listener, and make the user of the nodes a super user. See docs/security/cluster.md"
    )]
    AnonymousDenied,
    #[error(
        "the authorizer denies ClusterAction to this node's principal: add {principal} to super.users on all nodes"
    )]
    PrincipalDenied { principal: String },
}

fn scram_advice(user: &str, is_new_cluster: bool) -> String {
    match is_new_cluster {
        true => format!(
            " in a new cluster: put the output of `ringlog user hash {user} --password-file FILE` into the settings of each controller, or let \
             the nodes authenticate with mTLS or PLAIN"
        ),
        false => format!(
            ": correct the node's login module, or set the password with `ringlog user add {user} --password-file FILE`"
        ),
    }
}
