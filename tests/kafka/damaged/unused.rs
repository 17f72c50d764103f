//! Parts of the cluster's state that Ringlog keeps for Kafka.

use bytes::Bytes;
use kafka_protocol::messages::alter_user_scram_credentials_request::ScramCredentialUpsertion;
use kafka_protocol::messages::{
    AlterUserScramCredentialsRequest, DescribeClientQuotasRequest,
    DescribeUserScramCredentialsRequest,
};

use crate::common::wire::{Connection, text};
use crate::common::{quotas, wait_for};
use crate::damaged::picture::LIMIT;

const SCRAM_SHA_256: i8 = 1;

/// Has Kafka store a quota and a login.
pub fn write(kafka: &mut Connection) {
    let user = [("user", Some("somebody"))];
    quotas::set(kafka, &user, "producer_byte_rate", Some(5e6));
    let login = ScramCredentialUpsertion::default()
        .with_name(text("somebody"))
        .with_mechanism(SCRAM_SHA_256)
        .with_iterations(4096)
        .with_salt(Bytes::from_static(b"salt"))
        .with_salted_password(Bytes::from_static(&[7; 32]));
    let request = AlterUserScramCredentialsRequest::default().with_upsertions(vec![login]);
    let answer = kafka.call(0, &request);
    assert_eq!(answer.results[0].error_code, 0, "{answer:?}");
}

/// Checks that Kafka still has both.
pub fn check(kafka: &mut Connection) {
    let quotas = kafka.call(1, &DescribeClientQuotasRequest::default());
    let quotas = quotas.entries.expect("all quotas");
    assert_eq!(quotas[0].values[0].value, 5e6, "{quotas:?}");
    let request = DescribeUserScramCredentialsRequest::default();
    let login = wait_for("a login", LIMIT, || {
        kafka.call(0, &request).results.into_iter().next()
    });
    assert_eq!(login.credential_infos[0].iterations, 4096, "{login:?}");
}
