//! `ringlog user`.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{Args, Subcommand};
use ringlog_client::compat::ClientError;
use serde_json::json;
use thiserror::Error;

use super::{CliError, ServeArgs, serve};
use crate::access::{Acl, WILDCARD};
use crate::base::text;
use crate::boot::users::{self};
use crate::io::{random, terminal};
use crate::metadata::config::INITIAL_USERS;
use crate::metadata::config::properties::escape;
use crate::net::users::{NewUser, credentials};
use crate::sasl::{Secret, verifier};
use crate::tools::commands::{self, CommandError, ServerArgs};

#[derive(Clone, Debug, Args)]
pub(super) struct UserArgs {
    #[command(subcommand)]
    command: Option<UserCommand>,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Clone, Debug, Subcommand)]
enum UserCommand {
    /// Add a SCRAM user, or change a user's password or add ACLs.
    ///
    /// In the names of topics, groups and transactional IDs, a trailing * matches a prefix.
    Add(Box<AddArgs>),
    /// Print the password hashes of a user, for the setting ringlog.scram.initial.users of a new cluster.
    Hash {
        /// The name of the user.
        name: String,
        /// A file whose first line is the password, or - for standard input.
        #[arg(long, value_name = "FILE", default_value = "-")]
        password_file: PathBuf,
    },
    /// List all users and their ACLs (the default).
    List,
    /// Delete a user's password and Allow ACLs.
    Remove {
        /// The user name.
        name: String,
        /// Apply the change. Without --yes, the command only prints its plan.
        #[arg(long)]
        yes: bool,
    },
}

#[derive(Clone, Debug, Args)]
struct AddArgs {
    /// The name of the user.
    name: String,
    /// A file whose first line is the password, or - for standard input [default: generate a random password for a new
    /// user].
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// Topics that the user may consume.
    #[arg(long, value_name = "TOPICS", value_delimiter = ',')]
    can_read: Vec<String>,
    /// Topics that the user may produce to.
    #[arg(long, value_name = "TOPICS", value_delimiter = ',')]
    can_write: Vec<String>,
    /// Topics that the user may create, change and delete, as well as read and write.
    #[arg(long, value_name = "TOPICS", value_delimiter = ',')]
    can_manage: Vec<String>,
    /// Groups that the user may join [default with read access: NAME, NAME-* and NAME.*].
    #[arg(long, value_name = "GROUPS", value_delimiter = ',')]
    group: Vec<String>,
    /// Transactional IDs that the user may use.
    #[arg(long, value_name = "IDS", value_delimiter = ',')]
    transactional_id: Vec<String>,
    /// Write the user directly into this data directory. The broker must not be running.
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
    /// Write the user directly into the data directory of this server.properties. The broker must not be running.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
}

/// The reasons why a user cannot be added.
#[derive(Debug, Error)]
pub enum UserError {
    #[error("cannot read the password from {}: {why}", path.display())]
    Unreadable { path: PathBuf, why: io::Error },
    #[error("the first line of {} is empty: write the password there", .0.display())]
    NoPassword(PathBuf),
    #[error("a user name must not be empty or contain a *")]
    NoName,
    #[error(transparent)]
    Pattern(commands::acl::AclError),
    #[error(
        "the users of a cluster are stored by its controllers: use --server instead, while the cluster is running. For a new cluster, see `ringlog user hash`"
    )]
    InCluster,
    #[doc(hidden)]
    #[error("the name of an initial user must not be empty, or contain a comma or a blank")]
    NoInitialName,
    #[error(
        "{0}: name a running broker with --server, or a stopped one with --config or --data-dir"
    )]
    NoServer(ClientError),
}

/// Runs the command.
pub(super) fn user(args: &UserArgs) -> Result<ExitCode, CliError> {
    match &args.command {
        Some(UserCommand::Add(user)) => add(&args.server, user),
        Some(UserCommand::Hash {
            name,
            password_file,
        }) => hash(name, password_file, args.server.json),
        Some(UserCommand::List) | None => Ok(commands::users::list(&args.server)?),
        Some(UserCommand::Remove { name, yes }) => {
            Ok(commands::users::remove(&args.server, name, *yes)?)
        }
    }
}

fn add(server: &ServerArgs, args: &AddArgs) -> Result<ExitCode, CliError> {
    // Rules for the name * would be for everyone.
    if args.name.is_empty() || args.name.contains(WILDCARD) {
        return Err(UserError::NoName.into());
    }
    let given = args.password_file.as_deref().map(password).transpose()?;
    let user = NewUser {
        name: args.name.clone(),
        replaces: given.is_some(),
        password: Secret(given.unwrap_or_else(random::text)),
        acls: args.acls()?,
    };
    let has_set = match args.data_dir.is_some() || args.config.is_some() {
        true => add_stopped(args, &user)?,
        false => commands::users::add(server, &user).map_err(|error| match error {
            CommandError::NoServer(why) => CliError::from(UserError::NoServer(why.into())),
            error => error.into(),
        })?,
    };
    if has_set && !user.password.0.is_ascii() {
        terminal::note(
            "The password has letters outside ASCII. In the properties file of a Java client, write them as escapes such as \\u00e9.",
        );
    }
    print_added(&user, has_set, server.json).map_err(CommandError::from)?;
    Ok(ExitCode::SUCCESS)
}

fn hash(name: &str, password_file: &Path, as_json: bool) -> Result<ExitCode, CliError> {
    if !verifier::can_name(name) {
        return Err(UserError::NoInitialName.into());
    }
    if password_file.as_os_str() == "-" && terminal::is_interactive() {
        terminal::note("Type the password, and then press Enter and Ctrl-D.");
    }
    let entries = credentials(name, &password(password_file)?).map(|it| verifier::format(&it));
    let value = entries.join(",");
    let printed = match as_json {
        true => terminal::print_json(json!({ "user": name, "value": value })),
        false => terminal::print_line(format!("{INITIAL_USERS}={}", escape(&value))),
    };
    printed.map_err(CommandError::from)?;
    Ok(ExitCode::SUCCESS)
}

fn print_added(user: &NewUser, has_set: bool, as_json: bool) -> io::Result<()> {
    let name = &user.name;
    let rules: Vec<_> = user.acls.iter().map(commands::users::rule).collect();
    let password = (has_set && !user.replaces).then_some(&user.password.0);
    if as_json {
        return terminal::print_json(
            json!({ "user": name, "has_new_password": has_set, "password": password, "rules": rules }),
        );
    }
    terminal::print_line(match has_set {
        true => format!("{name} can authenticate with SCRAM-SHA-256 and SCRAM-SHA-512"),
        false => format!("{name} keeps the password"),
    })?;
    for rule in rules {
        terminal::print_line(format!("rule: {rule}"))?;
    }
    password.map_or(Ok(()), |it| terminal::print_line(format!("password: {it}")))
}

fn add_stopped(args: &AddArgs, user: &NewUser) -> Result<bool, CliError> {
    let config = serve::settle(ServeArgs {
        data_dir: args.data_dir.clone(),
        config: args.config.clone(),
        ..ServeArgs::default()
    })?;
    if !config.broker.is_alone() {
        return Err(UserError::InCluster.into());
    }
    if !user.acls.is_empty() && config.broker.authorizer.is_none() {
        terminal::note(
            "The rules have an effect only if the broker starts with authorizer.class.name.",
        );
    }
    Ok(users::add(config.broker, user)?)
}

impl AddArgs {
    fn acls(&self) -> Result<Vec<Acl>, UserError> {
        let grants = commands::acl::Grants {
            can_read: &self.can_read,
            can_write: &self.can_write,
            can_manage: &self.can_manage,
            groups: &self.group,
            transactional_ids: &self.transactional_id,
        };
        grants.acls(&self.name).map_err(UserError::Pattern)
    }
}

fn password(path: &Path) -> Result<String, UserError> {
    let read = match path.as_os_str() == "-" {
        true => text::read(io::stdin()),
        false => File::open(path).and_then(text::read),
    };
    let path = path.to_owned();
    let text = match read {
        Ok(read) => read.text,
        Err(why) => return Err(UserError::Unreadable { path, why }),
    };
    let first = text.lines().next().filter(|it| !it.is_empty());
    first.map(str::to_owned).ok_or(UserError::NoPassword(path))
}

#[test]
fn a_password_is_the_same_in_each_form_of_its_file() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let read = |bytes: &[u8]| {
        std::fs::write(&file, bytes).unwrap();
        password(file.path()).map_err(|why| why.to_string())
    };
    for bytes in [
        "\u{feff}süß \r\n".as_bytes(),
        b"s\xfc\xdf \rnote",
        b"\xff\xfes\0\xfc\0\xdf\0 \0\r\0\n\0",
    ] {
        assert_eq!(read(bytes).as_deref(), Ok("süß "));
    }
    assert!(read(b"\xef\xbb\xbf\n").unwrap_err().contains("is empty"));
    assert!(read(b"\x30\x82\x01\0\x02").unwrap_err().contains("PKCS12"));
}
