use serde_json::json;

use super::changes::{Changes, is_change};
use super::*;
use crate::base::MonoMs;
use crate::limits::{AUDIT_BACKLOG_BYTES_MAX, AUDIT_REPEAT_MS, AUDITED_REFUSALS_MAX};
use crate::protocol::messages as m;
use crate::protocol::messages::alter_share_group_offsets as shares;
use crate::protocol::messages::incremental_alter_configs as configs;
use crate::protocol::messages::{alter_user_scram_credentials as users, delete_groups as groups};
use crate::protocol::{ApiKey, Message, encode_response};

fn json_of(event: &Event) -> Value {
    let actor = Actor {
        principal: Some(Arc::new(Principal::user("ann"))),
        host: "10.0.0.7".to_owned(),
        port: 4711,
        listener: "SSL".into(),
        client_id: Some("\"}\n{\"forged\":".to_owned()),
    };
    let line = event.line("now", NodeId(1), &actor);
    assert!(!line.contains('\n'));
    serde_json::from_str(&line).unwrap()
}

/// The changes of a request that has got this response.
fn answered<'a, Q: Message<'a>>(version: i16, request: &Q, response: &impl Message<'a>) -> Changes {
    let api = Q::API_KEY.and_then(ApiKey::from_code).unwrap();
    let request = request.to_bytes(version).unwrap();
    let response = encode_response(7, version, response).unwrap().buf;
    Changes::of(api, version, &request, Some(&response))
}

#[test]
fn a_client_cannot_forge_a_line_or_make_it_long() {
    let line = json_of(&Event::login("PLAIN", Some(&"é".repeat(5000))));
    let expected = json!({
        "time": "now", "node": 1, "event": "login", "principal": "User:ann", "host": "10.0.0.7", "port": 4711,
        "listener": "SSL", "client_id": "\"}\n{\"forged\":", "mechanism": "PLAIN",
        "reason": "é".repeat(AUDIT_TEXT_CHARS_MAX) + "…", "result": "AUTHENTICATION_FAILED",
    });
    assert_eq!(line, expected);
}

#[test]
fn a_flood_hides_no_other_event_and_is_counted() {
    let class = |is_ok| Class {
        kind: AuditKind::Login,
        is_ok,
    };
    let mut backlog = Backlog::default();
    let half: Arc<str> = "f".repeat(AUDIT_BACKLOG_BYTES_MAX / 2).into();
    (0..5).for_each(|_| backlog.push(class(false), half.clone()));
    backlog.push(class(true), "in".into());
    let report = |counts: &[(AuditKind, u64)]| dropped_line("now", NodeId(1), counts);
    backlog.report_dropped(report);
    // While nothing is written, further reports would fill the memory.
    backlog.push(class(false), half.clone());
    backlog.report_dropped(report);
    assert_eq!((backlog.dropped(), backlog.waiting()), (4, 5));
    assert_eq!(backlog.oldest(100).len(), 1);
    backlog.confirm(2);
    let counted = |n| format!(r#"{{"time":"now","node":1,"event":"dropped","login":{n}}}"#).into();
    assert_eq!(backlog.oldest(100), ["in".into(), counted(3)]);
    backlog.confirm(2);
    backlog.report_dropped(report);
    assert_eq!(backlog.oldest(100), [counted(1)]);
    backlog.push(class(false), half);
    assert_eq!(backlog.dropped(), 4);
}

#[test]
fn the_use_of_a_topic_is_repeated_after_a_while() {
    let mut recent = Recent::default();
    let later = MonoMs(0).plus_ms(AUDIT_REPEAT_MS);
    for (api, topic, now, is_new) in [
        (ApiKey::Produce, "a", MonoMs(0), true),
        (ApiKey::Produce, "a", MonoMs(5), false),
        (ApiKey::Produce, "b", MonoMs(5), true),
        (ApiKey::Fetch, "a", MonoMs(5), true),
        (ApiKey::Produce, "a", later, true),
    ] {
        assert_eq!(recent.is_new(api, topic, now), is_new, "{api:?} {topic}");
    }
}

#[test]
fn secrets_are_hidden() {
    let set = |name| configs::AlterableConfig {
        name,
        config_operation: 0,
        value: Some("secret"),
    };
    let password = "listener.name.ssl.ssl.keystore.password";
    let location = "listener.name.ssl.ssl.keystore.location";
    let mut request = configs::IncrementalAlterConfigsRequest {
        resources: vec![configs::AlterConfigsResource {
            resource_type: 4,
            resource_name: "1",
            configs: [password, location, "plugin.key"].map(set).to_vec(),
        }],
        validate_only: false,
    };
    let api = ApiKey::IncrementalAlterConfigs;
    let line = json_of(&Changes::of(api, 1, &request.to_bytes(1).unwrap(), None).events[0]);
    let expected = json!({password: "[hidden]", location: "secret", "plugin.key": "[hidden]"});
    assert_eq!(line["details"]["settings"], expected);
    assert_eq!(line["result"], "UNKNOWN");
    request.validate_only = true;
    let dry = Changes::of(api, 1, &request.to_bytes(1).unwrap(), None);
    assert_eq!(dry.events, []);

    let request = users::AlterUserScramCredentialsRequest {
        deletions: Vec::new(),
        upsertions: vec![users::ScramCredentialUpsertion {
            name: "bob",
            mechanism: 2,
            ..Default::default()
        }],
    };
    let api = ApiKey::AlterUserScramCredentials;
    let line = json_of(&Changes::of(api, 0, &request.to_bytes(0).unwrap(), None).events[0]);
    assert_eq!(line["details"], json!({"set": "SCRAM-SHA-512"}));
}

#[test]
fn failures_in_a_request_hide_no_change() {
    let names: Vec<String> = (0..=300).map(|n| n.to_string()).collect();
    let request = groups::DeleteGroupsRequest {
        groups_names: names.iter().map(String::as_str).collect(),
    };
    let results = names.iter().map(|name| groups::DeletableGroupResult {
        group_id: name,
        error_code: if name == "300" { 0 } else { 30 },
        ..Default::default()
    });
    let response = groups::DeleteGroupsResponse {
        results: results.rev().collect(),
        ..Default::default()
    };
    let changes = answered(2, &request, &response);
    assert_eq!(changes.left_out, 300 - AUDITED_REFUSALS_MAX as u64);
    assert_eq!(changes.events[0].result, "GROUP_AUTHORIZATION_FAILED");
    let last = json_of(changes.events.last().unwrap());
    assert_eq!([&last["name"], &last["result"]], ["300", OK]);
    assert!(is_change(ApiKey::DeleteGroups) && !is_change(ApiKey::DescribeGroups));
}

#[test]
fn a_repeated_entry_hides_no_change() {
    let results = |errors: &[ErrorCode]| {
        let request = groups::DeleteGroupsRequest {
            groups_names: vec!["a"; 3],
        };
        let results = errors.iter().map(|error| groups::DeletableGroupResult {
            group_id: "a",
            error_code: error.code(),
            ..Default::default()
        });
        let response = groups::DeleteGroupsResponse {
            results: results.collect(),
            ..Default::default()
        };
        let changes = answered(2, &request, &response);
        let results = changes.events.iter().map(|it| it.result);
        results.collect::<Vec<_>>()
    };
    let refused = ErrorCode::InvalidRequest;
    assert_eq!(
        results(&[refused, ErrorCode::None, refused]),
        [refused.name(), OK, refused.name()]
    );
    assert_eq!(results(&[ErrorCode::None]), [OK; 3]);
}

#[test]
fn a_token_has_its_id_but_not_its_hmac() {
    let request = m::CreateDelegationTokenRequest::default();
    let response = m::CreateDelegationTokenResponse {
        principal_type: "User",
        principal_name: "bob",
        expiry_timestamp_ms: 9,
        token_id: "id",
        hmac: b"secret",
        ..Default::default()
    };
    let changes = answered(3, &request, &response);
    let line = json_of(&changes.events[0]);
    assert_eq!([&line["name"], &line["result"]], ["id", OK]);
    let expected = json!({"owner": "User:bob", "renewers": [], "expires_ms": 9});
    assert_eq!(line["details"], expected);

    let request = m::RenewDelegationTokenRequest {
        hmac: b"secret",
        renew_period_ms: 1,
    };
    // Both requests have the same form.
    for api in [ApiKey::RenewDelegationToken, ApiKey::ExpireDelegationToken] {
        let mut changes = Changes::of(api, 2, &request.to_bytes(2).unwrap(), None);
        changes.name("id");
        let fields = changes.events[0].fields.iter().map(|it| &it.1);
        let expected = [api.spec().name, "DelegationToken", "id"];
        assert_eq!(fields.collect::<Vec<_>>(), expected);
    }
}

#[test]
fn a_refusal_of_a_share_group_is_the_result_of_its_partitions() {
    let request = m::AlterShareGroupOffsetsRequest {
        group_id: "workers",
        topics: vec![shares::AlterShareGroupOffsetsRequestTopic {
            topic_name: "jobs",
            partitions: vec![shares::AlterShareGroupOffsetsRequestPartition {
                partition_index: 1,
                start_offset: 5,
            }],
        }],
    };
    let response = m::AlterShareGroupOffsetsResponse {
        error_code: ErrorCode::NonEmptyGroup.code(),
        ..Default::default()
    };
    let changes = answered(0, &request, &response);
    let line = json_of(&changes.events[0]);
    assert_eq!(
        [&line["name"], &line["result"]],
        ["workers", "NON_EMPTY_GROUP"]
    );
    let expected = json!({"topic": "jobs", "partition": 1, "offset": 5});
    assert_eq!(line["details"], expected);
}
