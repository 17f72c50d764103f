//! Answers that shards and controllers both give, from their image and from their process.

pub mod acls;
pub mod configs;
pub mod loggers;
