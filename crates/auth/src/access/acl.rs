//! One ACL, and the filters that find ACLs.

use crate::base::TopicId;
use crate::protocol::messages::delete_acls::DeleteAclsFilter;
use crate::protocol::messages::describe_acls::DescribeAclsRequest;
use crate::protocol::messages::metadata_records::AccessControlEntryRecord;

/// The name, host or principal that stands for all.
pub const WILDCARD: &str = "*";

/// The type of a pattern that is the name of one resource, or `*` for all.
pub const LITERAL: i8 = 3;
/// The type of a pattern that is the beginning of names.
pub const PREFIXED: i8 = 4;

pub const DENY: i8 = 2;
pub const ALLOW: i8 = 3;

/// The operation that stands for all.
pub const ALL_OPERATIONS: i8 = 2;

/// An ACL: who may, or may not, do something with some resources. The numbers are Kafka's. Some may be newer than this
/// release, and then have no effect.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Debug)]
pub struct Acl {
    pub resource_type: i8,
    pub resource_name: String,
    pub pattern_type: i8,
    pub principal: String,
    pub host: String,
    // The order matters: ACLs that differ only in the fields below are neighbours.
    pub operation: i8,
    pub permission_type: i8,
}

impl Acl {
    pub fn record(&self, id: TopicId) -> AccessControlEntryRecord {
        AccessControlEntryRecord {
            id,
            resource_type: self.resource_type,
            resource_name: self.resource_name.clone(),
            pattern_type: self.pattern_type,
            principal: self.principal.clone(),
            host: self.host.clone(),
            operation: self.operation,
            permission_type: self.permission_type,
        }
    }
}

impl From<&AccessControlEntryRecord> for Acl {
    fn from(record: &AccessControlEntryRecord) -> Acl {
        Acl {
            resource_type: record.resource_type,
            resource_name: record.resource_name.clone(),
            pattern_type: record.pattern_type,
            principal: record.principal.clone(),
            host: record.host.clone(),
            operation: record.operation,
            permission_type: record.permission_type,
        }
    }
}

/// The filter that matches every number.
pub const ANY: i8 = 1;

/// The pattern type of filters for everything that applies to a name.
pub(crate) const MATCH: i8 = 2;

/// Selects ACLs. A text that is not set matches all.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AclFilter {
    pub resource_type: i8,
    pub resource_name: Option<String>,
    pub pattern_type: i8,
    pub principal: Option<String>,
    pub host: Option<String>,
    pub operation: i8,
    pub permission_type: i8,
}

impl AclFilter {
    #[doc(hidden)]
    pub fn of_deletion(asked: &DeleteAclsFilter<'_>) -> AclFilter {
        AclFilter {
            resource_type: asked.resource_type_filter,
            resource_name: asked.resource_name_filter.map(str::to_owned),
            pattern_type: asked.pattern_type_filter,
            principal: asked.principal_filter.map(str::to_owned),
            host: asked.host_filter.map(str::to_owned),
            operation: asked.operation,
            permission_type: asked.permission_type,
        }
    }

    #[doc(hidden)]
    pub fn of_description(asked: &DescribeAclsRequest<'_>) -> AclFilter {
        AclFilter {
            resource_type: asked.resource_type_filter,
            resource_name: asked.resource_name_filter.map(str::to_owned),
            pattern_type: asked.pattern_type_filter,
            principal: asked.principal_filter.map(str::to_owned),
            host: asked.host_filter.map(str::to_owned),
            operation: asked.operation,
            permission_type: asked.permission_type,
        }
    }

    /// True if this release knows the types of resources and patterns.
    pub fn has_known_pattern(&self) -> bool {
        (ANY..=7).contains(&self.resource_type) && (ANY..=PREFIXED).contains(&self.pattern_type)
    }

    /// True if this release knows the operation and the permission.
    pub fn has_known_entry(&self) -> bool {
        (ANY..=15).contains(&self.operation) && (ANY..=ALLOW).contains(&self.permission_type)
    }

    pub fn matches(&self, acl: &Acl) -> bool {
        let text = |wanted: &Option<String>, is: &str| wanted.as_deref().is_none_or(|it| it == is);
        let number = |wanted: i8, is: i8| wanted == ANY || wanted == is;
        number(self.resource_type, acl.resource_type)
            && self.matches_name(acl)
            && text(&self.principal, &acl.principal)
            && text(&self.host, &acl.host)
            && number(self.operation, acl.operation)
            && number(self.permission_type, acl.permission_type)
    }

    fn matches_name(&self, acl: &Acl) -> bool {
        let is_type = self.pattern_type == acl.pattern_type;
        let Some(name) = &self.resource_name else {
            return is_type || matches!(self.pattern_type, ANY | MATCH);
        };
        match (self.pattern_type, acl.pattern_type) {
            (MATCH, LITERAL) => *name == acl.resource_name || acl.resource_name == WILDCARD,
            (MATCH, PREFIXED) => name.starts_with(&acl.resource_name),
            (MATCH, _) => false,
            (wanted, _) => (wanted == ANY || is_type) && *name == acl.resource_name,
        }
    }
}
