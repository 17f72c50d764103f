//! Other schema registries elect their writer in a group. While that group has a writer, Ringlog does not write. If the operator
//! has named the group, changes are forwarded to its writer, so such registries can be replaced one by one. Ringlog's nodes do not
//! join the group: the others could not fence them there.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use ringlog_client::routes::CoordinatorKind;
use ringlog_client::{ClientError, check_with};
use ringlog_http::client::{self, HttpError, Limits, header};
use ringlog_security::tls::build_client_config;
use serde::Deserialize;
use serde_json::Value;

use super::Log;
use super::brokers::{Brokers, not_yet};
use crate::api::Request;
use crate::base::NodeId;
use crate::base::lock;
use crate::fault::{self, Fault, Result};
use crate::limits::{BODY_BYTES_MAX, BROKER_ANSWER_MAX, WRITE_MAX};
use crate::metadata::config::{Listener, PeerTls};
use crate::metadata::topic_name::CONSUMER_OFFSETS;
use crate::protocol::messages::{DescribeGroupsRequest, DescribeGroupsResponse};

/// The newest version in which a missing group is no error.
const MISSING_GROUP_IS_DEAD: i16 = 5;

/// The default of Confluent's registry.
const USUAL_GROUP: &str = "schema-registry";

/// The header of a request that a registry has passed on.
pub(crate) const FORWARDED: &str = "x-forward";

#[derive(Deserialize)]
struct Assignment {
    master_identity: Option<Identity>,
}

#[derive(Deserialize)]
struct Identity {
    scheme: Option<String>,
    host: String,
    port: u16,
    master_eligibility: Option<bool>,
}

impl Log {
    /// The URL of the writer that the group has elected, if it has members.
    ///
    /// # Errors
    /// Also if `named` is `None` and the usual group has a writer. Any consumer that may join a group could pose as one.
    pub(crate) async fn foreign_writer(
        self: &Arc<Self>,
        named: Option<&str>,
    ) -> Result<Option<String>> {
        // Without that topic, no group has ever had a member, and the question would create it.
        if self.image().topic(CONSUMER_OFFSETS).is_none() {
            return Ok(None);
        }
        let (log, group) = (self.clone(), named.unwrap_or(USUAL_GROUP).to_owned());
        let unknown = |why| {
            Fault::new(
                fault::NO_LEADER,
                format_args!(
                    "The registry cannot tell whether another registry writes to the topic: {why}"
                ),
            )
        };
        let job = move || ask(&mut lock(&log.for_writes), &group).map_err(unknown);
        match self.threads.run(job).await? {
            Some(url) if named.is_none() => Err(fault::not_permitted(format_args!(
                "The group {USUAL_GROUP} names the registry at {url} as the writer of the topic: stop that registry, or set \
                 ringlog.registry.group.id={USUAL_GROUP} to forward changes to it"
            ))),
            writer => Ok(writer),
        }
    }

    /// Returns the status and the body of the writer's answer.
    pub(crate) async fn forward(
        &self,
        url: String,
        request: &Request,
        authorization: Option<String>,
    ) -> Result<(u16, Bytes)> {
        let mut message = client::Request::builder()
            .method(request.method)
            .uri(format!("{url}{}", request.target));
        message = message
            .header(
                header::CONTENT_TYPE,
                "application/vnd.schemaregistry.v1+json",
            )
            .header(FORWARDED, "true");
        message = authorization.into_iter().fold(message, |message, it| {
            message.header(header::AUTHORIZATION, it)
        });
        let (message, image) = (message.body(request.body.clone()), self.image());
        let send = move || {
            let trust =
                || {
                    image.settings().peers().brokers.tls.clone().map_or_else(
                        PeerTls::of_system,
                        |it| PeerTls {
                            identity: None,
                            ..it
                        },
                    )
                };
            let tls = url
                .starts_with("https")
                .then(|| build_client_config(&trust()).map(Arc::new))
                .transpose();
            let limits = Limits {
                connect: BROKER_ANSWER_MAX,
                answer: WRITE_MAX / 2,
                answer_bytes: BODY_BYTES_MAX,
            };
            let sent = match (message, tls) {
                (Ok(message), Ok(tls)) => client::request(message, tls, limits),
                (Err(why), _) => Err(HttpError::invalid(why)),
                (_, Err(why)) => Err(HttpError::invalid(why)),
            };
            let failed = |code, why: &dyn std::fmt::Display| {
                Fault::new(
                    code,
                    format_args!(
                        "The registry at {url} writes the topic, but the request to it failed: {why}"
                    ),
                )
            };
            let has_no_leader = |body: &Bytes| {
                serde_json::from_slice::<Value>(body)
                    .is_ok_and(|it| it["error_code"] == fault::NO_LEADER)
            };
            // After these two failures, nothing has changed.
            match sent {
                Err(HttpError::Connect(why)) if why.kind() == io::ErrorKind::ConnectionRefused => {
                    Err(failed(fault::NO_LEADER, &why))
                }
                Ok(it) if has_no_leader(it.body()) => {
                    Err(failed(fault::NO_LEADER, &"it is not the writer"))
                }
                Ok(it) => Ok((it.status().as_u16(), it.into_body())),
                Err(why) => Err(failed(fault::FORWARDING, &why)),
            }
        };
        self.threads.run(send).await
    }
}

fn ask(brokers: &mut Brokers, group: &str) -> Result<Option<String>, ClientError> {
    let what = || format!("describing the group {group}");
    let found = brokers
        .own()?
        .find_coordinator(CoordinatorKind::Group, group);
    let coordinator = NodeId(found.map_err(|error| error.during(what()))?);
    let request = DescribeGroupsRequest {
        groups: vec![group],
        include_authorized_operations: false,
    };
    let answer = brokers
        .node(coordinator)?
        .send_up_to(MISSING_GROUP_IS_DEAD, &request)?;
    let response: DescribeGroupsResponse<'_> = answer.read()?;
    response
        .groups
        .iter()
        .try_for_each(|it| check_with(it.error_code, it.error_message, what))?;
    let Some(member) = response
        .groups
        .iter()
        .filter(|it| it.protocol_type == "sr")
        .flat_map(|it| &it.members)
        .next()
    else {
        return Ok(None);
    };
    let assignment = serde_json::from_slice::<Assignment>(member.member_assignment);
    let assignment = assignment.map_err(|_| {
        not_yet(format!(
            "the registries in the group {group} are electing their writer"
        ))
    })?;
    Ok(assignment
        .master_identity
        .filter(|it| it.master_eligibility != Some(false))
        .map(|it| {
            let scheme = if it.scheme.as_deref() == Some("https") {
                "https"
            } else {
                "http"
            };
            format!(
                "{scheme}://{}",
                Listener {
                    name: String::new(),
                    host: it.host,
                    port: it.port
                }
                .address()
            )
        }))
}
