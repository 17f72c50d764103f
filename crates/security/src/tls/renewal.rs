//! Decides which changed stores a node takes. Renewed files and changed settings follow the same path.
//!
//! Each store is accepted for all listeners that use it, or for none. Stores change one at a time, so the steps of a CA rotation may
//! arrive together, and a rejected truststore does not hold back a renewed certificate.

use std::sync::Arc;

use super::error::RenewalError;
use super::identities::Identities;
use super::lockout::{check, check_usable};
use super::node::NodeTls;
use super::peers;
use super::stores::{Content, Stores};
use crate::certificates::{alternative_names, subject};
use crate::metadata::ClusterImage;
use crate::metadata::config::{BrokerConfig, Keystore, Place};

/// A store whose new content the node does not use.
#[derive(Debug, thiserror::Error)]
#[error("{why}")]
pub(super) struct Rejection {
    pub store: Keystore,
    pub why: RenewalError,
}

/// Reads all stores of these settings. A rejected store is judged again at each call, because the time, the other stores and the
/// other nodes change.
pub(super) fn renew(
    current: &NodeTls,
    config: Arc<BrokerConfig>,
    image: &ClusterImage,
    is_caught_up: bool,
) -> (NodeTls, Vec<Rejection>) {
    let mut node = current.with_settings(config);
    let (mut changes, mut unreadable) = (Vec::new(), Vec::new());
    for store in node.stores.held() {
        match Content::read(store) {
            Ok(content) if content == node.stores.content(store) => {}
            Ok(content) => changes.push((store.clone(), content)),
            Err(why) => unreadable.push(Rejection {
                store: store.clone(),
                why: why.into(),
            }),
        }
    }
    if changes.is_empty() {
        return (node, unreadable);
    }
    // The old stores are no measure if stored settings have replaced them long ago, or if the other nodes have moved on.
    let all = node.with_contents(&changes);
    let is_replay = !is_caught_up && changes.iter().all(|it| !current.stores.holds(&it.0));
    if check_usable(&node, &all, image).is_ok()
        && (is_replay || peers::accept_only(&node, &all, image))
    {
        return (all, unreadable);
    }
    loop {
        let (count, mut rejections) = (changes.len(), Vec::new());
        changes.retain(|change| {
            let next = node.with_contents(std::slice::from_ref(change));
            let Err(why) = check(&node, &next, image) else {
                node = next;
                return false;
            };
            let store = change.0.clone();
            rejections.push(Rejection { store, why });
            true
        });
        if changes.len() == count {
            unreadable.extend(rejections);
            return (node, unreadable);
        }
    }
}

/// Fails if [`renew`] would reject a store that these settings name for the first time, or that is among the `values` of the request.
/// In Kafka, setting the same path again reloads a store.
pub(super) fn validate(
    current: &NodeTls,
    config: Arc<BrokerConfig>,
    image: &ClusterImage,
    values: &[String],
) -> Result<(), RenewalError> {
    let switched = current.with_settings(config.clone());
    check_names(current, &switched)?;
    // A listener may switch to a store that is already in use, or to the default truststore.
    check(current, &switched, image)?;
    let mut rejections = renew(current, config, image, true).1.into_iter();
    let lines = values.iter().flat_map(|it| it.lines());
    let named = Vec::from_iter(lines.map(|it| Place::referenced_file(it).unwrap_or(it)));
    let is_named = |it: &Keystore| it.place.files().iter().any(|path| named.contains(path));
    let new = rejections.find(|it| !current.stores.holds(&it.store) || is_named(&it.store));
    new.map_or(Ok(()), |it| Err(it.why))
}

/// Kafka's rules for a keystore that is set at run time. Files are exempt, because tools such as cert-manager change names unattended.
fn check_names(before: &NodeTls, after: &NodeTls) -> Result<(), RenewalError> {
    let (allows_subject, allows_hosts) = after.config.allowed_renewals();
    for (old, new) in before.listeners().iter().zip(after.listeners()) {
        let stores = old.keystore().zip(new.keystore());
        let Some((old, new)) = stores.filter(|(old, new)| old != new) else {
            continue;
        };
        let old = Identities::read(&before.stores, old)?.first_certificate();
        let new = Identities::read(&Stores::default(), new)?.first_certificate();
        let [old_name, new_name] = [&old, &new].map(|it| subject(it).unwrap_or_default());
        if !allows_subject && !old_name.eq_ignore_ascii_case(&new_name) {
            return Err(RenewalError::SubjectChanged { old_name, new_name });
        }
        let [old_hosts, hosts] = [&old, &new].map(|it| alternative_names(it));
        if !allows_hosts && !old_hosts.iter().all(|host| hosts.contains(host)) {
            return Err(RenewalError::HostsRemoved);
        }
    }
    Ok(())
}
