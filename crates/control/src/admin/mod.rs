//! The admin port: health, metrics, and the door to the console.
//!
//! | to see | look at |
//! | --- | --- |
//! | the routes, and the health pages | [`web`] |
//! | the text of a scrape | [`exposition`], [`families`], [`membership`], [`client_metrics`], [`jmx`] |
//! | the figures that a scrape asks the shards for | [`surveyor`], [`recent`] |
//! | the contact with the controllers | [`vitals`] |

pub(crate) mod certificates;
mod client_metrics;
pub(crate) mod exposition;
mod families;
mod jmx;
mod membership;
mod recent;
pub mod surveyor;
pub mod vitals;
pub mod web;

pub use crate::compat::{gate, route};
