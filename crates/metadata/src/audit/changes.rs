//! The events of administrative requests: one for each resource, with what was asked for, and the result.
//!
//! They come from the request and its response. So they are the same whether this node or a controller of Kafka has decided.
//! Requests with `validate_only` change nothing, and have no events. No event has a secret.

mod codes;
mod markers;
mod nodes;
mod tokens;

use serde_json::{Map, Value, json};

use super::{Event, UNKNOWN, has_failed, result, short, text};
use crate::access::{CLUSTER, names};
use crate::limits::{AUDIT_SETTINGS_MAX, AUDITED_REFUSALS_MAX, REQUEST_DECODED_BYTES_MAX};
use crate::metadata::config::{AuditKind, is_public};
use crate::metadata::controller::operation;
use crate::protocol::frame::LENGTH_BYTES;
use crate::protocol::messages::create_topics::CreatableTopic;
use crate::protocol::{ApiKey, LossyStrings, Message, Reader, decode_header_for, messages as m};
use crate::sasl::Mechanism;
use crate::sasl::scram::Hash;
use codes::Codes;

/// Finds the events of one API. `None` if the request is malformed.
type Describe = fn(&Exchange<'_>, &mut Changes) -> Option<()>;

fn describer(api: ApiKey) -> Option<Describe> {
    Some(match api {
        ApiKey::CreateTopics => create_topics,
        ApiKey::DeleteTopics => delete_topics,
        ApiKey::CreatePartitions => create_partitions,
        ApiKey::DeleteRecords => delete_records,
        ApiKey::CreateAcls => create_acls,
        ApiKey::DeleteAcls => delete_acls,
        ApiKey::AlterConfigs => alter_configs,
        ApiKey::IncrementalAlterConfigs => incremental_alter_configs,
        ApiKey::AlterUserScramCredentials => alter_credentials,
        ApiKey::AlterClientQuotas => alter_quotas,
        ApiKey::DeleteGroups => delete_groups,
        ApiKey::OffsetDelete => delete_offsets,
        ApiKey::AlterShareGroupOffsets => alter_share_offsets,
        ApiKey::DeleteShareGroupOffsets => delete_share_offsets,
        ApiKey::CreateDelegationToken => tokens::create,
        ApiKey::RenewDelegationToken => tokens::renew,
        ApiKey::ExpireDelegationToken => tokens::expire,
        ApiKey::AlterPartitionReassignments => reassign,
        ApiKey::AlterReplicaLogDirs => move_replicas,
        ApiKey::ElectLeaders => elect_leaders,
        ApiKey::UpdateFeatures => update_features,
        ApiKey::UnregisterBroker => nodes::unregister_broker,
        ApiKey::UnregisterController => nodes::unregister_controller,
        ApiKey::AddRaftVoter => nodes::add_voter,
        ApiKey::RemoveRaftVoter => nodes::remove_voter,
        ApiKey::WriteTxnMarkers => markers::write,
        _ => return None,
    })
}

/// True if requests to this API are administrative changes.
pub fn is_change(api: ApiKey) -> bool {
    describer(api).is_some()
}

/// The events of one request.
#[derive(Debug)]
pub struct Changes {
    api: ApiKey,
    pub events: Vec<Event>,
    failures: usize,
    /// The number of failures beyond their limit.
    pub left_out: u64,
    /// The number of events so far, if they are only counted.
    counted: Option<usize>,
}

impl Changes {
    pub fn new(api: ApiKey) -> Changes {
        Changes {
            api,
            events: Vec::new(),
            failures: 0,
            left_out: 0,
            counted: None,
        }
    }

    /// The events of a request, from its body and from the whole frame of its response.
    pub fn of(api: ApiKey, version: i16, request: &[u8], response: Option<&[u8]>) -> Changes {
        Changes::within(REQUEST_DECODED_BYTES_MAX, api, version, request, response)
    }

    /// The same with the memory that the handler had for decoding the request. With less, a change could have no event.
    #[doc(hidden)]
    pub fn within(
        budget_bytes: usize,
        api: ApiKey,
        version: i16,
        request: &[u8],
        response: Option<&[u8]>,
    ) -> Changes {
        Changes::new(api).with(budget_bytes, version, request, response)
    }

    /// The number of changes that a request names. Only a filter for ACLs and an election of all partitions can cause more.
    pub fn count(budget_bytes: usize, api: ApiKey, version: i16, request: &[u8]) -> usize {
        let counter = Changes {
            counted: Some(0),
            ..Changes::new(api)
        };
        counter
            .with(budget_bytes, version, request, None)
            .counted
            .unwrap_or(0)
    }

    fn with(
        mut self,
        budget_bytes: usize,
        version: i16,
        request: &[u8],
        response: Option<&[u8]>,
    ) -> Changes {
        let exchange = Exchange {
            version,
            request,
            budget_bytes,
            response,
            lossy: LossyStrings::default(),
        };
        describer(self.api).and_then(|describe| describe(&exchange, &mut self));
        self
    }

    /// Gives the events a name that is in neither the request nor the response.
    pub fn name(&mut self, name: &str) {
        let fields = self.events.iter_mut().flat_map(|it| &mut it.fields);
        for (_, value) in fields.filter(|it| it.0 == "name") {
            *value = text(name);
        }
    }

    /// Adds an event with this error code, if it is known. Only failures have a limit.
    pub fn add(
        &mut self,
        (resource, name): (&str, &str),
        code: Option<i16>,
        details: impl FnOnce() -> Value,
    ) {
        if let Some(count) = &mut self.counted {
            *count += 1;
            return;
        }
        let result = code.map_or(UNKNOWN, result);
        let has_failed = has_failed(result);
        if has_failed && self.failures >= AUDITED_REFUSALS_MAX {
            self.left_out += 1;
            return;
        }
        self.failures += usize::from(has_failed);
        let mut fields = vec![
            ("request", self.api.spec().name.into()),
            ("resource", resource.into()),
            ("name", text(name)),
        ];
        fields.extend(Some(("details", details())).filter(|it| !it.1.is_null()));
        self.events.push(Event {
            kind: AuditKind::Change,
            result,
            fields,
        });
    }

    /// Adds the events of a change with a list, such as its settings. A long list is split, so that each line fits into a record.
    fn add_list<T>(
        &mut self,
        resource: (&str, &str),
        code: Option<i16>,
        list: &[T],
        details: impl Fn(&[T]) -> Value,
    ) {
        let empty = list.is_empty().then_some(list);
        for part in list.chunks(AUDIT_SETTINGS_MAX).chain(empty) {
            self.add(resource, code, || details(part));
        }
    }

    /// Adds the event of a topic's creation.
    #[doc(hidden)]
    pub fn add_topic(&mut self, topic: &CreatableTopic<'_>, code: Option<i16>) {
        self.add_list(("Topic", topic.name), code, &topic.configs, |configs| {
            let configs = configs.iter();
            let configs = configs.map(|it| (it.name, operation::SET, it.value));
            json!({
                "partitions": topic.num_partitions,
                "replicas": topic.replication_factor,
                "settings": settings("Topic", configs),
            })
        });
    }
}

struct Exchange<'b> {
    version: i16,
    request: &'b [u8],
    budget_bytes: usize,
    response: Option<&'b [u8]>,
    lossy: LossyStrings,
}

impl Exchange<'_> {
    /// The request, and its response. A missing response is empty.
    fn read<'a, Q: Message<'a>, R: Message<'a> + Default>(&'a self) -> Option<(Q, R)> {
        let mut reader = Reader::of_request(self.request, &self.lossy).within(self.budget_bytes);
        let asked = Q::decode(&mut reader, self.version).ok()?;
        let told = self.response.and_then(|frame| {
            // The response is no stranger's, and the limit on its request bounds it.
            let mut reader = Reader::with_budget(frame.get(LENGTH_BYTES..)?, usize::MAX);
            decode_header_for::<R>(&mut reader, self.version).ok()?;
            R::decode(&mut reader, self.version).ok()
        });
        Some((asked, told.unwrap_or_default()))
    }

    /// The error of the whole request, if a response has one.
    fn refusal(&self, code: i16) -> Option<i16> {
        self.code(code).filter(|code| *code != 0)
    }

    /// The result of the whole request, if it has a response.
    fn code(&self, code: i16) -> Option<i16> {
        self.response.map(|_| code)
    }
}

/// The error codes of a response, by the fields that name a resource.
macro_rules! codes {
    ($results:expr, $($key:ident),+) => {
        $results.iter().map(|it| (($(it.$key),+), it.error_code)).collect::<Codes<_>>()
    };
}

/// The error codes of a response, by topic and partition.
macro_rules! partition_codes {
    ($topics:expr, $name:ident, $partitions:ident, $index:ident) => {
        $topics
            .iter()
            .flat_map(|topic| {
                let partitions = topic.$partitions.iter();
                partitions.map(|it| ((topic.$name, it.$index), it.error_code))
            })
            .collect::<Codes<_>>()
    };
}

fn create_topics(exchange: &Exchange<'_>, changes: &mut Changes) -> Option<()> {
    let (asked, told): (m::CreateTopicsRequest<'_>, m::CreateTopicsResponse<'_>) =
        exchange.read()?;
    let mut codes = codes!(told.topics, name);
    for it in asked.topics.iter().filter(|_| !asked.validate_only) {
        changes.add_topic(it, codes.take(&it.name));
    }
    Some(())
}

fn delete_topics(exchange: &Exchange<'_>, changes: &mut Changes) -> Option<()> {
    let (asked, told): (m::DeleteTopicsRequest<'_>, m::DeleteTopicsResponse<'_>) =
        exchange.read()?;
    // Only the response has the names of topics that were asked for by id.
    let answered = told.responses.iter();
    let mut all: Vec<_> = answered
        .map(|it| (it.name, it.topic_id, Some(it.error_code)))
        .collect();
    if all.is_empty() {
        let named = asked.topic_names.iter();
        all.extend(named.map(|name| (Some(*name), crate::base::TopicId::ZERO, None)));
        all.extend(asked.topics.iter().map(|it| (it.name, it.topic_id, None)));
    }
    for (name, id, code) in all {
        changes.add(("Topic", name.unwrap_or_default()), code, || {
            match id.is_zero() {
                true => Value::Null,
                false => json!({"id": id.to_string()}),
            }
        });
    }
    Some(())
}

fn create_partitions(exchange: &Exchange<'_>, changes: &mut Changes) -> Option<()> {
    let (asked, told): (
        m::CreatePartitionsRequest<'_>,
        m::CreatePartitionsResponse<'_>,
    ) = exchange.read()?;
    let mut codes = codes!(told.results, name);
    for it in asked.topics.iter().filter(|_| !asked.validate_only) {
        let details = || json!({"partitions": it.count});
        changes.add(("Topic", it.name), codes.take(&it.name), details);
    }
    Some(())
}

fn delete_records(exchange: &Exchange<'_>, changes: &mut Changes) -> Option<()> {
    let (asked, told): (m::DeleteRecordsRequest<'_>, m::DeleteRecordsResponse<'_>) =
        exchange.read()?;
    let mut codes = partition_codes!(told.topics, name, partitions, partition_index);
    for topic in &asked.topics {
        for it in &topic.partitions {
            let code = codes.take(&(topic.name, it.partition_index));
            let details = || json!({"partition": it.partition_index, "before": it.offset});
            changes.add(("Topic", topic.name), code, details);
        }
    }
    Some(())
}

/// The details of an ACL, or of a filter for ACLs.
fn acl(principal: Option<&str>, host: Option<&str>, numbers: [i8; 3]) -> Value {
    let [pattern, operation, permission] = numbers;
    json!({
        "pattern": names::pattern(pattern),
        "principal": principal.map(text),
        "host": host.map(text),
        "operation": names::operation(operation),
        "permission": names::permission(permission),
    })
}

fn create_acls(exchange: &Exchange<'_>, changes: &mut Changes) -> Option<()> {
    let (asked, told): (m::CreateAclsRequest<'_>, m::CreateAclsResponse<'_>) = exchange.read()?;
    for (at, it) in asked.creations.iter().enumerate() {
        let resource = (names::resource(it.resource_type), it.resource_name);
        let numbers = [it.resource_pattern_type, it.operation, it.permission_type];
        let code = told.results.get(at).map(|it| it.error_code);
        changes.add(resource, code, || {
            acl(Some(it.principal), Some(it.host), numbers)
        });
    }
    Some(())
}

/// Each deleted ACL is an event. A filter is one only if it has failed, or if its result is unknown.
fn delete_acls(exchange: &Exchange<'_>, changes: &mut Changes) -> Option<()> {
    let (asked, told): (m::DeleteAclsRequest<'_>, m::DeleteAclsResponse<'_>) = exchange.read()?;
    for (at, filter) in asked.filters.iter().enumerate() {
        let found = told.filter_results.get(at);
        for it in found.iter().flat_map(|it| &it.matching_acls) {
            let resource = (names::resource(it.resource_type), it.resource_name);
            let numbers = [it.pattern_type, it.operation, it.permission_type];
            changes.add(resource, Some(it.error_code), || {
                acl(Some(it.principal), Some(it.host), numbers)
            });
        }
        let code = found.map(|it| it.error_code);
        if code != Some(0) {
            let it = filter;
            let name = it.resource_name_filter.unwrap_or_default();
            let numbers = [it.pattern_type_filter, it.operation, it.permission_type];
            let details = || acl(it.principal_filter, it.host_filter, numbers);
            changes.add(
                (names::resource(it.resource_type_filter), name),
                code,
                details,
            );
        }
    }
    Some(())
}

/// The name of a type of resources with settings.
fn configured(resource_type: i8) -> &'static str {
    match resource_type {
        2 => "Topic",
        4 => "Broker",
        8 => "BrokerLogger",
        16 => "ClientMetrics",
        32 => "Group",
        _ => "Unknown",
    }
}

/// The new values of settings. A removed one has `null`. An unknown setting may be the password of a plugin.
fn settings<'a>(
    resource: &str,
    all: impl Iterator<Item = (&'a str, i8, Option<&'a str>)>,
) -> Value {
    let mut shown = Map::new();
    for (name, how, value) in all {
        let value = match resource == "BrokerLogger" || is_public(name) {
            true => value.map(short),
            false => value.map(|_| "[hidden]".to_owned()),
        };
        let value = match how {
            operation::DELETE => Value::Null,
            operation::APPEND => json!({"append": value}),
            operation::SUBTRACT => json!({"subtract": value}),
            _ => value.into(),
        };
        shown.insert(short(name), value);
    }
    shown.into()
}

fn alter_configs(exchange: &Exchange<'_>, changes: &mut Changes) -> Option<()> {
    let (asked, told): (m::AlterConfigsRequest<'_>, m::AlterConfigsResponse<'_>) =
        exchange.read()?;
    let mut codes = codes!(told.responses, resource_type, resource_name);
    for it in asked.resources.iter().filter(|_| !asked.validate_only) {
        let resource = configured(it.resource_type);
        let code = codes.take(&(it.resource_type, it.resource_name));
        changes.add_list((resource, it.resource_name), code, &it.configs, |configs| {
            let configs = configs.iter();
            let configs = configs.map(|it| (it.name, operation::SET, it.value));
            json!({"settings": settings(resource, configs)})
        });
    }
    Some(())
}

fn incremental_alter_configs(exchange: &Exchange<'_>, changes: &mut Changes) -> Option<()> {
    let (asked, told): (
        m::IncrementalAlterConfigsRequest<'_>,
        m::IncrementalAlterConfigsResponse<'_>,
    ) = exchange.read()?;
    let mut codes = codes!(told.responses, resource_type, resource_name);
    for it in asked.resources.iter().filter(|_| !asked.validate_only) {
        let resource = configured(it.resource_type);
        let code = codes.take(&(it.resource_type, it.resource_name));
        changes.add_list((resource, it.resource_name), code, &it.configs, |configs| {
            let configs = configs.iter();
            let configs = configs.map(|it| (it.name, it.config_operation, it.value));
            json!({"settings": settings(resource, configs)})
        });
    }
    Some(())
}

fn alter_credentials(exchange: &Exchange<'_>, changes: &mut Changes) -> Option<()> {
    let (asked, told): (
        m::AlterUserScramCredentialsRequest<'_>,
        m::AlterUserScramCredentialsResponse<'_>,
    ) = exchange.read()?;
    let mut codes = codes!(told.results, user);
    let removed = asked.deletions.iter();
    let removed = removed.map(|it| (it.name, "remove", it.mechanism));
    let set = asked.upsertions.iter();
    for (name, how, mechanism) in removed.chain(set.map(|it| (it.name, "set", it.mechanism))) {
        let mechanism = Hash::by_code(mechanism).map(|hash| Mechanism::Scram(hash).name());
        let details = || json!({how: mechanism});
        changes.add(("User", name), codes.take(&name), details);
    }
    Some(())
}

fn alter_quotas(exchange: &Exchange<'_>, changes: &mut Changes) -> Option<()> {
    fn name<'a>(parts: impl Iterator<Item = (&'a str, Option<&'a str>)>) -> String {
        let parts = parts.map(|(kind, name)| format!("{kind}={}", name.unwrap_or("<default>")));
        let mut parts: Vec<String> = parts.collect();
        parts.sort();
        parts.join(",")
    }
    let (asked, told): (
        m::AlterClientQuotasRequest<'_>,
        m::AlterClientQuotasResponse<'_>,
    ) = exchange.read()?;
    let codes = told.entries.iter().map(|it| {
        let parts = it.entity.iter().map(|it| (it.entity_type, it.entity_name));
        (name(parts), it.error_code)
    });
    let mut codes: Codes<_> = codes.collect();
    for it in asked.entries.iter().filter(|_| !asked.validate_only) {
        let name = name(it.entity.iter().map(|it| (it.entity_type, it.entity_name)));
        changes.add_list(("Quota", &name), codes.take(&name), &it.ops, |ops| {
            let ops = ops.iter();
            ops.map(|op| (short(op.key), (!op.remove).then_some(op.value)))
                .collect()
        });
    }
    Some(())
}

fn delete_groups(exchange: &Exchange<'_>, changes: &mut Changes) -> Option<()> {
    let (asked, told): (m::DeleteGroupsRequest<'_>, m::DeleteGroupsResponse<'_>) =
        exchange.read()?;
    let mut codes = codes!(told.results, group_id);
    for name in asked.groups_names {
        changes.add(("Group", name), codes.take(&name), || Value::Null);
    }
    Some(())
}

fn delete_offsets(exchange: &Exchange<'_>, changes: &mut Changes) -> Option<()> {
    let (asked, told): (m::OffsetDeleteRequest<'_>, m::OffsetDeleteResponse<'_>) =
        exchange.read()?;
    let mut codes = partition_codes!(told.topics, name, partitions, partition_index);
    for topic in &asked.topics {
        for it in &topic.partitions {
            let code = codes.take(&(topic.name, it.partition_index));
            let code = exchange.refusal(told.error_code).or(code);
            let details = || json!({"topic": text(topic.name), "partition": it.partition_index});
            changes.add(("Group", asked.group_id), code, details);
        }
    }
    Some(())
}

fn alter_share_offsets(exchange: &Exchange<'_>, changes: &mut Changes) -> Option<()> {
    let (asked, told): (
        m::AlterShareGroupOffsetsRequest<'_>,
        m::AlterShareGroupOffsetsResponse<'_>,
    ) = exchange.read()?;
    let mut codes = partition_codes!(told.responses, topic_name, partitions, partition_index);
    for topic in &asked.topics {
        for it in &topic.partitions {
            let code = codes.take(&(topic.topic_name, it.partition_index));
            let code = exchange.refusal(told.error_code).or(code);
            changes.add(("Group", asked.group_id), code, || {
                json!({
                    "topic": text(topic.topic_name),
                    "partition": it.partition_index,
                    "offset": it.start_offset,
                })
            });
        }
    }
    Some(())
}

fn delete_share_offsets(exchange: &Exchange<'_>, changes: &mut Changes) -> Option<()> {
    let (asked, told): (
        m::DeleteShareGroupOffsetsRequest<'_>,
        m::DeleteShareGroupOffsetsResponse<'_>,
    ) = exchange.read()?;
    let mut codes = codes!(told.responses, topic_name);
    for it in &asked.topics {
        let code = codes.take(&it.topic_name);
        let code = exchange.refusal(told.error_code).or(code);
        let details = || json!({"topic": text(it.topic_name)});
        changes.add(("Group", asked.group_id), code, details);
    }
    Some(())
}

fn reassign(exchange: &Exchange<'_>, changes: &mut Changes) -> Option<()> {
    let (asked, told): (
        m::AlterPartitionReassignmentsRequest<'_>,
        m::AlterPartitionReassignmentsResponse<'_>,
    ) = exchange.read()?;
    let mut codes = partition_codes!(told.responses, name, partitions, partition_index);
    for topic in &asked.topics {
        for it in &topic.partitions {
            let code = codes.take(&(topic.name, it.partition_index));
            let code = exchange.refusal(told.error_code).or(code);
            changes.add(("Topic", topic.name), code, || {
                let replicas = it.replicas.as_deref();
                let replicas = replicas.map(|all| &all[..all.len().min(AUDIT_SETTINGS_MAX)]);
                json!({"partition": it.partition_index, "replicas": replicas})
            });
        }
    }
    Some(())
}

fn move_replicas(exchange: &Exchange<'_>, changes: &mut Changes) -> Option<()> {
    let (asked, told): (
        m::AlterReplicaLogDirsRequest<'_>,
        m::AlterReplicaLogDirsResponse<'_>,
    ) = exchange.read()?;
    let mut codes = partition_codes!(told.results, topic_name, partitions, partition_index);
    for dir in &asked.dirs {
        for topic in &dir.topics {
            for index in &topic.partitions {
                let code = codes.take(&(topic.name, *index));
                let details = || json!({"partition": index, "directory": text(dir.path)});
                changes.add(("Topic", topic.name), code, details);
            }
        }
    }
    Some(())
}

/// A request may be for all partitions, so the response names them.
fn elect_leaders(exchange: &Exchange<'_>, changes: &mut Changes) -> Option<()> {
    let (asked, told): (m::ElectLeadersRequest<'_>, m::ElectLeadersResponse<'_>) =
        exchange.read()?;
    let is_unclean = asked.election_type == 1;
    for topic in &told.replica_election_results {
        for it in &topic.partition_result {
            let details = || json!({"partition": it.partition_id, "unclean": is_unclean});
            changes.add(("Topic", topic.topic), Some(it.error_code), details);
        }
    }
    let code = exchange.code(told.error_code);
    if told.replica_election_results.is_empty() && code != Some(0) {
        changes.add(
            ("Cluster", CLUSTER),
            code,
            || json!({"unclean": is_unclean}),
        );
    }
    Some(())
}

fn update_features(exchange: &Exchange<'_>, changes: &mut Changes) -> Option<()> {
    let (asked, told): (m::UpdateFeaturesRequest<'_>, m::UpdateFeaturesResponse<'_>) =
        exchange.read()?;
    let mut codes = codes!(told.results, feature);
    for it in asked
        .feature_updates
        .iter()
        .filter(|_| !asked.validate_only)
    {
        let code = codes.take(&it.feature);
        let code = exchange.refusal(told.error_code).or(code);
        let details = || json!({"level": it.max_version_level});
        changes.add(("Feature", it.feature), code.or(exchange.code(0)), details);
    }
    Some(())
}
