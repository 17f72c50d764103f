//! The admin port: health, metrics, and the door to the console.
//!
//! | to see | look at |
//! | --- | --- |
//! | the server, and who may use it | [`web`], [`gate`] |
//! | the text of a scrape | [`exposition`], [`families`], [`client_metrics`] |
//! | the figures that a scrape asks the shards for | [`surveyor`] |

pub(crate) mod client_metrics;
pub(crate) mod exposition;
mod families;
pub mod gate;
pub mod surveyor;
pub mod web;
