#![no_main]
ringlog_fuzz::target!(
    ringlog::metadata::fuzz::RECORDS,
    ringlog::kraft::fuzz::SNAPSHOTS
);
