//! `ringlog backup` and `ringlog restore`.
//!
//! A backup is a directory with a [`manifest`], and one file of Kafka's record batches for each partition. [`save`] only appends
//! to those files, so it continues an interrupted backup and extends a finished one in the same way. [`load`] keeps no state:
//! the end of a restored partition says how far it has come. It also reads the [`bucket`] of tiered storage.

mod bucket;
mod directory;
mod download;
mod draft;
pub(super) mod epochs;
mod files;
mod gaps;
mod load;
pub(super) mod manifest;
pub(super) mod objects;
mod offsets;
mod replay;
mod restore;
mod salvage;
mod save;
mod scan;
mod settings;

pub(super) use restore::{RestoreArgs, restore};
pub(super) use save::{BackupArgs, backup};
