//! The limits on the content of one request, and the settings that raise them.

use std::fs;

use kafka_protocol::messages::create_delegation_token_request::CreatableRenewers;
use kafka_protocol::messages::create_topics_request::CreatableTopicConfig;
use kafka_protocol::messages::delete_acls_request::DeleteAclsFilter;
use kafka_protocol::messages::describe_share_group_offsets_request as shares;
use kafka_protocol::messages::{
    CreateAclsRequest, CreateDelegationTokenRequest, DeleteAclsRequest, DescribeConfigsRequest,
    DescribeShareGroupOffsetsRequest, GroupId, ListGroupsRequest, TopicName,
};
use kafka_protocol::records::Compression;
use ringlog::base::TimestampMs;
use ringlog::protocol::ErrorCode;
use ringlog::protocol::messages::{
    streams_group_heartbeat as streams, streams_group_topology_description_update as update,
};
use ringlog::protocol::records::{BatchBuilder, Codec};
use tempfile::NamedTempFile;

use super::limits::{POLICY_VIOLATION, await_metric, logins, with_logins};
use super::{LIMIT, is_answered};
use crate::common::broker::Kind;
use crate::common::codes::{BROKER_RESOURCE, CORRUPT_MESSAGE, MESSAGE_TOO_LARGE, TOPIC_RESOURCE};
use crate::common::groups::{await_coordinator, offsets_request, streams_join};
use crate::common::history::now_ms;
use crate::common::sasl::log_in;
use crate::common::wire::{Connection, acl, all_configs_of, compressed_batch, decode_own, text};
use crate::common::{Broker, Options, topics, wait_for, wait_until};

const REQUEST: &str = "ringlog.request.decoded.max.bytes";

/// Checks that a request is refused by default, and served with twice the setting.
fn assert_raised(options: Options, is_served: impl Fn(&Broker) -> bool) -> Broker {
    let broker = Broker::start_kind(Kind::Ringlog, options);
    log_in(&broker, "admin").create_topic("t", 1, &[]);
    assert!(!is_served(&broker));
    broker.await_log(&["is reached", "User:admin", REQUEST]);
    log_in(&broker, "admin").configure(BROKER_RESOURCE, "", REQUEST, Some("16777216"));
    await_metric(&broker, r#"ringlog_limit_max{limit="request"} 16777216"#);
    wait_until("the new limit", LIMIT, || is_served(&broker));
    broker
}

#[test]
fn the_size_of_requests_is_a_setting() {
    let broker = with_logins(REQUEST, 8 << 20);
    let offsets = |count| {
        let request = offsets_request("g", "t", vec![0; count]);
        is_answered(&mut log_in(&broker, "ann"), 7, &request)
    };
    // One byte for each on the wire, and 16 in memory.
    let filter = |count| {
        let request = ListGroupsRequest::default().with_states_filter(vec![text(""); count]);
        is_answered(&mut log_in(&broker, "ann"), 4, &request)
    };
    assert!(offsets(375_000));
    await_metric(&broker, r#"ringlog_limit_used{limit="request"} 6291456"#);
    broker.await_log(&["75% of a limit is in use", "User:ann", REQUEST]);
    assert!(offsets(500_000) && filter(524_288));
    assert!(!offsets(500_001) && !filter(524_289));
    await_metric(
        &broker,
        r#"ringlog_limit_refusals_total{limit="request"} 2"#,
    );

    log_in(&broker, "admin").configure(BROKER_RESOURCE, "", REQUEST, Some("16777216"));
    wait_until("the new limit", LIMIT, || {
        offsets(500_001) && filter(524_289)
    });
}

#[test]
fn a_large_change_is_decided_and_audited() {
    let file = NamedTempFile::new().expect("a temporary file");
    let options = logins().set("ringlog.audit.file", file.path().display());
    // Their failures must not use up the room for events.
    let unknown = CreatableTopicConfig::default().with_name(text("x"));
    let invalid = topics::creatable("invalid", 1, 1).with_configs(vec![unknown; 400_000]);
    let request = topics::creation(vec![invalid, topics::creatable("new", 1, 1)]);
    let _broker = assert_raised(options, |broker| {
        is_answered(&mut log_in(broker, "admin"), 4, &request)
    });
    wait_for("the event", LIMIT, || {
        let events = fs::read_to_string(file.path()).ok()?;
        let event = r#""request":"CreateTopics","resource":"Topic","name":"new""#;
        let event = events.lines().find(|it| it.contains(event))?;
        assert!(event.contains(r#""result":"OK""#), "{event}");
        Some(())
    });
}

#[test]
fn a_token_may_have_more_renewers() {
    let renewer = |name: &str| {
        CreatableRenewers::default()
            .with_principal_type(text("User"))
            .with_principal_name(text(name))
    };
    for renewers in [vec![renewer("a"); 33], vec![renewer(&"a".repeat(4096))]] {
        let request = CreateDelegationTokenRequest::default().with_renewers(renewers);
        assert_raised(logins().set("delegation.token.secret.key", "k"), |broker| {
            let error = log_in(broker, "admin").call(3, &request).error_code;
            assert!([0, POLICY_VIOLATION].contains(&error), "{error}");
            error == 0
        });
    }
}

#[test]
fn more_settings_may_be_described() {
    let group = |number: usize| all_configs_of(32, &number.to_string());
    let describe = |broker: &Broker, groups| {
        let request = DescribeConfigsRequest::default();
        let request = request.with_resources((0..groups).map(group).collect());
        log_in(broker, "admin").call(4, &request).results
    };
    assert_raised(logins(), |broker| {
        let groups = 101_000 / describe(broker, 1)[0].configs.len();
        describe(broker, groups).iter().all(|it| it.error_code == 0)
    });
}

#[test]
fn more_offsets_of_share_groups_may_be_described() {
    let topic = shares::DescribeShareGroupOffsetsRequestTopic::default()
        .with_topic_name(TopicName(text("unknown")))
        .with_partitions((0..250_000).collect());
    let group = shares::DescribeShareGroupOffsetsRequestGroup::default()
        .with_group_id(GroupId(text("g")))
        .with_topics(Some(vec![topic]));
    let request = DescribeShareGroupOffsetsRequest::default().with_groups(vec![group]);
    assert_raised(logins(), |broker| {
        let group = &log_in(broker, "admin").call(0, &request).groups[0];
        assert!([0, POLICY_VIOLATION].contains(&group.error_code));
        group.error_code == 0
    });
}

#[test]
fn filters_may_be_compared_with_more_acls() {
    let options = logins().with_acls().set("super.users", "User:admin");
    let rule = |number: usize| {
        acl(TOPIC_RESOURCE, &number.to_string(), "User:ann")
            .with_operation(3)
            .with_permission_type(3)
    };
    let rules = CreateAclsRequest::default().with_creations((0..1000).map(rule).collect());
    let of_nobody = DeleteAclsFilter::default()
        .with_resource_type_filter(1)
        .with_resource_name_filter(None)
        .with_pattern_type_filter(1)
        .with_principal_filter(Some(text("User:nobody")))
        .with_operation(1)
        .with_permission_type(1);
    let request = DeleteAclsRequest::default().with_filters(vec![of_nobody; 1001]);
    assert_raised(options, |broker| {
        let mut admin = log_in(broker, "admin");
        assert_eq!(admin.call(2, &rules).results[0].error_code, 0);
        let results = admin.call(2, &request).filter_results;
        assert_eq!(results[999].error_code, 0);
        results[1000].error_code == 0
    });
}

#[test]
fn a_topology_may_name_more_topics() {
    let subtopology = streams::Subtopology {
        subtopology_id: "0",
        source_topics: vec!["t"],
        repartition_sink_topics: vec!["sink"; 100_000],
        ..Default::default()
    };
    let join = streams_join("g", subtopology);
    assert_raised(logins(), |broker| {
        joins(&mut log_in(broker, "admin"), &join)
    });
}

fn joins(member: &mut Connection, join: &streams::StreamsGroupHeartbeatRequest<'_>) -> bool {
    type Response<'a> = streams::StreamsGroupHeartbeatResponse<'a>;
    await_coordinator(member, join.group_id, 0);
    let frame = member.call_own(0, join);
    decode_own::<Response<'_>>(0, &frame).error_code == 0
}

#[test]
fn a_topology_may_have_a_larger_description() {
    type Response<'a> = update::StreamsGroupTopologyDescriptionUpdateResponse<'a>;
    const PROCESSOR: i8 = 2;
    const UPDATE_FAILED: i16 = ErrorCode::StreamsTopologyDescriptionUpdateFailed.code();
    let subtopology = streams::Subtopology {
        subtopology_id: "0",
        source_topics: vec!["t"],
        ..Default::default()
    };
    let join = streams_join("g", subtopology);
    // The description has 1.5 MB, and the default limit is 1 MiB.
    let name = "n".repeat(30_000);
    let node = update::TopologyDescriptionNode {
        name: &name,
        node_type: PROCESSOR,
        ..Default::default()
    };
    let described = update::TopologyDescriptionSubtopology {
        subtopology_id: "0",
        nodes: vec![node; 50],
    };
    let request = update::StreamsGroupTopologyDescriptionUpdateRequest {
        group_id: join.group_id,
        member_id: join.member_id,
        topology_epoch: 0,
        topology_description: update::TopologyDescription {
            subtopologies: vec![described],
            global_stores: Vec::new(),
        },
    };
    assert_raised(logins(), |broker| {
        let mut member = log_in(broker, "admin");
        wait_until("a member", LIMIT, || joins(&mut member, &join));
        let frame = member.call_own(0, &request);
        let error = decode_own::<Response<'_>>(0, &frame).error_code;
        assert!([0, UPDATE_FAILED].contains(&error), "{error}");
        error == 0
    });
}

#[test]
fn the_decompressed_size_of_batches_is_a_setting() {
    const BATCH: &str = "ringlog.batch.decompressed.max.bytes";
    const INVALID_RECORD: i16 = 87;
    let broker = with_logins(BATCH, 1 << 20);
    let mut ann = log_in(&broker, "ann");
    ann.create_topic("t", 1, &[]);
    let zeros = |bytes| compressed_batch(&[&vec![0; bytes]], Compression::Zstd);
    assert_eq!(ann.produce("t", 0, zeros(900 << 10)), (0, 0));
    broker.await_log(&["87% of a limit is in use", "User:ann", BATCH]);
    assert_eq!(ann.produce("t", 0, zeros(1 << 20)).0, INVALID_RECORD);
    let mut damaged = zeros(1 << 20).to_vec();
    damaged[17] ^= 1; // The checksum.
    assert_eq!(ann.produce("t", 0, damaged.into()).0, CORRUPT_MESSAGE);
    await_metric(
        &broker,
        r#"ringlog_limit_refusals_total{limit="decompressed_batch"} 1"#,
    );

    ann.configure(BROKER_RESOURCE, "", BATCH, Some("300000000"));
    await_metric(
        &broker,
        r#"ringlog_limit_max{limit="decompressed_batch"} 300000000"#,
    );
    let (mut large, later) = (
        BatchBuilder::new().codec(Codec::Zstd, None),
        now_ms() + 60_000,
    );
    for (time, bytes) in [(later - 1, 260 << 20), (later, 1)] {
        large.push(TimestampMs(time), None, Some(&vec![0; bytes]), &[]);
    }
    let large = bytes::Bytes::from(large.build().expect("a batch"));
    assert_eq!(ann.produce("t", 0, large.clone()), (0, 1));
    assert_eq!(ann.list_offset("t", 0, later), 2);
    // The log takes no batch that its recovery could not read.
    let plain = [
        ("compression.type", "uncompressed"),
        ("max.message.bytes", "300000000"),
    ];
    ann.create_topic("plain", 1, &plain);
    assert_eq!(ann.produce("plain", 0, large).0, MESSAGE_TOO_LARGE);
}
