//! The name constraints of authorities (RFC 5280, 4.2.1.10), as far as webpki leaves them out.
//!
//! It compares the hosts and addresses among the alternative names. Java also compares subjects, mail addresses and common names.

use core::net::IpAddr;

use der::oid::db::rfc5280::{ID_CE_NAME_CONSTRAINTS, ID_CE_SUBJECT_ALT_NAME};

use super::ber::encoded;
use super::subject::{
    DIRECTORY_NAME, DNS_NAME, IP_ADDRESS, MAIL_ADDRESS, alternative_names, common_name,
    comparable_parts, mail_addresses,
};
use super::x509::{Certificate, all_values, inside};
use crate::limits::NAME_COMPARISONS_MAX;

const SEQUENCE: u8 = 0x30;
/// The tags of the two lists.
const PERMITTED: u8 = 0xa0;
const EXCLUDED: u8 = 0xa1;

/// The kinds of names that webpki refuses whenever a constraint is about them.
const OWN_KINDS: [u8; 2] = [DIRECTORY_NAME, MAIL_ADDRESS];

/// A name, or the root of a subtree of names. Texts are in lower case.
enum Name {
    Directory(Vec<Vec<String>>),
    Mail(String),
    Host(String),
    /// A subtree has an address and then its mask.
    Address(Vec<u8>),
    Other,
}

impl Name {
    fn of(tag: u8, bytes: &[u8]) -> Option<Name> {
        let text = || String::from_utf8_lossy(bytes).to_ascii_lowercase();
        Some(match tag {
            DIRECTORY_NAME => Name::Directory(comparable_parts(inside(bytes)?)?),
            MAIL_ADDRESS => Name::Mail(text()),
            DNS_NAME => Name::Host(text()),
            IP_ADDRESS => Name::Address(bytes.to_vec()),
            _ => Name::Other,
        })
    }

    /// `None` if the subtree is about another kind of name.
    fn is_in(&self, subtree: &Name) -> Option<bool> {
        let is_below = |host: &str, domain: &str| domain.starts_with('.') && host.ends_with(domain);
        Some(match (self, subtree) {
            (Name::Directory(name), Name::Directory(start)) => name.starts_with(start),
            (Name::Mail(name), Name::Mail(end)) => {
                let host = name.rsplit('@').next().unwrap_or_default();
                name == end || host == end || is_below(host, end)
            }
            (Name::Host(name), Name::Host(end)) => {
                let has_labels = |start: &str| start.is_empty() || start.ends_with('.');
                end.is_empty()
                    || is_below(name, end)
                    || name.strip_suffix(end.as_str()).is_some_and(has_labels)
            }
            (Name::Address(address), Name::Address(both)) => {
                let (network, mask) = both.split_at(both.len() / 2);
                let mut bytes = address.iter().zip(network).zip(mask);
                both.len() == 2 * address.len() && bytes.all(|((a, b), mask)| (a ^ b) & mask == 0)
            }
            _ => return None,
        })
    }
}

/// True if the constraints of each authority allow the names below it. The path leads from the peer to the truststore's entry.
pub fn allow(path: &[&[u8]]) -> bool {
    let mut budget = NAME_COMPARISONS_MAX;
    (1..path.len()).all(|at| {
        // Java passes over the constraints of an entry, so subjects below it may have any common name and mail address.
        let with_implied = at + 1 < path.len();
        allows(path[at], &path[..at], with_implied, &mut budget) == Some(true)
    })
}

/// `None` if something is malformed, or the budget is spent.
fn allows(
    authority: &[u8],
    below: &[&[u8]],
    with_implied: bool,
    budget: &mut usize,
) -> Option<bool> {
    let authority = Certificate::parse(authority)?;
    let Some(extension) = authority.encoded_extension(ID_CE_NAME_CONSTRAINTS) else {
        return Some(true);
    };
    let (mut permitted, mut excluded) = (Vec::new(), Vec::new());
    for list in all_values(inside(extension)?)? {
        let subtrees = match *list.first()? {
            PERMITTED => &mut permitted,
            EXCLUDED => &mut excluded,
            _ => return None,
        };
        for subtree in all_values(inside(list)?)? {
            let root = inside(subtree)?;
            subtrees.push(Name::of(*root.first()?, inside(root)?)?);
        }
    }
    for (at, der) in below.iter().enumerate() {
        let certificate = Certificate::parse(der)?;
        // An authority that signs its own next key keeps its name.
        if at > 0 && certificate.subject() == certificate.issuer() {
            continue;
        }
        let mut names = names(der, &certificate)?;
        if with_implied {
            names.extend(
                implied_mail(&certificate)?
                    .into_iter()
                    .chain(implied_name(der)),
            );
        }
        for name in names {
            *budget = budget.checked_sub(permitted.len() + excluded.len())?;
            let is_permitted = permitted.iter().filter_map(|it| name.is_in(it)).max();
            if is_permitted == Some(false) || excluded.iter().any(|it| name.is_in(it) == Some(true))
            {
                return Some(false);
            }
        }
    }
    Some(true)
}

/// The names of the [own kinds](OWN_KINDS).
fn names(der: &[u8], certificate: &Certificate<'_>) -> Option<Vec<Name>> {
    let own = alternative_names(der).into_iter();
    let own = own.filter(|it| OWN_KINDS.contains(&it.0));
    let mut names: Vec<Name> = own
        .map(|(tag, bytes)| Name::of(tag, bytes))
        .collect::<Option<_>>()?;
    let subject = certificate.subject();
    if !subject.is_empty() {
        names.push(Name::Directory(comparable_parts(subject)?));
    }
    Some(names)
}

/// The mail addresses in the subject, if there are no alternative names.
fn implied_mail(certificate: &Certificate<'_>) -> Option<Vec<Name>> {
    if certificate
        .encoded_extension(ID_CE_SUBJECT_ALT_NAME)
        .is_some()
    {
        return Some(Vec::new());
    }
    let addresses = mail_addresses(certificate.subject())?.into_iter();
    Some(Vec::from_iter(
        addresses.map(|it| Name::Mail(it.to_ascii_lowercase())),
    ))
}

/// The common name, if it looks like an address or a host, and no alternative name is of that kind.
fn implied_name(certificate: &[u8]) -> Option<Name> {
    let name = common_name(certificate)?;
    let is_label = |label: &str| {
        label.starts_with(|it: char| it.is_ascii_alphanumeric())
            && label
                .chars()
                .all(|it| it.is_ascii_alphanumeric() || it == '-')
    };
    let (tag, bytes) = match name.parse() {
        Ok(IpAddr::V4(address)) => (IP_ADDRESS, address.octets().to_vec()),
        Ok(IpAddr::V6(address)) => (IP_ADDRESS, address.octets().to_vec()),
        // Java takes a number for an address, and then fails to read it.
        Err(_) if name.parse::<u32>().is_ok() => return None,
        Err(_) if name.split('.').all(is_label) => (DNS_NAME, name.into_bytes()),
        Err(_) => return None,
    };
    let is_replaced = alternative_names(certificate).iter().any(|it| it.0 == tag);
    Name::of(tag, &bytes).filter(|_| !is_replaced)
}

/// The value of the extension without the subtrees that only [`allow`] can compare.
pub(super) fn for_webpki(extension: &[u8]) -> Option<Vec<u8>> {
    let is_own = |subtree: &[u8]| {
        let tag = inside(subtree).and_then(<[u8]>::first);
        tag.is_some_and(|it| OWN_KINDS.contains(it))
    };
    let mut lists = Vec::new();
    for list in all_values(inside(extension)?)? {
        let mut subtrees = all_values(inside(list)?)?;
        subtrees.retain(|it| !is_own(it));
        if !subtrees.is_empty() {
            lists.extend(encoded(*list.first()?, &subtrees.concat()));
        }
    }
    Some(encoded(SEQUENCE, &lists))
}
