//! The events of delegation tokens. They have the token's id. They never have its HMAC, which is a password.
//!
//! A request to renew or expire a token has only the HMAC. Its driver adds the id, with [`Changes::name`].

use serde_json::{Value, json};

use super::{Changes, Exchange};
use crate::audit::text;
use crate::protocol::messages as m;

const RESOURCE: &str = "DelegationToken";

pub(super) fn create(exchange: &Exchange<'_>, changes: &mut Changes) -> Option<()> {
    let (asked, told): (
        m::CreateDelegationTokenRequest<'_>,
        m::CreateDelegationTokenResponse<'_>,
    ) = exchange.read()?;
    let principal = |kind: &str, name: &str| text(&format!("{kind}:{name}"));
    let (kind, name) = match asked.owner_principal_name {
        None | Some("") => (told.principal_type, told.principal_name),
        Some(name) => (asked.owner_principal_type.unwrap_or_default(), name),
    };
    let code = exchange.code(told.error_code);
    changes.add_list(
        (RESOURCE, told.token_id),
        code,
        &asked.renewers,
        |renewers| {
            let renewers = renewers.iter();
            let renewers = renewers.map(|it| principal(it.principal_type, it.principal_name));
            json!({
                "owner": (!name.is_empty()).then(|| principal(kind, name)),
                "renewers": renewers.collect::<Value>(),
                "expires_ms": (code == Some(0)).then_some(told.expiry_timestamp_ms),
            })
        },
    );
    Some(())
}

pub(super) fn renew(exchange: &Exchange<'_>, changes: &mut Changes) -> Option<()> {
    let (_, told): (
        m::RenewDelegationTokenRequest<'_>,
        m::RenewDelegationTokenResponse,
    ) = exchange.read()?;
    let code = exchange.code(told.error_code);
    add_expiry(changes, code, told.expiry_timestamp_ms);
    Some(())
}

pub(super) fn expire(exchange: &Exchange<'_>, changes: &mut Changes) -> Option<()> {
    let (_, told): (
        m::ExpireDelegationTokenRequest<'_>,
        m::ExpireDelegationTokenResponse,
    ) = exchange.read()?;
    let code = exchange.code(told.error_code);
    add_expiry(changes, code, told.expiry_timestamp_ms);
    Some(())
}

fn add_expiry(changes: &mut Changes, code: Option<i16>, timestamp_ms: i64) {
    changes.add((RESOURCE, ""), code, || match code {
        Some(0) => json!({"expires_ms": timestamp_ms}),
        _ => Value::Null,
    });
}
