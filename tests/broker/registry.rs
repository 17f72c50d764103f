//! The schema registry in the binary. Its answers are tested in its crate, and with real clients in tests/clients.

mod cluster;
mod inherited;
mod limits;
mod protection;
mod sandbox;
mod subjects;
mod topic;
mod validation;
