//! DescribeUserScramCredentials (key 50), version 0.
//!
//! - Returns the mechanisms and iterations of users (KIP-554). Ringlog has no logins: the users are those of a cluster that
//!   came from Kafka.
//! - Without names, the response has all users. An unknown one is RESOURCE_NOT_FOUND, and one that is named twice
//!   DUPLICATE_RESOURCE.

use std::collections::{BTreeMap, HashMap};
use std::rc::Rc;

use crate::access::Operation;
use crate::protocol::ErrorCode;
use crate::protocol::messages::describe_user_scram_credentials::{
    CredentialInfo, DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse,
    DescribeUserScramCredentialsResult,
};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};

/// Answers a DescribeUserScramCredentials request.
pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: DescribeUserScramCredentialsRequest<'_> = request.decode()?;
    if let Err(error) = request.access.cluster(Operation::Describe) {
        let refused = DescribeUserScramCredentialsResult {
            error_code: error.code(),
            error_message: None,
            ..Default::default()
        };
        let response = DescribeUserScramCredentialsResponse {
            error_code: refused.error_code,
            error_message: refused.error_message,
            results: vec![refused; asked.users.iter().flatten().count()],
            ..Default::default()
        };
        return Ok(Response::encode(&request.header, &response));
    }
    let image = shard.image();
    let mut known: BTreeMap<&str, Vec<CredentialInfo>> = BTreeMap::new();
    for credential in image.credentials() {
        let of_user = known.entry(&credential.name).or_default();
        of_user.push(CredentialInfo {
            mechanism: credential.mechanism,
            iterations: credential.iterations,
        });
    }
    let mut times: HashMap<&str, usize> = HashMap::new();
    let mut names: Vec<&str> = Vec::new();
    for user in asked.users.iter().flatten() {
        let count = times.entry(user.name).or_default();
        *count += 1;
        if *count == 1 {
            names.push(user.name);
        }
    }
    if names.is_empty() {
        names.extend(known.keys());
    }
    let described = names.into_iter().map(|name| {
        let is_duplicate = times.get(name).is_some_and(|count| *count > 1);
        (name, describe(name, is_duplicate, known.remove(name)))
    });
    let described: Vec<_> = described.collect();
    let results = described.iter().map(|(user, described)| match described {
        Ok(credentials) => DescribeUserScramCredentialsResult {
            user,
            credential_infos: credentials.clone(),
            ..Default::default()
        },
        Err((error, message)) => DescribeUserScramCredentialsResult {
            user,
            error_code: error.code(),
            error_message: Some(message),
            ..Default::default()
        },
    });
    let response = DescribeUserScramCredentialsResponse {
        results: results.collect(),
        ..Default::default()
    };
    Ok(Response::encode(&request.header, &response))
}

fn describe(
    name: &str,
    is_duplicate: bool,
    credentials: Option<Vec<CredentialInfo>>,
) -> Result<Vec<CredentialInfo>, (ErrorCode, String)> {
    if is_duplicate {
        let message = format!(
            "Cannot describe SCRAM credentials for the same user twice in a single request: {name}"
        );
        return Err((ErrorCode::DuplicateResource, message));
    }
    credentials.ok_or_else(|| {
        let message = format!("Attempt to describe a user credential that does not exist: {name}");
        (ErrorCode::ResourceNotFound, message)
    })
}
