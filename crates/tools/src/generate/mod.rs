//! `ringlog generate`: files for other programs, which fit this release.

mod cluster;
mod dashboard;
mod deployment;

use std::io::{self, Write};
use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Command, Subcommand};
use clap_complete::Shell;
use thiserror::Error;

const ALERTS: &str = include_str!("alerts.yml");

#[derive(Clone, Debug, Subcommand)]
pub enum GenerateCommand {
    /// Write the files of a new cluster with TLS, authentication and ACLs on every port.
    ///
    /// The command creates a certificate authority (CA), a certificate and a server.properties file for each node, and a
    /// client file for the first administrator. It contacts no host.
    #[doc(hidden)]
    Cluster(Box<cluster::ClusterArgs>),
    /// Issue new node certificates with the CA that `ringlog generate cluster` has created.
    #[doc(hidden)]
    Certificate(cluster::CertificateArgs),
    /// Print a Grafana dashboard as JSON.
    Dashboard,
    /// Print Prometheus alert rules as YAML.
    Alerts,
    /// Print a systemd unit file.
    Systemd {
        /// The path of the ringlog binary on the host.
        #[arg(long, value_name = "PATH", default_value = "/usr/local/bin/ringlog")]
        binary: String,
    },
    /// Print a seccomp profile that allows io_uring in containers.
    Seccomp,
    /// Write a Docker Compose project with a broker, Prometheus and Grafana.
    Compose {
        /// The output directory.
        #[arg(long, value_name = "DIR", default_value = "ringlog-compose")]
        to: PathBuf,
        /// Run three nodes instead of one. Each node is both a broker and a controller.
        #[arg(long)]
        cluster: bool,
    },
    /// Write a Helm chart.
    Helm {
        /// The output directory.
        #[arg(long, value_name = "DIR", default_value = "ringlog-chart")]
        to: PathBuf,
    },
    /// Print the completion script for a shell.
    Completion {
        /// The shell that will load the script.
        shell: Shell,
    },
    /// Print the man page of ringlog, or write the man pages of all commands.
    Man {
        /// Write the man pages of all commands to this directory.
        #[arg(long, value_name = "DIR")]
        to: Option<PathBuf>,
    },
}

/// The reasons why nothing is generated.
#[derive(Debug, Error)]
pub enum GenerateError {
    #[error("cannot print the result: {0}")]
    Print(#[from] io::Error),
    #[error("cannot write the manual pages to {}: {why}", directory.display())]
    Pages { directory: PathBuf, why: io::Error },
    #[error("cannot write to {}: {why}", directory.display())]
    Files { directory: PathBuf, why: io::Error },
    #[doc(hidden)]
    #[error(transparent)]
    Cluster(#[from] cluster::ClusterError),
}

/// Runs the command. `cli` describes all commands.
pub fn generate(command: GenerateCommand, mut cli: Command) -> Result<ExitCode, GenerateError> {
    let mut text = Vec::new();
    match command {
        GenerateCommand::Cluster(args) => cluster::write_cluster(&args)?,
        GenerateCommand::Certificate(args) => cluster::write_certificates(&args)?,
        GenerateCommand::Dashboard => writeln!(text, "{:#}", dashboard::dashboard())?,
        GenerateCommand::Alerts => text.extend(ALERTS.as_bytes()),
        GenerateCommand::Systemd { binary } => text.extend(deployment::unit(&binary).as_bytes()),
        GenerateCommand::Seccomp => text.extend(deployment::SECCOMP.as_bytes()),
        GenerateCommand::Compose {
            to: directory,
            cluster,
        } => {
            let dashboard = format!("{:#}\n", dashboard::dashboard());
            let written = deployment::write_compose(&directory, cluster, &dashboard, ALERTS);
            writeln!(
                text,
                "start it: cd {} && docker compose up",
                directory.display()
            )?;
            written.map_err(|why| GenerateError::Files { directory, why })?;
        }
        GenerateCommand::Helm { to: directory } => {
            let written = deployment::write_helm(&directory);
            writeln!(
                text,
                "set the image and the rest in {}",
                directory.join("values.yaml").display()
            )?;
            written.map_err(|why| GenerateError::Files { directory, why })?;
        }
        GenerateCommand::Completion { shell } => {
            clap_complete::generate(shell, &mut cli, "ringlog", &mut text);
        }
        GenerateCommand::Man { to: None } => clap_mangen::Man::new(cli).render(&mut text)?,
        GenerateCommand::Man {
            to: Some(directory),
        } => {
            let created = std::fs::create_dir_all(&directory);
            let written = created.and_then(|()| clap_mangen::generate_to(cli, &directory));
            written.map_err(|why| GenerateError::Pages { directory, why })?;
        }
    }
    match io::stdout().write_all(&text) {
        // A reader such as head(1) may have enough.
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(error.into()),
        _ => Ok(ExitCode::SUCCESS),
    }
}
