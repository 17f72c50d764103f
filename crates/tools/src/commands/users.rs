//! The users of a running cluster, and their rules.

use std::collections::BTreeMap;
use std::process::ExitCode;

use ringlog_client::values::some;
use ringlog_client::{ClientError, Cluster, Entity, check_with};

use super::table::{Cell, Table};
use super::{CommandError, NOT_CONFIRMED, ServerArgs};
use crate::access::{ALLOW, ANY, Acl, PREFIXED, names};
use crate::io::terminal;
use crate::limits::SCRAM_ITERATIONS_MIN;
use crate::net::users::{NewUser, salted};
use crate::protocol::ErrorCode;
use crate::protocol::messages::alter_user_scram_credentials::{
    AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse, ScramCredentialDeletion,
    ScramCredentialUpsertion,
};
use crate::protocol::messages::create_acls::{AclCreation, CreateAclsRequest, CreateAclsResponse};
use crate::protocol::messages::delete_acls::{
    DeleteAclsFilter, DeleteAclsRequest, DeleteAclsResponse,
};
use crate::protocol::messages::{
    DescribeAclsRequest, DescribeAclsResponse, DescribeUserScramCredentialsRequest,
    DescribeUserScramCredentialsResponse,
};
use crate::sasl::Mechanism;
use crate::sasl::scram::Hash;

/// A user with a password, with rules, or with both.
#[derive(Default)]
struct User {
    hashes: Vec<Hash>,
    acls: Vec<Acl>,
}

impl User {
    fn logins(&self) -> Cell {
        joined(
            self.hashes
                .iter()
                .map(|it| Mechanism::Scram(*it).to_string()),
        )
    }
}

const COLUMNS: &[&str] = &["user", "logins", "rules"];

/// One request of a change to a user.
#[derive(Clone, Copy, Debug)]
enum Step {
    AddAcls(usize),
    DeleteAcls(usize),
    SetPassword(Hash),
    DeletePassword(Hash),
}

/// The steps of a change to a user that have succeeded. They stay in effect if a later step fails.
#[doc(hidden)]
#[derive(Debug, Default)]
pub struct CompletedSteps(Vec<Step>);

impl CompletedSteps {
    /// A sentence that goes with the error of the next step. `None` if no step has succeeded.
    pub fn summary(&self) -> Option<String> {
        let describe = |step: &Step| match *step {
            Step::AddAcls(count) => format!("adding {}", some(count, "ACL")),
            Step::DeleteAcls(count) => format!("deleting {}", some(count, "ACL")),
            Step::SetPassword(hash) => {
                format!("setting the password for {}", Mechanism::Scram(hash))
            }
            Step::DeletePassword(hash) => {
                format!("deleting the password for {}", Mechanism::Scram(hash))
            }
        };
        let steps = Vec::from_iter(self.0.iter().map(describe)).join(" and ");
        (!steps.is_empty()).then(|| format!("The change is incomplete: {steps} succeeded."))
    }

    fn print(&self) {
        if let Some(summary) = self.summary() {
            terminal::note(summary);
        }
    }
}

pub fn add(server: &ServerArgs, user: &NewUser) -> Result<bool, CommandError> {
    let mut done = CompletedSteps::default();
    let added = add_to(&mut server.connect()?, user, &mut done);
    if added.is_err() {
        done.print();
        if !user.replaces && done.0.iter().any(|it| matches!(it, Step::SetPassword(_))) {
            terminal::note(
                "The generated password is lost. Run the command again with --password-file.",
            );
        }
    }
    Ok(added?)
}

/// Adds a user and the rules. Returns true if the password was set. The rules come first: a failure then leaves no user
/// whose password nobody has seen.
pub fn add_to(
    cluster: &mut Cluster,
    user: &NewUser,
    done: &mut CompletedSteps,
) -> Result<bool, ClientError> {
    let sets_password = user.replaces || !credentials(cluster)?.contains_key(&user.name);
    if !user.acls.is_empty() {
        create_acls(cluster, &user.acls)?;
        done.0.push(Step::AddAcls(user.acls.len()));
    }
    for hash in [Hash::Sha256, Hash::Sha512]
        .iter()
        .filter(|_| sets_password)
    {
        let (salt, salted_password) = salted(*hash, &user.password.0);
        let request = AlterUserScramCredentialsRequest {
            deletions: Vec::new(),
            upsertions: vec![ScramCredentialUpsertion {
                name: &user.name,
                mechanism: hash.code(),
                iterations: SCRAM_ITERATIONS_MIN,
                salt: &salt,
                salted_password: &salted_password,
            }],
        };
        alter(cluster, &request)?;
        done.0.push(Step::SetPassword(*hash));
    }
    Ok(sets_password)
}

pub fn list(server: &ServerArgs) -> Result<ExitCode, CommandError> {
    server.show(&table(&users(&mut server.connect()?)?))
}

/// Removes the password and the permissions. Denials stay, because the name may still log in otherwise.
pub fn remove(server: &ServerArgs, name: &str, yes: bool) -> Result<ExitCode, CommandError> {
    let mut cluster = server.connect()?;
    let unknown = || ClientError::Unknown {
        kind: Entity::Other("user"),
        name: name.to_owned(),
        hint: "",
    };
    let mut user = users(&mut cluster)?.remove(name).ok_or_else(unknown)?;
    user.acls.retain(|acl| acl.permission_type == ALLOW);
    let plan = BTreeMap::from([(name.to_owned(), user)]);
    if !server.is_confirmed(yes, &table(&plan))? {
        return Ok(ExitCode::from(NOT_CONFIRMED));
    }
    // The rules come first, because Kafka keeps the user's connections open. But the caller needs its own rules until the end.
    let User { hashes, acls } = &plan[name];
    let is_own = cluster.sasl_user() == Some(name);
    let (early, late) = hashes.split_at(if is_own { hashes.len() } else { 0 });
    let mut done = CompletedSteps::default();
    delete_password(&mut cluster, name, early, &mut done)
        .and_then(|()| delete_user_acls(&mut cluster, acls, &mut done))
        .and_then(|()| delete_password(&mut cluster, name, late, &mut done))
        .inspect_err(|_| done.print())?;
    Ok(ExitCode::SUCCESS)
}

/// The step of a user's deletion that removes its ACLs, if it has any.
#[doc(hidden)]
pub fn delete_user_acls(
    cluster: &mut Cluster,
    acls: &[Acl],
    done: &mut CompletedSteps,
) -> Result<(), ClientError> {
    if !acls.is_empty() {
        delete_acls(cluster, acls)?;
        done.0.push(Step::DeleteAcls(acls.len()));
    }
    Ok(())
}

/// The hashes for which a user has a password.
pub fn password_hashes(cluster: &mut Cluster, name: &str) -> Result<Vec<Hash>, ClientError> {
    let user = credentials(cluster)?.remove(name);
    Ok(user.unwrap_or_default().hashes)
}

pub fn delete_password(
    cluster: &mut Cluster,
    name: &str,
    hashes: &[Hash],
    done: &mut CompletedSteps,
) -> Result<(), ClientError> {
    for hash in hashes {
        let mechanism = hash.code();
        let request = AlterUserScramCredentialsRequest {
            deletions: vec![ScramCredentialDeletion { name, mechanism }],
            upsertions: Vec::new(),
        };
        alter(cluster, &request)?;
        done.0.push(Step::DeletePassword(*hash));
    }
    Ok(())
}

/// A rule in few words, such as `Read Topic orders*`.
pub fn rule(acl: &Acl) -> String {
    let denial = if acl.permission_type == ALLOW {
        ""
    } else {
        "Deny "
    };
    let operation = names::operation(acl.operation);
    let (resource, name) = (names::resource(acl.resource_type), &acl.resource_name);
    let star = if acl.pattern_type == PREFIXED {
        "*"
    } else {
        ""
    };
    let rule = format!("{denial}{operation} {resource} {name}{star}");
    match &*acl.host {
        "*" => rule,
        host => format!("{rule} from {host}"),
    }
}

fn joined(texts: impl Iterator<Item = String>) -> Cell {
    let mut texts = Vec::from_iter(texts);
    texts.sort();
    match texts.is_empty() {
        true => Cell::None,
        false => Cell::Text(texts.join(", ")),
    }
}

fn table(users: &BTreeMap<String, User>) -> Table {
    let row = |(name, user): (&String, &User)| {
        let rules = joined(user.acls.iter().map(rule));
        vec![Cell::text(name), user.logins(), rules]
    };
    Table {
        columns: COLUMNS,
        rows: users.iter().map(row).collect(),
    }
}

/// The users with the numbers of their rules. One may have thousands.
pub(super) fn counted(cluster: &mut Cluster, has_rules: bool) -> Result<Table, ClientError> {
    let users = match has_rules {
        true => users(cluster)?,
        false => credentials(cluster)?,
    };
    let row = |(name, user): (String, User)| {
        let rules = Cell::Count(user.acls.len() as i64);
        vec![Cell::Text(name), user.logins(), rules]
    };
    Ok(Table {
        columns: COLUMNS,
        rows: users.into_iter().map(row).collect(),
    })
}

fn users(cluster: &mut Cluster) -> Result<BTreeMap<String, User>, ClientError> {
    let mut users = credentials(cluster)?;
    for acl in describe_acls(cluster)?.unwrap_or_default() {
        if let Some(name) = acl.principal.strip_prefix("User:") {
            users.entry(name.to_owned()).or_default().acls.push(acl);
        }
    }
    Ok(users)
}

/// All rules, or `None` if the cluster has no authorizer.
pub fn describe_acls(cluster: &mut Cluster) -> Result<Option<Vec<Acl>>, ClientError> {
    let request = DescribeAclsRequest {
        resource_type_filter: ANY,
        resource_name_filter: None,
        pattern_type_filter: ANY,
        principal_filter: None,
        host_filter: None,
        operation: ANY,
        permission_type: ANY,
    };
    let answer = cluster.ask(&request)?;
    let response: DescribeAclsResponse<'_> = answer.read()?;
    if response.error_code == ErrorCode::SecurityDisabled.code() {
        return Ok(None);
    }
    let what = || "listing the rules".to_owned();
    check_with(response.error_code, response.error_message, what)?;
    let mut acls = Vec::new();
    for resource in &response.resources {
        for acl in &resource.acls {
            acls.push(Acl {
                resource_type: resource.resource_type,
                resource_name: resource.resource_name.to_owned(),
                pattern_type: resource.pattern_type,
                principal: acl.principal.to_owned(),
                host: acl.host.to_owned(),
                operation: acl.operation,
                permission_type: acl.permission_type,
            });
        }
    }
    Ok(Some(acls))
}

/// The users with a password.
fn credentials(cluster: &mut Cluster) -> Result<BTreeMap<String, User>, ClientError> {
    let request = DescribeUserScramCredentialsRequest { users: None };
    let answer = cluster.ask(&request)?;
    let response: DescribeUserScramCredentialsResponse<'_> = answer.read()?;
    let what = || "listing the users".to_owned();
    check_with(response.error_code, response.error_message, what)?;
    let users = response.results.iter().map(|found| {
        let infos = found.credential_infos.iter();
        let user = User {
            hashes: infos.filter_map(|it| Hash::by_code(it.mechanism)).collect(),
            acls: Vec::new(),
        };
        (found.user.to_owned(), user)
    });
    Ok(users.collect())
}

/// Kafka takes only one change of a user in each request.
fn alter(
    cluster: &mut Cluster,
    request: &AlterUserScramCredentialsRequest<'_>,
) -> Result<(), ClientError> {
    // Only a deletion gets this error, and only passwords that were listed before are deleted.
    cluster.change(ErrorCode::ResourceNotFound, |client| {
        let answer = client.send(request)?;
        let response: AlterUserScramCredentialsResponse<'_> = answer.read()?;
        response.results.iter().try_for_each(|it| {
            let what = || format!("changing the password of {}", it.user);
            check_with(it.error_code, it.error_message, what)
        })
    })
}

pub fn create_acls(cluster: &mut Cluster, acls: &[Acl]) -> Result<(), ClientError> {
    let creations = acls.iter().map(|acl| AclCreation {
        resource_type: acl.resource_type,
        resource_name: &acl.resource_name,
        resource_pattern_type: acl.pattern_type,
        principal: &acl.principal,
        host: &acl.host,
        operation: acl.operation,
        permission_type: acl.permission_type,
    });
    let request = CreateAclsRequest {
        creations: creations.collect(),
    };
    let answer = cluster.ask(&request)?;
    let response: CreateAclsResponse<'_> = answer.read()?;
    response.results.iter().zip(acls).try_for_each(|(it, acl)| {
        let said = match it.error_code == ErrorCode::SecurityDisabled.code() {
            true => Some("authorization is disabled on this cluster: set authorizer.class.name"),
            false => it.error_message,
        };
        check_with(it.error_code, said, || {
            format!("adding the rule {}", rule(acl))
        })
    })
}

/// Removes exactly these rules, and none that was added since they were read.
pub fn delete_acls(cluster: &mut Cluster, acls: &[Acl]) -> Result<(), ClientError> {
    let filters = acls.iter().map(|acl| DeleteAclsFilter {
        resource_type_filter: acl.resource_type,
        resource_name_filter: Some(&acl.resource_name),
        pattern_type_filter: acl.pattern_type,
        principal_filter: Some(&acl.principal),
        host_filter: Some(&acl.host),
        operation: acl.operation,
        permission_type: acl.permission_type,
    });
    let request = DeleteAclsRequest {
        filters: filters.collect(),
    };
    let answer = cluster.ask(&request)?;
    let response: DeleteAclsResponse<'_> = answer.read()?;
    for (result, acl) in response.filter_results.iter().zip(acls) {
        let what = || format!("removing the rule {}", rule(acl));
        check_with(result.error_code, result.error_message, what)?;
        for acl in &result.matching_acls {
            check_with(acl.error_code, acl.error_message, what)?;
        }
    }
    Ok(())
}

#[test]
fn an_incomplete_change_names_its_completed_steps() {
    assert_eq!(CompletedSteps::default().summary(), None);
    let done = CompletedSteps(vec![Step::AddAcls(2), Step::SetPassword(Hash::Sha256)]);
    assert_eq!(
        done.summary().unwrap(),
        "The change is incomplete: adding 2 ACLs and setting the password for SCRAM-SHA-256 succeeded."
    );
}
