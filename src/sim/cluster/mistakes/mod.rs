//! Simulates one mistake of an operator on some nodes of a healthy cluster, and its repair.
//!
//! Acknowledged records are served, or they are refused and still exist where the mistake has left them. There are never two
//! clusters. Some mistakes leave no evidence on any running node, and [`plan`] says which rules still hold then.
//!
//! | to see | look at |
//! | --- | --- |
//! | the mistake of a seed | [`plan`] |
//! | the steps before, during and after it | [`episode`], [`repair`] |
//! | processes and their volumes | [`hosts`] |
//! | the records, and the rules for them | [`records`] |
//! | the rules for the controllers | [`quorum`] |
//! | mistakes with the bucket | [`bucket`] |
//! | mistakes that are undone at once | [`excursions`] |
//! | brokers that return with stale files | [`stale_brokers`] |
//! | nodes that return in any order, on snapshots or with a gap | [`restarts`] |
//! | disks that fill together | [`full_disks`] |
//! | the rule for producer ids | [`producer_ids`] |
//! | mistakes with a topic and a rule of their own | [`floods`], [`lost_markers`], [`late_settings`], [`deposed_coordinator`] |

mod bucket;
mod deposed_coordinator;
mod episode;
mod excursions;
mod floods;
mod full_disks;
mod hosts;
mod late_settings;
mod lost_markers;
mod plan;
mod producer_ids;
mod quorum;
mod records;
mod repair;
mod restarts;
mod stale_brokers;
mod waits;

use std::cell::Cell;
use std::path::Path;
use std::rc::Rc;

use crate::io::executor::{self, OUTSIDE};
use crate::store;
use episode::Episode;
pub(crate) use plan::MistakePlan;

/// Runs a plan that was just drawn, on the files in `directory`. Returns a summary.
///
/// # Panics
/// If the cluster breaks a rule.
pub(crate) fn simulate(plan: MistakePlan, directory: &Path) -> String {
    store::calm();
    let outcome = Rc::new(Cell::new(None));
    let (episode, result) = (Episode::new(plan, directory), outcome.clone());
    executor::start(OUTSIDE, async move {
        result.set(Some(episode.run().await));
        // The executor needs a task until it is told to stop.
        std::future::pending::<()>().await;
    });
    executor::run(|| outcome.get().is_some());
    let trace = executor::trace();
    executor::forget();
    format!(
        "{:?}, trace {trace}",
        outcome.get().expect("the episode has ended")
    )
}
