//! The software of each node: Kafka or Ringlog, its version and its commit.

use std::collections::BTreeMap;

use ringlog_client::admin::health::Health;
use ringlog_client::admin::settings::Resource;
use ringlog_client::{Client, ClientError, Cluster};

use crate::commands::table::Cell;
use crate::kraft::{METADATA_VERSION, oldest_kafka};
use crate::protocol::ApiKey;
use crate::protocol::messages::describe_configs::DescribeConfigsResource;
use crate::protocol::messages::{
    ApiVersionsRequest, ApiVersionsResponse, DescribeConfigsRequest, DescribeConfigsResponse,
};

/// The first `metadata.version` of Kafka 3.5. The levels before it do not tell one release.
const FIRST_TOLD_LEVEL: i16 = 9;

/// A setting that every node of Ringlog describes, and the names under which it reports its build.
const OWN_SETTING: &str = "ringlog.durability";
const OWN_VERSION: &str = "ringlog.version";
const OWN_COMMIT: &str = "ringlog.commit";

/// The newest version of ApiVersions that names no broker.
const VERSIONS_OF_ANY: i16 = 4;

/// The software, its version, its commit, and the protocol.
pub(super) type Cells = [Cell; 4];

pub(super) fn of_brokers(cluster: &mut Cluster) -> Result<BTreeMap<i32, Cells>, ClientError> {
    let mut all = BTreeMap::new();
    cluster.at_each_node(|node, client| {
        all.insert(node, ask(client, node)?);
        Ok(())
    })?;
    Ok(all)
}

/// Asks the voters that are no brokers. Their listeners are often closed to clients, so a failure only leaves the cells blank.
pub(super) fn of_controllers(cluster: &Cluster, health: &Health) -> BTreeMap<i32, Cells> {
    let Some(quorum) = health.control.quorum() else {
        return BTreeMap::new();
    };
    let silent = quorum.silent_voters();
    let listeners = quorum.listeners.iter();
    let apart =
        listeners.filter(|(id, _)| !health.brokers.contains_key(id) && !silent.contains(id));
    let asked = apart.map_while(|(id, (_, address))| {
        let mut client = cluster.try_briefly(address).ok()?;
        Some((*id, ask(&mut client, *id).ok()?))
    });
    asked.collect()
}

fn ask(client: &mut Client, node: i32) -> Result<Cells, ClientError> {
    let [software, version, commit] = match client.newest_version(ApiKey::DescribeConfigs) {
        Ok(_) => software(client, node)?,
        // Only the controllers of Kafka before 3.7 lack it.
        Err(_) => [Cell::text("Kafka"), Cell::None, Cell::None],
    };
    Ok([software, version, commit, protocol(client)?])
}

/// No request tells whether a node is Kafka or Ringlog, but its settings do.
fn software(client: &mut Client, node: i32) -> Result<[Cell; 3], ClientError> {
    let (resource_type, name) = Resource::Node(node).address();
    let request = DescribeConfigsRequest {
        resources: vec![DescribeConfigsResource {
            resource_type,
            resource_name: &name,
            configuration_keys: Some(vec![OWN_SETTING, OWN_VERSION, OWN_COMMIT]),
        }],
        ..DescribeConfigsRequest::default()
    };
    let answer = client.send(&request)?;
    let results = answer.read::<DescribeConfigsResponse<'_>>()?.results;
    let Some(result) = results.first().filter(|it| it.error_code == 0) else {
        return Ok([const { Cell::None }; 3]);
    };
    // Kafka lists such a line of its settings, but hides the value.
    let value = |name| result.configs.iter().find(|it| it.name == name)?.value;
    Ok([
        Cell::text(value(OWN_SETTING).map_or("Kafka", |_| "Ringlog")),
        value(OWN_VERSION).map_or(Cell::None, Cell::text),
        value(OWN_COMMIT).map_or(Cell::None, Cell::text),
    ])
}

/// The newest release of Kafka whose metadata the node reads.
fn protocol(client: &mut Client) -> Result<Cell, ClientError> {
    let request = ApiVersionsRequest {
        client_software_name: "ringlog",
        client_software_version: env!("CARGO_PKG_VERSION"),
        ..ApiVersionsRequest::default()
    };
    let answer = client.send_up_to(VERSIONS_OF_ANY, &request)?;
    let features = answer.read::<ApiVersionsResponse<'_>>()?.supported_features;
    let level = features
        .iter()
        .find(|it| it.name == METADATA_VERSION)
        .map_or(0, |it| it.max_version);
    Ok(match level {
        FIRST_TOLD_LEVEL.. => Cell::text(oldest_kafka(level)),
        _ => Cell::None,
    })
}
