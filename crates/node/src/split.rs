//! Records what this node finds at its controller addresses: different clusters, and rejected certificates. The health page and
//! `ringlog status` report it.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError, RwLock};

use crate::base::{NodeId, lock};

static FINDING: RwLock<Option<String>> = RwLock::new(None);
static REJECTIONS: Mutex<BTreeMap<NodeId, String>> = Mutex::new(BTreeMap::new());

/// The addresses that contradict each other, as a sentence. `None` while no contradiction is known.
pub fn finding() -> Option<String> {
    let finding = FINDING.read().unwrap_or_else(PoisonError::into_inner);
    finding.clone()
}

pub fn set_finding(finding: Option<String>) {
    *FINDING.write().unwrap_or_else(PoisonError::into_inner) = finding;
}

/// The controllers that reject a changed keystore or truststore, with their reasons.
pub fn rejections() -> BTreeMap<NodeId, String> {
    lock(&REJECTIONS).clone()
}

pub fn set_rejections(rejections: BTreeMap<NodeId, String>) {
    *lock(&REJECTIONS) = rejections;
}
