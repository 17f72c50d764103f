//! AlterUserScramCredentials (key 51), version 0 (KIP-554).
//!
//! - The client derives a key from the password, so the broker never sees it.
//! - A request changes at most one credential of each user. The response comes when every shard knows the change.

use std::collections::BTreeSet;

use super::{Context, Handled, error_fields};
use crate::access::Operation;
use crate::io::random;
use crate::metadata::controller::{
    AlterCredential, NewCredential, Outcome, alter_scram_credentials,
};
use crate::protocol::messages::alter_user_scram_credentials::{
    AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse,
    AlterUserScramCredentialsResult,
};

pub(super) fn handle(cx: &mut Context<'_>, asked: AlterUserScramCredentialsRequest<'_>) -> Handled {
    let removed = asked.deletions.iter().map(|it| AlterCredential {
        user: it.name,
        mechanism: it.mechanism,
        new: None,
    });
    let changed = asked.upsertions.iter().map(|it| AlterCredential {
        user: it.name,
        mechanism: it.mechanism,
        new: Some(NewCredential {
            iterations: it.iterations,
            salt: it.salt,
            salted_password: it.salted_password,
        }),
    });
    let changes: Vec<AlterCredential<'_>> = removed.chain(changed).collect();
    let outcome = match cx.authorize(Operation::Alter) {
        Ok(()) => alter_scram_credentials(cx.draft.image(), &changes),
        Err(denied) => {
            let users: BTreeSet<&str> = changes.iter().map(|it| it.user).collect();
            let refuse = |user| (user, Err(denied.clone()));
            Outcome::unchanged(users.into_iter().map(refuse).collect())
        }
    };
    let results = outcome.result.into_iter();
    let results: Vec<_> = results
        .map(|(user, result)| (user, cx.draft.told(result)))
        .collect();
    let answers = results.iter().map(|(user, result)| {
        let (error_code, error_message) = error_fields(result);
        AlterUserScramCredentialsResult {
            user,
            error_code,
            error_message,
        }
    });
    let response = AlterUserScramCredentialsResponse {
        results: answers.collect(),
        ..Default::default()
    };
    let frame = cx.conclude(&response, outcome.records)?;
    let key = cx.draft.image().new_decoy_key(random::text);
    cx.draft.change(Vec::from_iter(key))?;
    Ok(frame)
}
