//! The `server.properties` of each node, and the administrator's client file.
//!
//! All settings are Kafka's own or are ignored by Kafka, so a node can go back to Kafka with the same file.

use std::collections::BTreeSet;

use super::hosts::Node;
use super::{CA_CERTIFICATE, CERTIFICATE, ClusterArgs, Identity, KEY};
use crate::metadata::config::INITIAL_USERS;
use crate::metadata::config::properties::escape;
use crate::net::users::credentials;
use crate::sasl::jaas::SCRAM_MODULE;
use crate::sasl::verifier;

const LISTENERS: [&str; 3] = ["CLIENT", "CONTROLLER", "INTERNAL"];

/// The replication factor that survives the loss of a host while two replicas stay in sync.
const REPLICAS: usize = 3;

/// What the files of all nodes have in common.
pub(super) struct Layout<'a> {
    args: &'a ClusterArgs,
    nodes: &'a [Node],
    controllers: usize,
    password: &'a str,
    super_users: String,
    initial_users: String,
}

pub(super) fn roles(is_controller: bool) -> &'static str {
    match is_controller {
        true => "broker,controller",
        false => "broker",
    }
}

impl<'a> Layout<'a> {
    pub(super) fn new(
        args: &'a ClusterArgs,
        nodes: &'a [Node],
        controllers: usize,
        identities: &[Identity],
        password: &'a str,
    ) -> Layout<'a> {
        let subjects = BTreeSet::from_iter(identities.iter().map(|it| &it.subject));
        let users = subjects.into_iter().chain([&args.admin_user]);
        let hashes = credentials(&args.admin_user, password).map(|it| verifier::format(&it));
        Layout {
            args,
            nodes,
            controllers,
            password,
            super_users: Vec::from_iter(users.map(|it| format!("User:{it}"))).join(";"),
            initial_users: hashes.join(",\\\n  "),
        }
    }

    pub(super) fn server(&self, index: usize) -> String {
        let (node, is_controller) = (&self.nodes[index], index < self.controllers);
        let listeners = |addresses: [String; 3]| {
            let all = LISTENERS.iter().zip(addresses);
            let own = all.filter(|(name, _)| is_controller || **name != "CONTROLLER");
            Vec::from_iter(own.map(|(name, address)| format!("{name}://{address}"))).join(",")
        };
        let voters = self.nodes[..self.controllers].iter();
        let mut text = format!(
            "\
node.id={id}
process.roles={roles}
log.dirs={data_dir}
controller.quorum.bootstrap.servers={voters}
{replication}
# Applications use CLIENT. Only the nodes use CONTROLLER and INTERNAL.
listeners={bound}
advertised.listeners={advertised}
listener.security.protocol.map=CLIENT:SASL_SSL,CONTROLLER:SSL,INTERNAL:SSL
controller.listener.names=CONTROLLER
inter.broker.listener.name=INTERNAL

# To renew the certificate, replace these files. The node needs no restart.
config.providers=dir
config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
ssl.keystore.type=PEM
ssl.keystore.key=${{dir:{config_dir}:{KEY}}}
ssl.keystore.certificate.chain=${{dir:{config_dir}:{CERTIFICATE}}}
ssl.truststore.type=PEM
ssl.truststore.certificates=${{dir:{config_dir}:{CA_CERTIFICATE}}}

# Nodes authenticate with their certificates, and applications with SCRAM.
listener.name.controller.ssl.client.auth=required
listener.name.internal.ssl.client.auth=required
sasl.enabled.mechanisms=SCRAM-SHA-512,SCRAM-SHA-256
listener.name.client.scram-sha-512.sasl.jaas.config={SCRAM_MODULE} required;
listener.name.client.scram-sha-256.sasl.jaas.config={SCRAM_MODULE} required;

# The console and the metrics have the certificate and the users of CLIENT. So do the schema registry and the HTTP proxy.
ringlog.admin.listener.name=CLIENT

# Everyone except the super users needs ACLs.
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users={super_users}
",
            id = index + 1,
            roles = roles(is_controller),
            data_dir = escape(&self.args.data_dir),
            voters = Vec::from_iter(voters.map(Node::controller_address)).join(","),
            replication = replication(self.nodes.len()),
            bound = listeners(node.bound()),
            advertised = listeners(node.advertised()),
            config_dir = escape(&self.args.config_dir),
            super_users = escape(&self.super_users),
        );
        if is_controller && self.controllers == 1 && self.nodes.len() > 1 {
            text += "\n# Without this, the node would begin as a single node, whose topics have one replica.\n\
                     ringlog.quorum.enable=true\n";
        }
        if is_controller {
            text += &format!(
                "\n# The password hashes of the first administrator. They are used only when the cluster starts for the first time.\n\
                 {INITIAL_USERS}={}\n",
                self.initial_users
            );
        }
        text
    }

    /// The file contains the CA certificate, so that it works wherever it is copied to.
    pub(super) fn client(&self, ca: &str) -> String {
        format!(
            "\
bootstrap.servers={servers}
security.protocol=SASL_SSL
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config={SCRAM_MODULE} required username=\"{user}\" password=\"{password}\";
ssl.truststore.type=PEM
ssl.truststore.certificates={ca}
",
            servers = Vec::from_iter(self.nodes.iter().map(Node::client_address)).join(","),
            user = self.args.admin_user,
            password = self.password,
            ca = Vec::from_iter(ca.lines()).join("\\n\\\n  "),
        )
    }
}

fn replication(nodes: usize) -> String {
    if nodes >= REPLICAS {
        return format!("default.replication.factor={REPLICAS}\nmin.insync.replicas=2\n");
    }
    // By default, the internal topics need three brokers.
    let factors = [
        "default.replication.factor",
        "offsets.topic.replication.factor",
        "transaction.state.log.replication.factor",
        "share.coordinator.state.topic.replication.factor",
    ];
    factors.map(|name| format!("{name}={nodes}\n")).concat()
        + "transaction.state.log.min.isr=1\nshare.coordinator.state.topic.min.isr=1\n"
}
