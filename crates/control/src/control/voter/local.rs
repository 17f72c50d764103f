//! The requests that any controller answers by itself, active or not: DescribeConfigs, DescribeAcls and changes of its loggers.

use super::shared::{Asked, Frame};
use crate::access::Operation;
use crate::limits::DESCRIBED_SETTINGS_MAX;
use crate::metadata::ClusterImage;
use crate::node::answers::{acls, configs, loggers};
use crate::protocol::ApiKey;
use crate::protocol::messages::{DescribeConfigsRequest, IncrementalAlterConfigsRequest};

type Answer = fn(&ClusterImage, &Asked) -> Frame;

/// The function that answers a request. `None` for a request to the controller's machine.
pub(super) fn of(asked: &Asked) -> Option<Answer> {
    match ApiKey::from_code(asked.key)? {
        ApiKey::DescribeAcls => Some(describe_acls),
        ApiKey::DescribeConfigs => Some(describe_configs),
        ApiKey::IncrementalAlterConfigs if loggers::are_all(&asked.decode().ok()?) => {
            Some(change_loggers)
        }
        _ => None,
    }
}

fn describe_acls(image: &ClusterImage, asked: &Asked) -> Frame {
    let access = asked.access(image, ApiKey::DescribeAcls);
    asked.frame(&acls::response(image, &access, &asked.decode()?)?)
}

fn describe_configs(image: &ClusterImage, asked: &Asked) -> Frame {
    let request: DescribeConfigsRequest<'_> = asked.decode()?;
    let access = asked.access(image, ApiKey::DescribeConfigs);
    let (resources, mut count) = (configs::once_each(&request.resources), 0);
    let mut tally = |more| {
        count += more;
        count <= DESCRIBED_SETTINGS_MAX
    };
    let described = resources
        .iter()
        .map(|it| configs::describe(image, &access, it, &mut tally));
    let described = Vec::from_iter(described);
    asked.frame(&configs::response(&request, &resources, &described))
}

/// Kafka's controllers ask for another right than its brokers.
fn change_loggers(image: &ClusterImage, asked: &Asked) -> Frame {
    let request: IncrementalAlterConfigsRequest<'_> = asked.decode()?;
    let access = asked.access(image, ApiKey::IncrementalAlterConfigs);
    let node = image.settings().node_id;
    let results = loggers::change(node, &access, Operation::ClusterAction, &request);
    asked.frame(&loggers::response(&request, &results))
}
