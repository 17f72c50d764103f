//! Says whether a node of a cluster may stop now, and whether it has caught up after its start. Both are for a move between Kafka
//! and Ringlog, and for an upgrade.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use ringlog_http::client::{self, Limits};
use ringlog_http::provider::{self, ProviderError};
use ringlog_security::kerberos::{self, KeytabError};
use ringlog_security::tls::{TlsConfigError, build_client_config};
use thiserror::Error;

use super::data_dir::{DataDirError, read_meta};
use super::data_dirs::DataPaths;
use super::recover::METADATA_DIRECTORY;
use super::{BootConfig, join};
use crate::base::NodeId;
use crate::control::member::MemberError;
use crate::control::member::link::votes;
use crate::control::voter::{has_vote, logged_voters};
use crate::io::worker::block_on;
use crate::metadata::ClusterImage;
use crate::metadata::config::BrokerConfig;

/// The time limit for a broker to answer on its admin address.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

/// The reasons to wait before a node stops.
#[derive(Debug, Default)]
pub(crate) struct Wait {
    pub reasons: Vec<String>,
    /// True if waiting protects nothing, because this node or the quorum is down already, or the quorum can never be asked.
    pub is_futile: bool,
}

/// The reasons why this node does not count as running, or as a voter.
#[derive(Debug, Error)]
enum ReadinessError {
    #[error("no node is ready at the admin address {admin}")]
    NotReady { admin: String },
    #[error(transparent)]
    Keytab(#[from] KeytabError),
    #[error(transparent)]
    Provider(#[from] ProviderError),
    #[error(transparent)]
    DataDir(#[from] DataDirError),
    #[error("its controller is not a voter")]
    NotVoter,
    #[error("cannot read {} at the moment", log.display())]
    UnreadableLog { log: PathBuf },
    #[error("this node's TLS files are unusable, so the controllers were not asked: {0}")]
    Tls(TlsConfigError),
}

/// The reasons to wait. Without any, the cluster has all its controllers and replicas.
pub(super) fn reasons_to_wait(config: &BrokerConfig) -> Vec<String> {
    ask_cluster(config).reasons
}

/// The same for a node of Ringlog. Unlike the checks of a start, this touches no port and no lock that the node may need.
pub(crate) fn before_stop(config: &BootConfig) -> Wait {
    match check_running(config) {
        Ok(()) if config.broker.is_alone() => Wait::default(),
        Ok(()) => ask_cluster(&config.broker),
        Err(why) => Wait {
            reasons: vec![why.to_string()],
            is_futile: true,
        },
    }
}

/// What a node still lacks after its start. Whatever other nodes lack does not count, as long as the quorum has a leader.
pub(crate) fn arrears(config: &BootConfig) -> Vec<String> {
    if let Err(why) = check_running(config) {
        return vec![why.to_string()];
    }
    let config = &config.broker;
    if config.is_alone() {
        return Vec::new();
    }
    if let Err(why) = check_tls_files(config) {
        return vec![why.to_string()];
    }
    let mut arrears = Vec::from_iter(check_vote(config).err().map(|why| why.to_string()));
    let is_behind = |leader: NodeId, replicas: &[NodeId], isr: &[NodeId]| {
        is_behind(config.node_id, leader, replicas, isr)
    };
    arrears.extend(match read_cluster(config) {
        Ok(image) => count_partitions(&image, "its replicas are not in sync", is_behind),
        Err(why) => Some(why.to_string()),
    });
    arrears
}

/// A replica without a leader has nobody to catch up with.
fn is_behind(node: NodeId, leader: NodeId, replicas: &[NodeId], isr: &[NodeId]) -> bool {
    leader.get() >= 0 && replicas.contains(&node) && !isr.contains(&node)
}

/// Also prepares the logins at the controllers.
fn check_running(config: &BootConfig) -> Result<(), ReadinessError> {
    if !is_healthy(&config.admin, "ready") {
        let admin = config.admin.clone();
        return Err(ReadinessError::NotReady { admin });
    }
    kerberos::check_keytabs(&config.broker)?;
    Ok(provider::await_token(&config.broker.peers().controllers)?)
}

/// True if the broker at this admin address says that it is `live`, or `ready`.
pub(super) fn is_healthy(admin: &str, state: &str) -> bool {
    let limits = Limits {
        connect: ANSWER_TIMEOUT,
        answer: ANSWER_TIMEOUT,
        answer_bytes: 1024,
    };
    let request = client::get(admin, &format!("/health/{state}"));
    let response = request.and_then(|it| client::request(it, None, limits));
    // The body shows that the port belongs to a broker, and not to some other server.
    response.is_ok_and(|it| *it.body() == format!("{state}\n"))
}

fn check_vote(config: &BrokerConfig) -> Result<(), ReadinessError> {
    // A controller that must not join by itself could wait for ever.
    if config.voter().is_none() || config.joins_quorum() == Some(false) {
        return Ok(());
    }
    let paths = DataPaths::of(config);
    let meta = read_meta(paths.metadata())?;
    let log = paths.metadata().join(METADATA_DIRECTORY);
    match has_vote(&log, config.node_id, meta.and_then(|it| it.directory_id)) {
        Ok(true) => Ok(()),
        Ok(false) => Err(ReadinessError::NotVoter),
        // The node may be replacing the files just now, so the remedies for a start do not apply.
        Err(_) => Err(ReadinessError::UnreadableLog { log }),
    }
}

/// In the middle of a renewal, the running node still has its old key, but this process has only the files.
fn check_tls_files(config: &BrokerConfig) -> Result<(), ReadinessError> {
    if let Some(tls) = &config.peers().controllers.tls {
        build_client_config(tls).map_err(ReadinessError::Tls)?;
    }
    Ok(())
}

fn ask_cluster(config: &BrokerConfig) -> Wait {
    if let Err(why) = check_tls_files(config) {
        // A renewal will end. But new settings may name a file that only the node's next container will have.
        let is_futile = matches!(
            &why,
            ReadinessError::Tls(TlsConfigError::Unreadable { why: cause, .. }) if cause.kind() == io::ErrorKind::NotFound
        );
        return Wait {
            reasons: vec![why.to_string()],
            is_futile,
        };
    }
    let (voters, mut reasons) = (voters(config), Vec::new());
    for address in &voters {
        match block_on(votes(address, config)) {
            Ok(true) => {}
            Ok(false) => reasons.push(format!("the controller {address} has no vote yet")),
            Err(why) if why.kind() == io::ErrorKind::Unsupported => {}
            // It has answered, for example with a certificate that this node does not trust.
            Err(why) if why.kind() == io::ErrorKind::InvalidData => {
                reasons.push(format!("cannot connect to the controller {address}: {why}"));
            }
            Err(why) => reasons.push(format!("the controller {address} does not answer: {why}")),
        }
    }
    // Without a majority there is no leader, and the question for the metadata would only time out.
    let is_futile = !voters.is_empty() && reasons.len() * 2 >= voters.len();
    // A node with a new disk is no voter at all until it has caught up.
    if (1..config.bootstrap_controllers.len().min(3)).contains(&voters.len()) {
        let count = voters.len();
        reasons.push(format!(
            "only {count} of the controllers in controller.quorum.bootstrap.servers are voters"
        ));
    }
    let lacks_replica = |leader: NodeId, replicas: &[NodeId], isr: &[NodeId]| {
        replicas.iter().any(|it| !isr.contains(it)) || leader.get() < 0
    };
    if !is_futile {
        reasons.extend(match read_cluster(config) {
            Ok(image) => count_partitions(&image, "not all replicas are in sync", lacks_replica),
            Err(why) => Some(why.to_string()),
        });
    }
    Wait { reasons, is_futile }
}

fn read_cluster(config: &BrokerConfig) -> Result<ClusterImage, MemberError> {
    let cluster = join::known_cluster(config)?;
    let empty = ClusterImage::empty(Arc::new(config.clone())).of_controller(&cluster);
    join::read_once(config, &cluster, empty)
}

/// The quorum of this node, if it has one. Voters may have come and gone since the settings were written.
fn voters(config: &BrokerConfig) -> Vec<String> {
    let Some(voter) = config.voter() else {
        return Vec::new();
    };
    let log = DataPaths::of(config).metadata().join(METADATA_DIRECTORY);
    let logged = logged_voters(&log, &voter.listeners[0].name);
    match logged.is_empty() {
        true => config.bootstrap_controllers.clone(),
        false => logged,
    }
}

/// Describes the partitions that have a problem, if there are any. `has_it` gets the leader, the replicas and the ISR.
fn count_partitions(
    image: &ClusterImage,
    problem: &str,
    has_it: impl Fn(NodeId, &[NodeId], &[NodeId]) -> bool,
) -> Option<String> {
    let mut found = image.topics().flat_map(|topic| {
        let partitions = topic.partitions.iter().enumerate();
        let found = partitions.filter(|(_, it)| {
            let adding = it.standing.as_ref().map_or(&[][..], |it| &it.adding);
            let needed = needed_replicas(
                &it.replicas,
                adding,
                topic.config.min_insync_replicas as usize,
            );
            has_it(it.leader, &needed, &it.isr)
        });
        found.map(move |(index, _)| (&topic.name, index))
    });
    let (topic, index) = found.next()?;
    let count = 1 + found.count();
    Some(format!(
        "{problem} (partitions: {count}, such as {topic}-{index})"
    ))
}

/// The copy of a replica that a reassignment adds may take days. So it counts only if writes can depend on it.
fn needed_replicas(replicas: &[NodeId], adding: &[i32], min_in_sync: usize) -> Vec<NodeId> {
    let are_spare = min_in_sync <= 1 || replicas.len() > adding.len() + min_in_sync;
    let is_needed = |it: &NodeId| !are_spare || !adding.contains(&it.get());
    replicas.iter().copied().filter(is_needed).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_added_replica_counts_only_if_writes_can_depend_on_it() {
        let all = [1, 2, 3, 4].map(NodeId);
        assert_eq!(needed_replicas(&all, &[4], 2), all[..3]);
        assert_eq!(needed_replicas(&all, &[3, 4], 2), all);
        assert_eq!(needed_replicas(&all, &[2, 3, 4], 1), all[..1]);
    }

    #[test]
    fn no_controller_is_blamed_for_a_local_file() {
        let folder = tempfile::tempdir().unwrap();
        let keystore = folder.path().join("absent.pem").display().to_string();
        let (config, _) = BrokerConfig::parse(&[
            ("listeners", "PLAINTEXT://:9092,CONTROLLER://:9093"),
            ("advertised.listeners", "PLAINTEXT://localhost:9092"),
            (
                "listener.security.protocol.map",
                "PLAINTEXT:PLAINTEXT,CONTROLLER:SSL",
            ),
            ("controller.listener.names", "CONTROLLER"),
            (
                "controller.quorum.voters",
                "1@localhost:9093,2@localhost:9094",
            ),
            ("ssl.keystore.location", &keystore),
        ])
        .unwrap();
        let reasons = reasons_to_wait(&config);
        assert_eq!(reasons.len(), 1, "{reasons:?}");
        assert!(reasons[0].starts_with("this node's TLS files") && reasons[0].contains(&keystore));

        assert!(ask_cluster(&config).is_futile);
        std::fs::write(&keystore, "half of a file").unwrap();
        assert!(!ask_cluster(&config).is_futile);
    }

    #[test]
    fn a_node_is_behind_only_where_it_can_catch_up() {
        let [none, one, two, three] = [-1, 1, 2, 3].map(NodeId);
        assert!(is_behind(one, two, &[one, two, three], &[two, three]));
        assert!(!is_behind(one, two, &[one, two, three], &[one, two]));
        assert!(!is_behind(one, two, &[two, three], &[two]));
        assert!(!is_behind(one, none, &[one, two], &[two]));
    }
}
