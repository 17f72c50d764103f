//! The first start of a cluster, without a step that formats its directories.
//!
//! An empty node cannot tell a new cluster from one that has lost it. So it founds a cluster only with *all* other first voters,
//! only while none of them has ever had a part in a quorum, and only if no node of an existing cluster calls any of them.
//! Otherwise it waits for a leader, and joins as a guest.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use ringlog_security::tls::in_use;

use super::apis::Api;
use super::error::{PeerObstacle, WaitReason};
use super::limits::{FOUNDING_LISTEN_MS, FOUNDING_PAUSE_MS, FOUNDING_UNTOLD_MS};
use super::links::connect;
use super::shared::{Asked, Event, Frame, Shared};
use crate::base::defects::{Defect, has};
use crate::base::{NodeId, TopicId};
use crate::control::member::connection::{Connection, is_ringlog};
use crate::control::member::link::{check_code, described_cluster, log_in};
use crate::io::clock;
use crate::io::worker::sleep;
use crate::metadata::config::{BrokerConfig, Listener};
use crate::node::ids::fresh_id;
use crate::protocol::ErrorCode;
use crate::protocol::messages::{RinglogHelloRequest, RinglogHelloResponse};

/// What another controller says of itself.
#[derive(Clone, Default)]
struct Hello {
    node: i32,
    incarnation: TopicId,
    is_me: bool,
    cluster_id: Option<String>,
    is_fresh: bool,
    has_first_voters: bool,
}

/// The answer of each address.
type Round<'a> = Vec<(&'a str, Result<Hello, Arc<io::Error>>)>;

/// The id of the cluster: that of the settings, that of any other controller, or a new one if this node is the first of all.
pub(super) async fn find_cluster(shared: &Shared) -> String {
    if let Some(given) = shared.config.new_cluster_id() {
        return given.to_owned();
    }
    shared.is_fresh.store(true, Ordering::SeqCst);
    let voters = shared.config.voter().into_iter().flat_map(|it| &it.voters);
    let mut addresses = Vec::from_iter(voters.map(|it| it.1.address()));
    if addresses.is_empty() {
        addresses.clone_from(&shared.config.bootstrap_controllers);
    }
    ask_until(shared, &addresses, |round| {
        check_not_copy(round, shared.node())?;
        let known = known_cluster(round);
        if let Ok(Some(id)) = known {
            return Ok(id);
        }
        check_no_callers(shared)?;
        known?;
        check_first(round)?;
        check_sole(&addresses, &shared.endpoints[0])?;
        Ok(fresh_id().to_string())
    })
    .await
}

/// A node from a copy of another node's settings finds that node at its only address, and must not take its place.
fn check_not_copy(round: &Round<'_>, own: NodeId) -> Result<(), WaitReason> {
    match &round[..] {
        // Kafka's controllers tell neither their id nor their process.
        [(_, Ok(it))] if it.node == own.get() && !it.is_me && it.incarnation != TopicId::ZERO => {
            Err(WaitReason::DuplicateNodeId(it.node))
        }
        _ => Ok(()),
    }
}

/// The cluster of the nodes that have one. `None` only if no node that answers may still find one in its directory.
fn known_cluster(round: &Round<'_>) -> Result<Option<String>, WaitReason> {
    let answers = || {
        round
            .iter()
            .filter_map(|(address, it)| Some((address, it.as_ref().ok()?)))
    };
    let mut known = answers().filter_map(|(address, it)| Some((address, it.cluster_id.as_ref()?)));
    let Some((address, cluster)) = known.next() else {
        let starting = answers().find(|it| !it.1.is_fresh);
        return starting.map_or(Ok(None), |it| Err(PeerObstacle::StartingOrCalled.at(it.0)));
    };
    match known.find(|it| it.1 != cluster) {
        None => Ok(Some(cluster.clone())),
        Some((second, other)) => Err(WaitReason::TwoClusters {
            address: (*address).to_owned(),
            cluster: cluster.clone(),
            other_address: (*second).to_owned(),
            other_cluster: other.clone(),
        }),
    }
}

/// Lets the node found the cluster, unless it finds a living one first. `voters` are the addresses of the other first voters,
/// if the settings or the directory name any.
pub(super) async fn found(shared: &Shared, voters: Option<Vec<String>>) {
    let mut addresses = shared.config.bootstrap_controllers.clone();
    addresses.extend(voters.iter().flatten().cloned());
    addresses.sort_unstable();
    addresses.dedup();
    let has_sole_address = voters.is_none() && addresses.len() == 1;
    ask_until(shared, &addresses, |round| {
        if shared.is_fresh.load(Ordering::SeqCst) {
            check_no_callers(shared)?;
            check_fresh(round, shared.cluster_id.get(), voters.as_deref())?;
            if has_sole_address {
                check_sole(&addresses, &shared.endpoints[0])?;
            }
            shared.tell(Event::Found);
        }
        Ok(())
    })
    .await;
}

/// The addresses in the settings may be a part of the voters, and brokers are not among them. So the node also listens for calls.
/// A call counts until the process ends: if the caller falls silent, its cluster still exists.
fn check_no_callers(shared: &Shared) -> Result<(), WaitReason> {
    if has(Defect::EmptyNodesFoundAlone) || has(Defect::FoundingIgnoresCalls) {
        return Ok(());
    }
    if let Some(caller) = &*shared.living_caller.borrow() {
        return Err(WaitReason::Called {
            caller: caller.description.clone(),
        });
    }
    if clock::now().mono < shared.opened.plus_ms(FOUNDING_LISTEN_MS) {
        return Err(WaitReason::Listening);
    }
    Ok(())
}

fn check_fresh(
    round: &Round<'_>,
    cluster_id: Option<&String>,
    voters: Option<&[String]>,
) -> Result<(), WaitReason> {
    for (address, answer) in round {
        let is_needed = voters.is_none_or(|voters| voters.iter().any(|it| it == address));
        let why = match answer {
            Err(why) if is_needed => PeerObstacle::Unreachable(why.clone()),
            Ok(hello) if hello.cluster_id.is_none() && is_needed => PeerObstacle::Starting,
            Ok(Hello {
                cluster_id: Some(theirs),
                ..
            }) if Some(theirs) != cluster_id => PeerObstacle::OtherCluster,
            Ok(hello)
                if hello.cluster_id.is_some()
                    && !hello.is_fresh
                    && !has(Defect::EmptyNodesFoundAlone) =>
            {
                PeerObstacle::StartingOrMember
            }
            Ok(hello) if hello.has_first_voters && voters.is_none() => PeerObstacle::FirstVoter,
            _ => continue,
        };
        return Err(why.at(address));
    }
    voters.map_or_else(|| check_first(round), |_| Ok(()))
}

/// One address may stand for several nodes, each of which may reach itself there. Only its own cannot.
fn check_sole(addresses: &[String], own: &Listener) -> Result<(), WaitReason> {
    match addresses {
        [sole] if *sole != own.address() && !Listener::names_loopback(sole) => {
            Err(WaitReason::AmbiguousAddress {
                address: sole.clone(),
                listener: own.name.clone(),
            })
        }
        _ => Ok(()),
    }
}

/// Checks that all have answered, and that this node is the one of them with the lowest id.
fn check_first(round: &Round<'_>) -> Result<(), WaitReason> {
    let answers = round.iter().map(|(address, it)| {
        it.as_ref()
            .map_err(|why| PeerObstacle::Unreachable(why.clone()).at(address))
    });
    let answers: Vec<&Hello> = answers.collect::<Result<_, _>>()?;
    let has_twin = |one: &&&Hello| {
        answers
            .iter()
            .any(|it| it.node == one.node && it.incarnation != one.incarnation)
    };
    if let Some(twin) = answers.iter().find(has_twin) {
        return Err(WaitReason::DuplicateNodeId(twin.node));
    }
    let Some(lowest) = answers.iter().map(|it| it.node).min() else {
        return Ok(());
    };
    match answers.iter().all(|it| it.node > lowest || it.is_me) {
        true => Ok(()),
        false if answers.iter().all(|it| !it.is_me) => Err(WaitReason::NotListed { lowest }),
        false => Err(WaitReason::NotLowest { lowest }),
    }
}

/// Asks all addresses again and again, until `judge` finds no reason to wait. A controller that calls this node is asked, too.
async fn ask_until<T>(
    shared: &Shared,
    addresses: &[String],
    mut judge: impl FnMut(&Round<'_>) -> Result<T, WaitReason>,
) -> T {
    let mut connections = BTreeMap::new();
    let mut told = String::new();
    // Every new cluster waits this long, which is no reason for a warning.
    let mut since = shared
        .opened
        .plus_ms(FOUNDING_LISTEN_MS - FOUNDING_UNTOLD_MS / 2);
    loop {
        let caller = shared.living_caller.borrow().clone();
        let caller = caller.and_then(|it| it.controller);
        let caller = caller.filter(|it| !addresses.contains(it));
        let mut open = std::mem::take(&mut connections);
        let mut round = Round::new();
        for address in addresses.iter().chain(&caller) {
            let answer = ask(shared, address, open.remove(address)).await;
            let answer = answer.map(|(hello, connection)| {
                connections.insert(address.clone(), connection);
                hello
            });
            round.push((address, answer.map_err(Arc::new)));
        }
        match judge(&round).map_err(|why| why.to_string()) {
            Ok(found) => return found,
            Err(why) if clock::now().mono > since.plus_ms(FOUNDING_UNTOLD_MS) && why != told => {
                tracing::warn!(
                    target: "ringlog::control::voter",
                    why, "this controller has no metadata yet: it waits for the cluster's leader, or for all controllers of a new cluster"
                );
                (told, since) = (why, clock::now().mono);
            }
            Err(_) => {}
        }
        sleep(Duration::from_millis(FOUNDING_PAUSE_MS)).await;
    }
}

async fn ask(
    shared: &Shared,
    address: &str,
    open: Option<Connection>,
) -> io::Result<(Hello, Connection)> {
    let mut connection = match open {
        Some(connection) => connection,
        None => connect(shared, address).await?,
    };
    let mut hello = ask_hello(&mut connection, shared.node()).await?;
    hello.is_me = hello.incarnation == shared.incarnation;
    Ok((hello, connection))
}

async fn ask_hello(connection: &mut Connection, asker: NodeId) -> io::Result<Hello> {
    if !is_ringlog(connection.versions()) {
        return Ok(Hello {
            cluster_id: Some(described_cluster(connection).await?),
            ..Hello::default()
        });
    }
    let node_id = asker.get();
    let answer = connection.call(&RinglogHelloRequest { node_id }).await?;
    let response: RinglogHelloResponse<'_> = answer.read()?;
    check_code(response.error_code)?;
    Ok(Hello {
        node: response.node_id,
        incarnation: response.incarnation_id,
        is_me: false,
        cluster_id: response.cluster_id.map(str::to_owned),
        is_fresh: response.is_fresh,
        has_first_voters: response.has_first_voters,
    })
}

/// What a controller says about itself to `ringlog check`.
pub struct Greeting {
    /// `None` for Kafka's controllers, which do not say.
    pub node: Option<NodeId>,
    pub cluster_id: Option<String>,
    /// False while the controller waits for a new cluster to be founded.
    pub has_cluster: bool,
}

/// Connects to a controller as this node would. That changes nothing there.
pub async fn greet(address: &str, config: &BrokerConfig) -> io::Result<Greeting> {
    let name = format!("controller-{}", config.node_id);
    let mut connection = log_in(address, &name, config).await?;
    let hello = ask_hello(&mut connection, config.node_id).await?;
    Ok(Greeting {
        node: is_ringlog(connection.versions()).then_some(NodeId(hello.node)),
        has_cluster: hello.cluster_id.is_some() && !hello.is_fresh,
        cluster_id: hello.cluster_id,
    })
}

/// Says what this node is. The listener answers by itself, because the controller begins only once it knows its cluster.
pub(super) fn answer_hello(shared: &Shared, asked: &Asked) -> Frame {
    let image = shared.image.borrow().clone();
    // A lone controller asks itself before it has a log. As in Kafka, it needs no super user.
    let authorizer = shared.config.authorizer.as_ref();
    let is_open = image.features().is_empty() && authorizer.is_some_and(|it| it.opens_unprotected);
    if !is_open && !asked.caller.may(&image, Api::Hello.needs()) {
        asked.audit_denial(Api::Hello);
        return Api::Hello.bare(asked, ErrorCode::ClusterAuthorizationFailed);
    }
    asked.frame(&RinglogHelloResponse {
        error_code: 0,
        node_id: shared.node().get(),
        incarnation_id: shared.incarnation,
        cluster_id: shared.cluster_id.get().map(String::as_str),
        is_fresh: shared.is_fresh.load(Ordering::SeqCst) && check_no_callers(shared).is_ok(),
        has_first_voters: shared.has_first_voters.load(Ordering::SeqCst),
        lacks_vote: !shared.is_voting.load(Ordering::Relaxed),
        rejected_certificate: in_use::rejection().as_deref(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::voter::shared::endpoint;

    #[test]
    fn an_empty_node_takes_only_a_cluster_that_nobody_contradicts() {
        let known = |others: &[(Option<&str>, bool)]| {
            let hello = |(cluster, is_fresh): &(Option<&str>, bool)| Hello {
                cluster_id: cluster.map(str::to_owned),
                is_fresh: *is_fresh,
                ..Hello::default()
            };
            known_cluster(&others.iter().map(|it| ("a", Ok(hello(it)))).collect())
        };
        let (empty, starting, member) = ((None, true), (None, false), (Some("c"), false));
        assert_eq!(known(&[empty, empty]).unwrap(), None);
        assert_eq!(known(&[starting, member]).unwrap(), Some("c".to_owned()));
        assert!(known(&[empty, starting]).is_err());
        assert!(known(&[member, (Some("d"), false)]).is_err());
    }

    #[test]
    fn a_name_of_several_nodes_founds_no_cluster() {
        let check = |addresses: &[&str]| {
            let addresses = Vec::from_iter(addresses.iter().map(|it| (*it).to_owned()));
            check_sole(&addresses, &endpoint("C", "pod-1", 9093))
        };
        assert!(
            check(&["service:9093"]).is_err_and(|it| it.to_string().contains("C://service:9093"))
        );
        for fine in [&["pod-1:9093"][..], &["[::1]:1"], &["a:1", "b:1"], &[]] {
            check(fine).unwrap();
        }
    }

    #[test]
    fn only_nodes_that_are_all_fresh_found_a_cluster() {
        let cluster = "c".to_owned();
        let fresh = |node| Hello {
            node,
            incarnation: TopicId::ZERO,
            is_me: node == 1,
            cluster_id: Some(cluster.clone()),
            is_fresh: true,
            has_first_voters: false,
        };
        let (b, none) = (["b".to_owned()], []);
        let check = |other: Result<Hello, Arc<io::Error>>, voters: Option<&[String]>| {
            check_fresh(
                &vec![("a", Ok(fresh(1))), ("b", other)],
                Some(&cluster),
                voters,
            )
            .is_ok()
        };
        for (other, expected) in [
            (Ok(fresh(2)), [true, true, true]),
            (Ok(fresh(0)), [false, true, true]),
            (
                Ok(Hello {
                    incarnation: fresh_id(),
                    ..fresh(1)
                }),
                [false, true, true],
            ),
            (
                Ok(Hello {
                    is_me: false,
                    ..fresh(1)
                }),
                [false, true, true],
            ),
            (
                Ok(Hello {
                    has_first_voters: true,
                    ..fresh(2)
                }),
                [false, true, true],
            ),
            (
                Ok(Hello {
                    is_fresh: false,
                    ..fresh(2)
                }),
                [false, false, false],
            ),
            (
                Ok(Hello {
                    cluster_id: Some("d".to_owned()),
                    ..fresh(2)
                }),
                [false, false, false],
            ),
            (Ok(Hello::default()), [false, false, true]),
            (
                Err(Arc::new(io::Error::other("refused"))),
                [false, false, true],
            ),
        ] {
            assert_eq!(
                [None, Some(&b[..]), Some(&none[..])].map(|voters| check(other.clone(), voters)),
                expected
            );
        }
    }
}
