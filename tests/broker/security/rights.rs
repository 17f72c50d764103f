//! The rights that requests need, with the error codes of Kafka.

use kafka_protocol::messages::fetch_request::ReplicaState;

use crate::common::codes::{
    CLUSTER_AUTHORIZATION_FAILED, INVALID_REQUEST, TOPIC_AUTHORIZATION_FAILED,
};
use crate::common::sasl::log_in;
use crate::common::topics;
use crate::common::wire::{Connection, batch, config_change, fetch_request, produce_request};
use crate::security::{protected, start};

const UNKNOWN_TOPIC_ID: i16 = 100;

#[test]
fn loggers_need_the_right_to_alter_configs() {
    const ALTER_CONFIGS: i8 = 11;
    const CLUSTER_ACTION: i8 = 9;
    let broker = start(protected("SASL_PLAINTEXT"));
    let (mut admin, mut ann) = (log_in(&broker, "admin"), log_in(&broker, "ann"));
    let level = || config_change(8, "1", "root", Some("INFO"));
    for (right, expected) in [
        (CLUSTER_ACTION, CLUSTER_AUTHORIZATION_FAILED),
        (ALTER_CONFIGS, 0),
    ] {
        admin.add_cluster_rule("User:ann", right, true);
        assert_eq!(ann.alter_configs(&[level()]), [expected]);
    }
    let errors = ann.alter_configs(&[level(), level()]);
    assert_eq!(errors, [INVALID_REQUEST; 2]);
}

#[test]
fn a_topic_without_a_name_needs_rights_too() {
    let broker = start(protected("SASL_PLAINTEXT"));
    let (mut admin, mut ann) = (log_in(&broker, "admin"), log_in(&broker, "ann"));
    assert_eq!(topics::create(&mut ann, "", 1), TOPIC_AUTHORIZATION_FAILED);
    let described = ann.metadata("").topics[0].error_code;
    assert_eq!(described, TOPIC_AUTHORIZATION_FAILED);
    // From version 13 on, these requests have an id instead, which is unknown.
    for (version, expected) in [(12, TOPIC_AUTHORIZATION_FAILED), (13, UNKNOWN_TOPIC_ID)] {
        let produced = ann.call(version, &produce_request("", 0, -1, batch(&[b"a"])));
        let produced = produced.responses[0].partition_responses[0].error_code;
        let fetched = ann.call(version, &fetch_request("", 0, 0, 1));
        let fetched = fetched.responses[0].partitions[0].error_code;
        assert_eq!([produced, fetched], [expected; 2], "version {version}");
    }
    let follow = |connection: &mut Connection| {
        let replica = ReplicaState::default().with_replica_id(2.into());
        let request = fetch_request("", 0, 0, 1).with_replica_state(replica);
        connection.call(15, &request).responses[0].partitions[0].error_code
    };
    assert_eq!(follow(&mut ann), TOPIC_AUTHORIZATION_FAILED);
    assert_eq!(follow(&mut admin), UNKNOWN_TOPIC_ID);
}
