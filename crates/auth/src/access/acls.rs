//! All ACLs of the cluster, and the rules that follow from them.

use core::net::IpAddr;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use super::acl::{
    ALL_OPERATIONS, ALLOW, ANY, Acl, AclFilter, DENY, LITERAL, MATCH, PREFIXED, WILDCARD,
};
use super::host::Range;
use super::patterns::Patterns;
use super::resource::{Operation, Operations};
use crate::base::TopicId;
use crate::protocol::messages::metadata_records::{
    AccessControlEntryRecord, RemoveAccessControlEntryRecord,
};

/// The ACLs of the cluster. Copies are cheap.
#[derive(Clone, Default, Debug)]
pub struct Acls(Arc<State>);

/// A change copies this, so the rules of each principal are shared.
#[derive(Clone, Default, Debug)]
struct State {
    by_id: BTreeMap<TopicId, Arc<Acl>>,
    /// The same in the order of their contents.
    sorted: BTreeSet<(Arc<Acl>, TopicId)>,
    rules: HashMap<String, Arc<Rules>>,
    /// The number of ACLs of each pattern, whoever they are for.
    patterns: BTreeMap<i8, Patterns<usize>>,
    /// The same for each type of resource.
    counts: BTreeMap<i8, usize>,
}

/// The permissions of one principal, by type of resource.
pub(crate) type Rules = BTreeMap<i8, Patterns<Hosts>>;

/// The permissions of a principal for some resources, by its host.
#[derive(Clone, Default, Debug)]
pub struct Hosts {
    pub(super) all: Rights,
    addresses: BTreeMap<String, Rights>,
    ranges: BTreeMap<String, (Range, Rights)>,
}

/// The operations that ACLs allow and deny.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct Rights {
    pub allowed: Operations,
    pub denied: Operations,
}

impl Acls {
    /// Applies a record of the metadata log.
    pub fn add(&mut self, record: &AccessControlEntryRecord) {
        let state = Arc::make_mut(&mut self.0);
        state.remove(record.id);
        let acl = Arc::new(Acl::from(record));
        state.by_id.insert(record.id, acl.clone());
        state.sorted.insert((acl.clone(), record.id));
        let patterns = state.patterns.entry(acl.resource_type).or_default();
        *patterns.entry(acl.pattern_type, &acl.resource_name) += 1;
        *state.counts.entry(acl.resource_type).or_default() += 1;
        state.renew_rule(&acl);
    }

    /// Applies a record of the metadata log.
    pub fn remove(&mut self, record: &RemoveAccessControlEntryRecord) {
        Arc::make_mut(&mut self.0).remove(record.id);
    }

    /// The records that make these ACLs.
    pub fn records(&self) -> impl Iterator<Item = AccessControlEntryRecord> {
        self.0.by_id.iter().map(|(id, acl)| acl.record(*id))
    }

    /// True if nothing has changed.
    pub fn is_same(&self, other: &Acls) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    pub fn contains(&self, acl: &Acl) -> bool {
        self.0.neighbours(acl).any(|(it, _)| **it == *acl)
    }

    /// The ACLs that a filter selects, with their ids, in the order of their resources. `left` is the number of ACLs that
    /// may still be looked at. With fewer than necessary, nothing is found.
    pub fn find(&self, filter: &AclFilter, left: &mut usize) -> Option<Vec<(&Acl, TopicId)>> {
        let of_type = filter.resource_type != ANY;
        let name = filter.resource_name.as_deref();
        let name = name.filter(|_| of_type && filter.pattern_type != MATCH);
        let first = Arc::new(Acl {
            resource_type: if of_type {
                filter.resource_type
            } else {
                i8::MIN
            },
            resource_name: name.unwrap_or_default().to_owned(),
            pattern_type: i8::MIN,
            ..Acl::default()
        });
        let mut found = Vec::new();
        for (acl, id) in self.0.sorted.range((first, TopicId::ZERO)..) {
            let is_near = !of_type || acl.resource_type == filter.resource_type;
            if !is_near || name.is_some_and(|name| name != acl.resource_name) {
                break;
            }
            *left = left.checked_sub(1)?;
            if filter.matches(acl) {
                found.push((&**acl, *id));
            }
        }
        Some(found)
    }

    /// The number of ACLs that [`find`](Self::find) looks at.
    #[doc(hidden)]
    pub fn searched_by(&self, filter: &AclFilter) -> usize {
        match (filter.resource_type, &filter.resource_name) {
            (ANY, _) => self.0.by_id.len(),
            (kind, Some(name)) if filter.pattern_type != MATCH => {
                (self.0.patterns.get(&kind)).map_or(0, |it| it.with_text(name).sum())
            }
            (kind, _) => self.0.counts.get(&kind).copied().unwrap_or(0),
        }
    }

    /// The rules of one principal.
    pub fn rules(&self, principal: &str) -> Option<&Arc<Rules>> {
        self.0.rules.get(principal)
    }

    /// True if any Deny rule names the principal, for whatever host.
    pub fn restricts(&self, principal: &str) -> bool {
        let mut all = self.rules(principal).into_iter().flat_map(|it| it.values());
        all.any(|patterns| {
            let mut named = patterns.literal().chain(patterns.prefixed());
            patterns.everything().is_some_and(Hosts::denies) || named.any(|(_, it)| it.denies())
        })
    }

    /// True if any ACL applies to the resource, whoever it is for.
    pub fn protects(&self, resource_type: i8, name: &str) -> bool {
        let patterns = self.0.patterns.get(&resource_type);
        patterns.is_some_and(|patterns| patterns.matching(name).next().is_some())
    }
}

impl State {
    fn remove(&mut self, id: TopicId) {
        let Some(acl) = self.by_id.remove(&id) else {
            return;
        };
        self.sorted.remove(&(acl.clone(), id));
        *self.counts.entry(acl.resource_type).or_default() -= 1;
        if let Some(patterns) = self.patterns.get_mut(&acl.resource_type) {
            let count = patterns.entry(acl.pattern_type, &acl.resource_name);
            *count -= 1;
            if *count == 0 {
                patterns.remove(acl.pattern_type, &acl.resource_name);
            }
        }
        self.renew_rule(&acl);
    }

    /// The ACLs for the same resources, principal and host.
    fn neighbours<'a>(
        &'a self,
        acl: &Acl,
    ) -> impl Iterator<Item = &'a (Arc<Acl>, TopicId)> + use<'a> {
        let first = Arc::new(Acl {
            operation: i8::MIN,
            permission_type: i8::MIN,
            ..acl.clone()
        });
        let is_neighbour = {
            let first = first.clone();
            move |it: &&(Arc<Acl>, TopicId)| {
                let it = &it.0;
                it.resource_type == first.resource_type
                    && it.resource_name == first.resource_name
                    && it.pattern_type == first.pattern_type
                    && it.principal == first.principal
                    && it.host == first.host
            }
        };
        self.sorted
            .range((first, TopicId::ZERO)..)
            .take_while(is_neighbour)
    }

    /// Sums up the ACLs for the same resources, principal and host as this one.
    fn renew_rule(&mut self, acl: &Acl) {
        if ![LITERAL, PREFIXED].contains(&acl.pattern_type) {
            return;
        }
        let mut rights = Rights::default();
        for (neighbour, _) in self.neighbours(acl) {
            rights.add(neighbour);
        }
        let rules = self.rules.entry(acl.principal.clone()).or_default();
        let rules = Arc::make_mut(rules);
        let patterns = rules.entry(acl.resource_type).or_default();
        let hosts = patterns.entry(acl.pattern_type, &acl.resource_name);
        hosts.set(&acl.host, rights);
        if hosts.is_empty() {
            patterns.remove(acl.pattern_type, &acl.resource_name);
        }
        if patterns.is_empty() {
            rules.remove(&acl.resource_type);
        }
        if rules.is_empty() {
            self.rules.remove(&acl.principal);
        }
    }
}

impl Rights {
    fn add(&mut self, acl: &Acl) {
        let Ok(number @ 2..32) = u32::try_from(acl.operation) else {
            return;
        };
        let bits = match acl.operation {
            ALL_OPERATIONS => Operations::MAX,
            _ => 1 << number,
        };
        match acl.permission_type {
            ALLOW => self.allowed |= bits | implied(bits),
            DENY => self.denied |= bits,
            _ => {}
        }
    }

    pub fn join(&mut self, other: Rights) {
        self.allowed |= other.allowed;
        self.denied |= other.denied;
    }
}

/// The operations that come with others. This holds only for ACLs that allow something.
fn implied(bits: Operations) -> Operations {
    use Operation as O;
    let describing = O::Read.bit() | O::Write.bit() | O::Delete.bit() | O::Alter.bit();
    let mut implied = 0;
    if bits & describing != 0 {
        implied |= O::Describe.bit();
    }
    if bits & O::AlterConfigs.bit() != 0 {
        implied |= O::DescribeConfigs.bit();
    }
    implied
}

impl Hosts {
    fn set(&mut self, host: &str, rights: Rights) {
        let is_none = rights == Rights::default();
        if host == WILDCARD {
            self.all = rights;
        } else if let Ok(range) = host.parse::<Range>() {
            match is_none {
                true => drop(self.ranges.remove(host)),
                false => drop(self.ranges.insert(host.to_owned(), (range, rights))),
            }
        } else {
            match is_none {
                true => drop(self.addresses.remove(host)),
                false => drop(self.addresses.insert(host.to_owned(), rights)),
            }
        }
    }

    fn is_empty(&self) -> bool {
        self.all == Rights::default() && self.addresses.is_empty() && self.ranges.is_empty()
    }

    /// True if the rights are not the same for all hosts.
    pub fn differ(&self) -> bool {
        !self.addresses.is_empty() || !self.ranges.is_empty()
    }

    fn denies(&self) -> bool {
        let of_ranges = self.ranges.values().map(|(_, rights)| rights);
        let mut limited = self.addresses.values().chain(of_ranges);
        self.all.denied != 0 || limited.any(|rights| rights.denied != 0)
    }

    /// The rights of a client at this address, which is also given as Java writes it.
    pub fn rights(&self, address: IpAddr, text: &str) -> Rights {
        let mut rights = self.all;
        if let Some(more) = self.addresses.get(text) {
            rights.join(*more);
        }
        for (range, more) in self.ranges.values() {
            if range.contains(address) {
                rights.join(*more);
            }
        }
        rights
    }
}
