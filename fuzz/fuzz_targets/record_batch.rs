#![no_main]
ringlog_fuzz::target!(
    ringlog::protocol::records::fuzz::BATCHES,
    ringlog_coordinator::fuzz::HEADERS
);
