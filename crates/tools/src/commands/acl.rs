//! `ringlog acl`.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::process::ExitCode;

use clap::{Args, Subcommand};
use thiserror::Error;

use super::table::{Cell, Table};
use super::users::{create_acls, delete_acls, describe_acls};
use super::{CommandError, NOT_CONFIRMED, ServerArgs};
use crate::access::{
    ALL_OPERATIONS, ALLOW, Acl, CLUSTER, DENY, LITERAL, Operation, PREFIXED, Principal,
    ResourceType, WILDCARD, names,
};

#[derive(Clone, Debug, Args)]
pub struct AclArgs {
    #[command(flatten)]
    server: ServerArgs,
    #[command(subcommand)]
    command: Option<AclCommand>,
}

#[derive(Clone, Debug, Subcommand)]
enum AclCommand {
    /// List all ACLs (the default), or the ACLs that apply to the given users and resources.
    List(Rules),
    /// Add an ACL for each combination of user, operation, resource and host.
    Add(Rules),
    /// Remove the ACLs that match the given options exactly. An omitted option matches any value.
    Remove {
        #[command(flatten)]
        rules: Rules,
        /// Apply the change. Without --yes, the command only prints its plan.
        #[arg(long)]
        yes: bool,
    },
}

/// The parts of rules.
#[derive(Clone, Debug, Default, PartialEq, Args)]
struct Rules {
    /// A user name, * for all users, or a principal such as User:alice. May be repeated.
    #[arg(long, alias = "principal", value_name = "NAME", value_parser = principal)]
    user: Vec<String>,
    /// The operations to allow, such as read,write or all.
    #[arg(long, value_name = "OPERATIONS", value_delimiter = ',', value_parser = operation)]
    allow: Vec<i8>,
    /// The operations to deny. A Deny ACL takes precedence over all Allow ACLs.
    #[arg(long, value_name = "OPERATIONS", value_delimiter = ',', value_parser = operation)]
    deny: Vec<i8>,
    /// Topic names. In the name of any resource, a trailing * matches a prefix.
    #[arg(long, value_name = "TOPICS", value_delimiter = ',', value_parser = pattern)]
    topic: Vec<Pattern>,
    /// Schema registry subjects, as shorthand for the topics /subjects/NAME. Their operations are describe, write,
    /// delete and alter-configs.
    #[arg(long, value_name = "SUBJECTS", value_delimiter = ',', value_parser = subject)]
    subject: Vec<Pattern>,
    /// Group names.
    #[arg(long, value_name = "GROUPS", value_delimiter = ',', value_parser = pattern)]
    group: Vec<Pattern>,
    /// Transactional IDs.
    #[arg(long, value_name = "IDS", value_delimiter = ',', value_parser = pattern)]
    transactional_id: Vec<Pattern>,
    /// Delegation token IDs.
    #[arg(long, value_name = "IDS", value_delimiter = ',', value_parser = pattern)]
    delegation_token: Vec<Pattern>,
    /// An owner of delegation tokens, such as User:alice.
    #[arg(long, value_name = "PRINCIPAL", value_parser = pattern)]
    token_owner: Vec<Pattern>,
    /// The cluster resource.
    #[arg(long)]
    cluster: bool,
    /// Client IP addresses [default: all].
    #[arg(long, value_name = "ADDRESSES", value_delimiter = ',')]
    host: Vec<String>,
}

/// The type of a pattern, and its name in an ACL.
type Pattern = (i8, String);

/// The reasons why arguments do not describe valid ACLs.
#[derive(PartialEq, Eq, Debug, Error)]
pub enum AclError {
    #[error("a rule needs --user, --allow or --deny, and a resource such as --topic")]
    Incomplete,
    #[error("the name is empty")]
    EmptyPrincipal,
    #[error("give one of {}", Vec::from_iter(operations().map(names::operation)).join(", "))]
    UnknownOperation,
    #[error(
        "the operation {operation} does not apply to the resource type {resource}: add the rules for each resource type in a separate command"
    )]
    UnsupportedOperation {
        resource: &'static str,
        operation: &'static str,
    },
    #[error("{0:?} is not a resource type")]
    UnknownResourceType(String),
    #[error("{0:?} is not a valid pattern: give a name, a prefix followed by *, or * alone")]
    InvalidPattern(String),
}

pub fn run(args: &AclArgs) -> Result<ExitCode, CommandError> {
    let server = &args.server;
    let mut cluster = server.connect()?;
    let mut existing = |is_selected: &dyn Fn(&Acl) -> bool| {
        let acls = describe_acls(&mut cluster)?.ok_or_else(|| {
            CommandError::Usage(
                "authorization is disabled on this cluster: set authorizer.class.name".to_owned(),
            )
        })?;
        Ok::<Vec<Acl>, CommandError>(acls.into_iter().filter(is_selected).collect())
    };
    match &args.command {
        None => server.show(&table(&existing(&|_| true)?)),
        Some(AclCommand::List(rules)) => {
            server.show(&table(&existing(&|acl| rules.select(acl, true))?))
        }
        Some(AclCommand::Add(rules)) => {
            let acls = rules.acls().map_err(CommandError::usage)?;
            create_acls(&mut cluster, &acls)?;
            server.show(&table(&acls))
        }
        Some(AclCommand::Remove { rules, yes }) => {
            let acls = existing(&|acl| rules.select(acl, false))?;
            if acls.is_empty() || *rules == Rules::default() {
                let why = "name existing rules by their user, operation or resource: `ringlog acl` lists all rules";
                return Err(CommandError::Usage(why.to_owned()));
            }
            if !server.is_confirmed(*yes, &table(&acls))? {
                return Ok(ExitCode::from(NOT_CONFIRMED));
            }
            delete_acls(&mut cluster, &acls)?;
            Ok(ExitCode::SUCCESS)
        }
    }
}

impl Rules {
    fn resources(&self) -> Vec<(ResourceType, Pattern)> {
        let cluster = Vec::from_iter(self.cluster.then(|| (LITERAL, CLUSTER.to_owned())));
        let all = [
            (ResourceType::Topic, &self.topic),
            (ResourceType::Topic, &self.subject),
            (ResourceType::Group, &self.group),
            (ResourceType::TransactionalId, &self.transactional_id),
            (ResourceType::DelegationToken, &self.delegation_token),
            (ResourceType::User, &self.token_owner),
            (ResourceType::Cluster, &cluster),
        ];
        let each = all
            .iter()
            .flat_map(|(kind, names)| names.iter().map(|it| (*kind, it.clone())));
        each.collect()
    }

    /// The permissions with their operations.
    fn grants(&self) -> Vec<(i8, i8)> {
        let allowed = self.allow.iter().map(|it| (ALLOW, *it));
        allowed
            .chain(self.deny.iter().map(|it| (DENY, *it)))
            .collect()
    }

    fn acls(&self) -> Result<Vec<Acl>, AclError> {
        let (resources, grants) = (self.resources(), self.grants());
        if self.user.is_empty() || grants.is_empty() || resources.is_empty() {
            return Err(AclError::Incomplete);
        }
        let everywhere = [WILDCARD.to_owned()];
        let hosts = if self.host.is_empty() {
            &everywhere[..]
        } else {
            &self.host
        };
        let mut acls = BTreeSet::new();
        for (kind, (pattern_type, name)) in &resources {
            for &(permission_type, operation) in &grants {
                if operation != ALL_OPERATIONS && kind.operations() & (1 << operation) == 0 {
                    return Err(AclError::UnsupportedOperation {
                        resource: names::resource(*kind as i8),
                        operation: names::operation(operation),
                    });
                }
                for principal in &self.user {
                    acls.extend(hosts.iter().map(|host| Acl {
                        resource_type: *kind as i8,
                        resource_name: name.clone(),
                        pattern_type: *pattern_type,
                        principal: principal.clone(),
                        host: host.clone(),
                        operation,
                        permission_type,
                    }));
                }
            }
        }
        Ok(acls.into_iter().collect())
    }

    /// True if the rule has these parts. With `or_wider`, wildcards and prefixes in the rule also count.
    fn select(&self, acl: &Acl, or_wider: bool) -> bool {
        fn any<T>(parts: &[T], fits: impl Fn(&T) -> bool) -> bool {
            parts.is_empty() || parts.iter().any(fits)
        }
        let is_resource = |(kind, (pattern_type, name)): &(ResourceType, Pattern)| {
            let is_same = (*pattern_type, name) == (acl.pattern_type, &acl.resource_name);
            let is_wider = match acl.pattern_type {
                PREFIXED => name.starts_with(&acl.resource_name),
                _ => acl.resource_name == WILDCARD,
            };
            *kind as i8 == acl.resource_type && (is_same || or_wider && is_wider)
        };
        let is_grant = |&(permission, operation): &(i8, i8)| {
            permission == acl.permission_type
                && (operation == acl.operation || or_wider && acl.operation == ALL_OPERATIONS)
        };
        any(&self.resources(), is_resource)
            && any(&self.grants(), is_grant)
            && any(&self.user, |it| {
                *it == acl.principal || or_wider && acl.principal == "User:*"
            })
            && any(&self.host, |it| {
                *it == acl.host || or_wider && acl.host == WILDCARD
            })
    }
}

/// What a new user may do. In each name, a trailing `*` matches a prefix.
pub struct Grants<'a> {
    pub can_read: &'a [String],
    pub can_write: &'a [String],
    pub can_manage: &'a [String],
    /// If there are none, a user who may read gets the groups with its own name.
    pub groups: &'a [String],
    pub transactional_ids: &'a [String],
}

impl Grants<'_> {
    pub fn acls(&self, user: &str) -> Result<Vec<Acl>, AclError> {
        let reads = !self.can_read.is_empty() || !self.can_manage.is_empty();
        // The prefix shop would also be that of the groups of shopping.
        let own = ["", "-*", ".*"].map(|end| format!("{user}{end}"));
        let groups = match reads && self.groups.is_empty() {
            true => &own[..],
            false => self.groups,
        };
        let (read, write) = (Operation::Read as i8, Operation::Write as i8);
        let mut acls = BTreeSet::new();
        for (resource, operation, patterns) in [
            (ResourceType::Topic, read, self.can_read),
            (ResourceType::Topic, write, self.can_write),
            (ResourceType::Topic, ALL_OPERATIONS, self.can_manage),
            (ResourceType::Group, read, groups),
            (ResourceType::TransactionalId, write, self.transactional_ids),
        ] {
            for text in patterns {
                let (pattern_type, name) = pattern(text)?;
                acls.insert(Acl {
                    resource_type: resource as i8,
                    resource_name: name,
                    pattern_type,
                    principal: Principal::user(user).to_string(),
                    host: WILDCARD.to_owned(),
                    operation,
                    permission_type: ALLOW,
                });
            }
        }
        Ok(acls.into_iter().collect())
    }
}

/// The ACLs of one principal for one resource. The arguments are those of `ringlog acl add`, where `resource` is the name of an option.
pub fn for_resource(
    user: &str,
    is_allowed: bool,
    operations: &[String],
    (resource, name): (&str, &str),
    host: Option<&str>,
) -> Result<Vec<Acl>, AclError> {
    let mut rules = Rules {
        user: vec![principal(user)?],
        host: Vec::from_iter(host.map(str::to_owned)),
        ..Rules::default()
    };
    let operations = operations.iter().map(|it| operation(it));
    match is_allowed {
        true => rules.allow = operations.collect::<Result<_, _>>()?,
        false => rules.deny = operations.collect::<Result<_, _>>()?,
    }
    match resource {
        "topic" => rules.topic.push(pattern(name)?),
        "subject" => rules.subject.push(subject(name)?),
        "group" => rules.group.push(pattern(name)?),
        "transactional-id" => rules.transactional_id.push(pattern(name)?),
        "delegation-token" => rules.delegation_token.push(pattern(name)?),
        "token-owner" => rules.token_owner.push(pattern(name)?),
        "cluster" => rules.cluster = true,
        _ => return Err(AclError::UnknownResourceType(resource.to_owned())),
    }
    rules.acls()
}

/// The cells of an ACL in its [`table`].
pub fn cells(acl: &Acl) -> [&str; 7] {
    [
        acl.principal.as_str(),
        names::permission(acl.permission_type),
        names::operation(acl.operation),
        names::resource(acl.resource_type),
        &acl.resource_name,
        names::pattern(acl.pattern_type),
        &acl.host,
    ]
}

pub fn table(acls: &[Acl]) -> Table {
    let mut acls: Vec<&Acl> = acls.iter().collect();
    acls.sort_by_key(|acl| (&acl.principal, *acl));
    let row = |acl: &Acl| Vec::from(cells(acl).map(Cell::text));
    Table {
        columns: &[
            "principal",
            "permission",
            "operation",
            "resource",
            "name",
            "pattern",
            "host",
        ],
        rows: acls.into_iter().map(row).collect(),
    }
}

fn principal(text: &str) -> Result<String, AclError> {
    match text {
        "" => Err(AclError::EmptyPrincipal),
        _ if text.contains(':') => Ok(text.to_owned()),
        _ => Ok(format!("User:{text}")),
    }
}

/// Reads the name of an operation, in any case and with or without dashes.
fn operation(text: &str) -> Result<i8, AclError> {
    let text = text.replace(['-', '_'], "");
    let is_named = |it: &i8| names::operation(*it).eq_ignore_ascii_case(&text);
    operations()
        .find(is_named)
        .ok_or(AclError::UnknownOperation)
}

fn operations() -> RangeInclusive<i8> {
    ALL_OPERATIONS..=Operation::TwoPhaseCommit as i8
}

/// Reads a name, which may end with a star.
pub fn pattern(text: &str) -> Result<Pattern, AclError> {
    let (kind, name) = match text.strip_suffix(WILDCARD) {
        Some("") => return Ok((LITERAL, WILDCARD.to_owned())),
        Some(prefix) => (PREFIXED, prefix),
        None => (LITERAL, text),
    };
    match name.is_empty() || name.contains(WILDCARD) {
        true => Err(AclError::InvalidPattern(text.to_owned())),
        false => Ok((kind, name.to_owned())),
    }
}

/// The registry keeps the rules of a subject under a name that no topic can have. A star alone must not reach the topics.
fn subject(text: &str) -> Result<Pattern, AclError> {
    pattern(text)?;
    pattern(&format!("/subjects/{text}"))
}

#[test]
fn a_star_ends_a_pattern() {
    for (text, kind, name) in [
        ("*", LITERAL, "*"),
        ("a*", PREFIXED, "a"),
        ("a", LITERAL, "a"),
    ] {
        assert_eq!(pattern(text), Ok((kind, name.to_owned())));
    }
    assert!(
        ["", "*a", "a*b", "**"]
            .iter()
            .all(|it| pattern(it).is_err())
    );
}
