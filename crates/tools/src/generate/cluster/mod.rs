//! `ringlog generate cluster` and `ringlog generate certificate`: the files of a cluster with TLS, SCRAM and ACLs.
//!
//! Clients authenticate with SCRAM. The nodes authenticate to each other with their certificates, because a SCRAM client must
//! know its password, and no node should store one.

mod authority;
mod error;
mod hosts;
mod output;
mod settings;
mod supplied;
#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};
use std::{fs, io};

use clap::Args;

use crate::commands::table::{Cell, Table};
use crate::io::{clock, random, terminal};
use crate::sasl::verifier;
use authority::{Authority, CA_DAYS, CaFiles};
pub(super) use error::ClusterError;
use hosts::Node;
use output::File;
use settings::Layout;

const CA_CERTIFICATE: &str = "ca.crt";
const CA_KEY: &str = "ca.key";
const CERTIFICATE: &str = "tls.crt";
const KEY: &str = "tls.key";
const CLIENT_FILE: &str = "admin.properties";

const DEFAULT_DIRECTORY: &str = "ringlog-secure";
const DEFAULT_DAYS: u32 = 730;

#[derive(Clone, Debug, Args)]
pub struct ClusterArgs {
    /// The nodes, under the names or IP addresses that clients and other nodes use. PORT is the client port [default: 9092].
    /// The controller and inter-broker listeners use the next two ports.
    #[arg(required = true, value_name = "HOST[:PORT]")]
    hosts: Vec<String>,
    /// The output directory. It must be new or empty.
    #[arg(long, value_name = "DIR", default_value = DEFAULT_DIRECTORY)]
    to: PathBuf,
    /// How many of the first nodes are also controllers [default: 3, or 1 with fewer than three nodes].
    #[arg(long, value_name = "N")]
    controllers: Option<usize>,
    /// The name of the first administrator.
    #[arg(long, value_name = "NAME", default_value = "admin")]
    admin_user: String,
    /// The directory on each host into which you will copy the node's files.
    #[arg(long, value_name = "DIR", default_value = "/etc/ringlog")]
    config_dir: String,
    /// The data directory on each host, or several separated by commas.
    #[arg(long, value_name = "DIR", default_value = "/var/lib/ringlog")]
    data_dir: String,
    /// Use your own certificates instead of a new CA. The directory has the PEM files HOST.crt and HOST.key for each host.
    #[arg(long, value_name = "DIR", requires = "ca", conflicts_with = "days")]
    certificates: Option<PathBuf>,
    /// The PEM certificate of the CA that has issued your own certificates.
    #[arg(long, value_name = "FILE", requires = "certificates")]
    ca: Option<PathBuf>,
    #[command(flatten)]
    validity: Validity,
}

#[derive(Clone, Debug, Args)]
pub struct CertificateArgs {
    /// The nodes, as you named them for `ringlog generate cluster`. A new node gets a new directory.
    #[arg(required = true, value_name = "HOST[:PORT]")]
    hosts: Vec<String>,
    /// The directory that `ringlog generate cluster` has written, with ca.crt and ca.key [default: ringlog-secure].
    #[arg(long, value_name = "DIR")]
    to: Option<PathBuf>,
    #[command(flatten)]
    validity: Validity,
}

#[derive(Clone, Debug, Args)]
struct Validity {
    /// The number of days for which the nodes' certificates are valid.
    #[arg(long, value_name = "N", default_value_t = DEFAULT_DAYS, value_parser = clap::value_parser!(u32).range(1..=i64::from(CA_DAYS)))]
    days: u32,
}

/// A node's private key and certificate chain in PEM, and the subject by which other nodes know it.
struct Identity {
    key: String,
    chain: String,
    subject: String,
}

impl Identity {
    fn files(&self, node: &Node) -> [File; 2] {
        let directory = node.directory();
        [
            File::secret(directory.join(KEY), &self.key),
            File::public(directory.join(CERTIFICATE), &self.chain),
        ]
    }
}

pub(super) fn write_cluster(args: &ClusterArgs) -> Result<(), ClusterError> {
    let nodes = hosts::parse(&args.hosts)?;
    hosts::check_reachable(&nodes)?;
    let controllers = args.check(nodes.len())?;
    let mut files = Vec::new();
    let (ca, identities) = match args.certificates.as_ref().zip(args.ca.as_ref()) {
        Some((directory, ca)) => supplied::read(directory, ca, &nodes)?,
        None => {
            let now = clock::now().wall;
            let authority = Authority::create(now)?;
            files.push(File::secret(CA_KEY.into(), &authority.key()));
            let issue = |node: &Node| authority.issue(&node.host, args.validity.days, now);
            let identities = nodes.iter().map(issue).collect::<Result<_, _>>()?;
            (authority.certificate, identities)
        }
    };
    let password = random::text();
    let layout = Layout::new(args, &nodes, controllers, &identities, &password);
    files.extend([
        File::public(CA_CERTIFICATE.into(), &ca),
        File::secret(CLIENT_FILE.into(), &layout.client(&ca)),
    ]);
    for (index, (node, identity)) in nodes.iter().zip(&identities).enumerate() {
        let directory = node.directory();
        files.extend(identity.files(node));
        files.extend([
            File::public(directory.join(CA_CERTIFICATE), &ca),
            File::secret(directory.join("server.properties"), &layout.server(index)),
        ]);
    }
    output::create(&args.to, &files)?;
    Ok(print_summary(args, &nodes, controllers)?)
}

pub(super) fn write_certificates(args: &CertificateArgs) -> Result<(), ClusterError> {
    let nodes = hosts::parse(&args.hosts)?;
    let now = clock::now().wall;
    let to = args
        .to
        .as_deref()
        .map_or_else(|| default_directory(&nodes), Ok)?;
    let authority = Authority::open(to, args.validity.days, now)?;
    for node in &nodes {
        let identity = authority.issue(&node.host, args.validity.days, now)?;
        output::replace(to, &identity.files(node))?;
        let directory = to.join(node.directory());
        terminal::print_line(format!(
            "wrote {KEY} and {CERTIFICATE} to {}",
            directory.display()
        ))?;
    }
    Ok(terminal::print_line(
        "Copy both files to their host. A running node uses them within ten seconds.",
    )?)
}

/// A replacement of the CA leaves a second directory beside the first one. Only the operator knows which CA the nodes trust now.
fn default_directory(nodes: &[Node]) -> Result<&'static Path, ClusterError> {
    let default = Path::new(DEFAULT_DIRECTORY);
    let Some(own) = CaFiles::read(default) else {
        return Ok(default);
    };
    let entries = fs::read_dir(".").into_iter().flatten().flatten();
    let mut others = entries.map(|it| PathBuf::from(it.file_name()));
    let newer = others.find(|other| {
        let has_node = nodes.iter().any(|it| other.join(it.directory()).exists());
        has_node && CaFiles::read(other).is_some_and(|it| it.is_newer_than(&own))
    });
    newer.map_or(Ok(default), |it| Err(ClusterError::NewerCa(it)))
}

impl ClusterArgs {
    /// Returns the number of controllers.
    fn check(&self, nodes: usize) -> Result<usize, ClusterError> {
        // `super.users` separates its principals with semicolons, and a JAAS value has quotes.
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "._-@".contains(c);
        if !verifier::can_name(&self.admin_user) || !self.admin_user.chars().all(is_plain) {
            return Err(ClusterError::InvalidAdminUser);
        }
        if self.config_dir.trim().is_empty() || self.config_dir.contains([':', '}']) {
            return Err(ClusterError::InvalidConfigDir);
        }
        if self.data_dir.trim().is_empty() {
            return Err(ClusterError::EmptyDataDir);
        }
        match self.controllers {
            None => Ok(if nodes < 3 { 1 } else { 3 }),
            Some(count) if count % 2 == 1 && count <= nodes => Ok(count),
            Some(count) => Err(ClusterError::ControllerCount { count, nodes }),
        }
    }
}

fn print_summary(args: &ClusterArgs, nodes: &[Node], controllers: usize) -> io::Result<()> {
    let path = |name: &Path| args.to.join(name).display().to_string();
    let row = |(index, node): (usize, &Node)| {
        vec![
            Cell::text(index + 1),
            Cell::text(node.client_address()),
            Cell::text(settings::roles(index < controllers)),
            Cell::text(path(&node.directory())),
        ]
    };
    let table = Table {
        columns: &["node", "address", "roles", "files"],
        rows: nodes.iter().enumerate().map(row).collect(),
    };
    table.print(false)?;
    terminal::print_line("")?;
    let target = match args.config_dir.as_str() {
        "." => "its working directory".to_owned(),
        directory => format!("{directory} on its host"),
    };
    terminal::print_line(format!(
        "Copy each node's files to {target}, and start the nodes."
    ))?;
    terminal::print_line(format!(
        "To run commands as the user {}, add --server {} --command-config {}",
        args.admin_user,
        nodes[0].client_address(),
        path(CLIENT_FILE.as_ref())
    ))?;
    if args.certificates.is_none() {
        terminal::print_line(format!(
            "Keep {} secret. You need it to renew the certificates, which expire in {} days.",
            path(CA_KEY.as_ref()),
            args.validity.days
        ))?;
    }
    Ok(())
}
