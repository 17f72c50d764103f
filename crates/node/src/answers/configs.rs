//! The answer to DescribeConfigs.

use std::collections::HashSet;

use ringlog_security::tls::in_use;

use crate::access::{Access, Operation, ResourceType};
use crate::io::loggers;
use crate::metadata::ClusterImage;
use crate::metadata::config::{
    ConfigEntry, ConfigSource, ConfigType, REJECTED_BY_CONTROLLERS, REJECTED_CERTIFICATE,
    SPLIT_CLUSTER,
};
use crate::metadata::controller::{self, ApiError};
use crate::protocol::ErrorCode;
use crate::protocol::messages::describe_configs::{
    DescribeConfigsRequest, DescribeConfigsResource, DescribeConfigsResourceResult,
    DescribeConfigsResponse, DescribeConfigsResult, DescribeConfigsSynonym,
};
use crate::{build_info, split};

/// The resource type of topics.
const TOPIC: i8 = 2;
/// The resource type of a node.
const BROKER: i8 = 4;
/// The resource type of a node's loggers.
pub(super) const BROKER_LOGGER: i8 = 8;

/// Kafka's protocol has no request for a node's build. These are not settings, so only a client that names them gets them.
const VERSION: &str = "ringlog.version";
const COMMIT: &str = "ringlog.commit";

/// The resources without duplicates. A resource needs a hundred times more bytes in the response than in the request.
pub fn once_each<'r, 'a>(
    resources: &'r [DescribeConfigsResource<'a>],
) -> Vec<&'r DescribeConfigsResource<'a>> {
    let mut seen = HashSet::with_capacity(resources.len());
    let is_first = |asked: &&DescribeConfigsResource<'a>| {
        let name = asked.resource_name;
        seen.insert((asked.resource_type, name))
    };
    resources.iter().filter(is_first).collect()
}

/// Checks that the client may see the settings of a resource.
fn configures(access: &Access, kind: i8, name: &str) -> Result<(), ApiError> {
    let resource = ResourceType::with_configs(kind);
    let allowed = access.check(Operation::DescribeConfigs, resource, resource.name(name));
    allowed.map_err(|code| ApiError::new(code, resource.refusal_text()))
}

pub type Described = Result<Vec<ConfigEntry>, ApiError>;

/// The settings of a resource. Except for topics, `tally` counts them, and says whether the response has room. Otherwise a client
/// could ask for any number of invented groups.
pub fn describe(
    image: &ClusterImage,
    access: &Access,
    asked: &DescribeConfigsResource<'_>,
    mut tally: impl FnMut(usize) -> bool,
) -> Described {
    let (kind, name) = (asked.resource_type, asked.resource_name);
    configures(access, kind, name)?;
    if kind != TOPIC && !tally(0) {
        let message = "Too many resources in one request: describe the rest in another request";
        return Err(ApiError::new(ErrorCode::InvalidRequest, message));
    }
    let only = asked.configuration_keys.as_deref();
    let node = image.settings().node_id;
    let mut entries = controller::describe_configs(image, node, kind, name, only)?;
    if kind == BROKER_LOGGER {
        let is_asked = |name| only.is_none_or(|only| only.is_empty() || only.contains(&name));
        let asked = loggers::all()
            .into_iter()
            .filter(|(name, _)| is_asked(*name));
        entries.extend(asked.map(|(name, level)| logger(name, level)));
    }
    let is_named =
        |fact| kind == BROKER && !name.is_empty() && only.is_some_and(|it| it.contains(&fact));
    if is_named(VERSION) {
        entries.push(fact(VERSION, env!("CARGO_PKG_VERSION")));
    }
    if is_named(COMMIT) {
        entries.push(fact(COMMIT, build_info::commit()));
    }
    if is_named(SPLIT_CLUSTER) {
        entries.extend(split::finding().map(|it| fact(SPLIT_CLUSTER, &it)));
    }
    if is_named(REJECTED_CERTIFICATE) {
        entries.extend(in_use::rejection().map(|it| fact(REJECTED_CERTIFICATE, &it)));
    }
    if is_named(REJECTED_BY_CONTROLLERS) {
        let all = split::rejections().into_iter();
        let lines = all.filter(|it| image.broker(it.0).is_none());
        let lines = Vec::from_iter(lines.map(|(id, why)| format!("{id} {why}")));
        entries.push(fact(REJECTED_BY_CONTROLLERS, &lines.join("\n")));
    }
    if kind != TOPIC {
        tally(entries.len());
    }
    Ok(entries)
}

pub fn response<'a>(
    asked: &DescribeConfigsRequest<'_>,
    resources: &[&DescribeConfigsResource<'a>],
    described: &'a [Described],
) -> DescribeConfigsResponse<'a> {
    let shown = Shown {
        synonyms: asked.include_synonyms,
        documentation: asked.include_documentation,
    };
    let results = resources.iter().zip(described);
    DescribeConfigsResponse {
        results: results
            .map(|(resource, described)| shown.result(resource, described))
            .collect(),
        ..Default::default()
    }
}

/// A fact about the node, as a read-only setting.
fn fact(name: &'static str, value: &str) -> ConfigEntry {
    ConfigEntry {
        source: ConfigSource::Default,
        is_read_only: true,
        kind: ConfigType::String,
        ..logger(name, value)
    }
}

/// The level of a logger as a setting.
fn logger(name: &'static str, level: &str) -> ConfigEntry {
    ConfigEntry {
        name: name.into(),
        value: Some(level.to_owned()),
        source: ConfigSource::BrokerLogger,
        is_read_only: false,
        is_sensitive: false,
        synonyms: Vec::new(),
        kind: ConfigType::Unknown,
        documentation: String::new(),
    }
}

/// The optional parts of a setting that the request asks for.
struct Shown {
    synonyms: bool,
    documentation: bool,
}

impl Shown {
    fn result<'a>(
        &self,
        asked: &DescribeConfigsResource<'a>,
        described: &'a Described,
    ) -> DescribeConfigsResult<'a> {
        let mut result = DescribeConfigsResult {
            resource_type: asked.resource_type,
            resource_name: asked.resource_name,
            error_message: Some(""),
            ..Default::default()
        };
        match described {
            Ok(entries) => result.configs = entries.iter().map(|entry| self.entry(entry)).collect(),
            Err(error) => {
                result.error_code = error.code.code();
                result.error_message = Some(error.message.as_deref().unwrap_or_default());
            }
        }
        result
    }

    fn entry<'a>(&self, entry: &'a ConfigEntry) -> DescribeConfigsResourceResult<'a> {
        let synonym =
            |synonym: &'a crate::metadata::config::ConfigSynonym| DescribeConfigsSynonym {
                name: &synonym.name,
                value: synonym.value.as_deref(),
                source: synonym.source.code(),
            };
        DescribeConfigsResourceResult {
            name: &entry.name,
            value: entry.value.as_deref(),
            read_only: entry.is_read_only,
            config_source: entry.source.code(),
            is_sensitive: entry.is_sensitive,
            synonyms: match self.synonyms {
                true => entry.synonyms.iter().map(synonym).collect(),
                false => Vec::new(),
            },
            config_type: entry.kind.code(),
            documentation: self.documentation.then_some(&*entry.documentation),
        }
    }
}
