//! The thread of a survey, and its connections to the brokers. Nothing else in the balancer touches the system.

use std::io;
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use ringlog_client::blocking::Patience;

use super::limits::{ALL_SIZES_MS_MAX, BROKER_SIZES_MS_MAX};
use super::survey::{Answers, Report, Survey};
use crate::base::{MonoMs, NodeId};
use crate::control::member::connection::Connection;
use crate::control::voter::shared::endpoint;
use crate::io::clock;
use crate::io::worker::spawn;
use crate::metadata::controller::cluster::steering::Sizes;
use crate::metadata::{Broker, ClusterImage, PLAINTEXT};
use crate::protocol::ErrorCode;
use crate::protocol::messages::{DescribeLogDirsRequest, DescribeLogDirsResponse};

pub(super) fn start(survey: Survey) -> io::Result<Receiver<Report>> {
    let (sender, report) = channel();
    // The controller may have lost its office meanwhile.
    let work = async move || drop(sender.send(survey.run(ask_all).await));
    spawn("controller-plan", work)?;
    Ok(report)
}

async fn ask_all(image: &ClusterImage, after: Option<NodeId>) -> Answers {
    let end = clock::now().mono.plus_ms(ALL_SIZES_MS_MAX.cast_signed());
    let (mut sizes, mut failure) = (Sizes::default(), None);
    let mut brokers = Vec::from_iter(image.brokers());
    brokers.sort_by_key(|it| Some(it.id) <= after);
    for broker in brokers {
        if let Err(why) = ask(image, broker, end, &mut sizes).await {
            failure.get_or_insert((broker.id, why.to_string()));
        }
    }
    (sizes, failure)
}

async fn ask(
    image: &ClusterImage,
    broker: &Broker,
    end: MonoMs,
    sizes: &mut Sizes,
) -> io::Result<()> {
    let is_wanted = || match clock::now().mono < end {
        true => Ok(()),
        false => Err(io::Error::other(
            "the brokers did not report their partition sizes in time",
        )),
    };
    is_wanted()?;
    let (config, address) = (image.settings(), address(image, broker)?);
    let (name, security) = (
        format!("controller-{}", config.node_id),
        &config.peers().brokers,
    );
    let mut connection = Connection::open_in_both_readings(&address, &name, security).await?;
    let patience = Patience {
        silence: Duration::from_millis(BROKER_SIZES_MS_MAX),
        is_wanted: &is_wanted,
    };
    let request = DescribeLogDirsRequest { topics: None };
    let answer = connection.call_while(&request, patience).await?;
    let response: DescribeLogDirsResponse<'_> = answer.read()?;
    match ErrorCode::from_code(response.error_code).unwrap_or(ErrorCode::UnknownServerError) {
        // Before version 3, a denial has no error, and no directories.
        ErrorCode::None if !response.results.is_empty() => {
            sizes.note(image, broker.id, &response);
            Ok(())
        }
        ErrorCode::None | ErrorCode::ClusterAuthorizationFailed => Err(io::Error::other(
            "it denies Describe on the cluster to this node: nodes must authenticate, with SASL or mTLS, as a user with that permission",
        )),
        other => Err(io::Error::other(other.name())),
    }
}

/// A node that is only a controller has no account and no certificate for the brokers' listeners.
fn address(image: &ClusterImage, broker: &Broker) -> io::Result<String> {
    let (config, all) = (image.settings(), broker.endpoints.iter());
    let is_other = |listener: &str| listener != config.inter_broker_listener;
    let (found, why) = match config.voter().is_some_and(|it| it.is_broker) {
        true => (
            all.clone().find(|it| !is_other(&it.listener)),
            "it lacks the listener in inter.broker.listener.name",
        ),
        false => (
            all.filter(|it| it.security_protocol == PLAINTEXT)
                .min_by_key(|it| is_other(&it.listener)),
            "a node that is only a controller cannot authenticate at the listeners of brokers",
        ),
    };
    let found = found.ok_or_else(|| io::Error::other(why))?;
    Ok(endpoint(&found.listener, &found.host, found.port).address())
}
