//! The public paths for reading and changing the settings of brokers, topics and groups.

#[doc(hidden)]
pub use super::configure::{ConfigArgs, run};
pub use super::resource_settings::*;
