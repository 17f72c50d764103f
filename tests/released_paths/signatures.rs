//! Released signatures that have an adapter, or that a change is likely to extend. `paths.rs` does not check types.

use ringlog::base::LeaderEpoch;
use ringlog::log::Log;
use ringlog_control::control::voter::VoterError;
use ringlog_tier::remote_log::RemoteLog;
use ringlog_tier::segment::RemoteSegment;
use ringlog_tier::{rules, salvage};

const _: fn(&RemoteLog, &Log, LeaderEpoch) -> Vec<rules::Condemned> = rules::unneeded;
const _: fn(&[RemoteSegment]) -> Option<&RemoteSegment> = salvage::newest;
const _: fn(String, String) -> VoterError =
    |stored, given| VoterError::OtherVoters { stored, given };
